package tabular

import "strings"

// checkNested returns the verdict for a column of JSON objects or lists. It is in doubt if the query takes the cells for structs or lists of
// SQL: the engine would order their numbers by the alphabet, match their texts with the quotes, and count characters in place of items.
func (j *judge) checkNested(v verdict) verdict {
	const members = "u->>'name' is the text of a member of u, and a cast gives its value, as in (u->>'amount')::double"
	w := j.all.Seen[noNumber]
	switch {
	case j.use.List && (strings.HasPrefix(w.Text, "[") || j.use.ShowsMember || j.use.UsesMember):
		v.doubt = w.problem("a cast makes a list of it, as in v::json::double[] or v::json::varchar[]; json_array_length(v) counts the items of v; --text COLUMN if it is text",
			"is JSON, and len, unnest and [1] need a list of SQL")
	case j.use.UsesMember:
		v.doubt = w.problem(members, "is JSON, whose members have no type, so a query cannot order, compare or calculate with them as they are")
	case hasNumber(w.Text, j.use.OrderedMembers):
		v.note = w.problem(members, "has a number where the query orders by the text from ->>, in which 9 comes after 10")
	case j.use.ShowsMember:
		v.note = w.problem(members, "is JSON, and so are its members: a text keeps its quotes")
	}
	return v
}

// hasNumber reports whether the beginning of a JSON text shows a number for one of some members, whose names or paths stand one a line.
func hasNumber(cell, members string) bool {
	for path := range strings.Lines(members) {
		name := strings.TrimSpace(path[strings.LastIndexAny(path, "./")+1:])
		_, rest, _ := strings.Cut(cell, `"`+name+`"`)
		rest, isName := strings.CutPrefix(strings.TrimSpace(rest), ":")
		if rest = strings.TrimLeft(rest, " \t\r\n-"); isName && rest != "" && isDigit(rest[0]) {
			return true
		}
	}
	return false
}
