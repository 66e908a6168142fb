package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/csvtext"
	"github.com/chorus-net/chorus/overlay/client"
)

// The bounds of a Runner.
const (
	MaxText    = 64 << 10 // bytes of a query
	MaxTimeout = 10 * time.Minute
	AtOnce     = 4 // queries that run, or whose rows are being read

	defaultTimeout = time.Minute
	turnWait       = 10 * time.Second // how long a query waits for one of the others to end
	memory         = 512 << 20        // bytes that the engine uses before it spills to disk
	maxWarnings    = 8
)

// Config says where a Runner finds the engine, and where it keeps files.
type Config struct {
	Engine string // the path of peer-sql; "" has sql.Find look for it
	Cache  string // the folder for copies of tables, and for rows; "" is that of peer sql
	Disk   int64  // bytes that one query may take in Cache; 0 is 16 GiB. It never gets more than a tenth of the free space
	// Room, if not nil, returns how many bytes all files in Cache may take now. The copies of tables get half of that, and each
	// of the AtOnce queries an equal part of the other half.
	Room func() int64
}

// Runner answers queries about the tables of a ring, within bounds.
type Runner struct {
	peer   *client.Client
	config Config
	turns  chan struct{} // has an element for each query under way
	copies copies
}

// NewRunner returns a runner that reads tables from a peer.
func NewRunner(peer *client.Client, c Config) *Runner {
	return &Runner{peer: peer, config: c, turns: make(chan struct{}, AtOnce)}
}

// Request is a query with its settings.
type Request struct {
	SQL      string
	Format   string          // as sql.Question.Out
	TimeZone string          // as in sql.Question
	Options  tabular.Options // how to read what is ambiguous in tables
	Timeout  time.Duration   // up to MaxTimeout; 0 is a minute
	// EscapeFormulas puts ' before each cell of CSV that a spreadsheet would run.
	EscapeFormulas bool
	// Distribute lets other peers share the work if the tables are large. That runs tasks, which not every caller may do.
	Distribute bool
}

// Answer is the result of a query. The caller must close it, since it counts as under way until then.
type Answer struct {
	*sql.Answer
	Warnings []string // what a reader of the rows should know
	end      func()
}

// Close removes the rows.
func (a *Answer) Close() error {
	defer a.end()
	return a.Answer.Close()
}

// Ask answers a query. Its errors have codes.
func (r *Runner) Ask(ctx context.Context, in Request) (_ *Answer, err error) {
	if err := checkText(in.SQL); err != nil {
		return nil, err
	}
	end, err := r.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	a := &Answer{end: end}
	err = within(ctx, in.Timeout, func(ctx context.Context) error { return r.ask(ctx, in, a) })
	if err != nil {
		end()
		return nil, err
	}
	return a, nil
}

// ask fills a. After an error a has no rows.
func (r *Runner) ask(ctx context.Context, in Request, a *Answer) (err error) {
	q := sql.Question{
		SQL: in.SQL, Out: in.Format, TimeZone: in.TimeZone, Options: in.Options, Engine: r.config.Engine, Memory: memory,
		Files: func(name string) ([]string, error) { return nil, noFiles(name) },
		Tables: func(ctx context.Context, name, folder string) ([]string, error) {
			files, err := SaveTable(ctx, r.peer, name, folder)
			if e := client.AsError(err); e != nil && e.Code == client.CodeBadQuestion {
				err = &client.Error{Code: e.Code, Message: e.Message, Fix: "the query `show tables` lists them"}
			}
			return files, err
		},
		Events: func(ctx context.Context, name, cache string) (int64, []string, error) {
			return client.CacheEvents(ctx, r.peer, name, cache)
		},
	}
	room, err := r.room()
	if err != nil {
		return err
	}
	q.Cache, q.Disk = room.folder, room.query
	if r.config.Cache != "" { // the folder of peer sql is not ours alone
		var stop func() error
		ctx, stop = r.copies.watch(ctx, room)
		defer func() {
			if full := stop(); full != nil && err != nil {
				err = full
			}
		}()
	}
	var mu sync.Mutex
	q.Options.Note = func(e *tabular.Error) {
		mu.Lock()
		defer mu.Unlock()
		a.warn(e.Error())
	}
	if in.Distribute {
		q.Peers = func(ctx context.Context, p sql.Parts) ([]string, error) {
			return r.peer.AnswerParts(ctx, client.QuestionParts(p), nil)
		}
	}
	if IsShowTables(in.SQL) {
		if q.SQL, err = ListTables(ctx, r.peer); err != nil {
			return err
		}
	}
	if a.Answer, err = sql.Ask(ctx, q); err != nil {
		return err
	}
	if err = a.finish(in); err != nil {
		_ = a.Answer.Close() // the first error counts
	}
	return err
}

