package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute/sql/internal/process"
	"github.com/chorus-net/chorus/compute/tabular"
)

// Question is an SQL query with its settings.
type Question struct {
	SQL string
	// Files returns the files that a name in single quotes stands for. By default Match finds them, pipes are read to their
	// end, and the paths give further columns: one for each folder such as year=2024, and filename if the query names it.
	Files func(name string) ([]string, error)
	// Folder is where relative names are looked up if Files is nil. The default is the working directory.
	Folder string
	// Stdin has the rows that the name '-' stands for, if Files is nil. Without it that name is an error.
	Stdin io.Reader
	// Allow, if not nil, gets the files that each name stands for, if Files is nil. Its error ends the query before they are read.
	Allow func(files []string) error
	// Tables writes the rows of a table into files in a folder, and returns these. A name without quotes is such a table.
	// By default there are none.
	Tables func(ctx context.Context, name, folder string) ([]string, error)
	// Events, if not nil, is asked before Tables. It keeps a table of events in the folder cache, and returns the position of the first
	// event and the pieces for [tabular.OpenPieces]. For any other table it returns no pieces.
	Events func(ctx context.Context, name, cache string) (first int64, pieces []string, err error)
	// Options say how to read what is ambiguous in the files. They apply to all files.
	Options tabular.Options
	// TimeZone is the IANA name of the zone in which days and months begin and times are written, such as "Europe/Berlin". The default is
	// UTC, whatever zone the machine has. An unknown name is an *Error of KindZone.
	TimeZone string
	// Functions are those that SQL may call beside DuckDB's, by their names.
	Functions map[string]Function
	// Engine is the path of peer-sql. By default Find looks for it.
	Engine string
	// Cache is the folder for Parquet copies of files, and for a query's temporary files. The default is chorus/tables in [os.UserCacheDir].
	Cache string
	// Memory is how many bytes the engine may use before it spills to Cache. The default is 1 GiB.
	Memory int64
	// Disk is how many bytes the temporary files of the query may take, with its rows. A query that takes more ends with an *Error of
	// KindDisk. It is checked ten times a second. The default is no limit.
	Disk int64
	// Out is how the rows are written: "csv", "jsonl", "parquet", or "cells", which is CSV without a header
	// in which each value stands in quotes and a missing one is the word NULL without them.
	Out string
	// Peers, if not nil, runs the tasks of a distributed query on a ring. It is called if the files have at least ShareFrom bytes as Parquet,
	// and a plan gives the same rows. It returns the tasks' results as Parquet files, in the order of their inputs. overlay.Query and the
	// client of a peer supply such a function.
	Peers     func(context.Context, Parts) ([]string, error)
	ShareFrom int64 // the default is 1 GiB
	// MoveFrom is the size in bytes of Parquet from which a table is too large to broadcast to all tasks. Two such tables are shuffled by
	// their join key. The default is 256 MiB.
	MoveFrom int64
	// Durable makes Peers run the tasks and keep their results, whatever the size of the files. A query that cannot be distributed runs as one
	// task. An error of Peers then fails the query. [Resume] runs the final query later.
	Durable bool
	// Known, if not nil, caches the results of tasks. It needs Peers.
	Known Known
	// PartitionBy, if not "", is the result column by which the rows are hash-partitioned. Out must be "parquet". Two tables that are
	// partitioned by their join keys are joined without a shuffle. Partitions is their number, 2 to 64. By default it depends on the size.
	PartitionBy string
	Partitions  int

	tables map[string]bool // names that are tables
	folder string          // for their files, and all else that lasts as long as the query
	saved  saved

	fields map[string]reflect.Kind // of the struct that Query fills, by the names of their columns in lower case

	casts bool // the engine takes input.Runs

	planSet *planSet // Divide wants this instead of rows
	explain bool     // Explain wants to know how it would be answered
}

// Column is a column of an answer, with the type that DuckDB gives it.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// Answer is the result of a query. The caller must close it.
type Answer struct {
	Columns []Column
	Rows    int64
	File    string // where they are, until Close
	Shared  Shared // how peers took part
	// Partitions is the number of partitions of the file: see Question.PartitionBy.
	Partitions int
	// Doubts are about the columns of the result whose cells come unchanged from a column in doubt. Parquet keeps them in its metadata, so
	// that a query over the copy is refused like one over the original. The other formats lose them.
	Doubts []*tabular.Error

	folder string
}

// Close removes the rows.
func (a *Answer) Close() error { return os.RemoveAll(a.folder) }

// Kind tells why a query has no answer.
type Kind string

