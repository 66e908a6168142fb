package page

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"

	"github.com/chorus-net/chorus/overlay/client"
)

// maxColumns bounds the columns of events and of a query's rows.
const maxColumns = 100

func readTables(ctx context.Context, cl *client.Client, _ url.Values) (any, error) {
	list, err := cl.Tables(ctx)
	for i := range list {
		shorten(&list[i])
	}
	return map[string]any{"tables": list}, err
}

// shorten drops what the page does not show of a materialised table, and may be long.
func shorten(t *client.TableInfo) {
	if m := t.Made; m != nil {
		m.Question, m.Setup, m.Files = cut(m.Question, errorBytes), nil, nil
	}
}

func readStreams(ctx context.Context, cl *client.Client, _ url.Values) (any, error) {
	list, err := cl.Streams(ctx)
	for i := range list {
		s := &list[i]
		s.Question, s.Files, s.Late = cut(s.Question, errorBytes), nil, s.LateTable()
		s.Note.Problem, s.Note.Cause = cut(s.Note.Problem, errorBytes), cut(s.Note.Cause, errorBytes)
	}
	return map[string]any{"streams": list}, err
}

// grid has rows as the page shows them: events, or the answer to a query.
type grid struct {
	Columns []column    `json:"columns"`
	Rows    [][]*string `json:"rows"`           // nil is NULL; a row may lack its last cells
	Wide    bool        `json:"wide,omitempty"` // there are columns beyond maxColumns
}

type column struct {
	Name   string `json:"name"`
	Type   string `json:"type,omitempty"`
	Number bool   `json:"number,omitempty"`
}

// readTable returns a table with its newest events, or with those before a position.
func readTable(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	before, err := number(q, "before")
	if err != nil {
		return nil, err
	}
	doc := struct {
		Table client.TableInfo `json:"table"`
		grid
		From int64 `json:"from"` // position of the first row; the others follow without a gap
	}{grid: grid{Columns: []column{}, Rows: [][]*string{}}}
	if doc.Table, err = cl.TableInfo(ctx, q.Get("name")); err != nil || doc.Table.Made != nil {
		shorten(&doc.Table)
		return doc, err
	}
	if before == 0 || before > doc.Table.Next {
		before = doc.Table.Next
	}
	if doc.From = max(doc.Table.First, before-pageRows); doc.From >= before {
		return doc, nil
	}
	for e, err := range cl.ReadTable(ctx, client.ReadTableSpec{Table: doc.Table.Name, From: doc.From}) {
		if err != nil {
			return nil, err
		}
		if err := doc.addEvent(e.Data); err != nil {
			return nil, err
		}
		if e.Position >= before-1 {
			break
		}
	}
	return doc, nil
}

// addEvent adds a JSON object as a row, and its new fields as columns. Numbers stay text, since a browser would round long ones.
func (g *grid) addEvent(event []byte) error {
	in := json.NewDecoder(bytes.NewReader(event))
	if _, err := in.Token(); err != nil {
		return err
	}
	row := []*string{}
	for in.More() {
		token, err := in.Token()
		var raw json.RawMessage
		if err := errors.Join(err, in.Decode(&raw)); err != nil {
			return err
		}
		name, _ := token.(string)
		name = cut(name, cellBytes)
		i := slices.IndexFunc(g.Columns, func(c column) bool { return c.Name == name })
		if i < 0 && len(g.Columns) == maxColumns {
			g.Wide = true
			continue
		} else if i < 0 {
			i, g.Columns = len(g.Columns), append(g.Columns, column{Name: name, Number: true})
		}
		text := string(raw)
		if text == "null" {
			continue
		}
		if raw[0] == '"' {
			_ = json.Unmarshal(raw, &text) // the decoder has checked it
		}
		g.Columns[i].Number = g.Columns[i].Number && (raw[0] == '-' || '0' <= raw[0] && raw[0] <= '9')
		text = cut(text, cellBytes)
		row = append(row, make([]*string, max(i+1-len(row), 0))...)
		row[i] = &text
	}
	g.Rows = append(g.Rows, row)
	return nil
}
