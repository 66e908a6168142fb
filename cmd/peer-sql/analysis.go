package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// analysis is what the syntax tree of a statement says about its tables and columns.
type analysis struct {
	sql     string
	show    bool // it is `describe` or `summarize`
	files   map[string]bool
	tables  []string // unquoted names that cannot be tables of the ring
	bare    []place  // other names without quotes
	with    map[string]bool
	columns map[string]bool
	aliases map[string]bool // table names and aliases, which can stand for a whole row
	all     bool
	err     error
}

// examine analyses DuckDB's syntax tree of a statement. The tree is not a stable interface, so the analysis is conservative. A column that it
// reports needlessly can cause a refusal with a remedy, but never a different result.
func examine(sql, tree string) (*analysis, error) {
	var doc struct {
		Error      bool   `json:"error"`
		Message    string `json:"error_message"`
		Kind       string `json:"error_type"`
		Statements []struct {
			Node map[string]any `json:"node"`
		} `json:"statements"`
	}
	d := json.NewDecoder(strings.NewReader(tree))
	d.UseNumber() // places have 64 bits
	if err := d.Decode(&doc); err != nil {
		return nil, fmt.Errorf("read the syntax tree: %w", err)
	}
	if doc.Error {
		if doc.Kind == "not implemented" && firstWord(sql) == "pivot" {
			return nil, &failure{"pivot needs its values where it is part of a query: from (pivot 'FILE' on COLUMN in ('a', 'b') using sum(x))", "question"}
		}
		if doc.Kind == "not implemented" {
			return nil, refused("%s is not a query: only select, from, with, values, describe and summarize are allowed", firstWord(sql))
		}
		return nil, &failure{doc.Message, "question"}
	}
	if len(doc.Statements) != 1 {
		return nil, &failure{fmt.Sprintf("there are %d statements, and must be one", len(doc.Statements)), "question"}
	}
	q := &analysis{sql: sql, files: map[string]bool{}, with: map[string]bool{}, columns: map[string]bool{}, aliases: map[string]bool{}}
	top := doc.Statements[0].Node
	from, _ := top["from_table"].(map[string]any)
	q.show = from["type"] == "SHOW_REF"
	if !byPlace(top["modifiers"]) && top["type"] == "SELECT_NODE" {
		// A plain `select *` only displays cells, so it does not count as using them.
		top["select_list"] = slices.DeleteFunc(slices.Clone(items(top["select_list"])), isPlainStar)
	}
	q.walk(top)
	q.bare = slices.DeleteFunc(q.bare, func(p place) bool { return q.with[strings.ToLower(p.Name)] })
	for _, name := range q.tables {
		if !q.with[strings.ToLower(name)] && q.err == nil {
			q.err = &failure{fmt.Sprintf("there is no table %s; the name of a file stands in single quotes: from '%s.csv'", name, name), "question"}
		}
	}
	for name := range q.columns {
		q.all = q.all || q.aliases[name]
	}
	return q, q.err
}

// firstWord returns the word that a statement begins with.
func firstWord(sql string) string {
	words := strings.Fields(sql)
	if len(words) == 0 {
		return "an empty text"
	}
	return strings.ToLower(words[0])
}

// items returns a list of the tree.
func items(v any) []any {
	list, _ := v.([]any)
	return list
}

// isPlainStar reports whether an expression is * alone.
func isPlainStar(v any) bool {
	e, _ := v.(map[string]any)
	return e["class"] == "STAR" && e["columns"] == false && len(items(e["replace_list"])) == 0
}

// byPlace reports whether rows are sorted by column positions, or by all columns.
func byPlace(modifiers any) bool {
	for _, m := range items(modifiers) {
		m, _ := m.(map[string]any)
		for _, o := range items(m["orders"]) {
			o, _ := o.(map[string]any)
			if e, _ := o["expression"].(map[string]any); e["class"] == "CONSTANT" || e["class"] == "STAR" {
				return true
			}
		}
	}
	return false
}

