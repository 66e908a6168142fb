package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay/client"
)

// console is what a command needs of its surroundings: the standard streams, the environment, and the
// values of the global flags. loadSettings sets the latter before a command runs.
type console struct {
	in       io.Reader
	out, err io.Writer
	getenv   func(string) string
	environ  func() []string // lists the variables; may be nil

	configured  bool          // loadSettings has set the fields below
	home        string        // folder of the peer, as an absolute path
	json        bool          // the flag -o json
	output      string        // the flag -o
	quiet       bool          // the flag -q
	timeout     time.Duration // the flag --timeout, for a call to the running peer
	noTimeLimit bool          // --timeout has its default, so commands that wait for a job have no time limit
	settings    *settings
	root        *cobra.Command // the tree of all commands
	waiter      *waiter        // says what a silent command waits for; nil with -q and -o json
	homeFlag    string         // home if the flag --home was given, otherwise ""

	args    []string // the command line without the name of the program
	command string   // the command that failed, with its parents, such as "peer job show"
	detour  string   // what `peer sql` does in its place, and the command line; see withOwnFlags
}

// newConsole returns a console for the process.
func newConsole() *console {
	return &console{in: os.Stdin, out: os.Stdout, err: os.Stderr, getenv: os.Getenv, environ: os.Environ}
}

// print writes doc as one line of JSON with -o json. Otherwise it calls table, which writes the same for
// people.
func (c *console) print(doc any, table func(w io.Writer)) error {
	if c.json {
		return json.NewEncoder(c.out).Encode(doc)
	}
	table(c.out)
	return nil
}

// note writes a remark to stderr, unless -q was given.
func (c *console) note(format string, args ...any) {
	if !c.quiet {
		fmt.Fprintf(c.err, format+"\n", args...)
	}
}

// progress replaces the last line on stderr with a text, if stderr is a terminal and -q and -o json were
// not given. An empty text clears the line. Without a terminal, the waiter tells the text now and then.
func (c *console) progress(format string, args ...any) {
	if c.quiet || c.json || !isTerminal(c.err) {
		c.waiter.setProgress(fmt.Sprintf(format, args...))
		return
	}
	fmt.Fprintf(c.err, clearLine+format, args...)
}

// clearLine makes a terminal erase its last line.
const clearLine = "\r\x1b[K"

// isTerminal reports whether a stream is a terminal.
func isTerminal(stream any) bool {
	f, ok := unwatched(stream).(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// These are codes of SGR, the escape sequence that sets the style of text in a terminal.
const (
	bold  = "1"
	faint = "2"
	red   = "31"
	green = "32"
)

// style returns s with the escape sequences for a style, if w is a terminal that shows it.
func (c *console) style(w io.Writer, code, s string) string {
	if !isTerminal(w) || c.getenv("NO_COLOR") != "" || c.getenv("TERM") == "dumb" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// withClient connects to the running peer of the home and calls f. Both together have to end within
// --timeout.
func (c *console) withClient(ctx context.Context, f func(ctx context.Context, cl *client.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	cl, err := c.dial(ctx)
	if err != nil {
		return c.explainTimeout(err)
	}
	defer cl.Close()
	defer c.waiter.waitForPeer(c.home)()
	return c.explainTimeout(f(ctx, cl))
}

// withPatientClient is withClient for commands that wait as long as some work takes. It has a time limit
// only if --timeout was given.
func (c *console) withPatientClient(ctx context.Context, f func(ctx context.Context, cl *client.Client) error) error {
	if c.noTimeLimit {
		patient := *c
		patient.timeout = forever
		return patient.withClient(ctx, f)
	}
	return c.withClient(ctx, f)
}

// forever is the time limit of commands that have none.
const forever = 365 * 24 * time.Hour

// explainTimeout adds to an error of a time-out how long the command waited, and how to wait longer. Other
// errors, and those with a fix of their own, stay as they are.
func (c *console) explainTimeout(err error) error {
	var e *client.Error
	switch {
	case !errors.Is(err, context.DeadlineExceeded), errors.As(err, &e) && e.Fix != "":
		return err
	}
	message := fmt.Sprintf("no answer within %v", c.timeout)
	if e != nil {
		message += ": " + e.Message
	}
	return &client.Error{
		Code:    client.CodeTimeout,
		Message: message,
		Fix:     fmt.Sprintf("the same command with --timeout %v", 2*c.timeout),
	}
}
