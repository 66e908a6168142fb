package sql

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/compute/sql/internal/process"
	"github.com/chorus-net/chorus/compute/tabular"
)

// The messages of the protocol. cmd/peer-sql has the same types, and documents them.
type (
	request struct {
		SQL    string `json:"sql"`
		Folder string `json:"folder"`
		Memory int64  `json:"memory"`

		Functions []string `json:"functions,omitempty"`
		TimeZone  string   `json:"time_zone,omitempty"`
	}
	needs struct {
		Engine  string   `json:"engine"`
		Files   []string `json:"files"`
		Tables  []place  `json:"tables"`
		Columns []string `json:"columns"`
		All     bool     `json:"all"`
		Again   bool     `json:"again"` // the engine takes another text of the query
		Calls   bool     `json:"calls"` // it calls functions
		Zones   bool     `json:"zones"` // it follows the time zone
		Binds   bool     `json:"binds"` // it takes inputs.Bind and input.Paths, and tells Star
		Runs    bool     `json:"runs"`  // it takes input.Runs
		Star    bool     `json:"star"`  // the query has a *

		Usage *usage `json:"usage"` // nil from an engine of an earlier release
	}
	place struct {
		Name string `json:"name"`
		At   int    `json:"at"`
	}
	inputs struct {
		Tables  []input `json:"tables"`
		Out     string  `json:"out"`
		Divide  bool    `json:"divide,omitempty"`
		Bind    bool    `json:"bind,omitempty"`
		Move    int64   `json:"move,omitempty"`
		Whole   bool    `json:"whole,omitempty"`
		Split   int     `json:"split,omitempty"`
		Key     string  `json:"key,omitempty"`
		By      string  `json:"by,omitempty"`
		Threads int     `json:"threads,omitempty"`
	}
	input struct {
		Name    string   `json:"name"`
		Files   []string `json:"files"`
		Columns []Column `json:"columns,omitempty"` // of a table without files
		Key     string   `json:"key,omitempty"`     // the partition key: see partitioned.go
		Paths   *paths   `json:"paths,omitempty"`

		// Runs is set if some files have another schema than Columns. uniform is then the table, which can rewrite them.
		Runs    []tabular.Run `json:"runs,omitempty"`
		uniform *tabular.Table

		hasIndex bool // it has a column file_index
	}
	answer struct {
		Columns []Column `json:"columns"`
		Rows    int64    `json:"rows"`
		Spilled int64    `json:"spilled"`
		Keys    *Keys    `json:"keys"`
	}
)

// maxAnswer is the most bytes of one reply of the engine. Rows travel in files.
const maxAnswer = 16 << 20

// child is a process of peer-sql.
type child struct {
	*process.Process
	out   *bufio.Reader
	limit *io.LimitedReader // the reader that out buffers
	fault []byte            // the first 16 KiB of its standard error; valid once said is closed
	said  chan struct{}     // closed at the end of its standard error
	stop  func() bool       // ends the watch over the context

	functions map[string]Function
	calls     sync.WaitGroup // functions that run
	sending   sync.Mutex
}

// start runs peer-sql, which may call some functions. It ends with the context.
func start(ctx context.Context, engine, folder string, functions map[string]Function) (*child, error) {
	p := process.Take(engine)
	if p == nil {
		var err error
		if p, err = process.Start(engine, folder); err != nil {
			return nil, fmt.Errorf("start %s: %w", engine, err)
		}
	}
	c := &child{Process: p, limit: &io.LimitedReader{R: p.Out}, said: make(chan struct{}), functions: functions}
	c.out = bufio.NewReader(c.limit)
	c.stop = context.AfterFunc(ctx, func() { _ = p.Kill() })
	go func() { // ends with the process, for which end waits
		defer close(c.said)
		c.fault, _ = io.ReadAll(io.LimitReader(p.Err, 16<<10))
		_, _ = io.Copy(io.Discard, p.Err) // a full pipe would hold the process up
	}()
	return c, nil
}

// call sends a document and returns the answer to it. ctx is that of start, whose end ends the process.
func (c *child) call(ctx context.Context, send, receive any) error {
	b, err := json.Marshal(send)
	if err != nil {
		return err
	}
	// If the process has ended, reading tells why.
	_, _ = c.In.Write(append(b, '\n'))
	line, err := c.answer(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return c.lost()
	}
	var e Error
	if err := json.Unmarshal(line, &e); err != nil {
		return fmt.Errorf("the engine's answer is damaged: %w", err)
	}
	if e.Text != "" {
		return &e
	}
	return json.Unmarshal(line, receive)
}

// answer reads the next reply. Until it arrives, answer serves the engine's calls of functions.
func (c *child) answer(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer c.calls.Wait()
	defer cancel()
	for {
		c.limit.N = maxAnswer
		line, err := c.out.ReadBytes('\n')
		if err != nil || !bytes.HasPrefix(line, []byte(`{"call":`)) {
			return line, err
		}
		if err := c.serve(ctx, line); err != nil {
			return nil, err
		}
	}
}

// lost says why a process ended without an answer.
func (c *child) lost() error {
	<-c.said
	state, err := c.Wait()
	text, how := string(c.fault), fmt.Sprint(state)
	if err != nil {
		how = err.Error()
	}
	if strings.Contains(text, "out of memory") || strings.Contains(text, "bad_alloc") || strings.Contains(text, "cannot allocate memory") || strings.Contains(how, "killed") {
		return &Error{KindMemory, "the engine ran out of memory"}
	}
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return &Error{KindInternal, fmt.Sprintf("the engine ended without an answer: %s: %s", how, first)}
}

// end ends the process, which has nothing left to do or to save.
func (c *child) end() {
	c.stop()
	_ = c.Kill()
	_, _ = c.Wait()
	<-c.said
	_ = errors.Join(c.In.Close(), c.Out.Close(), c.Err.Close())
}
