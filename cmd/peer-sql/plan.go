package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// planSet is the reply to inputs.Distribute: the plans for a query, or the reason why there is none.
type planSet struct {
	Plan          *plan  `json:"plan"`
	Why           string `json:"why"`
	Shuffled      *plan  `json:"moved,omitempty"` // a plan that shuffles rows by key, if that pays off
	Copartitioned *plan  `json:"alike,omitempty"` // a plan for tables that are already partitioned by those keys
	Next          bool   `json:"next"`            // the engine accepts a query afterwards; earlier releases do not
}

// plan says how a query is distributed among tasks.
type plan struct {
	Table string `json:"table"` // the split table: each task gets some of its files
	Part  string `json:"part"`  // the partial query, which each task runs
	Join  string `json:"join"`  // the final query; its table parts has the tasks' results in order
	Most  int    `json:"most"`  // the most tasks that pay off; 0: no limit

	Shuffles      []shuffle `json:"moves,omitempty"` // the shuffled tables; Table is the largest
	Copartitioned []string  `json:"alike,omitempty"` // the co-partitioned tables; Table is the largest
}

// parts is the name of the table that has the answers of the tasks.
const parts = "parts"

// noPlan is the reason why a query cannot be distributed.
type noPlan string

// Error implements error.
func (u noPlan) Error() string { return string(u) }

func noPlanf(format string, args ...any) error { return noPlan(fmt.Sprintf(format, args...)) }

// planner looks for a plan.
type planner struct {
	*engine
	ctx   context.Context
	files []string        // the names of all tables that are files, and parts
	with  map[string]tree // common table expressions by their names, in lower case
	sure  map[string]bool // source positions of order-sensitive functions whose order the plan keeps
	cut   string          // the split table of the current attempt

	sizes         map[string]int64    // bytes of each file's table
	has           map[string][]column // columns of each table
	partitionKeys map[string]string   // the key of each shuffled or partitioned table; nil if the plan splits cut instead
	copartitioned bool                // the tables of partitionKeys are already partitioned
	wholeGroups   bool                // the last attempt needed no final aggregation
}

// distribute returns the plans for the query. With given.Whole it falls back to a plan of one task.
func (e *engine) distribute(ctx context.Context, given inputs) (*planSet, error) {
	if err := e.setUpUnlocked(ctx, given); err != nil {
		return nil, err
	}
	want, err := e.columns(ctx, e.queryText())
	if err != nil {
		return nil, err
	}
	d, err := e.plans(ctx, given, want)
	if err == nil && d.Plan == nil && given.Whole {
		if at := slices.IndexFunc(want.Columns, func(c column) bool { return !parseType(c.Type).castsBack() }); at >= 0 {
			d.Why = fmt.Sprintf("the column %s would not keep its type, %s; cast it to json or varchar", want.Columns[at].Name, want.Columns[at].Type)
			return d, nil
		}
		d.Plan = e.onePart(ctx, given, want.Columns)
	}
	return d, err
}

// plans looks for the plans of a query that has the columns of want.
func (e *engine) plans(ctx context.Context, given inputs, want *answer) (*planSet, error) {
	p, query, err := e.prepare(ctx, given, want.Columns)
	if err != nil {
		return refusal(err)
	}
	d := &planSet{}
	if d.Copartitioned, err = p.planCopartitioned(query, want, given); err != nil {
		return nil, err
	}
	if given.ShuffleFrom > 0 {
		if d.Shuffled, err = p.planShuffle(query, want, given.ShuffleFrom); err != nil {
			return nil, err
		}
	}
	made, err := p.plan(query, want, true)
	if err != nil {
		none, err := refusal(err)
		if err != nil {
			return nil, err
		}
		d.Why = none.Why
	}
	d.Plan = made
	return d, nil
}

// refusal turns an error of planning into a reply without a plan. It returns other errors unchanged.
func refusal(err error) (*planSet, error) {
	if why := noPlan(""); errors.As(err, &why) {
		return &planSet{Why: string(why)}, nil
	}
	if f := (*failure)(nil); errors.As(err, &f) { // the original query is valid, and may still succeed
		return &planSet{Why: "DuckDB refuses its parts: " + f.Text}, nil
	}
	return nil, err
}

