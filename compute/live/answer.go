package live

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/compute/window"
)

// Engine answers queries by the program peer-sql.
type Engine struct {
	Path string // of peer-sql; by default it is looked for
	// Folder is for files that are needed while a query is answered.
	Folder string
	// Files returns the files that a name in single quotes stands for.
	Files  func(name string) ([]string, error)
	Memory int64 // see sql.Question
}

const (
	eventsName = "chorus events"  // what the rows of the windows are called in SQL
	mark       = "chorus_window"  // column with the number of a window, in the rows and in the answer
	maxApart   = 64               // most windows in one run of the engine, if each needs its own subquery
	maxAnswer  = int64(256 << 20) // bytes of the answers for some windows
)

// Answer runs the query on each window. The result rows are JSON objects that begin with window_start and window_end. The Row of each event
// must be a Row.Cells from the same columns.
func (q *Question) Answer(ctx context.Context, e Engine, columns *Columns, windows []window.Window) ([][][]byte, error) {
	if q.use == nil {
		studied := *q
		if err := studied.Study(ctx, e); err != nil {
			return nil, err
		}
		q = &studied
	}
	if q.place == 0 && len(windows) > maxApart {
		first, err := q.Answer(ctx, e, columns, windows[:maxApart])
		if err != nil {
			return nil, err
		}
		rest, err := q.Answer(ctx, e, columns, windows[maxApart:])
		return append(first, rest...), err
	}
	folder, err := os.MkdirTemp(e.Folder, "ask-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	file := filepath.Join(folder, "events.jsonl")
	if err := q.writeEvents(file, columns, windows); err != nil {
		return nil, err
	}
	ask := sql.Question{SQL: q.sql(columns, windows), Options: q.readAs(columns), Engine: e.Path, Cache: folder, Memory: e.Memory, Out: "jsonl"}
	if q.Spec.Zone != nil {
		ask.TimeZone = q.Spec.Zone.String()
	}
	ask.Files = func(name string) ([]string, error) {
		if name == eventsName {
			return []string{file}, nil
		}
		if e.Files == nil {
			return nil, &os.PathError{Op: "read", Path: name, Err: os.ErrNotExist}
		}
		return e.Files(name)
	}
	a, err := sql.Ask(ctx, ask)
	if cell := new(tabular.Error); errors.As(err, &cell) && cell.File == file {
		// The user never sees this file, so drop its name and line numbers.
		return nil, withoutBadFlag(tabular.Error{Column: cell.Column, Problem: lineNumber.ReplaceAllString(cell.Problem, `"`), Fix: cell.Fix})
	}
	if err != nil {
		return nil, err
	}
	defer a.Close()
	return q.readAnswer(a.File, windows)
}

// lineNumber matches where an error of package tabular says that a cell stands.
var lineNumber = regexp.MustCompile(`" in line \d+`)

// hidden reports whether a column of the events is left out, because the stream has one of its name or SQL cannot name it.
func (c Column) hidden() bool {
	return slices.Contains([]string{startColumn, endColumn, mark, ""}, strings.ToLower(c.Name))
}

// writeEvents writes the rows of windows as JSON Lines, with the number of the window in each. The examples of the columns come last, with the
// number -1.
func (q *Question) writeEvents(name string, columns *Columns, windows []window.Window) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()
	out := bufio.NewWriterSize(f, 64<<10)
	names := make(map[string][]byte) // by the numbers of the columns
	for at, c := range columns.List {
		if !c.hidden() {
			names[strconv.Itoa(at)] = fmt.Appendf(nil, ",%s:", mustQuote(q.stored(c)))
		}
	}
	var object, line []byte
	for i, w := range windows {
		for _, e := range w.Events {
			object = append(append(append(object[:0], `{"":0`...), e.Row...), '}')
			cells, err := members(object)
			if err != nil {
				return fmt.Errorf("event %d: %w", e.Position, err)
			}
			line = strconv.AppendInt(append(line[:0], `{"`+mark+`":`...), int64(i), 10)
			for _, m := range cells {
				if name := names[m.name]; name != nil {
					line = append(append(line, name...), m.value...)
				}
			}
			line = append(line, "}\n"...)
			_, _ = out.Write(line) // Flush returns the error
		}
	}
	for at, c := range columns.List {
		for _, value := range append(c.examples(), []byte("null")) {
			if name := names[strconv.Itoa(at)]; name != nil {
				fmt.Fprintf(out, "{%q:-1%s%s}\n", mark, name, value)
			}
		}
	}
	return errors.Join(out.Flush(), f.Close())
}

