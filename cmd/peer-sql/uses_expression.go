package main

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// These lists say how common functions use their arguments. DuckDB's catalog tells it for all others: see engine.takes.
var (
	// choosers return one of their arguments, which have one type.
	choosers = strings.Fields(`nullif ifnull list_value`)
	// keepers return cells of their arguments unchanged, or lists or structs of them.
	keepers = strings.Fields(`any_value arbitrary array_agg first first_value lag last last_value lead list mode nth_value row struct_pack unnest`)
	// extremes return a cell that they choose by its order.
	extremes = strings.Fields(`min max least greatest`)
	// argExtremes return a cell of their first argument, which they choose by the order of the second one.
	argExtremes = strings.Fields(`arg_max arg_max_null arg_min arg_min_null argmax argmin max_by min_by`)
	// counters only tell values apart.
	counters = strings.Fields(`approx_count_distinct entropy hash histogram`)
	// trimmers take text, and return what still looks like the cell.
	trimmers = strings.Fields(`trim ltrim rtrim`)
	// textual functions take text, or turn their arguments into text.
	textual = strings.Fields(`|| ~~ !~~ ~~* !~~* ~~~ ^@ ->> concat concat_ws contains ends_with group_concat json_array json_object len length listagg
		lower regexp_extract regexp_full_match regexp_matches regexp_replace replace starts_with string_agg string_split strptime to_json try_strptime upper`)
	// cutters take a text and then numbers.
	cutters = strings.Fields(`left right substr substring split_part`)
	// arithmetic has those of the numeric functions that are mostly used for numbers.
	arithmetic = strings.Fields(`+ - * / // % abs avg mean median quantile quantile_cont quantile_disc round sum`)
	// numeric functions take numbers, dates or times.
	numeric = strings.Fields(`+ - * / // % abs avg count_if countif date_add date_diff date_part date_trunc datediff day fdiv fmod hour mean median month
		quantile quantile_cont quantile_disc round round_even strftime sum time_bucket year`)
)

// equalities are the comparisons that do not depend on an order.
var equalities = []string{"COMPARE_EQUAL", "COMPARE_NOTEQUAL", "COMPARE_DISTINCT_FROM", "COMPARE_NOT_DISTINCT_FROM", "COMPARE_IN", "COMPARE_NOT_IN"}

// expression notes how an expression uses columns, and returns those whose cells it passes on unchanged.
func (t *tracer) expression(node any, v *visible) []origin {
	e, _ := node.(tree)
	switch class, kind := text(e, "class"), text(e, "type"); {
	case e == nil, class == "CONSTANT":
	case class == "COLUMN_REF":
		return v.resolve(names(e["column_names"]))
	case class == "POSITIONAL_REFERENCE":
		index, _ := e["index"].(json.Number)
		n, _ := index.Int64()
		return v.tables.at(int(n))
	case class == "STAR":
		return t.star(e, v).all()
	case class == "FUNCTION", class == "WINDOW":
		return t.call(e, v)
	case class == "SUBQUERY":
		return t.subquery(e, v)
	case class == "CASE":
		results := []any{e["else_expr"]}
		for _, check := range items(e["case_checks"]) {
			t.note(t.expression(part(check, "when_expr"), v), byValue)
			results = append(results, part(check, "then_expr"))
		}
		return t.either(results, v)
	case class == "CAST" && slices.Contains([]string{"VARCHAR", "INTERVAL"}, text(e["cast_type"], "id")), kind == "ARRAY_SLICE": // only a text casts to an interval
		t.note(t.below(e, v), asText)
	case class == "CAST", kind == "OPERATOR_IS_NULL", kind == "OPERATOR_IS_NOT_NULL":
		t.note(t.below(e, v), cast)
	case slices.Contains(equalities, kind) && isReference(e["left"]) && isReference(e["right"]):
		t.equate(t.expression(e["left"], v), t.expression(e["right"], v))
	case slices.Contains(equalities, kind):
		t.note(t.unify(append([]any{e["left"], e["right"]}, items(e["children"])...), v), equated)
	case class == "COMPARISON":
		t.compare(e["left"], []any{e["right"]}, v)
	case class == "BETWEEN":
		t.compare(e["input"], []any{e["lower"], e["upper"]}, v)
	case class == "CONJUNCTION", kind == "OPERATOR_NOT":
		t.note(t.below(e, v), byValue)
	case kind == "GROUPING_FUNCTION":
		t.note(t.below(e, v), equated)
	case kind == "OPERATOR_COALESCE":
		return t.either(items(e["children"]), v)
	case class == "COLLATE", kind == "OPERATOR_TRY":
		return t.below(e, v)
	case kind == "ARRAY_EXTRACT", kind == "STRUCT_EXTRACT":
		return t.extract(items(e["children"]), v)
	case kind == "ARRAY_CONSTRUCTOR":
		from := t.below(e, v)
		t.note(from, mixed)
		return wrapped(from)
	default:
		from := guessed(t.below(e, v))
		t.note(from, byOrder)
		t.note(from, mixed)
		return from
	}
	return nil
}

