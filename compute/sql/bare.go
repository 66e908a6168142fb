package sql

import (
	"strings"
	"unicode/utf8"
)

// Bare returns a statement without the comments, blanks and semicolons before and after it, so that it can stand in parentheses or be
// matched by its first word. Comments inside it stay. So does a quote or a comment that never ends, which the engine reports.
func Bare(statement string) string {
	statement = strings.TrimPrefix(statement, "\ufeff")
	start, end := -1, 0
	for at := 0; at < len(statement); {
		n, counts := token(statement[at:])
		if counts {
			if start < 0 {
				start = at
			}
			end = at + n
		}
		at += n
	}
	return statement[max(start, 0):end]
}

// token returns the length of the comment, quoted text, word or character that s begins with, and whether it is part of a statement.
func token(s string) (n int, counts bool) {
	switch {
	case strings.HasPrefix(s, "--"):
		if n = strings.IndexAny(s, "\r\n"); n < 0 {
			n = len(s)
		}
		return n, false
	case strings.HasPrefix(s, "/*"):
		return blockComment(s)
	case s[0] == '\'' || s[0] == '"': // a doubled quote reads as two tokens
		return through(s, 1, s[:1]), true
	case strings.HasPrefix(s, "e'") || strings.HasPrefix(s, "E'"):
		for n = 2; n < len(s) && (s[n] != '\'' || strings.HasPrefix(s[n:], "''")); n++ {
			if s[n] == '\\' || s[n] == '\'' {
				n++
			}
		}
		return min(n+1, len(s)), true
	case s[0] == '$':
		if n = 1 + wordLength(s[1:], false); strings.HasPrefix(s[n:], "$") {
			return through(s, n+1, s[:n+1]), true
		}
	}
	return max(wordLength(s, true), 1), !strings.Contains("; \t\r\n\f", s[:1])
}

// blockComment is token for /* */, which may be nested.
func blockComment(s string) (n int, counts bool) {
	for depth := 0; n+1 < len(s); n++ {
		switch s[n : n+2] {
		case "/*":
			depth, n = depth+1, n+1
		case "*/":
			if depth, n = depth-1, n+1; depth == 0 {
				return n + 1, false
			}
		}
	}
	return len(s), true
}

// through returns the length of s up to and including the first closing text from an offset on, or all of it.
func through(s string, from int, closing string) int {
	if n := strings.Index(s[from:], closing); n >= 0 {
		return from + n + len(closing)
	}
	return len(s)
}

// wordLength returns how many bytes at the start of s belong to a name, which may have dollar signs or not.
func wordLength(s string, dollars bool) int {
	return len(s) - len(strings.TrimLeftFunc(s, func(r rune) bool {
		return r >= utf8.RuneSelf || r == '_' || r == '$' && dollars || '0' <= r && r <= '9' || 'a' <= r|0x20 && r|0x20 <= 'z'
	}))
}