// sql returns the SQL text for some windows: one pass if possible, and else a union of one subquery for each.
func (q *Question) sql(columns *Columns, windows []window.Window) string {
	var list strings.Builder
	for _, c := range columns.List {
		if !c.hidden() {
			list.WriteString(name(q.stored(c)) + " as " + name(c.Name) + ", ")
		}
	}
	if q.place > 0 && len(windows) > 1 {
		var starts, ends []string
		for _, w := range windows {
			starts, ends = append(starts, q.instant(w.Start)), append(ends, q.instant(w.End))
		}
		return q.inOnePass(list.String(), starts, ends)
	}
	var b strings.Builder
	for i, w := range windows {
		if i > 0 {
			b.WriteString("union all ")
		}
		fmt.Fprintf(&b, "select %d as %s, * from (%s%s as (select %s%s as %s, %s as %s from '%s' where %s::BIGINT = %d)%s\n)\n", i, mark,
			q.before, name(q.Table), list.String(), q.instant(w.Start), startColumn, q.instant(w.End), endColumn, eventsName, mark, i, q.after)
	}
	return b.String()
}

// name writes the name of a table or a column in SQL.
func name(s string) string { return `"` + strings.ReplaceAll(s, `"`, `""`) + `"` }

// instant writes a time in SQL. In a query with a time zone it has a zone, too.
func (q *Question) instant(micros int64) string {
	if q.Spec.Zone != nil {
		return fmt.Sprintf("timezone('UTC', make_timestamp(%d::BIGINT))", micros)
	}
	return fmt.Sprintf("make_timestamp(%d::BIGINT)", micros)
}

// readAnswer reads the rows of all windows.
func (q *Question) readAnswer(file string, windows []window.Window) ([][][]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	answers := make([][][]byte, len(windows))
	in := bufio.NewReaderSize(io.LimitReader(f, maxAnswer+1), 64<<10)
	total := int64(0)
	for {
		line, err := in.ReadBytes('\n')
		if total += int64(len(line)); total > maxAnswer {
			return nil, errLargeAnswer
		}
		if line = bytes.TrimSpace(line); len(line) > 0 {
			at, row, err := q.answerRow(line, windows)
			if err != nil {
				return nil, err
			}
			answers[at] = append(answers[at], row)
		}
		if errors.Is(err, io.EOF) {
			return answers, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// answerRow returns the window of a row, and the row with the window's time.
func (q *Question) answerRow(line []byte, windows []window.Window) (at int, row []byte, err error) {
	list, err := members(line)
	if err != nil {
		return 0, nil, fmt.Errorf("read the engine's answer: %w", err)
	}
	at = -1
	var rest []byte
	for _, m := range list {
		switch m.name {
		case mark:
			if err := json.Unmarshal(m.value, &at); err != nil {
				return 0, nil, fmt.Errorf("read the engine's answer: %w", err)
			}
		case startColumn, endColumn:
		default:
			rest = fmt.Appendf(rest, ",%s:%s", mustQuote(m.name), m.value)
		}
	}
	if at < 0 || at >= len(windows) {
		return 0, nil, fmt.Errorf("read the engine's answer: there is no window %d", at)
	}
	w := windows[at]
	return at, fmt.Appendf(nil, `{"%s":"%s","%s":"%s"%s}`, startColumn, q.clock(w.Start), endColumn, q.clock(w.End), rest), nil
}

// clock writes a time as JSON has it.
func (q *Question) clock(micros int64) string { return q.Local(micros).Format(time.RFC3339Nano) }

// mustQuote writes a text as JSON. That cannot fail.
func mustQuote(s string) []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	return b
}