// below follows the expressions right below a node, and returns the columns that they pass on.
func (t *tracer) below(node any, v *visible) []origin {
	children := items(node)
	if fields, ok := node.(tree); ok {
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			children = append(children, fields[key])
		}
	}
	var from []origin
	for _, child := range children {
		if text(child, "class") != "" {
			from = append(from, t.expression(child, v)...)
		} else {
			from = append(from, t.below(child, v)...)
		}
	}
	return united(from)
}

// The spellings of constants that DuckDB reads as a number or a time of day, and as a date.
var (
	plainText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(-?\d+(\.\d+)?|\d\d?:\d\d(:\d\d(\.\d+)?)?)$`) })
	dateText  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d{4}-\d\d-\d\d($|[ T]\d)`) })
)

// compare follows an expression that is compared with others by its order.
func (t *tracer) compare(e any, others []any, v *visible) {
	from := t.expression(e, v)
	for _, other := range others {
		value := part(other, "value")
		bound, isText := value["value"].(string)
		if text(other, "class") != "CONSTANT" {
			bound = ""
			t.note(t.expression(other, v), byValue)
		} else if !isText {
			t.note(from, asNumber)
		}
		t.noteBound(from, byValue, bound)
	}
}

// either is unify for expressions of which any may become the result.
func (t *tracer) either(all []any, v *visible) []origin {
	from := t.unify(all, v)
	values := slices.DeleteFunc(slices.Clone(all), func(e any) bool { return part(e, "value")["is_null"] == true })
	if len(values) > 1 {
		t.note(from, mixed)
	}
	if slices.ContainsFunc(values, func(e any) bool { _, whole := positionOf(e); return whole }) { // as in coalesce(v, 0)
		t.note(from, asNumber)
	}
	return from
}

// unify follows expressions that must have a common type, and returns the columns that they pass on. A constant among them shows which type
// the query expects.
func (t *tracer) unify(all []any, v *visible) []origin {
	from := t.below(all, v)
	for _, e := range all {
		if text(e, "class") == "CAST" && text(part(e, "child"), "class") == "CONSTANT" && text(part(e, "cast_type"), "id") != "VARCHAR" {
			t.note(from, byValue) // such as date '2024-01-15'
		}
		if text(e, "class") != "CONSTANT" || part(e, "value")["is_null"] == true {
			continue
		}
		switch s, isText := part(e, "value")["value"].(string); {
		case !isText || dateText().MatchString(s):
			t.note(from, byValue)
		case !plainText().MatchString(s):
			t.note(from, asText)
			t.note(from, equated) // a column of JSON must be plain text then, or the constant would have to be JSON too
		}
	}
	return from
}

// subquery follows a subquery that is part of an expression.
func (t *tracer) subquery(e tree, v *visible) []origin {
	from := t.query(part(part(e, "subquery"), "node"), v).all()
	switch {
	case e["subquery_type"] == "SCALAR":
		return from
	case e["child"] == nil: // exists
	case slices.Contains(equalities, text(e, "comparison_type")):
		t.equate(from, t.expression(e["child"], v))
	default:
		t.note(united(from, t.expression(e["child"], v)), byValue)
	}
	return nil
}

