package main

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/duckdb/duckdb-go/v2"
)

// engine is a DuckDB in memory, for one query.
type engine struct {
	ask        request
	db         *sql.DB
	show       bool // the query is `describe` or `summarize`
	tree       string
	zone       string // the time zone that checkZone has accepted
	restricted bool   // restrict has run
	link       *link

	signatures map[string][][]string // argument types of each function; takes loads them
}

// open starts DuckDB. The first two settings keep it from downloading extensions for unknown functions. The last one turns off a file cache
// that only a second query could use.
func open(ask request) (*engine, error) {
	c, err := duckdb.NewConnector("?autoinstall_known_extensions=false&autoload_known_extensions=false&threads=1&enable_external_file_cache=false", nil)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(c)
	db.SetMaxOpenConns(1) // settings of a session count for its connection
	if err := addAverage(db); err != nil {
		_ = db.Close()
		return nil, err
	}
	return &engine{ask: ask, db: db}, nil
}

func (e *engine) close() { _ = e.db.Close() }

// literal quotes a string for SQL.
func literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// name quotes an identifier for SQL.
func name(s string) string { return `"` + strings.ReplaceAll(s, `"`, `""`) + `"` }

// list writes a list of texts in SQL.
func list(all []string) string {
	quoted := make([]string, len(all))
	for i, s := range all {
		quoted[i] = literal(s)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// parse returns what the query needs. It refuses any other kind of statement before anything runs.
func (e *engine) parse() (needs, error) {
	if err := e.checkZone(); err != nil {
		return needs{}, err
	}
	var version, tree string
	if err := e.db.QueryRow("select version(), json_serialize_sql("+literal(e.ask.SQL)+")::varchar").Scan(&version, &tree); err != nil {
		return needs{}, explain(err)
	}
	q, err := examine(e.ask.SQL, tree)
	if err != nil {
		return needs{}, err
	}
	e.show, e.tree = q.show, tree
	n := q.needs()
	query, err := top(tree)
	if err != nil {
		return needs{}, err
	}
	n.Usage, n.Star = trace(query, e.takes), hasStar(query)
	n.Engine, n.Zones = strings.TrimPrefix(version, "v"), true
	return n, nil
}

// lock is the statement that forbids further changes of settings.
const lock = "set lock_configuration = true"

// setUp creates a view for each table, restricts DuckDB to their files, and locks the settings.
func (e *engine) setUp(ctx context.Context, given inputs) error {
	if err := e.setUpUnlocked(ctx, given); err != nil {
		return err
	}
	return e.do(ctx, lock)
}

// setUpUnlocked is setUp without the lock. It may be called again, with files that the first call named or that are in the folder.
func (e *engine) setUpUnlocked(ctx context.Context, given inputs) error {
	if !e.restricted {
		if err := e.restrict(ctx, given); err != nil {
			return err
		}
		e.restricted = true
	}
	var views []string
	for _, t := range given.Tables {
		added, err := e.pathColumns(ctx, t.Paths)
		if err != nil {
			return err
		}
		views = append(views, "create or replace view "+name(t.Name)+" as "+t.rows(added))
	}
	return e.do(ctx, views...)
}

// restrict denies DuckDB the network, and all files but those of the tables and the folder.
func (e *engine) restrict(ctx context.Context, given inputs) error {
	var files []string
	for _, t := range given.Tables {
		files = append(files, t.Files...)
	}
	settings := []string{
		"set allowed_directories = " + list([]string{e.ask.Folder}),
		"set allowed_paths = " + list(files),
		"set temp_directory = " + literal(filepath.Join(e.ask.Folder, "spilled")),
		"set enable_external_access = false",
		"set TimeZone = " + literal(cmp.Or(e.ask.TimeZone, "UTC")),
		"set parquet_metadata_cache = true", // a query is bound several times before it is answered
		fmt.Sprintf("set memory_limit = '%dB'", e.ask.Memory),
	}
	if given.Threads == 0 && !given.Distribute { // only partial queries report spilled bytes
		settings = append(settings, "set enable_profiling = 'no_output'", `set custom_profiling_settings = '{"`+spilled+`": "true"}'`)
	}
	return e.do(ctx, settings...)
}

// do runs statements one after the other.
func (e *engine) do(ctx context.Context, statements ...string) error {
	for _, s := range statements {
		if _, err := e.db.ExecContext(ctx, s); err != nil {
			return explain(err)
		}
	}
	return nil
}

// queryText returns the statement without trailing semicolons, in a form that can be a subquery.
func (e *engine) queryText() string {
	query := strings.TrimRight(e.ask.SQL, "; \t\r\n")
	if e.show {
		query = "from (" + query + "\n)"
	}
	return query
}

// run answers the query.
func (e *engine) run(ctx context.Context, given inputs) (*answer, error) {
	if err := e.setUpUnlocked(ctx, given); err != nil {
		return nil, err
	}
	a, err := e.columns(ctx, e.queryText())
	if err != nil {
		return nil, err
	}
	threads, query := e.threads(ctx, given, a.Columns)
	if err := e.do(ctx, fmt.Sprintf("set threads = %d", threads), lock); err != nil {
		return nil, err
	}
	err = e.saveExact(ctx, query, given, a)
	if err == nil || threads == 1 || ctx.Err() != nil {
		return a, err
	}
	// Retry on one thread. Several need more memory, and may hit a failing row that a limit would have cut off.
	e.close()
	one, err := open(e.ask)
	if err != nil {
		return nil, err
	}
	e.db, e.restricted = one.db, false
	if err := e.addFunctions(); err != nil {
		return nil, err
	}
	if err := e.setUp(ctx, given); err != nil {
		return nil, err
	}
	return a, e.saveExact(ctx, query, given, a)
}

// columns returns the schema of a query's result.
func (e *engine) columns(ctx context.Context, query string) (*answer, error) {
	rows, err := e.db.QueryContext(ctx, "select column_name, column_type from (describe "+query+"\n)")
	if err != nil {
		return nil, explain(err)
	}
	defer rows.Close()
	a := &answer{}
	for rows.Next() {
		var c column
		if err := rows.Scan(&c.Name, &c.Type); err != nil {
			return nil, err
		}
		a.Columns = append(a.Columns, c)
	}
	return a, rows.Err()
}

// explain shortens an error of DuckDB, and classifies it.
func explain(err error) error {
	text := err.Error()
	if i := strings.Index(text, "\n\nLINE "); i >= 0 {
		text = text[:i]
	}
	if i := strings.Index(text, "\n\nPlease try installing"); i >= 0 {
		text = text[:i] + " It cannot be had here."
	}
	// What follows is advice for people who set up DuckDB themselves.
	for _, advice := range []string{"This limit was set by", "Possible solutions:"} {
		text, _, _ = strings.Cut(text, advice)
	}
	kind := "question"
	switch {
	case strings.Contains(strings.ToLower(text), "no space left on device"), strings.Contains(text, "failed to offload data block"):
		kind = "disk"
	case strings.HasPrefix(text, "Out of Memory"):
		kind = "memory"
	case strings.HasPrefix(text, "Permission Error"):
		kind = "refused"
	case strings.HasPrefix(text, "INTERNAL"), strings.HasPrefix(text, "FATAL"), strings.HasPrefix(text, "IO Error"):
		kind = "internal"
	}
	return &failure{strings.Join(strings.Fields(text), " "), kind}
}
