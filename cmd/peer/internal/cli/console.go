package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay"
)

// Console is what a command needs of its surroundings: the standard streams, the environment, and the
// values of the global flags. LoadSettings sets the latter before a command runs.
type Console struct {
	In       io.Reader
	Out, Err io.Writer
	Getenv   func(string) string
	Environ  func() []string // lists the variables; may be nil

	// Join starts the peer of `peer run`. Tests put that peer on a network in memory.
	Join func(context.Context, overlay.Config) (*overlay.Node, error)

	Home        string        // folder of the peer, as an absolute path
	HomeFlag    string        // Home if the flag --home was given, otherwise ""
	JSON        bool          // the flag -o json
	Output      string        // the flag -o
	Quiet       bool          // the flag -q
	Timeout     time.Duration // the flag --timeout, for a call to the running peer
	NoTimeLimit bool          // --timeout has its default, so commands that wait for a job have no time limit
	Settings    *Settings
	Waiter      *Waiter // says what a silent command waits for; nil with -q and -o json

	Args    []string // the command line without the name of the program
	Command string   // the command that failed, with its parents, such as "peer job show"
	// Detour is set by a command that reads files but lacks some flags of `peer sql`. It describes a call of `peer sql` that does
	// the same work, and ends with that command line. A fix that needs such a flag then points to it.
	Detour string

	root       *cobra.Command // the tree of all commands
	configured bool           // LoadSettings has read the global flags
}

// New returns a console for the process.
func New() *Console {
	return &Console{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Getenv: os.Getenv, Environ: os.Environ, Join: overlay.Join}
}

// Print writes doc as one line of JSON with -o json. Otherwise it calls table, which writes the same for
// people.
func (c *Console) Print(doc any, table func(w io.Writer)) error {
	if c.JSON {
		return json.NewEncoder(c.Out).Encode(doc)
	}
	table(c.Out)
	return nil
}

// Note writes a remark to stderr, unless -q was given.
func (c *Console) Note(format string, args ...any) {
	if !c.Quiet {
		fmt.Fprintf(c.Err, format+"\n", args...)
	}
}

// Warn prints a warning to stderr, also with -q. It is for what nobody should miss.
func (c *Console) Warn(format string, args ...any) {
	fmt.Fprintln(c.Err, c.Style(c.Err, bold, "warning: "+fmt.Sprintf(format, args...)))
}

// Progress replaces the last line on stderr with a text, if stderr is a terminal and -q and -o json were
// not given. An empty text clears the line. Without a terminal, the waiter tells the text now and then.
func (c *Console) Progress(format string, args ...any) {
	if c.Quiet || c.JSON || !IsTerminal(c.Err) {
		c.Waiter.setProgress(fmt.Sprintf(format, args...))
		return
	}
	fmt.Fprintf(c.Err, clearLine+format, args...)
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	f, ok := Unwatched(stream).(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// These are the codes for Style: parameters of SGR, the escape sequence that sets the style of text in a terminal.
const (
	bold  = "1"
	Faint = "2"
	Red   = "31"
	Green = "32"
)

// Style returns s with the escape sequences for a style, if w is a terminal that shows it.
func (c *Console) Style(w io.Writer, code, s string) string {
	if !IsTerminal(w) || c.Getenv("NO_COLOR") != "" || c.Getenv("TERM") == "dumb" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// Logger returns a logger that writes to stderr, as JSON with -o json.
func (c *Console) Logger(level string) *slog.Logger {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		panic(errors.Join(errors.New("a choice of --log-level is no level"), err))
	}
	options := &slog.HandlerOptions{Level: l}
	if c.JSON {
		return slog.New(slog.NewJSONHandler(c.Err, options))
	}
	return slog.New(slog.NewTextHandler(c.Err, options))
}
