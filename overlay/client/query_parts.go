package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// QuestionPart is an SQL query that each task answers from the files it gets.
type QuestionPart struct {
	Engine string `json:"engine"` // version of DuckDB: only peers that have it take part
	SQL    string `json:"sql"`
	// Moves, if not empty, makes a map step shuffle the rows by key into Partitions partitions. Each reduce task runs the query on one of
	// them.
	Moves      []byte `json:"moves,omitempty"`
	Partitions int    `json:"partitions,omitempty"`
	// Heavy, if not 0, has several tasks answer it for a partition that has many more bytes than others, and more than so many.
	Heavy int64 `json:"heavy,omitempty"`
	// Join is kept with a durable run, for whoever fetches its rows: see MapReduceStats.
	Join string `json:"join,omitempty"`
	// Functions are the WebAssembly modules that SQL calls by these names.
	Functions map[string]Code `json:"functions,omitempty"`
}

// QuestionParts describes the tasks of a distributed query, as package compute/sql plans them.
type QuestionParts struct {
	Engine string                         // version of DuckDB
	SQL    string                         // the partial query
	Table  string                         // the split table
	Cut    []*io.SectionReader            // its rows, as Parquet files in their order
	Whole  map[string][]*io.SectionReader // the Parquet files of the other names in SQL, which all tasks read
	Groups []int                          // how many of Cut each task gets; nil: by their size
	Folder string                         // where the rows go

	// For a shuffle, Cut is empty and these fields are set.
	Moves      []byte                         // a list of sql.Move, as JSON
	Moved      map[string][]*io.SectionReader // the Parquet files of the shuffled tables
	Partitions int                            // number of partitions
	Heavy      int64                          // a partition of more bytes may go to several tasks; 0: none does

	// For co-partitioned tables, Cut is empty and Alike has the Parquet files of each task, by table.
	Alike []map[string][]*io.SectionReader

	Durable bool   // see MapReduceSpec
	Join    string // the final query

	Functions map[string][]byte // WebAssembly modules that SQL calls by these names
}

// movedPiece is the input size in bytes that a map task of a shuffle should reach.
const movedPiece = 32 << 20

// PartsRun is a MapReduce that answers the parts of a query.
type PartsRun interface {
	Rows(ctx context.Context) iter.Seq2[MapReduceRow, error]
	Stats() MapReduceStats
	Close()
}

// AnswerParts has peers answer a part of a query for some of the files each, wherever they are idle. It returns the
// Parquet files with the rows of the parts, in the order of the files that they were asked of.
func (c *Client) AnswerParts(ctx context.Context, p QuestionParts, progress func(MapReduceStats)) ([]string, error) {
	return AnswerParts(ctx, p, progress, func(ctx context.Context, spec MapReduceSpec) (PartsRun, error) { return c.MapReduce(ctx, spec) })
}

// AnswerParts is Client.AnswerParts for any way to begin a MapReduce.
func AnswerParts(ctx context.Context, p QuestionParts, progress func(MapReduceStats), begin func(context.Context, MapReduceSpec) (PartsRun, error)) ([]string, error) {
	spec, err := p.spec()
	if err != nil {
		return nil, err
	}
	spec.Progress = progress
	run, err := begin(ctx, spec)
	if err != nil {
		return nil, err
	}
	defer run.Close()
	files, err := writeParts(run.Rows(ctx), p.Folder)
	return files, errors.Join(err, unchanged(ctx, spec.Files))
}

// StartParts has peers answer parts of a query as a durable run, and returns the ID of its job. From then on it needs neither this client,
// nor the peer, nor the files. KeptParts gives the rows.
func (c *Client) StartParts(ctx context.Context, p QuestionParts, progress func(MapReduceStats)) (job string, err error) {
	spec, err := p.spec()
	if err != nil {
		return "", err
	}
	spec.Progress = progress
	return c.StartMapReduce(ctx, spec)
}

// KeptParts waits for a durable run that answers parts of a query. It returns what AnswerParts does, and QuestionParts.Join.
func (c *Client) KeptParts(ctx context.Context, job, folder string, progress func(MapReduceStats)) (join string, files []string, err error) {
	run, err := c.MapReduce(ctx, MapReduceSpec{Job: job, Progress: progress})
	if err != nil {
		return "", nil, err
	}
	defer run.Close()
	if join = run.Stats().Join; join == "" {
		return "", nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("job %s answers no query in SQL", job), Fix: "peer mapreduce result " + job}
	}
	files, err = writeParts(run.Rows(ctx), folder)
	return join, files, err
}

