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
)

// Query answers a question and yields its rows as values of T: a struct with a field for each column, by the rules of
// encoding/json, or a map[string]any. Dates and times become a time.Time, and a missing value the zero one, or nil for a
// pointer. A blob fits a []byte, an interval without months a time.Duration, and NaN and infinity a float. A json.Number or a *big.Int
// keeps all digits of a number. A value of the type any gets a float64, or a json.Number if that would lose digits.
//
// Question.Out has no meaning here. After an error there are no more rows.
func Query[T any](ctx context.Context, q Question) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		q.Out = "rows"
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
			return fmt.Errorf("the question has no column %s for the field %s of %v", name, f.Name, t)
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

// columnOf returns the name of the column that a field takes, or "" if it takes none.
func columnOf(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	if !f.IsExported() || f.Anonymous || name == "-" {
		return ""
	}
	return cmp.Or(name, f.Name)
}
