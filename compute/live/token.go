package live

import "strings"

// kind is what a token of SQL is.
type kind int

const (
	word   kind = iota // a name or a keyword without quotes
	quoted             // a name in double quotes
	text               // a text in single quotes, which is a file where a table is expected
	number
	sign // one character
)

// token is a part of a query that is neither blank nor comment.
type token struct {
	kind     kind
	from, to int    // where it stands
	text     string // a word in lower case, a name or a text without its quotes, or the characters
	raw      string // as it stands there
}

// is reports whether the token is this keyword or sign.
func (t token) is(s string) bool { return (t.kind == word || t.kind == sign) && t.text == s }

// tokens splits a query into tokens. Malformed input, such as an unterminated quote, becomes one token up to the end. The engine reports it
// later.
func tokens(sql string) (list []token) {
	for at := 0; at < len(sql); {
		c := sql[at]
		rest := sql[at:]
		t := token{kind: sign, from: at, to: at + 1, text: rest[:1]}
		switch {
		case strings.IndexByte(" \t\r\n\f\v", c) >= 0:
			at++
			continue
		case strings.HasPrefix(rest, "--"):
			at = end(sql, at, "\n")
			continue
		case strings.HasPrefix(rest, "/*"):
			at = comment(sql, at)
			continue
		case c == '\'':
			t.kind = text
			t.to, t.text = inQuotes(sql, at, '\'', false)
		case c == '"':
			t.kind = quoted
			t.to, t.text = inQuotes(sql, at, '"', false)
		case (c == 'e' || c == 'E') && len(rest) > 1 && rest[1] == '\'':
			t.kind = text
			t.to, t.text = inQuotes(sql, at+1, '\'', true)
		case c == '$' && tag(rest) != "":
			t.kind = text
			t.to = end(sql, at+len(tag(rest)), tag(rest))
			t.text = sql[at:t.to]
		case isLetter(c):
			t.kind = word
			for t.to < len(sql) && (isLetter(sql[t.to]) || isDigit(sql[t.to]) || sql[t.to] == '$') {
				t.to++
			}
			t.text = strings.ToLower(sql[at:t.to])
		case isDigit(c):
			t.kind = number
			for t.to < len(sql) && (isDigit(sql[t.to]) || sql[t.to] == '.' || sql[t.to] == '_') {
				t.to++
			}
			t.text = sql[at:t.to]
		}
		t.raw = sql[t.from:t.to]
		list = append(list, t)
		at = t.to
	}
	return list
}

func isLetter(c byte) bool { return c == '_' || c|0x20 >= 'a' && c|0x20 <= 'z' || c >= 0x80 }
func isDigit(c byte) bool  { return c >= '0' && c <= '9' }

// end returns where a text ends that runs up to a mark and includes it.
func end(sql string, at int, mark string) int {
	if i := strings.Index(sql[at:], mark); i >= 0 {
		return at + i + len(mark)
	}
	return len(sql)
}

// comment returns where a comment ends. Comments may have others within.
func comment(sql string, at int) int {
	for depth := 0; at < len(sql); {
		switch {
		case strings.HasPrefix(sql[at:], "/*"):
			depth++
			at += 2
		case strings.HasPrefix(sql[at:], "*/"):
			at += 2
			if depth--; depth == 0 {
				return at
			}
		default:
			at++
		}
	}
	return at
}

// inQuotes returns where a text in quotes ends, and what stands in them. A doubled quote is one.
func inQuotes(sql string, at int, quote byte, escapes bool) (int, string) {
	var b strings.Builder
	for i := at + 1; i < len(sql); i++ {
		switch {
		case escapes && sql[i] == '\\' && i+1 < len(sql):
			i++
			b.WriteByte(sql[i])
		case sql[i] != quote:
			b.WriteByte(sql[i])
		case i+1 < len(sql) && sql[i+1] == quote:
			i++
			b.WriteByte(quote)
		default:
			return i + 1, b.String()
		}
	}
	return len(sql), b.String()
}

// tag returns the mark that begins a text between dollars, such as $$ or $a$, or nothing.
func tag(rest string) string {
	for i := 1; i < len(rest); i++ {
		if rest[i] == '$' {
			return rest[:i+1]
		}
		if !isLetter(rest[i]) && (i == 1 || !isDigit(rest[i])) {
			break
		}
	}
	return ""
}
