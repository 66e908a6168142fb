package main

import (
	"slices"
	"strings"
)

// clockFunctions maps each function that reads the clock to its canonical form.
var clockFunctions = map[string]string{
	"now": "now()", "current_timestamp": "now()", "get_current_timestamp": "now()", "transaction_timestamp": "now()",
	"current_date": "current_date", "today": "current_date", "localtimestamp": "localtimestamp", "current_localtimestamp": "localtimestamp",
}

// bare are the clock functions that need no parentheses, and so parse as column names.
var bare = []string{"current_date", "current_timestamp", "localtimestamp"}

func isBare(name string) bool { return slices.Contains(bare, strings.ToLower(name)) }

// freezeClock replaces the clock functions by constants, so that all tasks see the same time.
func (p *planner) freezeClock(query tree, given inputs) (tree, error) {
	found := func(e tree) string {
		if e["class"] == "FUNCTION" && len(items(e["children"])) == 0 {
			return clockFunctions[strings.ToLower(text(e, "function_name"))]
		}
		if name := names(e["column_names"]); e["class"] == "COLUMN_REF" && len(name) == 1 && isBare(name[0]) {
			return clockFunctions[strings.ToLower(name[0])]
		}
		return ""
	}
	timed := false
	each(query, func(node tree) { timed = timed || found(node) != "" })
	if !timed {
		return query, nil
	}
	taken := ""
	each(query, func(node tree) {
		for _, name := range append(names(node["column_name_alias"]), text(node, "alias")) {
			if isBare(name) {
				taken = name
			}
		}
	})
	if taken != "" {
		return nil, noPlanf("it has a column that is named %s", taken)
	}
	for _, t := range given.Tables {
		columns, err := p.columns(p.ctx, "from "+name(t.Name))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(columns.Columns, func(c column) bool { return isBare(c.Name) }) {
			return nil, noPlanf("%s has a column that is named like the time", t.Name)
		}
	}
	values := map[string]tree{}
	c, err := change(query, func(e tree) (any, error) {
		what := found(e)
		if what == "" {
			return nil, nil
		}
		if values[what] == nil {
			var moment, kind string
			if err := p.db.QueryRowContext(p.ctx, "select "+what+"::varchar, typeof("+what+")").Scan(&moment, &kind); err != nil {
				return nil, explain(err)
			}
			v, err := p.expression(p.ctx, "%s::%s", literal(moment), kind)
			if err != nil {
				return nil, err
			}
			values[what] = v
		}
		return named(values[what], text(e, "alias")), nil
	})
	if err != nil {
		return nil, err
	}
	return c.(tree), nil
}