// call follows a function or a window function.
func (t *tracer) call(e tree, v *visible) []origin {
	name, arguments := strings.ToLower(text(e, "function_name")), items(e["children"])
	if schema := text(e, "schema"); schema != "" && schema != "main" { // amount.round() and t.amount.round()
		column := slices.DeleteFunc([]any{text(e, "catalog"), schema}, func(s any) bool { return s == "" })
		arguments = append([]any{tree{"class": "COLUMN_REF", "column_names": column}}, arguments...)
	}
	if e["class"] == "FUNCTION" && e["is_operator"] != true && len(v.preferred) > 0 {
		inside := *v // the function may be an aggregate, whose arguments are columns of the tables
		inside.preferred = nil
		v = &inside
	}
	order := byOrder
	if strings.Contains(text(e, "start")+text(e, "end"), "ING_RANGE") { // the frame calculates with the key of the order
		order = byValue
	}
	t.note(t.below([]any{e["order_bys"], e["orders"], e["arg_orders"]}, v), order)
	t.note(t.below(e["partitions"], v), equated)
	t.note(t.below([]any{e["filter"], e["filter_expr"], e["start_expr"], e["end_expr"], e["offset_expr"]}, v), byValue)
	if slices.Contains(choosers, name) {
		return returned(name, t.either(arguments, v))
	}
	passed := t.expression(e["default_expr"], v)
	t.note(passed, mixed)
	for i, argument := range arguments {
		from := t.expression(argument, v)
		if len(from) == 0 {
			continue
		}
		from = t.passTo(name, from)
		w, passes := t.argument(name, i)
		if w != "" {
			t.note(from, w)
		}
		if slices.Contains(arithmetic, name) {
			t.note(from, asNumber)
		}
		if passes && (e["default_expr"] != nil || len(arguments) > 1 && w != "") { // as in greatest(a, b) and ltrim(a, '0')
			t.note(from, mixed)
		}
		if e["distinct"] == true {
			t.note(from, equated)
		}
		if passes {
			passed = united(passed, from)
		} else if key, _ := part(arguments[len(arguments)-1], "value")["value"].(string); name == "->>" && key != "" {
			passed = marked(from, func(o *origin) { o.textOf = key })
		}
	}
	return returned(name, passed)
}

// argument returns the way in which a function uses an argument, if any, and whether it may pass its cells on.
func (t *tracer) argument(function string, i int) (w way, passes bool) {
	in := func(list []string) bool { return slices.Contains(list, function) }
	switch {
	case function == "count", function == "typeof":
		return cast, false
	case function == "mode":
		return equated, true
	case in(keepers), in(argExtremes) && i == 0:
		return "", true
	case in(extremes):
		return byOrder, true
	case in(argExtremes):
		return byOrder, false
	case in(counters):
		return equated, false
	case in(trimmers):
		return asText, true
	case in(textual), in(cutters) && i == 0:
		return asText, false
	case in(numeric), in(cutters):
		return byValue, false
	}
	w = t.takes(function, i)
	return w, w == byOrder
}

// takes returns the way in which a function uses an argument, by the types that DuckDB's catalog lists for it. Reading the catalog takes
// tens of milliseconds, so it is read once, and only for a function that is in no list.
func (e *engine) takes(function string, argument int) way {
	if e.runs(function) {
		return asText
	}
	if e.signatures == nil {
		e.signatures = map[string][][]string{}
		var doc string
		// Without the catalog no function is known, which the last case below handles.
		_ = e.db.QueryRow(`select json_group_object(name, types)::varchar from (select lower(function_name) as name, list(parameter_types || [varargs]) as types
			from duckdb_functions() where function_type <> 'pragma' group by name)`).Scan(&doc)
		_ = json.Unmarshal([]byte(doc), &e.signatures)
	}
	var texts, values, others bool
	for _, types := range e.signatures[function] {
		kind, _, _ := strings.Cut(types[min(argument, len(types)-1)], "(")
		switch {
		case kind == "" && argument >= len(types)-1: // this form has fewer arguments
		case kind == "VARCHAR", kind == "JSON", kind == "BLOB":
			texts = true
		case slices.Contains(canonicalTypes, kind), kind == "DOUBLE", kind == "FLOAT", kind == "BOOLEAN", kind == "INTERVAL", strings.HasPrefix(kind, "TIME"):
			values = true
		case kind != "BIT" && kind != "BIGNUM" && kind != "UHUGEINT":
			others = true // any type, a list, or an argument of a macro
		}
	}
	switch {
	case texts && !values && !others:
		return asText
	case values && !texts && !others:
		return byValue
	}
	return byOrder
}
