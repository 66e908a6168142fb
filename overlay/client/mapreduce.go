package client

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// MapReduceSpec describes a MapReduce: its functions, and its inputs in the order of the fields.
//
// The functions are either registered ones of Go, which Func names, or WebAssembly modules.
type MapReduceSpec struct {
	Func    string `json:"func,omitempty"`
	Map     Code   `json:"map,omitzero"`
	Combine Code   `json:"combine,omitzero"` // may be left out
	Reduce  Code   `json:"reduce,omitzero"`

	Files  []InputFile `json:"files,omitempty"`  // see OpenInputs
	Prefix string      `json:"prefix,omitempty"` // the values of all keys that begin with it; "": none
	Keys   []string    `json:"keys,omitempty"`
	Whole  bool        `json:"whole,omitempty"` // each file or value is one record, instead of each of its lines
	// Maps is about how many map tasks share the inputs, up to 1,024. 0: it follows from their size.
	Maps int `json:"maps,omitempty"`
	// SkipBad goes on after a record at which the map function fails. The record becomes a row: see [MapReduceRow.Bad].
	SkipBad bool `json:"skip_bad,omitempty"`
	// Types lets Go functions keep all values whole, and sort all keys by their value. It is [AnyTypes], or what package overlay knows of
	// the functions. With "" the rows are text, but for keys of int, int64 and uint64, which have 8 bytes.
	Types string `json:"types,omitempty"`
	// Part, if not nil, has peers answer a part of an SQL query in place of functions: see AnswerParts.
	Part *QuestionPart `json:"part,omitempty"`

	Time     time.Duration `json:"time,omitempty"` // limit of one attempt at a task; 0: the default
	Priority int           `json:"priority,omitempty"`
	Retries  int           `json:"retries,omitempty"` // see JobSpec
	Verify   int           `json:"verify,omitempty"`  // see JobSpec

	// Durable keeps the state of the run in the ring, with copies of the files: if its peer is lost, another one goes on. The
	// rows stay for a week, and MapReduceStats.Job names them.
	Durable bool `json:"durable,omitempty"`
	// Job, if not "", asks for the rows of a durable run that was started before. The other fields do not count then.
	Job string `json:"job,omitempty"`

	// Progress, if not nil, is called when something was done.
	Progress func(MapReduceStats) `json:"-"`
}

// MapReduceStats says what a MapReduce has done so far.
type MapReduceStats struct {
	Step    string `json:"step"` // "copy" in a durable run, then "map", "reduce" or "rows"
	Inputs  int    `json:"inputs"`
	Bytes   int64  `json:"bytes"`   // of the inputs
	Maps    int    `json:"maps"`    // tasks of the first step
	Reduces int    `json:"reduces"` // tasks of the second step
	Done    int    `json:"done"`    // tasks of this step
	Again   int    `json:"again"`   // tasks that ran once more, since what they had written was lost
	Moved   int64  `json:"moved"`   // bytes that tasks wrote for others
	// Job is the durable job that does the work of a durable run; "" in others. It is there once the job outlives this peer.
	Job string `json:"job,omitempty"`
	// Jobs has the jobs that the steps ran as, in their order: see Job.
	Jobs []string `json:"jobs"`
	// Heaviest is the key with most values, the first 64 bytes of it, and HeaviestRecords how many values it has.
	Heaviest        string `json:"heaviest,omitempty"`
	HeaviestRecords int64  `json:"heaviest_records,omitempty"`
	// MedianRecords is how many values half of the keys have at most, as far as a sample of them tells.
	MedianRecords int64 `json:"median_records,omitempty"`
	// Steps says what was done in each step.
	Steps []StepStats `json:"steps,omitempty"`
	// Join is what is left to ask of the rows of a durable query, once they are there: see QuestionPart.
	Join string `json:"join,omitempty"`
}

