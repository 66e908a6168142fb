package tabular

import (
	"fmt"
	"slices"
	"strings"
)

// rule is the type that Options.Types or Options.Text gives a column. The zero value gives none.
type rule struct {
	column       string
	kind, format string
	flag         string // as the user wrote it
}

// The types that a column can be given.
const (
	kindText      = "text"
	kindNumber    = "number"
	kindInteger   = "integer"
	kindDouble    = "double"
	kindBoolean   = "boolean"
	kindDate      = "date"
	kindTime      = "time"
	kindTimestamp = "timestamp"
	kindNanos     = "timestamp_ns"
	kindInstant   = "timestamptz"
)

var (
	kinds = []string{kindText, kindNumber, kindInteger, kindDouble, kindBoolean, kindDate, kindTime, kindTimestamp, kindNanos, kindInstant}
	// otherNames are what SQL calls them.
	otherNames = map[string]string{"varchar": kindText, "decimal": kindNumber, "bigint": kindInteger, "int": kindInteger}
)

// parseRule reads COLUMN=TYPE[:FORMAT]. The name of the column may have = and : in it.
func parseRule(flag string) (rule, error) {
	refuse := func(problem, fix string) (rule, error) {
		return rule{}, &Error{Problem: fmt.Sprintf("--type is %q: %s", flag, problem), Fix: fix}
	}
	for at := range len(flag) {
		if at == 0 || flag[at] != '=' {
			continue
		}
		kind, format, _ := strings.Cut(flag[at+1:], ":")
		if kind = strings.ToLower(kind); otherNames[kind] != "" {
			kind = otherNames[kind]
		}
		if !slices.Contains(kinds, kind) {
			continue
		}
		r := rule{column: flag[:at], kind: kind, format: format, flag: "--type " + flag}
		if wrong := r.check(); wrong != "" {
			return refuse("the format does not fit the type", wrong)
		}
		return r, nil
	}
	return refuse("it must be COLUMN=TYPE or COLUMN=TYPE:FORMAT, with a known type", "the types are "+strings.Join(kinds, ", ")+"; for example --type day=date:%d.%m.%y")
}

// check returns what is wrong with the format, or "".
func (r rule) check() string {
	switch {
	case r.format == "":
	case r.kind == kindText || r.kind == kindBoolean:
		return r.kind + " takes no format"
	case r.isNumber():
		if r.format != "point" && r.format != "comma" {
			return "the format of a number is its decimal sign: point or comma"
		}
	case r.kind == kindTime || r.order() == "":
		return checkFormat(r.kind, r.format)
	}
	return ""
}

func (r rule) isNumber() bool {
	return r.kind == kindNumber || r.kind == kindInteger || r.kind == kindDouble
}

// order returns the format if it is dmy or mdy.
func (r rule) order() string {
	if r.format == "dmy" || r.format == "mdy" {
		return r.format
	}
	return ""
}

// pattern returns the format if it is one for parseFormat.
func (r rule) pattern() string {
	if strings.Contains(r.format, "%") {
		return r.format
	}
	return ""
}

// rules returns the given types by the names of their columns, in lower case.
func (o Options) rules() (map[string]rule, error) {
	all := make(map[string]rule)
	for _, name := range o.Text {
		all[strings.ToLower(name)] = rule{column: name, kind: kindText, flag: "--text"}
	}
	for _, flag := range o.Types {
		r, err := parseRule(flag)
		if err != nil {
			return nil, err
		}
		key := strings.ToLower(r.column)
		if before, ok := all[key]; ok && (before.kind != r.kind || before.format != r.format) {
			return nil, &Error{Problem: fmt.Sprintf("%s and %s give the column %s two types", before.flag, r.flag, r.column), Fix: "keep one of them"}
		}
		all[key] = r
	}
	return all, nil
}

// textColumns returns the columns that Text or Types make text.
func (o Options) textColumns() []string {
	all := slices.Clone(o.Text)
	for _, flag := range o.Types {
		if r, err := parseRule(flag); err == nil && r.kind == kindText {
			all = append(all, r.column)
		}
	}
	return all
}

// TypeOf returns the type and the format that Types or Text give a column, such as "date" and "%d.%m.%y", or "" for none.
func (o Options) TypeOf(column string) (kind, format string, err error) {
	all, err := o.rules()
	r := all[strings.ToLower(column)]
	return r.kind, r.format, err
}

// CheckColumns returns an error if Types or Text name a column that none of the tables has.
func (o Options) CheckColumns(tables ...*Table) error {
	check := func(flag, column string) error {
		if slices.ContainsFunc(tables, func(t *Table) bool { return t.Has(column) }) {
			return nil
		}
		return &Error{Problem: fmt.Sprintf("%s names %q, which is no column of the files", flag, column), Fix: "peer sql --describe FILE lists the columns"}
	}
	for _, column := range o.Text {
		if err := check("--text", column); err != nil {
			return err
		}
	}
	for _, flag := range o.Types {
		r, err := parseRule(flag)
		if err == nil {
			err = check("--type", r.column)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// given returns the type of a column that has a rule. Its cells are checked when they are converted.
func (j *judge) given() verdict {
	r, f := j.rule, &j.all
	v := verdict{Type: Type{Name: text}}
	switch {
	case r.kind == kindText:
	case r.kind == kindBoolean:
		v.Type.Name = boolean
	case r.kind == kindTime:
		v.Type.Name = timeOfDay
	case r.isNumber():
		if v = j.givenNumber(); v.doubt != nil {
			return v
		}
	case r.pattern() == "" && j.dates.doubt != nil:
		return inDoubt(j.dates.doubt)
	case r.kind == kindDate:
		v.Type.Name = day
	case r.kind == kindInstant, strings.Contains(r.format, "%z"), strings.Contains(r.format, "%s"):
		v.Type.Name = timestampTZ
	case r.kind == kindTimestamp && r.pattern() == "" && f.Zone > 0:
		v.Type.Name = timestampTZ
	case r.kind == kindNanos, r.pattern() == "" && f.Nanos > 0:
		v.Type.Name = timestampNS
	default:
		v.Type.Name = timestamp
	}
	if v.Type.Name == timestampTZ && r.kind != kindInstant && f.Nanos > 0 {
		v.note = j.cutNanos()
	}
	v.why, v.Type.given, v.Type.format = r.flag, true, r.pattern()
	return v
}

func (j *judge) givenNumber() verdict {
	if doubt := j.numberDoubt(); doubt != nil {
		return inDoubt(doubt)
	}
	t, exact := j.all.numberType()
	switch {
	case j.rule.kind == kindInteger:
		t = Type{Name: bigint}
	case j.rule.kind == kindDouble:
		t = Type{Name: double}
	case !exact:
		return inDoubt(j.tooLong())
	}
	t.styled = true
	return verdict{Type: t}
}
