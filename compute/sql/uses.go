package sql

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// The column lineage that the engine reports. cmd/peer-sql has the same types, and documents them.
type (
	usage struct {
		Uses   []use  `json:"uses"`
		Result []slot `json:"result"`
	}
	use struct {
		origin
		Way   string `json:"way"`
		Bound string `json:"bound"`
	}
	origin struct {
		Table  string   `json:"table"`
		Column string   `json:"column"`
		At     int      `json:"at"`
		Skip   int      `json:"skip"`
		Except []string `json:"except"`
		Via    string   `json:"via"`
		Member bool     `json:"member"`
		Group  string   `json:"group"`
		Side   int      `json:"side"`
	}
	slot struct {
		Name string   `json:"name"`
		Star bool     `json:"star"`
		Many bool     `json:"many"`
		From []origin `json:"from"`
	}
)

// openTables are the tables of a query that have been opened so far, by their names in the query.
type openTables map[string]*tabular.Table

// match reports whether an origin means a column, whose name is in lower case. It returns the name by which the query knows the column.
func (o origin) match(table, column string, index int, open openTables) (string, bool) {
	if o.Table != table || index < o.Skip {
		return "", false
	}
	if via := open[o.Via]; via != nil && index < len(via.Columns) {
		column = strings.ToLower(via.Columns[index].Name)
	}
	switch {
	case o.At > 0:
		return column, o.At == index+1
	case o.Column != "":
		return column, o.Column == column
	}
	return column, !slices.Contains(o.Except, column)
}

// mentions reports whether a query names a column, or may work with any.
func (n needs) mentions(column string) bool {
	return n.All || slices.Contains(n.Columns, strings.ToLower(column))
}

// useOf returns the function that tells how a query uses the columns of a table.
func (n needs) useOf(table string, open openTables) func(string, int) tabular.Use {
	return func(column string, index int) (u tabular.Use) {
		if n.Usage == nil { // an engine of an earlier release only tells which columns a query names
			return tabular.Use{Shown: true, Equal: n.mentions(column), Order: n.mentions(column), Mixed: n.mentions(column)}
		}
		column = strings.ToLower(column)
		var bounds []string
		var apart bool // the query uses the column outside of a union too
		for _, one := range n.Usage.Uses {
			if _, ok := one.match(table, column, index, open); !ok {
				continue
			}
			if one.Member && one.Way != "cast" {
				u.ShowsMember, u.UsesMember = u.ShowsMember || one.Way == "shown", u.UsesMember || one.Way != "shown"
			}
			apart = apart || one.Way != "cast" && (one.Group == "" || one.Side != 0)
			switch one.Way {
			case "stacked":
				u.Mixed, u.Stacked = true, true
			case "member text":
				u.OrderedMembers += one.Bound + "\n"
			case "list":
				u.List = true
			case "shown":
				u.Shown = true
			case "equal":
				u.Equal = true
			case "cast":
				u.Cast = true
			case "text":
				u.Text = true
			case "value":
				u.Value, bounds = true, append(bounds, one.Bound)
			case "number":
				u.Number = true
			case "mixed":
				u.Mixed = true
			default: // "order", or a way of a later release
				u.Order = true
			}
		}
		u.Stacked = u.Stacked && !apart
		if !slices.Contains(bounds, "") {
			u.Bounds = strings.Join(bounds, "\n")
		}
		return u
	}
}

// refuse returns the doubt of the first column that a query must not use as it does, or nil.
func (n needs) refuse(table string, open openTables) error {
	useOf := n.useOf(table, open)
	for i, c := range open[table].Columns {
		if c.Doubt == nil && c.Unread == nil {
			continue
		}
		switch u := useOf(c.Name, i); {
		case c.Doubt != nil && (n.mentions(c.Name) || u.Order || u.Value):
			return c.Doubt
		case c.Refuses(u):
			return c.Unread
		}
	}
	return nil
}

// Uses returns a function that tells how a query uses a column of one of its tables or files, given the column's name and index. It reads
// no file.
func Uses(ctx context.Context, q Question, table string) (func(column string, index int) tabular.Use, error) {
	q, err := q.withDefaults()
	if err != nil {
		return nil, err
	}
	folder, err := newFolder(q.Cache)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	c, need, err := q.begin(ctx, q.SQL, folder)
	if err != nil {
		return nil, err
	}
	c.end()
	return need.useOf(table, nil), nil
}
