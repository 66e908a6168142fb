package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// fileColumn is the column that has the name of each row's file, if the query asks for it.
const fileColumn = "filename"

// paths are the columns of a table that follow from the paths of its files.
type paths struct {
	File     string   `json:"file"`     // Parquet, with a row for each file of the table
	Folders  []string `json:"folders"`  // its columns from folders such as year=2024
	Filename bool     `json:"filename"` // it has fileColumn
}

// bound says which columns from paths a query gets.
type bound struct {
	Folders  bool   `json:"folders"`
	Filename bool   `json:"filename"`
	SQL      string `json:"sql,omitempty"` // a text of the query in which * leaves out fileColumn
}

// pathColumns returns the expressions that add the path columns to a table's view. Each indexes a list of values by the file's number.
func (e *engine) pathColumns(ctx context.Context, p *paths) (string, error) {
	if p == nil {
		return "", nil
	}
	columns := p.Folders
	if p.Filename {
		columns = append(slices.Clip(columns), fileColumn)
	}
	var b strings.Builder
	for _, c := range columns {
		var values, kind string
		if err := e.db.QueryRowContext(ctx, fmt.Sprintf(`select string_agg(coalesce('''' || replace(%[1]s::varchar, '''', '''''') || '''', 'null'), ', '), any_value(typeof(%[1]s))
			from read_parquet(%[2]s, hive_partitioning = false)`, name(c), literal(p.File))).Scan(&values, &kind); err != nil {
			return "", explain(err)
		}
		fmt.Fprintf(&b, ", ([%s]::%s[])[file_index::bigint + 1] as %s", values, kind, name(c))
	}
	return b.String(), nil
}

// bind finds the fewest path columns that make the query valid. So they never change a query that is valid without them, except that *
// includes the folder columns.
func (e *engine) bind(ctx context.Context, given inputs) (bound, error) {
	query, err := top(e.tree)
	if err != nil {
		return bound{}, err
	}
	tries := []bound{{}, {Folders: true}, {Folders: true, Filename: true}}
	if hasStar(query) {
		tries[0], tries[1] = tries[1], tries[0]
	}
	for _, b := range tries {
		with := given
		with.Tables = slices.Clone(given.Tables)
		for i, t := range with.Tables {
			if with.Tables[i].Paths = nil; t.Paths != nil && b.Folders {
				with.Tables[i].Paths = &paths{t.Paths.File, t.Paths.Folders, t.Paths.Filename && b.Filename}
			}
		}
		if err := e.setUpUnlocked(ctx, with); err != nil {
			return b, err
		}
		if _, err = e.columns(ctx, e.queryText()); err != nil {
			continue
		}
		if b.Filename && hideFileColumn(query, given.Tables) {
			var files []string
			for _, t := range given.Tables {
				files = append(files, t.Name)
			}
			if b.SQL, err = e.write(ctx, query, files); err != nil {
				err = &failure{"the column filename cannot be used beside * in this query; name the columns in place of *", "question"}
			}
		}
		return b, err
	}
	return bound{}, err
}

// hasStar reports whether a query has a *, also as in `from 'a.csv'`, or takes all columns of a table in another way.
func hasStar(query tree) (found bool) {
	each(query, func(node tree) { found = found || node["class"] == "STAR" || node["type"] == "PIVOT" })
	return found
}

// hideFileColumn makes each * of a query leave out the fileColumn that a table gets from its paths. It reports whether it changed the query.
func hideFileColumn(query tree, tables []table) (changed bool) {
	each(query, func(node tree) {
		if node["type"] != "SELECT_NODE" {
			return
		}
		from := part(node, "from_table")
		aliases, all := withFileColumn(from, tables)
		for _, alias := range aliases {
			for key, field := range node {
				if key == "from_table" || key == "cte_map" {
					continue
				}
				eachStar(field, func(star tree) {
					switch of := text(star, "relation_name"); {
					case star["expr"] != nil, of != "" && !strings.EqualFold(of, alias), slices.ContainsFunc(names(star["exclude_list"]), isFileColumn):
					case of != "" || all:
						star["exclude_list"], changed = append(items(star["exclude_list"]), fileColumn), true
					default: // another table of the join may have such a column of its own
						star["qualified_exclude_list"] = append(items(star["qualified_exclude_list"]), tree{"catalog": "", "schema": "", "table": alias, "column": fileColumn})
						changed = true
					}
				})
			}
		}
	})
	return changed
}

func isFileColumn(name string) bool { return strings.EqualFold(name, fileColumn) }

// withFileColumn returns the aliases of the tables after `from` that get fileColumn from their paths, and whether these are all tables.
func withFileColumn(from tree, tables []table) (aliases []string, all bool) {
	if from["type"] == "JOIN" {
		left, allLeft := withFileColumn(part(from, "left"), tables)
		right, allRight := withFileColumn(part(from, "right"), tables)
		return append(left, right...), allLeft && allRight
	}
	if from["type"] == "BASE_TABLE" && slices.ContainsFunc(tables, func(t table) bool { return t.Name == text(from, "table_name") && t.Paths != nil && t.Paths.Filename }) {
		return []string{cmp.Or(text(from, "alias"), text(from, "table_name"))}, true
	}
	return nil, false
}

// eachStar calls a function for each * of some expressions, but not for those of their subqueries.
func eachStar(v any, visit func(tree)) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			eachStar(item, visit)
		}
	case tree:
		if v["class"] == "STAR" {
			visit(v)
		}
		for key, field := range v {
			if key != "subquery" {
				eachStar(field, visit)
			}
		}
	}
}
