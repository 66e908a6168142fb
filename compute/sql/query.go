package sql

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"reflect"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// Query answers a query and yields its rows as values of T: a struct with a field for each column, by the rules of
// encoding/json, or a map[string]any. Dates and times become a time.Time, and a missing value the zero one, or nil for a
// pointer. A blob fits a []byte, an interval without months a time.Duration, and NaN and infinity a float. A json.Number or a *big.Int
// keeps all digits of a number. A value of the type any gets a float64, or a json.Number if that would lose digits.
//
// A field of the type string gets a cell as the file has it, such as 9:05 or -$5.00, unless the query needs the value of
// that column, and a nested object as its JSON text. A field for numbers also takes numbers in the quotes of JSON.
//
// Question.Out has no meaning here. After an error there are no more rows.
func Query[T any](ctx context.Context, q Question) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		q.Out, q.fields = "rows", plainFields(reflect.TypeFor[T]())
		a, err := Ask(ctx, q)
		if err != nil {
			yield(none, err)
			return
		}
		defer a.Close()
		if err := fit(reflect.TypeFor[T](), a.Columns); err != nil {
			yield(none, err)
			return
		}
		f, err := os.Open(a.File)
		if err != nil {
			yield(none, err)
			return
		}
		defer f.Close()
		in, d := bufio.NewReader(f), newDecoder(reflect.TypeFor[T](), a.Columns)
		for {
			line, err := in.ReadBytes('\n')
			if line = bytes.TrimSpace(line); len(line) > 0 {
				var row T
				if wrong := d.decode(line, reflect.ValueOf(&row).Elem(), ""); wrong != nil {
					yield(none, fmt.Errorf("read a row into %T: %w", row, wrong))
					return
				}
				if !yield(row, nil) {
					return
				}
			}
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				yield(none, err)
				return
			}
		}
	}
}

// fit returns an error if a struct has a field without a column, or the other way round.
func fit(t reflect.Type, columns []Column) error {
	if t.Kind() != reflect.Struct {
		return nil
	}
	missing := make(map[string]bool)
	for _, c := range columns {
		missing[strings.ToLower(c.Name)] = true
	}
	for _, f := range reflect.VisibleFields(t) {
		name := columnOf(f)
		if name == "" {
			continue
		}
		if name = strings.ToLower(name); !missing[name] {
			return fmt.Errorf("the query has no column %s for the field %s of %v", name, f.Name, t)
		}
		delete(missing, name)
	}
	for _, c := range columns {
		if missing[strings.ToLower(c.Name)] {
			return fmt.Errorf("%v has no field for the column %q", t, c.Name)
		}
	}
	return nil
}

// plainFields returns the kinds of the fields of a struct that have a predeclared type, or a pointer to one, by the names of their columns.
func plainFields(t reflect.Type) map[string]reflect.Kind {
	if t.Kind() != reflect.Struct {
		return nil
	}
	kinds := make(map[string]reflect.Kind)
	for _, f := range reflect.VisibleFields(t) {
		if f.Type.Kind() == reflect.Pointer {
			f.Type = f.Type.Elem()
		}
		if name := columnOf(f); name != "" && f.Type.PkgPath() == "" && !strings.Contains(f.Tag.Get("json"), ",string") {
			kinds[strings.ToLower(name)] = f.Type.Kind()
		}
	}
	return kinds
}

// useInGo is useOf for a query whose rows fill a struct. The type of the field that receives a column counts as a use of that column.
func (n needs) useInGo(table string, open openTables, fields map[string]reflect.Kind) func(string, int) tabular.Use {
	useOf := n.useOf(table, open)
	if len(fields) == 0 || n.Usage == nil {
		return useOf
	}
	return func(column string, index int) tabular.Use {
		u := useOf(column, index)
		for _, s := range n.Usage.Result {
			for _, o := range s.From {
				name, ok := o.match(table, strings.ToLower(column), index, open)
				if !s.Star {
					name = s.Name
				}
				switch kind := fields[name]; {
				case !ok:
				case kind == reflect.String:
					u.Text = u.Text || !u.Order && !u.Value
				case kind >= reflect.Int && kind <= reflect.Float64:
					u.Value, u.Bounds = true, ""
				}
			}
		}
		return u
	}
}

// columnOf returns the name of the column that a field takes, or "" if it takes none.
func columnOf(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	if !f.IsExported() || f.Anonymous || name == "-" {
		return ""
	}
	return cmp.Or(name, f.Name)
}
