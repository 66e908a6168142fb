package steps

import (
	"bytes"
	"cmp"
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
		return s.DoSorted(ctx, input, func(ctx context.Context, t *Task) error {
			var m shuffleParams
			if err := json.Unmarshal(t.Params, &m); err != nil {
				return mesh.Usage("read the shuffles of a query: %v", err)
			}
			if err := m.check(); err != nil {
				return err
			}
			if len(t.Reads) == 0 {
				return m.split(ctx, t, engine)
			}
			return m.join(ctx, t, engine)
		})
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

// split has the engine partition the rows of the task's files by key.
func (m *shuffleParams) split(ctx context.Context, t *Task, engine string) error {
	files, err := t.Files(ctx)
	if err != nil {
		return err
	}
	rows := int64(0)
	t.figures.Keys = make(map[string]sql.Keys)
	err = t.Sort(Combiner{}, func(emit shuffle.Emit) error {
		for at, move := range m.Moves {
			p, err := t.newPart(engine, move.Rows)
			if err != nil {
				return err
			}
			for _, f := range files {
				if f.Table == move.Table {
					p.Tables[f.Table] = append(p.Tables[f.Table], f.Path)
				}
			}
			if len(p.Tables) == 0 {
				continue
			}
			var did sql.Figures
			p.Key, p.Figures = move.Key, &did
			written, _, err := p.Split(ctx, m.Partitions)
			if err != nil {
				return err
			}
			if rows, t.Spilled = rows+did.Rows, t.Spilled+did.Spilled; did.Keys != nil {
				t.figures.Keys[move.Table+": "+move.Key] = *did.Keys
			}
			for n := range m.Partitions {
				for i, path := range written[n] {
					if err := emitFile(path, emit, func(chunk uint64) []byte { return keyFor(n, m.Partitions, at, t.Number, i, chunk) }); err != nil {
						return err
					}
				}
			}
		}
		return nil
	})
	t.figures.Rows = rows // Sort has counted chunks
	return err
}

// join runs the partial query on the task's partition.
func (m *shuffleParams) join(ctx context.Context, t *Task, engine string) error {
	part, err := t.newPart(engine, m.SQL)
	if err != nil {
		return err
	}
	part.Moves = m.Moves
	p := partition{part: part}
	write := t.steps.watchDisk(p.write)
	err = t.Merge(Combiner{}, func(key []byte, chunks iter.Seq[[]byte], _ shuffle.Emit) error {
		for chunk := range chunks {
			if err := write(key, chunk); err != nil {
				return err
			}
		}
		return ctx.Err()
	}, nil)
	if err := cmp.Or(err, p.finish()); err != nil {
		return err
	}
	return t.answer(ctx, part)
}

// partition reassembles the files that split emitted, as the tables of a part.
type partition struct {
	part *sql.Part
	file *os.File // that is being written
	last []byte   // key of its last chunk
}

func (p *partition) write(key, chunk []byte) error {
	if len(key) != chunkKey || int(key[0]) >= len(p.part.Moves) {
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
		table := p.part.Moves[key[0]].Table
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
