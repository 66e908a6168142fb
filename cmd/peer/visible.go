package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
)

// visible returns s with control characters written as escapes, such as \x1b. Names and errors may come
// from other peers, and must not be able to control the terminal.
func visible(s string) string {
	if !strings.ContainsFunc(s, controlsTerminal) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if controlsTerminal(r) {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// controlsTerminal reports whether a terminal reacts to r instead of showing it. That includes characters that change
// the direction of text, which can make one text look like another.
func controlsTerminal(r rune) bool {
	return unicode.IsControl(r) || r >= '\u202A' && r <= '\u202E' || r >= '\u2066' && r <= '\u2069'
}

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

// guardCSV returns the writer for CSV on its way to standard output. A file or a pipe gets all bytes as they are.
func (c *console) guardCSV(out io.Writer) io.Writer {
	if !isTerminal(c.out) {
		return out
	}
	return terminalGuard{out, visibleLines}
}

// guardJSON is guardCSV for JSON, which stays the same value.
func (c *console) guardJSON(out io.Writer) io.Writer {
	if !isTerminal(c.out) {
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

// shellWord returns s as it has to be typed in a shell, with quotes if need be.
func shellWord(s string) string {
	plain := func(r rune) bool {
		return r < 0x80 && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("-_./:=@%+,", r)
	}
	if s != "" && !strings.ContainsFunc(s, func(r rune) bool { return !plain(r) }) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// shellLine returns a command line as it has to be typed in a shell.
func shellLine(words ...string) string {
	typed := make([]string, len(words))
	for i, w := range words {
		typed[i] = shellWord(w)
	}
	return strings.Join(typed, " ")
}
