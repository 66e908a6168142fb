package cli

import (
	"fmt"
	"io"
	"strings"
)

// terminalGuard writes rows to a terminal, with its control characters escaped. Each call of Write has to get whole characters.
type terminalGuard struct {
	to     io.Writer
	escape func(string) string
}

// Write implements io.Writer.
func (g terminalGuard) Write(p []byte) (int, error) {
	_, err := io.WriteString(g.to, g.escape(strings.ToValidUTF8(string(p), "\uFFFD")))
	return len(p), err
}

// GuardCSV returns the writer for CSV on its way to standard output. A file or a pipe gets all bytes as they are.
func (c *Console) GuardCSV(out io.Writer) io.Writer {
	if !IsTerminal(c.Out) {
		return out
	}
	return terminalGuard{out, visibleLines}
}

// GuardJSON is GuardCSV for JSON, which stays the same value.
func (c *Console) GuardJSON(out io.Writer) io.Writer {
	if !IsTerminal(c.Out) {
		return out
	}
	return terminalGuard{out, func(s string) string {
		var b strings.Builder
		for _, r := range s {
			if controlsTerminal(r) && r != '\n' {
				fmt.Fprintf(&b, `\u%04x`, r)
			} else {
				b.WriteRune(r)
			}
		}
		return b.String()
	}}
}
