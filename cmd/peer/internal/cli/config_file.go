package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/chorus-net/chorus/internal/textfile"
	"github.com/chorus-net/chorus/overlay/client"
)

// entry is an element of a config file: a key with a value or a list of values, or the header of a table.
type entry struct {
	key    string // includes the name of its table, as in run.listen
	line   int
	table  bool     // it is the header of a table
	list   bool     // the value is a list
	values []string // as text; a single one unless list is set
}

// readConfig returns the entries of a config file in order. If there is no such file it returns none.
func readConfig(path string) ([]entry, error) {
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return nil, nil
	case err != nil:
		return nil, &client.Error{Code: client.CodeBadConfig, Message: err.Error()}
	}
	return parseConfig(path, text)
}

// parseConfig parses the text of a config file. path is only for errors.
//
// It uses two parsers. The decoder finds errors and explains them well. The parser of the package unstable
// tells the line of each key, which errors and `peer config show --origin` report.
func parseConfig(path string, file []byte) ([]entry, error) {
	decoded, err := textfile.Decode(file)
	if err != nil {
		return nil, &client.Error{Code: client.CodeBadConfig, Message: fmt.Sprintf("%s: %v", path, err), Fix: "save " + path + " as plain text in UTF-8"}
	}
	text := []byte(decoded)
	var syntax *toml.DecodeError
	var discard map[string]any
	if err := toml.Unmarshal(text, &discard); errors.As(err, &syntax) {
		line, column := syntax.Position()
		where := fmt.Sprintf("column %d", column)
		if key := syntax.Key(); len(key) > 0 {
			where = fmt.Sprintf("key %q", strings.Join(key, "."))
		}
		why := strings.TrimPrefix(syntax.Error(), "toml: ")
		if lines := strings.Split(decoded, "\n"); line > 0 && line <= len(lines) {
			if odd := textfile.Lookalike(lines[line-1]); odd != "" {
				where, why = odd, "type it anew"
			}
		}
		return nil, badConfig(path, line, "%s: %s", where, why)
	} else if err != nil {
		return nil, &client.Error{Code: client.CodeBadConfig, Message: fmt.Sprintf("%s: %v", path, err)}
	}

	var entries []entry
	var table string
	parser := new(unstable.Parser)
	parser.Reset(text)
	for parser.NextExpression() {
		node := parser.Expression()
		switch node.Kind {
		case unstable.Table, unstable.ArrayTable:
			key, line := keyOf(parser, node)
			entries = append(entries, entry{key: key, line: line, table: true})
			table = key + "."
		case unstable.KeyValue:
			entries = appendValue(entries, parser, table, node)
		default:
			// There are no other kinds at the top level.
		}
	}
	return entries, parser.Error()
}

// appendValue appends the entry of a key and its value. For an inline table it appends the entries in it.
func appendValue(entries []entry, parser *unstable.Parser, table string, node *unstable.Node) []entry {
	key, line := keyOf(parser, node)
	e := entry{key: table + key, line: line}
	switch value := node.Value(); value.Kind {
	case unstable.InlineTable:
		e.table = true
		entries = append(entries, e)
		for it := value.Children(); it.Next(); {
			entries = appendValue(entries, parser, e.key+".", it.Node())
		}
		return entries
	case unstable.Array:
		e.list = true
		for it := value.Children(); it.Next(); {
			e.values = append(e.values, string(it.Node().Data))
		}
	default:
		e.values = []string{string(value.Data)}
	}
	return append(entries, e)
}

// keyOf returns the dotted key of a node, and its line.
func keyOf(parser *unstable.Parser, node *unstable.Node) (string, int) {
	var parts []string
	line := 0
	for it := node.Key(); it.Next(); {
		part := it.Node()
		if line == 0 {
			line = parser.Shape(part.Raw).Start.Line
		}
		parts = append(parts, string(part.Data))
	}
	return strings.Join(parts, "."), line
}

// badConfig returns an error about a line of the config file.
func badConfig(path string, line int, format string, args ...any) error {
	return &client.Error{
		Code:    client.CodeBadConfig,
		Message: fmt.Sprintf("%s:%d: %s", path, line, fmt.Sprintf(format, args...)),
		Fix:     fmt.Sprintf("${EDITOR:-vi} +%d %s", line, path),
	}
}
