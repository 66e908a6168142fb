package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// tree is a node of a syntax tree, as json_serialize_sql writes it.
type tree = map[string]any

// text returns a node's string field, or "".
func text(node any, key string) string {
	t, _ := node.(tree)
	s, _ := t[key].(string)
	return s
}

// part returns a node's child node, or nil.
func part(node any, key string) tree {
	t, _ := node.(tree)
	p, _ := t[key].(tree)
	return p
}

// names returns a list of texts.
func names(v any) []string {
	var all []string
	for _, n := range items(v) {
		if s, ok := n.(string); ok {
			all = append(all, s)
		}
	}
	return all
}

// clone returns a deep copy of a tree.
func clone[T any](v T) T {
	c, _ := copied(v).(T)
	return c
}

func copied(v any) any {
	switch v := v.(type) {
	case tree:
		c := make(tree, len(v))
		for key, field := range v {
			c[key] = copied(field)
		}
		return c
	case []any:
		c := make([]any, len(v))
		for i, item := range v {
			c[i] = copied(item)
		}
		return c
	}
	return v
}

// each calls a function for a node and all below it, in a fixed order.
func each(v any, visit func(tree)) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			each(item, visit)
		}
	case tree:
		visit(v)
		for _, key := range slices.Sorted(maps.Keys(v)) {
			each(v[key], visit)
		}
	}
}

// change returns a copy of a tree with expressions replaced, top-down. It descends where with returns nil.
func change(v any, with func(tree) (any, error)) (any, error) {
	switch v := v.(type) {
	case []any:
		c := make([]any, len(v))
		for i, item := range v {
			var err error
			if c[i], err = change(item, with); err != nil {
				return nil, err
			}
		}
		return c, nil
	case tree:
		if v["class"] != nil {
			if e, err := with(v); e != nil || err != nil {
				return e, err
			}
		}
		c := make(tree, len(v))
		for key, field := range v {
			var err error
			if c[key], err = change(field, with); err != nil {
				return nil, err
			}
		}
		return c, nil
	}
	return v, nil
}

// without returns a tree without some of its fields, at all depths.
func without(v any, keys ...string) any {
	v = copied(v)
	each(v, func(node tree) {
		for _, key := range keys {
			delete(node, key)
		}
	})
	return v
}

// reference returns an expression that names a column.
func reference(name string) tree {
	return tree{"class": "COLUMN_REF", "type": "COLUMN_REF", "alias": "", "query_location": nowhere, "column_names": []any{name}}
}

// nowhere is the source offset of a generated node.
const nowhere = json.Number("18446744073709551615")

// named returns a copy of an expression under another name.
func named(e any, name string) tree {
	t, _ := e.(tree)
	t = maps.Clone(t)
	t["alias"] = name
	return t
}

// read returns the syntax tree of a statement.
func (e *engine) read(ctx context.Context, statement string) (tree, error) {
	var doc string
	if err := e.db.QueryRowContext(ctx, "select json_serialize_sql("+literal(statement)+")::varchar").Scan(&doc); err != nil {
		return nil, explain(err)
	}
	return top(doc)
}

// top returns the only statement of a document of json_serialize_sql.
func top(doc string) (tree, error) {
	d := json.NewDecoder(strings.NewReader(doc))
	d.UseNumber() // places have 64 bits
	var all struct {
		Statements []struct {
			Node tree `json:"node"`
		} `json:"statements"`
	}
	if err := d.Decode(&all); err != nil {
		return nil, fmt.Errorf("read the syntax tree: %w", err)
	}
	if len(all.Statements) != 1 {
		return nil, noPlan("its syntax tree cannot be read")
	}
	return all.Statements[0].Node, nil
}

// expression returns the tree of one expression.
func (e *engine) expression(ctx context.Context, format string, args ...any) (tree, error) {
	t, err := e.read(ctx, "select "+fmt.Sprintf(format, args...))
	if err != nil {
		return nil, err
	}
	if list := items(t["select_list"]); len(list) == 1 {
		if e, ok := list[0].(tree); ok {
			return e, nil
		}
	}
	return nil, fmt.Errorf("%s is no expression", format)
}

// write returns the SQL text of a tree. It returns an error if the text parses to a different tree, as with some nested joins. files are the
// table names to put in single quotes.
func (e *engine) write(ctx context.Context, t tree, files []string) (string, error) {
	doc, err := json.Marshal(tree{"error": false, "statements": []any{tree{"node": t, "named_param_map": []any{}}}})
	if err != nil {
		return "", err
	}
	var statement string
	if err := e.db.QueryRowContext(ctx, "select json_deserialize_sql("+literal(string(doc))+"::json)").Scan(&statement); err != nil {
		return "", explain(err)
	}
	again, err := e.read(ctx, statement)
	if err != nil {
		return "", err
	}
	if !reflect.DeepEqual(without(again, "query_location"), without(t, "query_location")) {
		return "", noPlan("DuckDB cannot write it as it was")
	}
	return quoted(statement, again, files), nil
}

// quoted puts the names of files into single quotes, by which examine knows them.
func quoted(statement string, t tree, known []string) string {
	files := map[int64]string{}
	each(t, func(node tree) {
		place, _ := node["query_location"].(json.Number)
		if at, err := place.Int64(); err == nil && node["type"] == "BASE_TABLE" && slices.Contains(known, text(node, "table_name")) {
			files[at] = text(node, "table_name")
		}
	})
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(files))) {
		if rest, ok := strings.CutPrefix(statement[at:], name(files[at])); ok {
			statement = statement[:at] + literal(files[at]) + rest
		} else if rest, ok := strings.CutPrefix(statement[at:], files[at]); ok {
			statement = statement[:at] + literal(files[at]) + rest
		}
	}
	return statement
}