// partTime is how long a task of a durable query may take. A query that cannot be distributed is a single task, which may have much to read.
const partTime = 24 * time.Hour

// spec returns the MapReduce that answers the parts.
func (p *QuestionParts) spec() (MapReduceSpec, error) {
	spec := MapReduceSpec{Part: &QuestionPart{Engine: p.Engine, SQL: p.SQL, Moves: p.Moves, Partitions: p.Partitions, Heavy: p.Heavy}}
	if p.Durable {
		spec.Durable, spec.Time, spec.Part.Join = true, partTime, p.Join
	}
	for name, module := range p.Functions {
		if spec.Part.Functions == nil {
			spec.Part.Functions = make(map[string]Code)
		}
		spec.Part.Functions[name] = Code{Module: module}
	}
	add := func(table string, files []*io.SectionReader, shared bool) {
		for i, f := range files {
			spec.Files = append(spec.Files, InputFile{
				Name: fmt.Sprintf("part %d of %s", i+1, table), Size: f.Size(), Table: table, Shared: shared, Offer: p.offer(f),
				Read: func(_ context.Context, p []byte, at int64) error {
					n, err := f.ReadAt(p, at)
					if n == len(p) {
						err = nil
					}
					return err
				},
			})
		}
	}
	add(p.Table, p.Cut, false)
	for i, next := 0, 0; i < len(p.Groups); i++ {
		for range p.Groups[i] {
			if next == len(spec.Files) {
				return spec, &Error{Code: CodeUsage, Message: fmt.Sprintf("the groups of a query have more than its %d parts", len(p.Cut))}
			}
			spec.Files[next].Task = i + 1
			next++
		}
	}
	for i, tables := range p.Alike {
		first := len(spec.Files)
		for _, table := range slices.Sorted(maps.Keys(tables)) {
			add(table, tables[table], false)
		}
		for ; first < len(spec.Files); first++ {
			spec.Files[first].Task = i + 1
		}
	}
	task, least := 0, int64(movedPiece)
	if p.Heavy > 0 { // only whole pieces of a heavy partition can be given to others
		least = min(least, p.Heavy)
	}
	for _, table := range slices.Sorted(maps.Keys(p.Moved)) {
		first, held := len(spec.Files), least
		add(table, p.Moved[table], false)
		for i := first; i < len(spec.Files); i++ {
			if held >= least {
				task, held = task+1, 0
			}
			spec.Files[i].Task = task
			held += spec.Files[i].Size
		}
	}
	for _, table := range slices.Sorted(maps.Keys(p.Whole)) {
		add(table, p.Whole[table], true)
	}
	return spec, nil
}

// offer lets peers of the same user on this machine read a file in place, and returns its name for them. It returns "" if it cannot, and then
// they copy the file.
func (p *QuestionParts) offer(f *io.SectionReader) string {
	file, at, size := f.Outer()
	o, ok := file.(interface {
		Offer(folder string) (string, error)
	})
	if !ok || at != 0 || size != f.Size() || p.Durable { // a durable run outlives the folder
		return ""
	}
	name, err := o.Offer(p.Folder)
	if err != nil {
		return ""
	}
	return name
}

// unchanged returns an error if a file was changed since it was cut, which a task that read it in place would not notice.
func unchanged(ctx context.Context, files []InputFile) error {
	for i := range files {
		if f := &files[i]; f.Offer != "" {
			if err := f.Read(ctx, make([]byte, min(f.Size, 8)), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeParts puts the files of the parts together again. The key of a row has the number of the part, and of the row in it.
func writeParts(rows iter.Seq2[MapReduceRow, error], folder string) (files []string, err error) {
	var out *os.File
	closeLast := func() error {
		if out == nil {
			return nil
		}
		return out.Close()
	}
	last, next := uint64(0), uint64(0)
	for row, err := range rows {
		if err == nil && len(row.Key) != 16 {
			err = errBadRow
		}
		if err != nil {
			_ = closeLast()
			return nil, err
		}
		part, number := binary.BigEndian.Uint64(row.Key), binary.BigEndian.Uint64(row.Key[8:])
		if out == nil || part != last {
			if err := closeLast(); err != nil {
				return nil, err
			}
			path := filepath.Join(folder, fmt.Sprintf("part-%06d.parquet", part))
			if out, err = os.Create(path); err != nil {
				return nil, err
			}
			files, last, next = append(files, path), part, 0
		}
		if number != next {
			_ = closeLast()
			return nil, fmt.Errorf("part %d of a query lacks row %d", part, next)
		}
		next++
		if _, err := out.Write(row.Value); err != nil {
			_ = closeLast()
			return nil, err
		}
	}
	return files, closeLast()
}
