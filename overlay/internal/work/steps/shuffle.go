package steps

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"path/filepath"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// ShuffleFunc returns the name of the function that runs the tasks of a shuffled query. The name differs from QueryFunc's, so a peer that
// cannot shuffle refuses these tasks.
func ShuffleFunc(engine string) string { return "sql-moved/" + engine }

// shuffleParams are the parameters of ShuffleFunc, as JSON: add fields, never rename one.
type shuffleParams struct {
	SQL        string     `json:"sql"`   // the partial query, for the reduce step
	Moves      []sql.Move `json:"moves"` // for the map step
	Partitions int        `json:"partitions"`
}

// check refuses invalid parameters.
func (m *shuffleParams) check() error {
	if m.SQL == "" || len(m.Moves) == 0 || len(m.Moves) > 255 || m.Partitions < 1 || m.Partitions > shuffle.MaxParts {
		return mesh.Usage("a shuffled query needs an SQL text, 1 to 255 tables to shuffle, and 1 to %d partitions", shuffle.MaxParts)
	}
	return nil
}

// shuffledQuery is queryFunction for a shuffled query. The run yields one file for each reduce task.
func shuffledQuery(q *client.QuestionPart) (function string, params []byte, err error) {
	m := shuffleParams{SQL: q.SQL, Partitions: q.Partitions}
	if err := json.Unmarshal(q.Moves, &m.Moves); err != nil {
		return "", nil, mesh.Usage("read the shuffles of a query: %v", err)
	}
	if err := m.check(); err != nil {
		return "", nil, err
	}
	params, err = json.Marshal(&m)
	return ShuffleFunc(q.Engine), params, err
}

// ShuffleBy returns the implementation of ShuffleFunc. engine is the path of peer-sql.
func (s *Steps) ShuffleBy(engine string) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, input []byte) ([]byte, error) {
		p := partition{steps: s, ctx: ctx, engine: engine}
		defer p.close()
		return s.Task(ctx, input, p.open)
	}
}

// partition is a task of a shuffled query. A map task partitions files by key. A reduce task runs the partial query on one partition.
type partition struct {
	steps  *Steps
	ctx    context.Context //nolint:containedctx // that of the task
	engine string
	params shuffleParams

	number int
	part   *sql.Part // of the second step
	file   *os.File  // that is being put together again
	last   []byte    // key of its last chunk
	done   figures
}

func (p *partition) open(_ context.Context, params []byte) (f Functions, err error) {
	if err := json.Unmarshal(params, &p.params); err != nil {
		return f, mesh.Usage("read the shuffles of a query: %v", err)
	}
	if err := p.params.check(); err != nil {
		return f, err
	}
	if p.part, err = p.steps.newPart(p.engine, p.params.SQL); err != nil {
		return f, err
	}
	p.part.Moves = p.params.Moves
	write := p.steps.watchDisk(p.write)
	return Functions{
		Files: p.split,
		Begin: func(number int, files []LocalFile) {
			p.number = number
			for _, f := range files {
				p.part.Tables[f.Table] = append(p.part.Tables[f.Table], f.Path)
			}
		},
		Reduce: func(key []byte, values iter.Seq[[]byte], _ shuffle.Emit) error {
			for v := range values {
				if err := write(key, v); err != nil {
					return err
				}
			}
			return nil
		},
		FlushReduce: p.answer,
		Figures:     &p.done,
	}, nil
}

func (p *partition) close() {
	if p.file != nil {
		p.file.Close()
	}
	if p.part != nil {
		os.RemoveAll(p.part.Folder)
	}
}

// The key of a file's chunk holds four numbers: table, map task, file and chunk. So a partition's rows arrive in the order of the input files.
const (
	fileKey  = 1 + 4 + 2       // bytes that all chunks of a file have in common
	chunkKey = fileKey + 4 + 4 // the last 4 bytes are a nonce that selects the part
)

// keyFor returns the key of a chunk. The sorter assigns parts by hash, so keyFor tries nonces until the key hashes to part.
func keyFor(part, parts int, table, task, file int, chunk uint64) []byte {
	key := make([]byte, chunkKey)
	key[0] = byte(table)
	binary.BigEndian.PutUint32(key[1:], uint32(task))
	binary.BigEndian.PutUint16(key[5:], uint16(file))
	binary.BigEndian.PutUint32(key[fileKey:], uint32(chunk))
	for i := uint32(0); shuffle.PartOf(key, parts) != part; i++ {
		binary.BigEndian.PutUint32(key[fileKey+4:], i)
	}
	return key
}

// split has the engine split the rows of some files, and emits what it writes.
func (p *partition) split(number int, files []LocalFile, emit shuffle.Emit) error {
	for at, move := range p.params.Moves {
		part, err := p.steps.newPart(p.engine, move.Rows)
		if err != nil {
			return err
		}
		defer os.RemoveAll(part.Folder)
		for _, f := range files {
			if f.Table == move.Table {
				part.Tables[f.Table] = append(part.Tables[f.Table], f.Path)
			}
		}
		if len(part.Tables) == 0 {
			continue
		}
		var did sql.Figures
		part.Key, part.Figures = move.Key, &did
		written, _, err := part.Split(p.ctx, p.params.Partitions)
		if err != nil {
			return err
		}
		p.done.Rows, p.done.Spilled = p.done.Rows+did.Rows, p.done.Spilled+did.Spilled
		if did.Keys != nil {
			if p.done.Keys == nil {
				p.done.Keys = make(map[string]sql.Keys)
			}
			p.done.Keys[move.Table+": "+move.Key] = *did.Keys
		}
		for n := range p.params.Partitions {
			for i, path := range written[n] {
				err := emitFile(path, emit, func(chunk uint64) []byte { return keyFor(n, p.params.Partitions, at, number, i, chunk) })
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// write reassembles the files that split emitted.
func (p *partition) write(key, chunk []byte) error {
	if len(key) != chunkKey || int(key[0]) >= len(p.params.Moves) {
		return fmt.Errorf("a chunk of a partition has the key %x", key)
	}
	if p.file == nil || !bytes.Equal(p.last[:fileKey], key[:fileKey]) {
		if err := p.finish(); err != nil {
			return err
		}
		file, err := os.Create(filepath.Join(p.part.Folder, fmt.Sprintf("%x.parquet", key[:fileKey])))
		if err != nil {
			return err
		}
		table := p.params.Moves[key[0]].Table
		p.file, p.part.Tables[table] = file, append(p.part.Tables[table], file.Name())
	}
	p.last = append(p.last[:0], key...)
	_, err := p.file.Write(chunk)
	return err
}

func (p *partition) finish() error {
	if p.file == nil {
		return nil
	}
	err := p.file.Close()
	p.file = nil
	return err
}

// answer answers the query for the partition, and emits the file with its rows.
func (p *partition) answer(emit shuffle.Emit) error {
	if err := p.finish(); err != nil {
		return err
	}
	var did sql.Figures
	p.part.Figures = &did
	path, err := p.part.Answer(p.ctx)
	if err != nil {
		return err
	}
	p.done = figures{Rows: did.Rows, Spilled: did.Spilled}
	return emitFile(path, emit, func(chunk uint64) []byte {
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(p.number)), chunk)
	})
}