// The kinds of errors.
const (
	KindQuestion Kind = "question" // the query is wrong
	KindRefused  Kind = "refused"  // it would change something, or reach outside
	KindMemory   Kind = "memory"   // it needs more memory
	KindDisk     Kind = "disk"     // the disk of the cache is full
	KindFunction Kind = "function" // one of Question.Functions has failed
	KindZone     Kind = "zone"     // Question.TimeZone names no time zone
	KindInternal Kind = "internal"
)

// Error is the engine's reason for not answering.
type Error struct {
	Kind Kind   `json:"kind"`
	Text string `json:"error"`
}

// Error implements error.
func (e *Error) Error() string { return e.Text }

// ErrNoEngine means that the program peer-sql is not there.
var ErrNoEngine = errors.New("the program peer-sql, which has the engine for SQL, is not installed")

// Find returns the path of peer-sql: beside this program, or else where the system looks for programs.
func Find() (string, error) {
	const name = "peer-sql"
	if self, err := os.Executable(); err == nil {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), name)); err == nil {
			return path, nil
		}
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", ErrNoEngine
	}
	return filepath.Abs(path)
}

// Prepare starts the engine for a query that will be asked within seconds, so that it is ready then.
func Prepare() error {
	path, err := Find()
	if err != nil {
		return err
	}
	return process.Prepare(path)
}

// Match returns the files that a name stands for, in order: the one that has the name, or else those that match it as a
// pattern of filepath.Match, in which ** also stands for any number of folders. Wildcards pass over hidden names and the marker
// files of Spark. A file that several links lead to counts once, and a folder that cannot be read is an error.
func Match(name string) ([]string, error) { return match("", name) }

// defaultMemory is Question.Memory.
const defaultMemory = 1 << 30

// Ask answers a query. Errors about files are a *tabular.Error, and those of the engine an *Error.
func Ask(ctx context.Context, q Question) (_ *Answer, err error) {
	if q, err = q.withDefaults(); err != nil {
		return nil, err
	}
	folder, err := newFolder(q.Cache)
	if err != nil {
		return nil, err
	}
	q.folder, q.saved = folder, saved{}
	defer func() {
		if err = q.saved.rename(err); err != nil {
			_ = os.RemoveAll(folder)
		}
	}()
	if q.Disk > 0 {
		var stop func()
		ctx, stop = boundFolder(ctx, folder, q.Disk)
		defer stop()
	}
	c, need, err := q.begin(ctx, q.SQL, folder)
	if err != nil {
		return nil, err
	}
	open := openTables{}
	defer func() { c.end(); err = need.advise(err, open) }()
	if len(need.Tables) > 0 {
		if q, err = q.quoteTables(need); err != nil {
			return nil, err
		}
		if need.Again {
			need = needs{}
			err = c.call(ctx, q.request(q.SQL, folder), &need)
		} else { // it is of an earlier release
			var next *child
			if next, need, err = q.begin(ctx, q.SQL, folder); err == nil {
				c.end()
				c = next
			}
		}
		if err != nil {
			return nil, err
		}
	}
	given := inputs{Out: "rows." + q.Out}
	q.casts = need.Runs
	if given.Tables, err = q.readAll(ctx, need, open); err != nil {
		return nil, err
	}
	if q.SQL, err = q.bindPaths(ctx, c, need, given.Tables); err != nil {
		return nil, err
	}
	if q.planSet != nil {
		given.Divide = true
		return &Answer{folder: folder}, c.call(ctx, given, q.planSet)
	}
	done := &Answer{File: filepath.Join(folder, given.Out), folder: folder}
	doubts := need.carry(open)
	if q.Peers != nil {
		q.Peers = sendDoubts(q.Peers, doubts)
		if done.Shared, given, err = q.share(ctx, c, need.Engine, folder, given); err != nil || q.explain {
			return done, err
		}
		if c, err = q.afterPeers(ctx, c, done.Shared); err != nil {
			return nil, err
		}
	}
	given.Threads = runtime.GOMAXPROCS(0)
	var a answer
	if err := c.call(ctx, given, &a); err != nil {
		return nil, err
	}
	done.Columns, done.Rows = a.Columns, a.Rows
	if err := q.partition(ctx, done); err != nil {
		return nil, err
	}
	return done, done.keepDoubts(doubts, q.Out)
}

// afterPeers returns an engine that has parsed the query that is left to run. If it starts a new engine, it ends c. On an error it returns c.
func (q Question) afterPeers(ctx context.Context, c *child, s Shared) (*child, error) {
	text := q.SQL
	if s.Parts > 0 {
		text = s.Join
	}
	// The engine that waited for the peers may have been killed meanwhile, for instance for lack of memory.
	if s.used || s.planned && c.call(ctx, q.request(text, q.folder), new(needs)) != nil {
		next, _, err := q.begin(ctx, text, q.folder)
		if err != nil {
			return c, err
		}
		c.end()
		c = next
	}
	return c, nil
}

