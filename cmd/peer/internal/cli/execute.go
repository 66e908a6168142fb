package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay/client"
)

// Execute runs the command of the attached tree that args name. It reports an error on stderr, and returns the exit status.
func (c *Console) Execute(ctx context.Context, args []string) int {
	root := c.root
	c.Args = args
	root.SetArgs(args)
	root.SetOut(c.Out)
	root.SetErr(c.Err)
	cmd, err := root.ExecuteContextC(ctx)
	c.Waiter.Stop()
	if err == nil {
		return 0
	}
	var status ExitStatus
	if errors.As(err, &status) {
		return int(status)
	}
	c.Command = cmd.CommandPath()
	if !c.configured {
		// The failure came before the settings were read.
		c.JSON = wantsJSON(args, c.Getenv)
	}
	return c.Report(ctx, withHelp(root, args, err))
}

// withHelp adds a fix to an error of usage that the running peer returned: the help of the command that was
// typed. The peer does not know the command line.
func withHelp(root *cobra.Command, args []string, err error) error {
	e := asError(err)
	if e.Code != client.CodeUsage || e.Fix != "" {
		return err
	}
	if cmd, _, lost := root.Find(args); lost == nil {
		return &client.Error{Code: e.Code, Message: e.Message, Fix: cmd.CommandPath() + " --help"}
	}
	return err
}

// Report writes an error to stderr, and returns the exit status. For people that is a line with the error
// and mostly one with a fix; with -o json it is one object.
func (c *Console) Report(ctx context.Context, err error) int {
	e := asError(err)
	if interrupted(ctx, err) {
		e = &client.Error{Code: client.CodeInterrupted, Message: "interrupted"}
	}
	if c.JSON {
		var doc struct {
			Error struct {
				Code    client.ErrorCode `json:"code"`
				Message string           `json:"message"`
				Fix     string           `json:"fix"`
			} `json:"error"`
		}
		doc.Error.Code, doc.Error.Message, doc.Error.Fix = e.Code, OneLine(e.Message), c.Fix(e)
		_ = json.NewEncoder(c.Err).Encode(doc) // if stderr fails, there is nowhere left to report it
		return e.Code.Exit()
	}
	fmt.Fprintf(c.Err, "%s %s: %s\n", c.Style(c.Err, Red, "error"), e.Code, OneLine(e.Message))
	if fix := c.Fix(e); fix != "" {
		fmt.Fprintf(c.Err, "fix: %s\n", fix)
	}
	return e.Code.Exit()
}

// wantsJSON reports whether the arguments or the environment ask for JSON. It is for errors that happen
// before the flags are parsed.
func wantsJSON(args []string, getenv func(string) string) bool {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	for i, a := range args {
		switch a {
		case "-ojson", "-o=json", "--output=json":
			return true
		case "-o", "--output":
			return i+1 < len(args) && args[i+1] == "json"
		}
	}
	return getenv("PEER_OUTPUT") == "json"
}
