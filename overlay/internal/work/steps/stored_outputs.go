package steps

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// storedHead is what a durable Plan leaves beside its outputs, as JSON: add fields, never rename one.
type storedHead struct {
	Meta  []byte           `json:"meta,omitempty"`
	Notes map[int][][]byte `json:"notes,omitempty"`
}

// outputReader reads the outputs of a run as its file has them: see durableOutput. It counts them in out.
func (r *Run) outputReader(ctx context.Context, out *durableOutput) *pulled {
	return pull(func(yield func([]byte, error) bool) {
		head, err := json.Marshal(storedHead{Meta: r.meta, Notes: r.notes})
		if out.Head = int64(len(head)); !yield(head, err) {
			return
		}
		buf := make([]byte, 64<<10)
		for o, err := range r.Outputs(ctx, true) {
			var text []byte
			if err == nil {
				text, err = json.Marshal(o)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			out.Rows++
			if !yield(binary.AppendUvarint(append(binary.AppendUvarint(nil, uint64(len(text))), text...), uint64(o.Data.Size())), nil) {
				return
			}
			for left := o.Data.Size(); left > 0; {
				n, err := io.ReadFull(o.Data, buf[:min(left, int64(len(buf)))])
				if left -= int64(n); !yield(buf[:n], err) {
					return
				}
			}
		}
	})
}

// readHead reads what a Plan has left beside its outputs.
func (r *StoredRows) readHead(ctx context.Context) error {
	if r.out.Head <= 0 {
		return nil
	}
	file := r.steps.openFile(ctx, r.id, rowsName(r.out.Epoch), min(r.out.Head, r.out.Bytes))
	defer file.Close()
	return json.NewDecoder(io.NewSectionReader(file, 0, file.size)).Decode(&r.head)
}

// Meta returns Plan.Meta.
func (r *StoredRows) Meta() []byte { return r.head.Meta }

// Notes returns what Run.Notes did.
func (r *StoredRows) Notes(step int) [][]byte { return r.head.Notes[step] }

// Outputs returns the outputs of a Plan, as Run.Outputs does. They are always in order. Each range over them reads them again.
func (r *StoredRows) Outputs(ctx context.Context, _ bool) iter.Seq2[*Output, error] {
	return func(yield func(*Output, error) bool) {
		if r.out.Head <= 0 {
			yield(nil, mesh.Usage("job %s is a MapReduce or a query, and no list or dataset", r.id))
			return
		}
		file := r.steps.openFile(ctx, r.id, rowsName(r.out.Epoch), r.out.Bytes)
		defer file.Close()
		at := r.out.Head
		for range r.out.Rows {
			out, end, err := readOutput(file, at, r.out.Bytes)
			if err != nil {
				yield(nil, fmt.Errorf("read the outputs of job %s: %w", r.id, err))
				return
			}
			if at = end; !yield(out, nil) {
				return
			}
		}
	}
}

// readOutput reads the output that begins at an offset of a file of size bytes, and returns where it ends.
func readOutput(file io.ReaderAt, at, size int64) (out *Output, end int64, err error) {
	rest := io.NewSectionReader(file, at, size-at)
	in := bufio.NewReaderSize(rest, 16) // it must not read far into what the caller reads next
	var text []byte
	if err := readField(in, &text, size); err != nil {
		return nil, 0, err
	}
	length, err := binary.ReadUvarint(in)
	if err != nil {
		return nil, 0, err
	}
	read, _ := rest.Seek(0, io.SeekCurrent) // it does not fail
	if at += read - int64(in.Buffered()); length > uint64(size-at) {
		return nil, 0, errors.New("the file is cut short")
	}
	out = &Output{Data: io.NewSectionReader(file, at, int64(length))}
	return out, at + int64(length), json.Unmarshal(text, out)
}