// safeTableFunctions are the table functions that a query may call. Others can read files, change settings or run a string as SQL.
var safeTableFunctions = []string{"range", "generate_series", "unnest", "repeat", "repeat_row", "json_each", "json_tree", "icu_calendar_names", "pg_timezone_names", "duckdb_functions", "duckdb_types", "duckdb_keywords"}

// walk visits a part of the tree.
func (q *analysis) walk(v any) {
	switch v := v.(type) {
	case []any:
		for _, part := range v {
			q.walk(part)
		}
	case map[string]any:
		q.visit(v)
		// The order is fixed, so that of several errors it is always the same.
		for _, key := range slices.Sorted(maps.Keys(v)) {
			q.walk(v[key])
		}
	}
}

// visit records the tables, columns and aliases of one node.
func (q *analysis) visit(node map[string]any) {
	text := func(key string) string {
		s, _ := node[key].(string)
		return s
	}
	if alias := text("alias"); alias != "" && strings.HasSuffix(text("type"), "TABLE") {
		q.aliases[strings.ToLower(alias)] = true
	}
	if len(items(node["column_name_alias"])) > 0 || text("ref_type") == "NATURAL" {
		q.all = true
	}
	for _, key := range []string{"column_names", "using_columns"} {
		for _, name := range items(node[key]) {
			if name, ok := name.(string); ok {
				q.columns[strings.ToLower(name)] = true
			}
		}
	}
	if with, ok := node["cte_map"].(map[string]any); ok {
		for _, entry := range items(with["map"]) {
			entry, _ := entry.(map[string]any)
			if key, ok := entry["key"].(string); ok {
				q.with[strings.ToLower(key)] = true
			}
		}
	}
	switch {
	case text("class") == "STAR":
		q.all = q.all || !q.show
	case text("type") == "TABLE_FUNCTION":
		f, _ := node["function"].(map[string]any)
		name, _ := f["function_name"].(string)
		if !slices.Contains(safeTableFunctions, strings.ToLower(name)) && q.err == nil {
			fix := ""
			if strings.HasPrefix(name, "read_") || strings.HasSuffix(name, "_scan") {
				fix = "; a file is read by its name in quotes: from 'sales.csv'"
			}
			q.err = refused("the function %s is not available, since it reaches outside of the query%s", name, fix)
		}
	case text("type") == "BASE_TABLE":
		name := text("table_name")
		switch {
		case q.isQuoted(node["query_location"], name):
			q.files[name] = true
			q.aliases[strings.ToLower(name)] = true
		case text("schema_name") == "information_schema":
		case text("schema_name") != "":
			q.tables = append(q.tables, text("schema_name")+"."+name)
		default:
			at, ok := placeOf(node["query_location"])
			if !ok || at >= len(q.sql) {
				q.tables = append(q.tables, name)
				return
			}
			q.bare = append(q.bare, place{name, at})
			q.aliases[strings.ToLower(name)] = true
		}
	}
}

// placeOf reads a node's byte offset in the query.
func placeOf(v any) (at int, ok bool) {
	if n, isNumber := v.(json.Number); isNumber {
		at, err := n.Int64()
		return int(at), err == nil && at >= 0 && at < 1<<31
	}
	return 0, false
}

// isQuoted reports whether the table name at this offset is in single quotes, and so names a file.
func (q *analysis) isQuoted(place any, name string) bool {
	if at, ok := placeOf(place); ok && at < len(q.sql) {
		return q.sql[at] == '\''
	}
	return strings.ContainsAny(name, "./*")
}

// needs returns what peer has to know.
func (q *analysis) needs() needs {
	return needs{Files: slices.Sorted(maps.Keys(q.files)), Tables: q.bare, Columns: slices.Sorted(maps.Keys(q.columns)), All: q.all}
}
