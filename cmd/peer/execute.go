package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
)

// execute runs the command that args name, and returns the exit status of the process.
func execute(ctx context.Context, c *console, args []string) int {
	root := newRoot(c) // the flags of all commands are declared here
	return c.dispatch(ctx, shieldQuery(root, args))
}

// dispatch runs the command of the attached tree that args name. It reports an error on stderr, and returns the exit status.
func (c *console) dispatch(ctx context.Context, args []string) int {
	root := c.root
	c.args = args
	root.SetArgs(args)
	root.SetOut(c.out)
	root.SetErr(c.err)
	cmd, err := root.ExecuteContextC(ctx)
	c.waiter.stop()
	if err == nil {
		return 0
	}
	var status exitStatus
	if errors.As(err, &status) {
		return int(status)
	}
	c.command = cmd.CommandPath()
	if !c.configured {
		// The failure came before the settings were read.
		c.json = wantsJSON(args, c.getenv)
	}
	return c.report(ctx, withHelp(root, args, err))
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

// report writes an error to stderr, and returns the exit status. For people that is a line with the error
// and mostly one with a fix; with -o json it is one object.
func (c *console) report(ctx context.Context, err error) int {
	e := asError(err)
	if interrupted(ctx, err) {
		e = &client.Error{Code: client.CodeInterrupted, Message: "interrupted"}
	}
	if c.json {
		var doc struct {
			Error struct {
				Code    client.ErrorCode `json:"code"`
				Message string           `json:"message"`
				Fix     string           `json:"fix"`
			} `json:"error"`
		}
		doc.Error.Code, doc.Error.Message, doc.Error.Fix = e.Code, oneLine(e.Message), c.fix(e)
		_ = json.NewEncoder(c.err).Encode(doc) // if stderr fails, there is nowhere left to report it
		return e.Code.Exit()
	}
	fmt.Fprintf(c.err, "%s %s: %s\n", c.style(c.err, red, "error"), e.Code, oneLine(e.Message))
	if fix := c.fix(e); fix != "" {
		fmt.Fprintf(c.err, "fix: %s\n", fix)
	}
	return e.Code.Exit()
}

// interrupted reports whether err says no more than that a signal has ended the command. If the peer did not answer for
// another reason, that is more useful to know.
func interrupted(ctx context.Context, err error) bool {
	return ctx.Err() != nil && errors.Is(err, context.Canceled) && asError(err).Code != client.CodeNoAnswer
}

// asError returns err as a client.Error, with the code and the fix that it carries in either package.
func asError(err error) *client.Error {
	var b *bootstrap.Error
	if errors.As(err, &b) {
		return &client.Error{Code: client.ErrorCode(b.Code), Message: err.Error(), Fix: b.Fix}
	}
	return client.AsError(err)
}

// oneLine returns s on one line and without control characters.
func oneLine(s string) string { return visible(strings.Join(strings.Fields(s), " ")) }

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

// usage returns the error of a command line that is wrong. command is the command whose help explains it.
func usage(command, format string, args ...any) error {
	return &client.Error{
		Code:    client.CodeUsage,
		Message: fmt.Sprintf(format, args...),
		Fix:     command + " --help",
	}
}

// hasCode reports whether err has an error code already. Errors of the flag parser are plain text.
func hasCode(err error) bool {
	var e *client.Error
	return errors.As(err, &e)
}
