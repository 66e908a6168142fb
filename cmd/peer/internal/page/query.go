package page

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/csvtext"
	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	queryTime = time.Minute
	// The page shows the first queryRows rows of an answer, as far as they are in its first queryBytes bytes.
	queryRows  = 500
	queryBytes = 4 << 20
	// queryCell is how many bytes of a cell it shows.
	queryCell = 2 << 10
)

// rowsDoc is the answer to a query.
type rowsDoc struct {
	grid
	Total    int64    `json:"total"` // rows of the whole answer
	MS       int64    `json:"ms"`
	Warnings []string `json:"warnings,omitempty"`
}

// serveQuery answers the query in the body. It runs on this machine alone, since sharing it with peers would make a job.
func (d *reader) serveQuery(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(io.LimitReader(r.Body, query.MaxText+1)) // the runner refuses what is longer
	d.serve(w, r, d.queries, queryTime+readTime, func(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
		if err != nil {
			return nil, err
		}
		return ask(ctx, cl, query.Request{SQL: string(text), Options: tabular.Options{Text: listed(q.Get("text")), Null: listed(q.Get("null"))}})
	})
}

// listed returns the words of a field, which have commas between them.
func listed(field string) (words []string) {
	for word := range strings.SplitSeq(field, ",") {
		if word = strings.TrimSpace(word); word != "" {
			words = append(words, word)
		}
	}
	return words
}

func ask(ctx context.Context, cl *client.Client, in query.Request) (any, error) {
	began := time.Now()
	in.Format, in.Timeout = "cells", queryTime
	a, err := query.NewRunner(cl, query.Config{}).Ask(ctx, in)
	if e := client.AsError(err); e != nil {
		if e.Code == client.CodeTimeout && time.Since(began) >= queryTime {
			e.Fix = "run it with peer sql, which has no limit"
		} else if strings.Contains(e.Fix, "--") {
			e.Fix += " (--text and --null are the fields below the box; other flags need peer sql)"
		}
		return nil, e
	}
	defer a.Close()
	doc := rowsDoc{Total: a.Rows, MS: time.Since(began).Milliseconds()}
	for _, text := range a.Warnings {
		doc.Warnings = append(doc.Warnings, cut(text, errorBytes))
	}
	for i, number := range query.Numbers(a.Columns) {
		if doc.Wide = i >= maxColumns; !doc.Wide {
			doc.Columns = append(doc.Columns, column{cut(a.Columns[i].Name, cellBytes), cut(a.Columns[i].Type, cellBytes), number})
		}
	}
	file, err := os.Open(a.File)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	doc.Rows, err = readCells(file, len(a.Columns))
	return doc, err
}

// readCells returns the first rows of a file in the format "cells".
func readCells(file io.Reader, columns int) ([][]*string, error) {
	in := csvtext.NewReader(io.LimitReader(file, queryBytes), ",") // a row that is cut has no end, and is left out
	rows, row, cells := [][]*string{}, []*string{}, 0
	for len(rows) < queryRows && in.Next() {
		if cells++; cells <= maxColumns {
			var cell *string
			if in.Bytes()[0] == '"' { // NULL has no quotes
				cell = new(cut(in.Value(), queryCell))
			}
			row = append(row, cell)
		}
		if !in.EndsRow() {
			continue
		}
		if cells != columns {
			return nil, fmt.Errorf("the engine wrote %d cells for %d columns", cells, columns)
		}
		rows, row, cells = append(rows, row), []*string{}, 0
	}
	return rows, in.Err()
}
