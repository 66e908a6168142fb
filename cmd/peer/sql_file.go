package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxQuery bounds the file of a query, so that a table named by mistake is not read whole.
const maxQuery = 4 << 20

// readQuery returns the query in a file, or in standard input if the name is "-".
func readQuery(c *cli.Console, name string) (string, error) {
	in, called := c.In, "standard input"
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", cli.ReadError(name, err)
		}
		defer file.Close()
		in, called = file, name
	}
	saved, err := io.ReadAll(io.LimitReader(in, maxQuery+1))
	if err != nil {
		return "", cli.ReadError(called, err)
	}
	refuse := func(problem, fix string) (string, error) {
		return "", &client.Error{Code: client.CodeBadFile, Message: fmt.Sprintf("%s %s", called, problem), Fix: fix}
	}
	if len(saved) > maxQuery {
		return refuse("has more than 4 MiB, which is too much for a query", "name the file with the query; a table stands in it, as in: from 'sales.csv'")
	}
	query, ok := decodeQuery(saved)
	switch {
	case !ok:
		return refuse("is neither UTF-8 nor UTF-16", "save the query as UTF-8")
	case strings.TrimSpace(query) == "":
		return refuse("has no query", "write one into it, such as: from 'sales.csv'")
	}
	return query, nil
}

// decodeQuery returns a text as editors save it: in UTF-8 or UTF-16, with or without a byte-order mark, with any line ends.
func decodeQuery(saved []byte) (query string, ok bool) {
	var unmarked transform.Transformer = transform.Nop
	// A query begins with an ASCII character, which has one zero byte in UTF-16.
	switch bytes.IndexByte(saved[:min(2, len(saved))], 0) {
	case 0:
		unmarked = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	case 1:
		unmarked = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(unmarked), saved)
	// A decoder puts U+FFFD in the place of what it cannot read.
	replaced := bytes.Contains(text, []byte("\uFFFD")) && !utf8.Valid(saved)
	return strings.ReplaceAll(string(text), "\r\n", "\n"), err == nil && utf8.Valid(text) && !replaced && bytes.IndexByte(text, 0) < 0
}
