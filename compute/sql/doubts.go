package sql

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// carried is a column in doubt (one whose type its cells do not prove) that passes into a result column. A durable query stores it as JSON:
// add fields, never rename one.
type carried struct {
	// At is the position of the result column: 1 is the first, and -1 the last. If At is 0, Name is the column's name in lower case. If both
	// are unset, any text column may hold the cells.
	At   int    `json:"at,omitempty"`
	Name string `json:"name,omitempty"`
	// Numbered says that the name may have a number behind it, which a subquery adds to a name that it has twice.
	Numbered bool `json:"numbered,omitempty"`

	Source  string         `json:"source"` // the name of the column in doubt
	Doubt   *tabular.Error `json:"doubt,omitempty"`
	Unread  *tabular.Error `json:"unread,omitempty"`
	Form    string         `json:"form,omitempty"`
	Numeric bool           `json:"numeric,omitempty"`
}

// carry returns the columns in doubt that pass into the result.
func (n needs) carry(open openTables) []carried {
	var all []carried
	for _, table := range slices.Sorted(maps.Keys(open)) {
		result := []slot{{Star: true, From: []origin{{Table: table}}}} // an engine of an earlier release reports no lineage
		if n.Usage != nil {
			result = n.Usage.Result
		}
		for index, c := range open[table].Columns {
			if c.Doubt == nil && c.Unread == nil && !c.Numeric {
				continue
			}
			for i, s := range result {
				for _, o := range s.From {
					if name, ok := o.match(table, strings.ToLower(c.Name), index, open); ok {
						to := carried{Numbered: i > 0, Source: c.Name, Doubt: c.Doubt, Unread: c.Unread, Numeric: c.Numeric}
						if n.Usage != nil && !n.useOf(table, open)(c.Name, index).Mixed {
							to.Form = c.Form
						}
						to.At, to.Name = locate(result, i, name)
						all = append(all, to)
					}
				}
			}
		}
	}
	return all
}

// locate returns carried.At and carried.Name for a slot of the result. column is the name that the column has if the slot is a star.
func locate(result []slot, i int, column string) (at int, name string) {
	several := func(s slot) bool { return s.Star || s.Many }
	switch {
	case result[i].Star:
		return 0, column
	case !slices.ContainsFunc(result[:i+1], several):
		return i + 1, ""
	case result[i].Name == "" && !slices.ContainsFunc(result[i:], several):
		return i - len(result), ""
	}
	return 0, result[i].Name
}

// reaches reports whether the cells may be in one of the columns of a result.
func (c carried) reaches(columns []Column, i int) bool {
	if c.At != 0 {
		return c.At == i+1 || c.At == i-len(columns)
	}
	rest, ok := strings.CutPrefix(strings.ToLower(columns[i].Name), c.Name)
	return c.Name == "" || ok && (rest == "" || c.Numbered && strings.TrimRight(rest, "0123456789") == "_")
}

// keepDoubts notes which columns of an answer are in doubt, and writes that into a Parquet file.
func (a *Answer) keepDoubts(all []carried, out string) error {
	if len(all) == 0 {
		return nil
	}
	var kept []tabular.Column
	for i, column := range a.Columns {
		name, found := column.Name, tabular.Column{}
		for _, c := range all {
			if column.Type == "VARCHAR" && c.reaches(a.Columns, i) {
				one := tabular.Column{Name: c.Source, Doubt: c.Doubt, Unread: c.Unread}.CopiedAs(name)
				if found.Name != "" && found.Form != c.Form {
					c.Form = ""
				}
				found = tabular.Column{
					Name: name, Doubt: cmp.Or(found.Doubt, one.Doubt), Unread: cmp.Or(found.Unread, one.Unread), Form: c.Form, Numeric: found.Numeric || c.Numeric,
				}
			}
		}
		if found.Name != "" {
			kept = append(kept, found)
		}
		// Numbers in quotes are judged by their cells, in a copy of any format.
		if e := cmp.Or(found.Doubt, found.Unread); e != nil && !found.Numeric {
			a.Doubts = append(a.Doubts, e)
		}
	}
	if out != "parquet" || len(kept) == 0 {
		return nil
	}
	return tabular.WriteDoubts(a.File, kept)
}

// doubtsMark starts a comment at the end of Parts.Join. The comment carries a durable query's doubts to Resume, through peers of any release.
const doubtsMark = "\n-- doubts: "

// sendDoubts returns a function for Question.Peers that adds such a comment to the parts of a durable query.
func sendDoubts(peers func(context.Context, Parts) ([]string, error), all []carried) func(context.Context, Parts) ([]string, error) {
	return func(ctx context.Context, p Parts) ([]string, error) {
		if p.Durable && len(all) > 0 {
			list, err := json.Marshal(all)
			if err != nil {
				return nil, err
			}
			p.Join += doubtsMark + base64.StdEncoding.EncodeToString(list)
		}
		return peers(ctx, p)
	}
}

// cutDoubts returns the text of a join without that comment, and the doubts in it.
func cutDoubts(text string) (join string, all []carried, err error) {
	at := strings.LastIndex(text, doubtsMark)
	if at < 0 || len(Bare(text)) > at { // no mark, or one inside a string literal
		return text, nil, nil
	}
	list, err := base64.StdEncoding.DecodeString(text[at+len(doubtsMark):])
	if err == nil {
		err = json.Unmarshal(list, &all)
	}
	if err != nil {
		return "", nil, fmt.Errorf("read which columns of a durable query are in doubt: %w", err)
	}
	return text[:at], all, nil
}
