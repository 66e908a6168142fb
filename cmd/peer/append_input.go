package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxEventLine is the longest line in bytes. It is a little more than the largest event, to allow for white space.
const maxEventLine = 600 << 10

// eventSource says where events come from.
type eventSource struct {
	name     string // of the input, for errors
	encoding string // see tabular.Options.Encoding
}

// eventInput reads one event from each line. It accepts the compressions and encodings that `peer sql` does, CRLF, and empty lines.
type eventInput struct {
	text *tabular.Text
	r    *bufio.Reader
	name string // of the input, for errors
	line int    // number of the last line

	refused bool // that line is no event
}

// open begins to read an input. The caller has to close it.
func (s eventSource) open(r io.Reader) (*eventInput, error) {
	text, err := tabular.Decode(r, s.name, tabular.Options{Encoding: s.encoding})
	if err != nil {
		return nil, inputError(s.name, err)
	}
	return &eventInput{text: text, r: bufio.NewReaderSize(text, maxEventLine), name: s.name}, nil
}

func (in *eventInput) close() { _ = in.text.Close() }

// inputError says why an input cannot be read.
func inputError(name string, err error) error {
	if e := (*tabular.Error)(nil); errors.As(err, &e) {
		return sqlError(err)
	}
	return cli.ReadError(name, err)
}

// next returns the next event. The error is io.EOF after the last one.
func (in *eventInput) next() ([]byte, error) {
	for {
		line, err := in.r.ReadSlice('\n')
		if in.line++; errors.Is(err, bufio.ErrBufferFull) {
			in.refused = true
			return nil, &client.Error{
				Code: client.CodeValueTooLarge, Message: fmt.Sprintf("%s: line %d is longer than an event may be, 511 KiB", in.name, in.line),
				Fix: "put its large parts under keys, and the keys into the event",
			}
		}
		if line = bytes.TrimSpace(line); len(line) > 0 && (err == nil || errors.Is(err, io.EOF)) {
			why := client.EventFault(line)
			if in.text.Converted() && in.undecoded(line) {
				why = "has bytes that its encoding does not allow"
			}
			if why != "" {
				in.refused = true
				return nil, in.fault(line, why)
			}
			if bytes.IndexByte(line, '\r') >= 0 { // the table stores such an event in this form
				var compact bytes.Buffer
				err := json.Compact(&compact, line)
				return compact.Bytes(), err
			}
			return bytes.Clone(line), nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, inputError(in.name, err)
		}
		if err != nil {
			return nil, io.EOF
		}
	}
}

// undecoded reports whether a line had bytes that its encoding does not allow.
func (in *eventInput) undecoded(line []byte) bool {
	return !utf8.Valid(line) || in.text.Converted() && bytes.ContainsRune(line, utf8.RuneError)
}

// fault says what is wrong with a line, and how files of other kinds become events.
func (in *eventInput) fault(line []byte, why string) error {
	file := "FILE"
	if in.name != "standard input" {
		file = cli.ShellWord(in.name)
	}
	fix := "each line must be a JSON object, such as {\"page\":\"/\"}"
	switch {
	case in.undecoded(line):
		fix = "--encoding names the encoding of the input, such as --encoding windows-1252"
	case line[0] == '[':
		fix = "jq -c '.[]' " + file + " | peer append TABLE"
	case line[0] == '{' && in.line == 1 && len(line) == 1:
		fix = "jq -c . " + file + " | peer append TABLE"
	case in.line == 1 && line[0] != '{':
		fix = "peer sql \"from '" + strings.Trim(file, "'") + "'\" --out events.jsonl makes events of CSV and Parquet"
	}
	return &client.Error{Code: client.CodeBadFile, Message: fmt.Sprintf("%s: line %d %s: %.60q", in.name, in.line, why, line), Fix: fix}
}
