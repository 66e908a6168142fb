package batch

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/textfile"
	"github.com/chorus-net/chorus/internal/unpack"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// OpenPaths opens files by their exact paths: a path that is missing is not taken for a pattern.
func OpenPaths(paths []string) ([]client.InputFile, error) {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			return nil, cli.ReadError(strconv.Quote(path), err)
		}
	}
	return client.OpenInputs(paths...)
}

// Roots returns for each pattern the folder before its first wildcard.
func Roots(patterns []string) []string {
	roots := make([]string, len(patterns))
	for i, pattern := range patterns {
		if _, err := os.Lstat(pattern); err != nil { // a name that exists stands for itself
			if at := strings.IndexAny(pattern, `*?[\`); at >= 0 {
				pattern = pattern[:at]
			}
		}
		roots[i] = filepath.Dir(pattern)
	}
	return roots
}

// ReadItems returns the items of a list file that are not empty. It may be compressed. Lines may come from any editor; items that end
// with a zero byte stay as they are.
func ReadItems(c *cli.Console, path string, null bool) ([]string, error) {
	in, what := c.In, "standard input"
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, cli.ReadError(path, err)
		}
		defer file.Close()
		in, what = file, path
	}
	content, err := unpack.Open(in, 64<<10)
	if err != nil {
		content.Close()
		return nil, cli.ReadError(what, err)
	}
	defer content.Close()
	b, err := io.ReadAll(io.LimitReader(content.Bytes(), 3*wire.MaxListText)) // UTF-16 takes twice the bytes
	if err != nil {
		return nil, cli.ReadError(what, err)
	}
	if len(b) == 3*wire.MaxListText {
		return nil, &client.Error{
			Code: client.CodeValueTooLarge, Message: fmt.Sprintf("%s is too long: the items of a list take up to %d MiB", what, wire.MaxListText>>20),
			Fix: "split the list, and submit one part after the other",
		}
	}
	text, end := string(b), '\x00'
	if !null {
		end = '\n'
		if text, err = textfile.Decode(b); err != nil {
			e := &client.Error{Code: client.CodeBadFile, Message: fmt.Sprintf("%s: %v", what, err)}
			if bytes.HasSuffix(b, []byte{0}) {
				e.Fix = "add --null if each item ends with a zero byte"
			}
			return nil, e
		}
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == end }), nil
}