// prepare returns a planner and the query's tree, with the clock frozen and ties broken. The error says why the query cannot be distributed.
func (e *engine) prepare(ctx context.Context, given inputs, want []column) (*planner, tree, error) {
	if e.show {
		return nil, nil, noPlanf("it asks for what its columns are")
	}
	p := &planner{engine: e, ctx: ctx, files: []string{parts}, sizes: map[string]int64{}}
	for _, t := range given.Tables {
		p.files = append(p.files, t.Name)
		for _, f := range t.Files {
			info, err := os.Stat(f)
			if err != nil {
				return nil, nil, err
			}
			p.sizes[t.Name] += info.Size()
		}
	}
	query, err := top(e.tree)
	if err != nil {
		return nil, nil, err
	}
	if query, err = p.freezeClock(query, given); err != nil {
		return nil, nil, err
	}
	if err := e.check(query); err != nil {
		return nil, nil, err
	}
	if err := p.define(query); err != nil {
		return nil, nil, err
	}
	if err := p.checkExactAggregates(); err != nil {
		return nil, nil, err
	}
	if err := p.checkAggregateScope(query); err != nil {
		return nil, nil, err
	}
	if len(given.Tables) == 0 {
		return nil, nil, noPlanf("it reads no file")
	}
	_, err = p.breakTies(query, want)
	return p, query, err
}

// bySize returns the tables, the largest first, and the bytes of all.
func (p *planner) bySize() (tables []string, all int64) {
	for _, size := range p.sizes {
		all += size
	}
	return slices.SortedStableFunc(slices.Values(p.files[1:]), func(a, b string) int { return cmp.Compare(p.sizes[b], p.sizes[a]) }), all
}

// plan tries each table as the split table, the largest first. If pay is set, it tries only tables with at least half of all bytes, because
// each task reads the others whole.
func (p *planner) plan(query tree, want *answer, pay bool) (*plan, error) {
	tables, all := p.bySize()
	var first error
	for _, p.cut = range tables {
		others := all - p.sizes[p.cut]
		if pay && p.sizes[p.cut] < others {
			return nil, cmp.Or(first, noPlanf("each part would need most of what it reads"))
		}
		plan, err := p.try(clone(query), want)
		if err == nil {
			if others > 0 {
				plan.Most = int(1 + p.sizes[p.cut]/others)
			}
			return plan, nil
		}
		if first == nil {
			first = err
		}
	}
	return nil, first
}

// try returns the plan that splits p.cut, or that partitions the tables of p.partitionKeys.
func (p *planner) try(query tree, want *answer) (*plan, error) {
	p.sure, p.wholeGroups = map[string]bool{}, false
	if p.partitionKeys == nil && p.reads(query) > 1 {
		return nil, noPlanf("it reads %s more than once", p.cut)
	}
	part, join, err := p.split(query, want.Columns, false)
	if err != nil {
		return nil, err
	}
	each(query, func(node tree) {
		if ordered(node) && !p.sure[fmt.Sprint(node["query_location"])] {
			err = noPlanf("%s takes rows in an order that may be another one in parts", text(node, "function_name"))
		}
	})
	if err != nil {
		return nil, err
	}
	each(join, func(node tree) {
		if f := text(node, "function_name"); p.runs(f) { // the final query may run at a peer that lacks the function
			err = noPlanf("the function %s would run after the parts are joined", f)
		}
	})
	if err != nil {
		return nil, err
	}
	prune(part)
	made := &plan{Table: p.cut}
	if made.Part, err = p.write(p.ctx, part, p.files); err != nil {
		return nil, err
	}
	if made.Join, err = p.write(p.ctx, join, p.files); err != nil {
		return nil, err
	}
	return made, p.verifySchema(made, want)
}

// bound returns DuckDB's logical plan of the query, which has the type of each expression.
func (e *engine) bound(ctx context.Context) ([]any, error) {
	var doc string
	if err := e.db.QueryRowContext(ctx, "select json_serialize_plan("+literal(e.queryText())+", skip_default := true)::varchar").Scan(&doc); err != nil {
		return nil, explain(err)
	}
	var bound struct {
		Plans []any `json:"plans"`
	}
	if err := json.Unmarshal([]byte(doc), &bound); err != nil || len(bound.Plans) != 1 {
		return nil, noPlanf("DuckDB does not tell the types in it")
	}
	return bound.Plans, nil
}

// checkExactAggregates returns an error if the query has a floating-point aggregate, whose result depends on the order of rows. It reads
// DuckDB's plan, because only that has the types inside subqueries.
func (p *planner) checkExactAggregates() error {
	plans, err := p.bound(p.ctx)
	if err != nil {
		return err
	}
	each(plans, func(node tree) {
		name := text(node, "name")
		if c := text(node, "expression_class"); c != "BOUND_AGGREGATE" && c != "BOUND_WINDOW" || !slices.Contains(append([]string{"sum", "avg", "mean"}, holistic...), name) {
			return
		}
		for _, a := range items(node["arguments"]) {
			if kind := text(a, "id"); kind == "DOUBLE" || kind == "FLOAT" {
				err = inexact(name, kind)
			}
		}
	})
	return err
}