// StepStats says what the tasks of a step did.
type StepStats struct {
	Step    string  `json:"step"`          // as in MapReduceStats
	Job     string  `json:"job,omitempty"` // the last job that it ran as: see Job
	Tasks   int     `json:"tasks"`
	Again   int     `json:"again"`   // tasks that ran once more, since what they had written was lost
	Rows    int64   `json:"rows"`    // keyed values that they gave, or rows of a query
	MS      float64 `json:"ms"`      // from the start of the first task to the end of the last
	Moved   int64   `json:"moved"`   // bytes that they wrote for others
	Spilled int64   `json:"spilled"` // bytes that they had on disk, since they did not fit into memory
	// About says what the step does, if its name does not. Planned is how many tasks it has: Tasks counts those that are done, and Failed
	// those of a list that have failed or were cancelled. A step of an earlier run, whose lost blocks were made again, has none planned.
	About   string `json:"about,omitempty"`
	Planned int    `json:"planned,omitempty"`
	Failed  int    `json:"failed,omitempty"`
}

// MapReduceRow is a row of the result: what a reduce function emitted. It is valid until the next one.
type MapReduceRow struct{ Key, Value []byte }

// Messages between a client and its peer while a MapReduce is under way. The peer asks for the parts of files that tasks
// read, and the client sends them with its next request.
type (
	// MapReduceNext asks for what comes next. The body has the bytes of the answers, one after another.
	MapReduceNext struct {
		ID      string            `json:"id"`
		Answers []MapReduceAnswer `json:"answers,omitempty"`
	}
	// MapReduceAnswer has a part of a file.
	MapReduceAnswer struct {
		Ask   uint64 `json:"ask"`
		Size  int    `json:"size"`
		Error string `json:"error,omitempty"` // why there are no bytes
	}
	// MapReducePart is the answer: queries, or rows, or neither if nothing happened for a while. The body has the
	// rows: length and bytes of a key, then of its value, as uvarints.
	MapReducePart struct {
		Asks  []MapReduceAsk `json:"asks,omitempty"`
		Stats MapReduceStats `json:"stats"`
		Last  bool           `json:"last,omitempty"` // there are no more rows
	}
	// MapReduceAsk asks for a part of a file.
	MapReduceAsk struct {
		Ask  uint64 `json:"ask"`
		File int    `json:"file"`
		At   int64  `json:"at"`
		Size int    `json:"size"`
	}
)

// AppendRow appends a row as MapReducePart has it.
func AppendRow(b []byte, r MapReduceRow) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(r.Key))), r.Key...)
	return append(binary.AppendUvarint(b, uint64(len(r.Value))), r.Value...)
}

var errBadRow = errors.New("read rows: the message is cut short")

// parseRow reads a row, and returns what follows it.
func parseRow(b []byte) (row MapReduceRow, rest []byte, err error) {
	for _, field := range []*[]byte{&row.Key, &row.Value} {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return row, nil, errBadRow
		}
		*field, b = b[n:n+int(size)], b[n+int(size):]
	}
	return row, b, nil
}

// MapReduce runs functions over all inputs, wherever peers are idle. It reads the files of the spec for them, and returns
// when the rows are there. The caller must close the MapReduceRun.
//
//	files, err := client.OpenInputs("books/*.txt")
//	run, err := c.MapReduce(ctx, client.MapReduceSpec{Func: "words/v1", Files: files})
//	defer run.Close()
//	for row, err := range run.Rows(ctx) { ... }
func (c *Client) MapReduce(ctx context.Context, spec MapReduceSpec) (*MapReduceRun, error) {
	if err := spec.CheckFiles(); err != nil {
		return nil, err
	}
	var id wire.ControlName
	if _, err := c.call(ctx, wire.MethodCtlMapReduce, spec, nil, &id); err != nil {
		return nil, err
	}
	r := &MapReduceRun{c: c, spec: &spec, next: MapReduceNext{ID: id.ID}}
	for len(r.rows) == 0 && !r.last {
		if err := r.step(ctx); err != nil {
			r.Close()
			return nil, spec.explainZstd(err)
		}
	}
	return r, nil
}

