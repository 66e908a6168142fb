package main

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// The lists in this file say what a distributed query may contain. A query with anything else gets no plan, so an overlooked construct costs
// time but never changes a result.

// fields lists the fields that each kind of node may set. All others must be empty. A field marked with = holds no nodes.
var fields = map[string]string{
	"CONSTANT":    "=value",
	"COLUMN_REF":  "column_names",
	"FUNCTION":    "function_name schema children filter distinct is_operator",
	"COMPARISON":  "left right",
	"CONJUNCTION": "children",
	"OPERATOR":    "children",
	"CAST":        "child =cast_type try_cast",
	"CASE":        "case_checks else_expr",
	"BETWEEN":     "input lower upper",
	"STAR":        "relation_name exclude_list replace_list columns expr",
	"SUBQUERY":    "subquery_type subquery child comparison_type",

	"WINDOW": "function_name schema children partitions orders start end filter_expr distinct exclude_clause",

	"SELECT_NODE":       "modifiers cte_map select_list from_table where_clause group_expressions group_sets aggregate_handling having qualify",
	"ORDER_MODIFIER":    "orders",
	"LIMIT_MODIFIER":    "limit offset",
	"DISTINCT_MODIFIER": "",
	"ORDER_DEFAULT":     "null_order expression",
	"ASCENDING":         "null_order expression",
	"DESCENDING":        "null_order expression",

	"BASE_TABLE":      "table_name column_name_alias",
	"JOIN":            "left right condition join_type ref_type using_columns",
	"EMPTY":           "",
	"derived table":   "subquery column_name_alias",
	"EXPRESSION_LIST": "values",
	"TABLE_FUNCTION":  "function column_name_alias with_ordinality",

	// Nodes without a type: common table expressions, and the branches of `case`.
	"": "map key value aliases query node materialized when_expr then_expr",
}

// operators are the types of expressions of the class OPERATOR.
var operators = strings.Fields(`OPERATOR_NOT OPERATOR_IS_NULL OPERATOR_IS_NOT_NULL OPERATOR_COALESCE OPERATOR_NULLIF
	COMPARE_IN COMPARE_NOT_IN GROUPING_FUNCTION ARRAY_EXTRACT ARRAY_SLICE STRUCT_EXTRACT`)

// scalars are the deterministic scalar functions.
var scalars = strings.Fields(`
	+ - * / // % ** ^ & | << >> ~ || ~~ !~~ ~~* !~~* ~~~ ^@ @ ->>
	abs acos add asin atan atan2 bit_count cbrt ceil ceiling cos cot degrees divide even exp factorial fdiv floor fmod gamma gcd greatest
	greatest_common_divisor isfinite isinf isnan lcm least least_common_multiple lgamma ln log log10 log2 mod multiply nextafter pi pow
	power radians round round_even sign signbit sin sqrt subtract tan trunc xor
	ascii bar base64 bit_length char_length character_length chr concat concat_ws contains damerau_levenshtein editdist3 ends_with
	format from_base64 from_hex hamming hash hex ilike_escape instr jaccard jaro_similarity jaro_winkler_similarity lcase left
	left_grapheme length length_grapheme levenshtein like_escape lower lpad ltrim md5 mismatches nfc_normalize not_ilike_escape
	not_like_escape octet_length ord parse_dirname parse_dirpath parse_filename parse_path position prefix printf regexp_escape
	regexp_extract regexp_extract_all regexp_full_match regexp_matches regexp_replace regexp_split_to_array repeat replace reverse right
	right_grapheme rpad rtrim sha1 sha256 split split_part starts_with str_split str_split_regex string_split string_split_regex
	string_to_array strip_accents strlen strpos substr substring substring_grapheme suffix to_base to_base64 to_hex translate trim ucase
	unhex unicode upper url_decode url_encode
	century date_add date_diff date_part date_sub date_trunc datediff datepart datesub datetrunc day dayname dayofmonth dayofweek
	dayofyear days_in_month decade epoch epoch_ms epoch_us era hour isodow isoyear julian last_day make_date make_time make_timestamp
	microsecond millennium millisecond minute month monthname quarter second strftime strptime time_bucket timezone to_centuries to_days
	to_decades to_hours to_microseconds to_millennia to_milliseconds to_minutes to_months to_quarters to_seconds to_timestamp to_weeks
	to_years try_strptime week weekday weekofyear year yearweek
	array_contains array_extract array_has array_length array_to_string element_at flatten json json_array json_array_length
	json_contains json_exists json_extract json_extract_path json_extract_path_text json_extract_string json_keys json_object json_type
	json_valid json_value len list_contains list_distinct list_element list_extract list_has list_slice list_sort list_value map_extract
	struct_extract struct_pack to_json
	nullif typeof`)

