package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/overlay/client"
)

// maxEventLine is up to how many bytes a line may have: a bit more than an event, for blanks.
const maxEventLine = 600 << 10

// eventInput reads events from lines as programs write them: with or without a byte-order mark, with any line ends, with
// empty lines, plain or compressed by gzip.
type eventInput struct {
	r    *bufio.Reader
	name string // of the input, for errors
	line int    // number of the last line

	refused bool // that line is no event
}

func newEventInput(r io.Reader, name string) (*eventInput, error) {
	in := &eventInput{r: bufio.NewReaderSize(r, maxEventLine), name: name}
	if in.begins("\x1f\x8b") {
		z, err := gzip.NewReader(in.r)
		if err != nil {
			return nil, readError(name, err)
		}
		in.r = bufio.NewReaderSize(z, maxEventLine)
	}
	if in.begins("\xff\xfe") || in.begins("\xfe\xff") || in.begins("{\x00") || in.begins("\x00{") {
		return nil, &client.Error{
			Code: client.CodeBadFile, Message: name + ": it is in UTF-16, and events are in UTF-8",
			Fix: "iconv -f UTF-16 -t UTF-8 FILE | peer append TABLE",
		}
	}
	if in.begins("\xef\xbb\xbf") {
		_, _ = in.r.Discard(3) // they are there
	}
	return in, nil
}

func (in *eventInput) begins(with string) bool {
	b, _ := in.r.Peek(len(with)) // an error comes again with the next read
	return string(b) == with
}

// next returns the next event. The error is io.EOF behind the last one.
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
			if why := client.EventFault(line); why != "" {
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
			return nil, readError(in.name, err)
		}
		if err != nil {
			return nil, io.EOF
		}
	}
}

// fault says what is wrong with a line, and how files of other kinds become events.
func (in *eventInput) fault(line []byte, why string) error {
	file := "FILE"
	if in.name != "standard input" {
		file = shellWord(in.name)
	}
	fix := "each line must be a JSON object, such as {\"page\":\"/\"}"
	switch {
	case !utf8.Valid(line):
		fix = "iconv -f WINDOWS-1252 -t UTF-8 " + file + " | peer append TABLE, if it is in that encoding"
	case line[0] == '[':
		fix = "jq -c '.[]' " + file + " | peer append TABLE"
	case line[0] == '{' && in.line == 1 && len(line) == 1:
		fix = "jq -c . " + file + " | peer append TABLE"
	case in.line == 1 && line[0] != '{':
		fix = "peer sql \"from '" + strings.Trim(file, "'") + "'\" --out events.jsonl makes events of CSV and Parquet"
	}
	return &client.Error{Code: client.CodeBadFile, Message: fmt.Sprintf("%s: line %d %s: %.60q", in.name, in.line, why, line), Fix: fix}
}
