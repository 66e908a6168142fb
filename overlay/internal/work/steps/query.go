package steps

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/internal/machine"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// QueryFunc returns the name of the function that runs partial queries on a version of the engine. Versions may give different rows, so only
// peers with the same version share a query.
func QueryFunc(engine string) string { return "sql/" + engine }

// FunctionsFunc returns the name of the function that does the same for queries which call WebAssembly modules. Peers of earlier releases
// do not have it, nor do those without a sandbox.
func FunctionsFunc(engine string) string { return "sql-functions/" + engine }

// chunkBytes is how much of the rows of a part one record has.
const chunkBytes = 256 << 10

// part are the parameters of QueryFunc, as JSON: add fields, never rename one.
type part struct {
	SQL string `json:"sql"`

	Functions map[string]module `json:"functions,omitempty"` // those of FunctionsFunc
}

// queryFunction returns the function and the parameters that run a partial query. The run's rows are the chunks of one Parquet file for each
// task. A row's key is the number of the task and that of the chunk, 8 bytes each.
func (s *Steps) queryFunction(ctx context.Context, q *client.QuestionPart) (function string, params []byte, err error) {
	if q.Engine == "" || q.SQL == "" {
		return "", nil, mesh.Usage("a part of a query needs the version of an engine, and a text in SQL")
	}
	if len(q.Moves) > 0 || q.Partitions != 0 {
		if len(q.Functions) > 0 {
			return "", nil, mesh.Usage("a shuffled query cannot call functions")
		}
		return shuffledQuery(q)
	}
	p := part{SQL: q.SQL}
	if len(q.Functions) == 0 {
		params, err = json.Marshal(p)
		return QueryFunc(q.Engine), params, err
	}
	p.Functions = make(map[string]module)
	for name, code := range q.Functions {
		if p.Functions[name], err = s.storeModule(ctx, code); err != nil {
			return "", nil, err
		}
	}
	params, err = json.Marshal(p)
	return FunctionsFunc(q.Engine), params, err
}

// AnswerBy returns the implementation of QueryFunc and FunctionsFunc. engine is the path of peer-sql.
func (s *Steps) AnswerBy(engine string) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, input []byte) ([]byte, error) {
		return s.DoSorted(ctx, input, func(ctx context.Context, t *Task) error {
			var ask part
			if err := json.Unmarshal(t.Params, &ask); err != nil || ask.SQL == "" {
				return mesh.Usage("a part of a query without a text in SQL")
			}
			p, err := t.newPart(engine, ask.SQL)
			if err != nil {
				return err
			}
			for name, m := range ask.Functions {
				if p.Functions[name], err = s.rowsOf(m); err != nil {
					return err
				}
			}
			return t.answer(ctx, p)
		})
	}
}

// answer runs a partial query, with the task's inputs as further tables. The task's block has the file with the rows.
func (t *Task) answer(ctx context.Context, p *sql.Part) error {
	files, err := t.Files(ctx)
	if err != nil {
		return err
	}
	for _, f := range files {
		p.Tables[f.Table] = append(p.Tables[f.Table], f.Path)
	}
	var did sql.Figures
	p.Figures = &did
	path, err := p.Answer(ctx)
	if err != nil {
		return err
	}
	err = t.Sort(Combiner{}, func(emit shuffle.Emit) error {
		return emitFile(path, emit, func(chunk uint64) []byte {
			return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(t.task.Step.place())), chunk)
		})
	})
	t.figures.Rows, t.Spilled = did.Rows, t.Spilled+did.Spilled // Sort has counted chunks
	return err
}

// newPart returns a part of a query, which works in a new folder of the task.
func (t *Task) newPart(engine, text string) (*sql.Part, error) {
	folder, err := t.Dir()
	if err != nil {
		return nil, err
	}
	memory, _ := machine.Usable()
	return &sql.Part{SQL: text, Engine: engine, Folder: folder, Memory: max(memory/8, 256<<20), Tables: make(map[string][]string), Functions: make(map[string]sql.Function)}, nil
}

// emitFile emits a file in chunks. keyOf returns the key of a chunk.
func emitFile(path string, emit shuffle.Emit, keyOf func(chunk uint64) []byte) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	chunk := make([]byte, chunkBytes)
	for i := uint64(0); ; i++ {
		n, err := io.ReadFull(file, chunk)
		if n > 0 {
			if err := emit(keyOf(i), chunk[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read what the engine wrote: %w", err)
		}
	}
}
