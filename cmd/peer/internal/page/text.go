package page

import (
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"
)

// How many bytes of users' data the page shows.
const (
	cellBytes  = 200      // in a row of a list
	errorBytes = 2 << 10  // of an error
	logBytes   = 8 << 10  // of the log of an attempt
	valueBytes = 64 << 10 // of a value that has a view of its own
	dumpBytes  = 4 << 10  // of such a value if it is binary
)

// value is the beginning of a value.
type value struct {
	Text   string `json:"text"` // hex digits if Binary
	Binary bool   `json:"binary,omitempty"`
	Shown  int    `json:"shown"` // bytes that Text stands for
	Size   int64  `json:"size"`
}

// valueOf returns up to most bytes of a value of a size that begins with b.
func valueOf(b []byte, size int64, most int) value {
	b = b[:min(len(b), most)]
	text := string(b)
	if int64(len(b)) < size {
		text = wholeRunes(text)
	}
	if utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		return value{Text: text, Shown: len(text), Size: size}
	}
	if most <= cellBytes {
		b = b[:min(len(b), 12)]
		return value{Text: fmt.Sprintf("% x", b), Binary: true, Shown: len(b), Size: size}
	}
	b = b[:min(len(b), dumpBytes)]
	return value{Text: hex.Dump(b), Binary: true, Shown: len(b), Size: size}
}

// wholeRunes drops the part of a character at the end of a text that was cut.
func wholeRunes(text string) string {
	for i := len(text) - 1; i >= max(0, len(text)-utf8.UTFMax); i-- {
		if utf8.RuneStart(text[i]) {
			if !utf8.FullRuneInString(text[i:]) {
				return text[:i]
			}
			break
		}
	}
	return text
}

// cut returns the first bytes of a text, and says how many it has left out.
func cut(text string, most int) string {
	if len(text) <= most {
		return text
	}
	first := wholeRunes(text[:most])
	return fmt.Sprintf("%s… (%d more bytes)", first, len(text)-len(first))
}

// tail returns the last bytes of a log, and says how many it has left out.
func tail(log string, most int) string {
	from := len(log) - most
	if from <= 0 {
		return log
	}
	for n := 1; n < utf8.UTFMax && from < len(log) && !utf8.RuneStart(log[from]); n++ {
		from++
	}
	return fmt.Sprintf("[... %d bytes left out ...]\n%s", from, log[from:])
}
