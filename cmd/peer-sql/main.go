package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
)

// request is what peer sends first.
type request struct {
	SQL    string `json:"sql"`
	Folder string `json:"folder"` // for the result, and for spilled data
	Memory int64  `json:"memory"` // bytes

	Functions []string `json:"functions"` // functions that peer runs
	TimeZone  string   `json:"time_zone"` // an IANA name; "" is UTC
}

// needs is the reply to a request: what the query needs in order to run, and what this engine supports.
type needs struct {
	Engine  string   `json:"engine"`
	Files   []string `json:"files"`
	Tables  []place  `json:"tables,omitempty"` // names without quotes: peer puts quotes around them, and asks again
	Columns []string `json:"columns"`          // in lower case
	All     bool     `json:"all"`              // it may work with any column
	Again   bool     `json:"again"`            // the engine accepts a rewritten query; earlier releases do not
	Calls   bool     `json:"calls"`            // it calls functions of peer; earlier releases do not
	Zones   bool     `json:"zones"`            // it follows request.TimeZone; earlier releases do not
	Runs    bool     `json:"runs"`             // it takes table.Runs; earlier releases do not
	Binds   bool     `json:"binds"`            // it takes inputs.Bind and table.Paths, and tells Star; earlier releases do not
	Star    bool     `json:"star"`             // the query has a *

	Usage *usage `json:"usage"` // how it uses each column; earlier releases do not tell
}

// place is a name and its byte offset in the query.
type place struct {
	Name string `json:"name"`
	At   int    `json:"at"`
}

// inputs is what peer sends after it has read needs.
type inputs struct {
	Tables      []table `json:"tables"`
	Out         string  `json:"out"`    // name of a file in the folder
	Distribute  bool    `json:"divide"` // reply with plans instead of rows
	Bind        bool    `json:"bind"`   // reply with the path columns that the query gets: see paths.go
	ShuffleFrom int64   `json:"move"`   // with Distribute: bytes from which a table is too large to broadcast; 0: no shuffle
	Whole       bool    `json:"whole"`  // with Distribute: fall back to a plan of one task
	Split       int     `json:"split"`  // number of partitions to write, by the hash in the first column: see engine.split
	Key         string  `json:"key"`    // with Split: the column whose most frequent value is reported
	By          string  `json:"by"`     // with Split: the partition key, if the first column is no hash: see partitioned.go

	Threads int `json:"threads"` // most threads, with deterministic rows; 0: one thread, and groups in any order
}

// table is a table that the query names, with its Parquet files.
type table struct {
	Name  string   `json:"name"`
	Files []string `json:"files"`
	// Columns are those of a table without files, which has no rows.
	Columns []column `json:"columns,omitempty"`
	Runs    []run    `json:"runs,omitempty"` // if any, the files differ, and are cast to Columns
	Key     string   `json:"key,omitempty"`  // the partition key: see partitioned.go
	Paths   *paths   `json:"paths,omitempty"`
}

// answer describes the rows.
type answer struct {
	Columns []column `json:"columns"`
	Rows    int64    `json:"rows"`
	Spilled int64    `json:"spilled,omitempty"` // peak bytes spilled to disk
	Keys    *keys    `json:"keys,omitempty"`    // with inputs.Key
}

type column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// failure is an error with its kind.
type failure struct {
	Text string `json:"error"`
	Kind string `json:"kind"`
}

// Error implements error.
func (f *failure) Error() string { return f.Text }

func refused(format string, args ...any) error {
	return &failure{fmt.Sprintf(format, args...), "refused"}
}

func main() {
	if len(os.Args) > 1 {
		fmt.Fprintln(os.Stderr, "peer-sql is started by: peer sql \"select ...\"")
		os.Exit(2)
	}
	debug.SetGCPercent(400) // Go's heap is a few MiB; DuckDB allocates the rest
	l := newLink(os.Stdin, os.Stdout)
	if err := serve(l); err != nil {
		var f *failure
		if err = l.reason(err); !errors.As(err, &f) {
			f = &failure{err.Error(), "internal"}
		}
		_ = l.say(f, nil) // if peer has gone, nobody is left to tell
		os.Exit(1)
	}
}

// serve answers one query.
func serve(l *link) error {
	e, err := open(request{}) // start DuckDB now: the request may come much later
	if err != nil {
		return err
	}
	defer e.close()
	if err := l.next(&e.ask); err != nil {
		return err
	}
	e.link = l
	if err := e.addFunctions(); err != nil {
		return err
	}
	if err := errors.Join(os.Chdir(e.ask.Folder), confine(e.ask.Memory)); err != nil {
		return err
	}
	var given struct {
		request // a rewritten query, which replaces the previous one
		inputs
	}
	for {
		need, err := e.parse()
		if err != nil {
			return err
		}
		need.Again, need.Calls, need.Binds, need.Runs = true, true, true, true
		if err := l.say(need, nil); err != nil {
			return err
		}
		given.inputs = inputs{}
		if err := l.next(&given); err != nil {
			return err
		}
		if given.Bind {
			b, err := e.bind(context.Background(), given.inputs)
			if given.inputs = (inputs{}); err == nil {
				err = l.say(b, nil)
			}
			if err == nil {
				err = l.next(&given)
			}
			if err != nil {
				return err
			}
		}
		if given.Distribute {
			d, err := e.distribute(context.Background(), given.inputs)
			if err != nil {
				return err
			}
			d.Next = true
			if err := l.say(d, nil); err != nil {
				return err
			}
			given.inputs = inputs{}
			if err := l.next(&given); err != nil {
				return err
			}
		}
		if given.SQL == "" {
			break
		}
		e.ask.SQL, given.SQL = given.SQL, ""
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		_ = l.next(new(request)) // returns only when peer has exited or given up
		os.Exit(1)
	}()
	run := e.run
	if given.Split > 0 {
		run = e.split
	}
	a, err := run(ctx, given.inputs)
	if err != nil {
		return err
	}
	a.Spilled = max(a.Spilled, e.spilled(ctx))
	return l.say(a, nil)
}
