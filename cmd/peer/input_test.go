package main

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// The input of a job is a file, standard input or a text. Where a text is more likely a path with
// a mistake it is refused, and where it might be meant as either somebody is told.
func TestJobInput(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	writeTestFile(t, "x", "in x")
	writeTestFile(t, "notes.txt", "in notes")
	for _, tt := range []struct {
		flags  submitFlags
		input  string
		isText bool
		note   string
		code   client.ErrorCode
	}{
		{flags: submitFlags{input: "item {i}"}, input: "item {i}", isText: true},
		{flags: submitFlags{input: "1.5s"}, input: "1.5s", isText: true},
		{flags: submitFlags{input: "-"}, input: "piped"},
		{flags: submitFlags{input: "notes.txt"}, input: "in notes"},
		{flags: submitFlags{input: filepath.Join(dir, "x")}, input: "in x"},
		{flags: submitFlags{input: "x"}, input: "in x", note: "--text x"},
		{flags: submitFlags{input: "none.txt"}, input: "none.txt", isText: true, note: "no file none.txt"},
		{flags: submitFlags{input: "./none.txt"}, code: client.CodeNoFile},
		{flags: submitFlags{input: filepath.Join(dir, "none")}, code: client.CodeNoFile},
		{flags: submitFlags{input: dir}, code: client.CodeNoFile},
		{flags: submitFlags{input: "/users/{i}"}, input: "/users/{i}", isText: true},
		{flags: submitFlags{text: "./none.txt"}, input: "./none.txt", isText: true},
		{flags: submitFlags{text: "x"}, input: "x", isText: true},
		{flags: submitFlags{inputFile: "x"}, input: "in x"},
		{flags: submitFlags{inputFile: "-"}, input: "piped"},
		{flags: submitFlags{inputFile: "none"}, code: client.CodeNoFile},
		{flags: submitFlags{input: "a", text: "b"}, code: client.CodeUsage},
		{flags: submitFlags{inputFile: "a", text: "b"}, code: client.CodeUsage},
	} {
		var note bytes.Buffer
		c := &cli.Console{In: strings.NewReader("piped"), Err: &note}
		input, text, isText, err := jobInput(c, tt.flags)
		if tt.code != "" {
			if !errors.Is(err, &client.Error{Code: tt.code}) {
				t.Errorf("%+v: %q, %v, want %s", tt.flags, input, err, tt.code)
			}
			continue
		}
		if isText {
			input = []byte(text)
		}
		if err != nil || string(input) != tt.input || isText != tt.isText || !strings.Contains(note.String(), tt.note) || tt.note == "" && note.Len() > 0 {
			t.Errorf("%+v: %q, text %t, %v; it says %q", tt.flags, input, isText, err, note.String())
		}
	}
}
