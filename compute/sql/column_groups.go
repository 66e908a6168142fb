package sql

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// member is a column in a group of columns that a union merges or a predicate compares: see origin.Group in cmd/peer-sql.
type member struct {
	table       string
	index, side int
}

// groups returns the groups of a query. The value of a member says whether the query needs the order or the values of the group's cells.
func (n needs) groups(open openTables) map[string]map[member]bool {
	all := make(map[string]map[member]bool)
	for _, u := range n.Usage.Uses {
		if u.Group == "" || u.Member || open[u.Table] == nil {
			continue
		}
		for i, c := range open[u.Table].Columns {
			name, ok := u.match(u.Table, strings.ToLower(c.Name), i, open)
			if !ok {
				continue
			}
			key, m := u.Group, member{u.Table, i, u.Side}
			if strings.HasSuffix(key, "/") && u.At > 0 {
				key += fmt.Sprint("#", u.At)
			} else if strings.HasSuffix(key, "/") {
				key += name
			}
			if all[key] == nil {
				all[key] = make(map[member]bool)
			}
			all[key][m] = all[key][m] || u.Way == "order" || u.Way == "value"
		}
	}
	return all
}

// checkGroups returns an error if a union or a join combines incompatible columns. It passes warnings to Options.Note.
func (q Question) checkGroups(need needs, open openTables) error {
	if need.Usage == nil || len(open) < 2 {
		return nil
	}
	refusals, notes := map[string]*tabular.Error{}, map[string]*tabular.Error{}
	for _, group := range need.groups(open) {
		for a, byValue := range group {
			for b := range group {
				refusal, note := q.checkPair(a, b, byValue, open)
				if refusal != nil {
					refusal.File = a.table
					refusals[refusal.Error()] = refusal
				} else if note != nil {
					note.File = a.table
					notes[a.table+"\x00"+note.Column+"\x00"+b.table] = note
				}
			}
		}
	}
	if len(refusals) > 0 {
		return refusals[slices.Min(slices.Collect(maps.Keys(refusals)))]
	}
	if q.Options.Note != nil {
		for _, key := range slices.Sorted(maps.Keys(notes)) {
			q.Options.Note(notes[key])
		}
	}
	return nil
}

// checkPair judges one member of a group beside another one.
func (q Question) checkPair(a, b member, byValue bool, open openTables) (refusal, note *tabular.Error) {
	c, other := open[a.table].Columns[a.index], open[b.table].Columns[b.index]
	switch {
	case a.table == b.table:
	case a.side != b.side:
		return c.CheckEqual(other, b.table)
	case a.side == 0:
		refusal, note = c.CheckUnion(other, b.table)
	}
	if kind, _, _ := q.Options.TypeOf(c.Name); !byValue || kind == "text" {
		refusal = nil
	}
	if q.TimeZone != "" {
		note = nil
	}
	return refusal, note
}

// advise adds the remedy to the engine's error about a text function on a column that is no text. It returns other errors as they are.
func (n needs) advise(err error, open openTables) error {
	var e *Error
	if !errors.As(err, &e) || !strings.HasPrefix(e.Text, "Binder Error: No function matches") {
		return err
	}
	call, _, _ := strings.Cut(e.Text, "Candidate functions")
	for _, table := range slices.Sorted(maps.Keys(open)) {
		useOf := n.useOf(table, open)
		for i, c := range open[table].Columns {
			if c.Type.Name != "VARCHAR" && open[table].Files[0].Format != "parquet" && strings.Contains(call, c.Type.Name) && useOf(c.Name, i).Text {
				return &Error{e.Kind, fmt.Sprintf("%sThe column %s of %s is read as %v; --text %q gives text functions its cells as they are written.",
					call, c.Name, table, c.Type, c.Name)}
			}
		}
	}
	return err
}