// generators are the table functions that a distributed query may call.
var generators = []string{"range", "generate_series", "unnest"}

// check returns an error if a tree has something that the lists do not allow. Functions that peer runs count as scalars.
func (e *engine) check(v any) error {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			if err := e.check(item); err != nil {
				return err
			}
		}
	case tree:
		kind := text(v, "class")
		if kind == "" {
			kind = text(v, "type")
			if kind == "SUBQUERY" {
				kind = "derived table"
			}
		}
		may, known := fields[kind]
		if !known {
			return noPlanf("%s cannot be distributed", plain(kind))
		}
		if err := e.checkNames(v); err != nil {
			return err
		}
		allowed := strings.Fields("class type alias query_location " + may)
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if slices.Contains(allowed, "="+key) {
				continue
			}
			if !slices.Contains(allowed, key) && !empty(v[key]) {
				return noPlanf("%s cannot be distributed", plain(key))
			}
			if key == "function" && text(v[key], "class") == "FUNCTION" && slices.Contains(generators, text(v[key], "function_name")) {
				if err := e.check(part(v, key)["children"]); err != nil {
					return err
				}
				continue
			}
			if slices.Contains(allowed, key) {
				if err := e.check(v[key]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// empty reports whether a field is unset.
func empty(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case []any:
		return len(v) == 0
	case tree:
		for key, field := range v {
			if key != "type" && !empty(field) {
				return false
			}
		}
		return true
	case json.Number:
		return false
	}
	return reflect.ValueOf(v).IsZero()
}

// plain writes a name of the tree as words.
func plain(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", " ")) }

// checkNames returns an error if a node's function, operator, join type or limit is not allowed.
func (e *engine) checkNames(node tree) error {
	kind := text(node, "type")
	switch {
	case node["class"] == "FUNCTION":
		name := strings.ToLower(text(node, "function_name"))
		if schema := text(node, "schema"); schema != "" && schema != "main" {
			return noPlanf("the function %s.%s cannot be distributed", schema, name)
		}
		if !slices.Contains(slices.Concat(decomposable, holistic, scalars), name) && !e.runs(name) {
			return noPlanf("the function %s cannot be distributed", name)
		}
	case node["class"] == "WINDOW":
		return checkWindow(node)
	case node["class"] == "OPERATOR" && !slices.Contains(operators, kind):
		return noPlanf("%s cannot be distributed", plain(kind))
	case kind == "JOIN" && !slices.Contains([]string{"REGULAR", "CROSS", "NATURAL"}, text(node, "ref_type")):
		return noPlanf("%s joins cannot be distributed", plain(text(node, "ref_type")))
	case inner(node) != nil:
		query := inner(node)
		m, err := modifiersOf(query)
		if err != nil {
			return err
		}
		if from := text(query["from_table"], "type"); m.limited && len(m.orders) == 0 && from != "BASE_TABLE" && from != "SUBQUERY" {
			return noPlanf("a limit without `order by` takes any rows")
		}
	}
	return nil
}

// rankWindows are the window functions that give tied rows the same value. positionalWindows depend on the order among ties.
var (
	rankWindows       = []string{"WINDOW_RANK", "WINDOW_RANK_DENSE", "WINDOW_PERCENT_RANK", "WINDOW_CUME_DIST", "WINDOW_AGGREGATE"}
	positionalWindows = []string{"WINDOW_ROW_NUMBER", "WINDOW_NTILE", "WINDOW_LAG", "WINDOW_LEAD", "WINDOW_FIRST_VALUE", "WINDOW_LAST_VALUE"}
)

func checkWindow(w tree) error {
	kind, name := text(w, "type"), strings.ToLower(text(w, "function_name"))
	switch {
	case !slices.Contains(rankWindows, kind) && !slices.Contains(positionalWindows, kind), kind == "WINDOW_AGGREGATE" && !slices.Contains(decomposable, name):
		return noPlanf("%s over a window cannot be distributed", name)
	case w["start"] != "UNBOUNDED_PRECEDING" || w["end"] != "CURRENT_ROW_RANGE" || w["exclude_clause"] != "NO_OTHER":
		return noPlanf("a window with a frame cannot be distributed")
	}
	return nil
}

// windows returns how many window functions are in a tree.
func windows(v any) int {
	n := 0
	each(v, func(node tree) {
		if node["class"] == "WINDOW" {
			n++
		}
	})
	return n
}

// ordered reports whether a function depends on the order of its rows.
func ordered(f tree) bool {
	return f["class"] == "WINDOW" && slices.Contains(positionalWindows, text(f, "type")) || f["class"] == "FUNCTION" && slices.Contains(orderSensitive, strings.ToLower(text(f, "function_name")))
}