// finish makes CSV safe to read, and warns of what the format loses.
func (a *Answer) finish(in Request) (err error) {
	if in.Format == "csv" {
		formulas := csvtext.Formulas{Escape: in.EscapeFormulas}
		if a.File, err = csvtext.Finish(a.File, Numbers(a.Columns), &formulas); err != nil {
			return err
		}
		if formulas.Cells > 0 && !formulas.Escape {
			a.warn(fmt.Sprintf("cells that a spreadsheet would run as a formula: %d, such as %.40q; escape-formulas keeps them text", formulas.Cells, formulas.First))
		}
	}
	if in.Format != "parquet" { // Parquet keeps doubts
		for _, doubt := range a.Doubts {
			a.warn(doubt.Error())
		}
	}
	return nil
}

func (a *Answer) warn(text string) {
	switch {
	case len(a.Warnings) < maxWarnings:
		a.Warnings = append(a.Warnings, text)
	case len(a.Warnings) == maxWarnings:
		a.Warnings = append(a.Warnings, "there are more warnings; peer sql shows all")
	}
}

// StartStream checks and starts a stream whose query joins no file. It returns notes for the user.
func (r *Runner) StartStream(ctx context.Context, spec client.StreamSpec) (info client.StreamInfo, notes []string, err error) {
	if err := checkText(spec.Question); err != nil {
		return info, nil, err
	}
	end, err := r.takeTurn(ctx)
	if err != nil {
		return info, nil, err
	}
	defer end()
	err = within(ctx, 0, func(ctx context.Context) (err error) {
		info, err = StartStream(ctx, r.peer, spec, StreamOptions{
			Engine: r.config.Engine, Memory: memory, Note: func(text string) { notes = append(notes, text) },
			Copy: func(_ context.Context, _ *live.Question, _ live.Engine, name string) ([]string, error) {
				return nil, noFiles(name)
			},
		})
		return err
	})
	return info, notes, err
}

func checkText(text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return &client.Error{Code: client.CodeBadQuestion, Message: "the query is empty", Fix: "write one, such as: show tables"}
	case len(text) > MaxText:
		return &client.Error{Code: client.CodeValueTooLarge, Message: fmt.Sprintf("the query has more than %d bytes", MaxText), Fix: "append long lists of values to a table, and join that"}
	}
	return nil
}

func noFiles(name string) error {
	return &client.Error{
		Code: client.CodeRefused, Message: fmt.Sprintf("%.100q names a file, and this query may read only tables of the ring", name),
		Fix: `name a table without quotes, or the values under a prefix in double quotes: from "sales/"`,
	}
}

// takeTurn waits until fewer than AtOnce queries are under way. end may be called more than once.
func (r *Runner) takeTurn(ctx context.Context) (end func(), err error) {
	select {
	case r.turns <- struct{}{}:
		return sync.OnceFunc(func() { <-r.turns }), nil
	case <-time.After(turnWait):
		return nil, &client.Error{Code: client.CodeOverloaded, Message: fmt.Sprintf("%d queries are under way, and more are not allowed", AtOnce), Fix: "try again later, or ask another peer of the ring"}
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// within calls run with a time limit, and gives its error a code. The advice names no flag for what callers cannot change.
func within(ctx context.Context, limit time.Duration, run func(context.Context) error) error {
	limit = min(cmp.Or(limit, defaultTimeout), MaxTimeout)
	late := &client.Error{
		Code: client.CodeTimeout, Message: fmt.Sprintf("the query was stopped after %v", limit),
		Fix: fmt.Sprintf("give it a timeout of up to %v, or run it with peer sql, which has no limit", MaxTimeout),
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late)
	defer cancel()
	err := run(ctx)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	explained := client.AsError(Explain(err))
	if e, ok := errors.AsType[*sql.Error](err); ok {
		switch e.Kind {
		case sql.KindQuestion:
			explained.Fix = "correct the query; the query `describe TABLE` shows the columns of a table"
		case sql.KindRefused:
			explained.Fix = "write a select statement about tables of the ring"
		case sql.KindDisk:
			explained.Fix = "ask for fewer rows or groups, give the peer more disk or a larger --quota, or run the query with peer sql"
		case sql.KindMemory:
			explained.Fix = "ask for fewer rows or groups, or run the query with peer sql, which may take more"
		default:
		}
	}
	return explained
}
