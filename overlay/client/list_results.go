package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/chorus-net/chorus/internal/wire"
)

// smallOutputs is up to how many bytes the outputs of a task stay in memory.
const smallOutputs = 256 << 10

// ListResult is what became of one item. It is valid until the next one.
type ListResult struct {
	Item ListItem
	// Task says where the task ran, and has its log. Task.Err returns its error. Its Output is not set.
	Task TaskResult
	// Outputs has the standard output of a task that succeeded, and then the files that it wrote. All are complete.
	Outputs []ListOutput
}

// ListOutput is the standard output of a task, or a file that it wrote.
type ListOutput struct {
	File bool // false: it is standard output, or what a function returned
	// Suffix is what the program added to {out}: ".jpg" for {out}.jpg, and "/a.png" for a file in the folder {out}. It comes from another
	// peer, so check it before you use it in a path.
	Suffix string
	Size   int64
	// TempFile, if not "", is the file in ListSpec.TempDir that holds the output. The caller may rename it instead of reading it.
	TempFile string

	data []byte
}

// Open returns the content, which the caller closes.
func (o *ListOutput) Open() (io.ReadCloser, error) {
	if o.TempFile == "" {
		return io.NopCloser(bytes.NewReader(o.data)), nil
	}
	return os.Open(o.TempFile)
}

// Results returns one result for each task, also for those that failed or were cancelled. They can be read once. If a peer is lost
// before its outputs have arrived, their tasks run again, and each is still reported once. An error means that the list itself has
// failed, and ends the results.
func (r *ListRun) Results(ctx context.Context) iter.Seq2[*ListResult, error] {
	return func(yield func(*ListResult, error) bool) {
		if r.run == nil {
			return
		}
		in := arrivingResult{dir: r.tempDir}
		defer in.discard()
		for row, err := range r.run.Rows(ctx) {
			if err == nil && len(row.Key) > 0 {
				err = in.begin(row.Key)
			}
			if err == nil {
				err = in.write(row.Value)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if in.at < len(in.result.Outputs) {
				continue
			}
			in.result.Item.Digest = r.digests[in.result.Item.Number]
			if !yield(in.result, nil) {
				return
			}
			in.discard()
		}
	}
}

var errBadResult = errors.New("read the results of a list: the outputs do not have the size that was announced")

// arrivingResult gathers the outputs of one task.
type arrivingResult struct {
	dir    string
	result *ListResult
	large  bool     // the outputs go to files
	at     int      // the first output that is not complete
	got    int64    // bytes of it
	file   *os.File // of it
}

// begin starts a result.
func (a *arrivingResult) begin(header []byte) error {
	if a.result != nil {
		return errBadResult
	}
	var h wire.ListResult[TaskResult]
	if err := json.Unmarshal(header, &h); err != nil {
		return fmt.Errorf("read the results of a list: %w", err)
	}
	a.result = &ListResult{Item: itemOf(&h.Item, ""), Task: h.Task}
	room := int64(smallOutputs)
	for _, o := range h.Outputs {
		if o.Size < 0 {
			return errBadResult
		}
		a.result.Outputs = append(a.result.Outputs, ListOutput{File: o.File, Suffix: string(o.Suffix), Size: o.Size})
		a.large = a.large || o.Size > room
		room -= o.Size
	}
	return nil
}

// write adds the next bytes of the outputs.
func (a *arrivingResult) write(p []byte) error {
	if a.result == nil {
		return errBadResult
	}
	for ; a.at < len(a.result.Outputs); a.at, a.got = a.at+1, 0 {
		o := &a.result.Outputs[a.at]
		n := min(int64(len(p)), o.Size-a.got)
		if err := a.add(o, p[:n]); err != nil {
			return &Error{Code: CodeNoFile, Message: fmt.Sprintf("keep the output of %q: %v", a.result.Item.Text, err), Err: err}
		}
		if p = p[n:]; a.got < o.Size {
			return nil
		}
	}
	if len(p) > 0 {
		return errBadResult
	}
	return nil
}

// add appends to one output, and closes its file when that is complete.
func (a *arrivingResult) add(o *ListOutput, p []byte) (err error) {
	if a.got += int64(len(p)); !a.large || len(p) == 0 {
		o.data = append(o.data, p...)
		return nil
	}
	if a.file == nil {
		if a.file, err = os.CreateTemp(a.dir, "chorus-output-"); err != nil {
			return err
		}
		o.TempFile = a.file.Name()
	}
	if _, err = a.file.Write(p); err == nil && a.got == o.Size {
		err, a.file = a.file.Close(), nil
	}
	return err
}

// discard removes the files that the caller has not taken.
func (a *arrivingResult) discard() {
	if a.file != nil {
		a.file.Close()
	}
	if a.result != nil {
		for i := range a.result.Outputs {
			if name := a.result.Outputs[i].TempFile; name != "" {
				os.Remove(name)
			}
		}
	}
	*a = arrivingResult{dir: a.dir}
}
