package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// formats are the options of DuckDB's `copy` for each ending of a file's name.
var formats = map[string]string{
	".cells":   `format csv, header false, force_quote *, nullstr 'NULL'`,
	".csv":     "format csv, header",
	".jsonl":   "format json",
	".rows":    "format json, dateformat '%Y-%m-%dT00:00:00Z', timestampformat '%Y-%m-%dT%H:%M:%S.%fZ'",
	".parquet": "format parquet, compression zstd",
}

// save writes the rows of a query to a file in the folder. a has the columns. It gets the number of rows, and the names that the columns
// have in the file.
func (e *engine) save(ctx context.Context, query, file string, a *answer) error {
	w := &writer{format: filepath.Ext(file), zoned: e.ask.TimeZone != ""}
	options := formats[w.format]
	if options == "" || file != filepath.Base(file) {
		return fmt.Errorf("rows cannot go to %q", file)
	}
	if w.format != ".cells" {
		renameDoubles(a.Columns)
	}
	path := filepath.Join(e.ask.Folder, file)
	// The newline ends a trailing comment of the query.
	result, err := e.db.ExecContext(ctx, fmt.Sprintf("copy (%s\n) to %s (%s)", w.query(query, a.Columns), literal(path), options))
	if err != nil {
		return explain(err)
	}
	if a.Rows, err = result.RowsAffected(); err != nil {
		return err
	}
	if !w.repair && w.floats {
		w.repair, err = hasNonFinite(path)
	}
	if err != nil || !w.repair {
		return err
	}
	return repairJSON(path)
}

// renameDoubles gives each column a name of its own, as DuckDB does in a subquery: the second a becomes a_1.
func renameDoubles(columns []column) {
	next := map[string]int{} // the next number for each name that is taken
	for i := range columns {
		own, called := strings.ToLower(columns[i].Name), columns[i].Name
		for next[strings.ToLower(called)] > 0 {
			called = fmt.Sprintf("%s_%d", columns[i].Name, next[own])
			next[own]++
		}
		columns[i].Name, next[strings.ToLower(called)] = called, 1
	}
}

// writer converts the values that DuckDB would change when it writes them in a format.
type writer struct {
	format string // a key of formats
	zoned  bool   // the time zone is not UTC
	repair bool   // a column's type always needs repairJSON
	floats bool   // a column's type needs it for NaN and infinity
}

// query returns the query whose rows are written.
func (w *writer) query(query string, columns []column) string {
	places, written := make([]string, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		places[i] = fmt.Sprint("c", i)
		written[i] = w.conversion(c.Name).of(parseType(c.Type), places[i], 0)
	}
	if slices.Equal(places, written) && w.format != ".jsonl" && w.format != ".rows" { // only JSON would refuse a name twice
		return query
	}
	for i, c := range columns {
		written[i] += " as " + name(c.Name)
	}
	return fmt.Sprintf("select %s from (%s\n) as answer(%s)", strings.Join(written, ", "), query, strings.Join(places, ", "))
}

// conversion returns how the values of a column are converted.
func (w *writer) conversion(column string) conversion {
	switch w.format {
	case ".parquet":
		return conversion{keys: true, names: true, unions: true, scalar: func(t valueType, value string, _ int) string { return forParquet(t, value, column) }}
	case ".jsonl", ".rows":
		return conversion{names: true, scalar: w.forJSON}
	}
	return conversion{scalar: w.forText}
}

// forParquet converts whole numbers of 128 bits, which DuckDB would write as DOUBLE. It fails at values that Parquet would change.
func forParquet(t valueType, value, column string) string {
	refuse := func(why string) string {
		return fmt.Sprintf("error(%s || %s::varchar || %s)", literal("column "+column+": "), value, literal(why))
	}
	switch t.name {
	case "HUGEINT", "UHUGEINT":
		return fmt.Sprintf("coalesce(try_cast(%[1]s as decimal(38, 0)), case when %[1]s is not null then %s end)", value,
			refuse(" has more than 38 digits, which a number in Parquet cannot have; cast it to varchar"))
	case "INTERVAL": // Parquet has months, days and milliseconds, with 32 bits each and no sign
		return fmt.Sprintf("case when contains(%[1]s::varchar, '-') or microsecond(%[1]s) %% 1000 <> 0 or hour(%[1]s) >= 1193 then %s else %[1]s end", value,
			refuse(" does not fit an interval of Parquet, which is not negative, has whole milliseconds and less than 1193 hours; cast it to varchar, or take its seconds by epoch()"))
	}
	return value
}

// forText drops the sign of NaN, which 0/0 has on some processors.
func (w *writer) forText(t valueType, value string, _ int) string {
	if t.name == "DOUBLE" || t.name == "FLOAT" {
		return fmt.Sprintf("case when isnan(%[1]s) then 'nan'::%s else %[1]s end", value, t.name)
	}
	return w.exactOffset(t, value)
}

// exactOffset writes a time in UTC if its zone offset has seconds, as historical local times do. DuckDB would drop these seconds, and so write
// a different instant.
func (w *writer) exactOffset(t valueType, value string) string {
	if t.name != "TIMESTAMP WITH TIME ZONE" || !w.zoned {
		return value
	}
	return fmt.Sprintf("case when date_part('timezone', %[1]s) %% 60 <> 0 then timezone('UTC', %[1]s)::varchar || '+00' else %[1]s::varchar end", value)
}

// forJSON keeps the digits of decimals and of JSON values, which DuckDB would write as doubles.
func (w *writer) forJSON(t valueType, value string, depth int) string {
	switch t.name {
	case "FLOAT", "DOUBLE":
		w.floats = true
	case "JSON", "VARIANT":
		w.repair = true
		return fmt.Sprintf("(%s || case when %s is not null then %[2]s::json::varchar end)", literal(jsonMark), value)
	case "DECIMAL":
		width, scale := t.digits()
		w.repair = w.repair || width == scale // it has no 0 before the point
		if width < 18 {
			return fmt.Sprintf("%s::decimal(18, %d)", value, scale)
		}
	case "TIMESTAMP WITH TIME ZONE":
		if w.zoned && w.format == ".rows" && depth == 0 { // the option timestampformat would put Z after the local time
			return fmt.Sprintf(`case when date_part('timezone', %[1]s) %% 60 <> 0 then strftime(timezone('UTC', %[1]s), '%[2]sZ')
				else regexp_replace(strftime(%[1]s, '%[2]s%%z'), '([+-]\d\d)$', '\1:00') end`, value, "%Y-%m-%dT%H:%M:%S.%f")
		}
	}
	return w.exactOffset(t, value)
}