// split returns the trees of the partial and the final query. free means that the order of the rows does not matter.
func (p *planner) split(query tree, want []column, free bool) (part, join tree, err error) {
	switch {
	case p.partitionKeys == nil && !p.linear(query["from_table"]), p.partitionKeys != nil && !p.partitionLocal(query):
		return p.outer(query, want, free)
	case aggregates(query):
		return p.gather(query, want)
	}
	return p.rows(query, want, free)
}

// describe returns the columns of a query.
func (p *planner) describe(query tree) ([]column, error) {
	statement, err := p.write(p.ctx, query, p.files)
	if err != nil {
		return nil, err
	}
	a, err := p.columns(p.ctx, statement)
	if err != nil {
		return nil, err
	}
	return a.Columns, nil
}

// onePart returns a plan in which one task runs the whole query. It returns nil for describe, summarize and queries without tables. Values
// that Parquet would change travel as text, and are cast back.
func (e *engine) onePart(ctx context.Context, given inputs, want []column) *plan {
	if e.show || len(given.Tables) == 0 {
		return nil
	}
	columns, written, read := make([]string, len(want)), make([]string, len(want)), make([]string, len(want))
	for i, c := range want {
		columns[i] = fmt.Sprint("c", i)
		written[i], read[i] = columns[i], columns[i]
		if !inParquet(c.Type) {
			written[i] = conversion{keys: true, scalar: textForParquet}.of(parseType(c.Type), columns[i], 0) + " as " + columns[i]
			read[i] = fmt.Sprintf("%s::%s", columns[i], c.Type)
		}
		read[i] += " as " + name(c.Name)
	}
	given.Threads = 1 // the rows get the order that they have without peers
	_, query := e.threads(ctx, given, want)
	return &plan{
		Table: given.Tables[0].Name, Most: 1,
		Part: fmt.Sprintf("select %s from (%s\n) as %s(%s)", strings.Join(written, ", "), query, parts, strings.Join(columns, ", ")),
		Join: fmt.Sprintf("select %s from %s", strings.Join(read, ", "), literal(parts)),
	}
}

// textForParquet converts a value to text if Parquet would change it.
func textForParquet(t valueType, value string, _ int) string {
	if inParquet(t.name) || t.name == "DECIMAL" {
		return value
	}
	return value + "::varchar"
}

// inParquet reports whether values of a type survive a round trip through Parquet.
func inParquet(kind string) bool {
	return slices.Contains(parquet, kind) || strings.HasPrefix(kind, "DECIMAL(")
}

// parquet lists the types, beside DECIMAL, that survive a round trip through Parquet.
var parquet = []string{
	"BOOLEAN", "TINYINT", "SMALLINT", "INTEGER", "BIGINT", "UTINYINT", "USMALLINT", "UINTEGER", "UBIGINT",
	"FLOAT", "DOUBLE", "VARCHAR", "DATE", "TIME", "TIMESTAMP", "TIMESTAMP WITH TIME ZONE", "BLOB", "UUID", "JSON",
}

// verifySchema checks that the plan's result has the columns of the original query. To do so it writes an empty partial result.
func (p *planner) verifySchema(made *plan, want *answer) error {
	written, err := p.columns(p.ctx, made.Part)
	if err != nil {
		return err
	}
	for _, c := range written.Columns {
		if !inParquet(c.Type) {
			return noPlanf("values of the type %s cannot be handed on as they are", c.Type)
		}
	}
	file := filepath.Join(p.ask.Folder, "parts.parquet")
	defer os.Remove(file)
	// A temporary view hides a table of the query that has the same name.
	for _, s := range []string{
		fmt.Sprintf("copy (from (%s) limit 0) to %s (format parquet)", made.Part, literal(file)),
		fmt.Sprintf("create or replace temp view %s as from read_parquet(%s, hive_partitioning = false)", parts, literal(file)),
	} {
		if _, err := p.db.ExecContext(p.ctx, s); err != nil {
			return explain(err)
		}
	}
	defer func() { _, _ = p.db.ExecContext(p.ctx, "drop view temp."+parts) }()
	read, err := p.columns(p.ctx, "from "+parts)
	if err != nil {
		return err
	}
	if !slices.Equal(read.Columns, written.Columns) {
		return noPlanf("its parts would be read with other types than they are written")
	}
	got, err := p.columns(p.ctx, made.Join)
	if err != nil {
		return err
	}
	if !slices.Equal(got.Columns, want.Columns) {
		return noPlanf("its answer would have other columns: %v", got.Columns)
	}
	return nil
}
