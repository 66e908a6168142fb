package cli

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Visible returns s with control characters written as escapes, such as \x1b. Names and errors may come
// from other peers, and must not be able to control the terminal.
func Visible(s string) string {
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

// ShellWord returns s as it has to be typed in a shell, with quotes if need be.
func ShellWord(s string) string {
	plain := func(r rune) bool {
		return r < 0x80 && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("-_./:=@%+,", r)
	}
	if s != "" && !strings.ContainsFunc(s, func(r rune) bool { return !plain(r) }) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// ShellLine returns a command line as it has to be typed in a shell.
func ShellLine(words ...string) string {
	typed := make([]string, len(words))
	for i, w := range words {
		typed[i] = ShellWord(w)
	}
	return strings.Join(typed, " ")
}

// visibleLines does for a text of several lines what Visible does for one.
func visibleLines(value string) string {
	lines := strings.Split(value, "\n")
	for i, line := range lines {
		lines[i] = Visible(line)
	}
	return strings.Join(lines, "\n")
}

// OneLine returns s on one line and without control characters.
func OneLine(s string) string { return Visible(strings.Join(strings.Fields(s), " ")) }

// Quoted returns a key as it is shown to people: on one line, and without control characters. A key that
// begins with a quote is always shown in quotes, so that no two keys look the same.
func Quoted(key string) string {
	if strings.HasPrefix(key, `"`) || strings.ContainsFunc(key, unicode.IsControl) || !utf8.ValidString(key) {
		return strconv.Quote(key)
	}
	return key
}