// withDefaults fills in what the caller left out.
func (q Question) withDefaults() (_ Question, err error) {
	if q.Partitions != 0 && (q.Partitions < 2 || q.Partitions > maxTablePartitions) {
		return q, &Error{KindQuestion, fmt.Sprintf("a table has 2 to %d partitions, not %d", maxTablePartitions, q.Partitions)}
	}
	q.SQL = Bare(q.SQL)
	if err := q.takeZone(); err != nil {
		return q, err
	}
	if q.Engine == "" {
		if q.Engine, err = Find(); err != nil {
			return q, err
		}
	}
	if q.Cache == "" {
		dir, err := os.UserCacheDir()
		if err != nil {
			return q, fmt.Errorf("find a folder for typed copies of files: %w", err)
		}
		q.Cache = filepath.Join(dir, "chorus", "tables")
	}
	return q, nil
}

// begin starts the engine with a text, and returns what it needs for that.
func (q Question) begin(ctx context.Context, text, folder string) (*child, needs, error) {
	var need needs
	c, err := start(ctx, q.Engine, folder, q.Functions)
	if err != nil {
		return nil, need, err
	}
	ask := q.request(text, folder)
	if err = c.call(ctx, ask, &need); err == nil && (len(q.Functions) > 0 && !need.Calls || ask.TimeZone != "" && !need.Zones) {
		err = errOld
	}
	if err != nil {
		c.end()
		return nil, need, err
	}
	return c, need, nil
}

func (q Question) request(text, folder string) request {
	zone, text := cutZone(text) // the queries of a plan carry their zone
	return request{SQL: text, Folder: folder, Memory: cmp.Or(q.Memory, defaultMemory), Functions: names(q.Functions), TimeZone: cmp.Or(zone, q.TimeZone)}
}

// readAll reads the tables that a query names.
func (q Question) readAll(ctx context.Context, need needs, open openTables) ([]input, error) {
	var given []input
	var tables []*tabular.Table
	for _, name := range need.Files {
		t, in, err := q.read(ctx, name, need, open)
		if err != nil {
			return nil, err
		}
		tables = append(tables, t)
		given = append(given, in)
	}
	if q.Options.Progress != nil {
		q.Options.Progress("", 0)
	}
	if err := q.checkCase(need.Files); err != nil {
		return nil, err
	}
	for _, name := range need.Files { // only now is it known which columns a union matches by position
		if err := need.refuse(name, open); err != nil {
			return nil, err
		}
	}
	if err := q.Options.CheckColumns(tables...); err != nil {
		return nil, err
	}
	return given, q.checkGroups(need, open)
}

// Explain says how Ask would answer a query with Question.Peers, which it does not call. It reads the files.
func Explain(ctx context.Context, q Question) (Shared, error) {
	q.explain, q.Out = true, "csv"
	q.Peers = func(context.Context, Parts) ([]string, error) { return nil, nil }
	a, err := Ask(ctx, q)
	if err != nil {
		return Shared{}, err
	}
	return a.Shared, a.Close()
}

// read returns a table that a query names, and the Parquet files that have its rows.
func (q Question) read(ctx context.Context, name string, need needs, open openTables) (*tabular.Table, input, error) {
	q.Options.Use, q.Options.Only = need.useInGo(name, open, q.fields), need.only()
	t, err := q.open(ctx, name, q.Options)
	if err != nil {
		return nil, input{}, err
	}
	open[name] = t
	again := t.Reread()
	if err := need.refuse(name, open); err != nil && len(again) == 0 {
		return nil, input{}, err
	}
	in, err := q.write(ctx, name, t, slices.Contains(need.Columns, fileColumn))
	if err == nil && len(again) > 0 {
		in, err = q.reread(ctx, t, in, again)
	}
	return t, in, err
}

// newFolder makes the temporary folder of one query. It also removes those older than a week, which killed processes left behind.
func newFolder(cache string) (string, error) {
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return "", err
	}
	const prefix, left = "run-", 7 * 24 * time.Hour
	old, _ := filepath.Glob(filepath.Join(cache, prefix+"*"))
	for _, name := range old {
		if info, err := os.Stat(name); err == nil && time.Since(info.ModTime()) > left {
			_ = os.RemoveAll(name)
		}
	}
	return os.MkdirTemp(cache, prefix)
}