// StartMapReduce begins a durable MapReduce, and returns the ID of its job. From then on it needs neither this client, nor the peer, nor
// the files. MapReduce with that ID as the spec's Job gives the rows.
func (c *Client) StartMapReduce(ctx context.Context, spec MapReduceSpec) (job string, err error) {
	return StartDurable(ctx, spec, func(ctx context.Context, spec MapReduceSpec) (PartsRun, error) { return c.MapReduce(ctx, spec) })
}

// StartDurable is Client.StartMapReduce for any way to begin a MapReduce.
func StartDurable(ctx context.Context, spec MapReduceSpec, begin func(context.Context, MapReduceSpec) (PartsRun, error)) (job string, err error) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	progress := spec.Progress
	spec.Durable, spec.Progress = true, func(s MapReduceStats) {
		if progress != nil {
			progress(s)
		}
		if s.Job != "" { // nobody has to wait for the rows
			mu.Lock()
			job = s.Job
			mu.Unlock()
			stop()
		}
	}
	run, err := begin(waiting, spec)
	if err == nil {
		run.Close()
	}
	mu.Lock()
	defer mu.Unlock()
	if job != "" {
		return job, nil
	}
	return "", err
}

// MapReduceRun is a MapReduce whose rows can be read. It is used by one goroutine.
type MapReduceRun struct {
	c    *Client
	spec *MapReduceSpec

	next  MapReduceNext
	body  []byte // of the answers in next
	rows  []byte // that were not read yet
	last  bool
	stats MapReduceStats
}

// step makes a request and reads the parts of files that the peer asks for.
func (r *MapReduceRun) step(ctx context.Context) error {
	var part MapReducePart
	rows, err := r.c.call(ctx, wire.MethodCtlMapReduceNext, r.next, r.body, &part)
	if err != nil {
		return err
	}
	r.rows, r.last, r.stats = rows, part.Last, part.Stats
	if r.spec.Progress != nil {
		r.spec.Progress(r.stats)
	}
	r.next.Answers, r.body = r.next.Answers[:0], r.body[:0]
	for _, ask := range part.Asks {
		answer := MapReduceAnswer{Ask: ask.Ask, Size: ask.Size}
		have := len(r.body)
		r.body = append(r.body, make([]byte, ask.Size)...)
		err := errors.New("no such file")
		if ask.File >= 0 && ask.File < len(r.spec.Files) {
			err = r.spec.Files[ask.File].ReadRange(ctx, r.body[have:], ask.At)
		}
		if err != nil {
			answer.Size, answer.Error, r.body = 0, err.Error(), r.body[:have]
		}
		r.next.Answers = append(r.next.Answers, answer)
	}
	return nil
}

// Rows returns the rows in the order of their keys. They can be read once. An error ends them.
func (r *MapReduceRun) Rows(ctx context.Context) iter.Seq2[MapReduceRow, error] {
	return func(yield func(MapReduceRow, error) bool) {
		for {
			for len(r.rows) > 0 {
				row, rest, err := parseRow(r.rows)
				if err != nil {
					yield(MapReduceRow{}, err)
					return
				}
				r.rows = rest
				if !yield(row, nil) {
					return
				}
			}
			if r.last {
				return
			}
			if err := r.step(ctx); err != nil {
				yield(MapReduceRow{}, err)
				return
			}
		}
	}
}

// Stats returns what was done so far.
func (r *MapReduceRun) Stats() MapReduceStats { return r.stats }

// Close ends the MapReduce, and has the peers remove what they keep for it.
func (r *MapReduceRun) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	// If the peer does not hear of it, it ends the run when nobody asks any more.
	_, _ = r.c.call(ctx, wire.MethodCtlMapReduceEnd, wire.ControlName{ID: r.next.ID}, nil, nil)
}
