package main

import (
	"slices"
	"testing"
)

// Nothing that a task logs can control a terminal, or overwrite the prefix of its line.
func TestLogLines(t *testing.T) {
	got := logLines("a\tb\r\n\x1b[2J\x9b10%\r20%\n")
	if want := []string{"a\tb", `\x1b[2J` + "\uFFFD10%", "20%"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
