package page

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"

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
	d.serve(w, r, d.queries, queryTime+readTime, func(ctx context.Context, cl *client.Client, _ url.Values) (any, error) {
		if err != nil {
			return nil, err
		}
		return ask(ctx, cl, string(text))
	})
}

func ask(ctx context.Context, cl *client.Client, text string) (any, error) {
	began := time.Now()
	a, err := query.NewRunner(cl, query.Config{}).Ask(ctx, query.Request{SQL: text, Format: "cells", Timeout: queryTime})
	if e := client.AsError(err); e != nil && e.Code == client.CodeTimeout && time.Since(began) >= queryTime {
		e.Fix = "run it with peer sql, which has no limit"
		return nil, e
	} else if err != nil {
		return nil, err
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
