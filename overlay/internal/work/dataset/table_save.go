package dataset

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/tablerows"
	"github.com/chorus-net/chorus/overlay/client"
)

// A dataset is saved in two steps. Each task of the first stores its rows in the ring as a Parquet file, and emits the file's key. The one
// task of the second publishes these files as a materialised table. It is a task, so that a durable run needs no caller to end.
//
// A file's key follows from the run and the file's contents. So a task that runs twice stores one file.

const (
	// cleanupTime bounds the deleting of the files of a run that has failed.
	cleanupTime = 10 * time.Second
	// diskRows is after how many rows a task checks that its disk has room.
	diskRows = 1 << 16
)

// Save runs a request whose rows have these types, and makes them the next version of a table.
func (p *Peer) Save(ctx context.Context, r *Request, name string, key, value reflect.Type) error {
	shape, err := tablerows.ShapeOf(key, value)
	if err = errors.Join(r.Root.check(), err); err != nil {
		return err
	}
	follows, err := p.tables.BeginSaved(ctx, name)
	if err != nil {
		return err
	}
	param := &tableParam{Table: name, Shape: shape, Version: name + tablefmt.RowsKey + rand.Text()[:16], Follows: follows}
	save := newNode(kindSave, r.Root)
	publish := newNode(kindPublish, save.Sort().Parts(1))
	save.table, publish.table, r.Root = param, param, publish
	publishing, report := false, r.Progress
	r.Progress = func(s client.MapReduceStats) {
		publishing = publishing || isPublishing(&s)
		if report != nil {
			report(s)
		}
	}
	err = p.Rows(ctx, r, func(_, _ []byte) bool { return true })
	if neverPublished(err, r.Job.Durable, publishing) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		_ = p.tables.AbandonSaved(ctx, name, param.Version) // what stays goes with the next version
	}
	return err
}

// isPublishing reports whether a run that saves a dataset is at its last step.
func isPublishing(s *client.MapReduceStats) bool {
	return slices.ContainsFunc(s.Steps, func(row client.StepStats) bool {
		return row.Step == s.Step && strings.HasSuffix(row.About, string(opPublish))
	})
}

// neverPublished reports whether a run that has ended with err can no longer publish its files. Only then may they be deleted: a durable
// run goes on without its caller, and a task that was cancelled or has lost the ring may still publish.
func neverPublished(err error, durable, publishing bool) bool {
	switch {
	case err == nil:
		return false
	case publishing:
		return errors.Is(err, client.ErrConflict)
	}
	return !durable || errors.Is(err, &client.Error{Code: client.CodeTaskFailed})
}

// savePart stores the rows of a task, and returns a row that describes their file. A task without rows returns none.
func savePart(t *Task, e *expr) Stream[Raw, Raw] {
	p, layout := layoutOf(t, e)
	return func(emit func(Raw, Raw)) {
		if file := t.saveFile(p.Version, layout, openEncoded(t, e.In[0]), false); file.Rows > 0 {
			described, _ := json.Marshal(&file) // it has only strings and numbers
			emit(binary.BigEndian.AppendUint32(nil, uint32(t.step.Number)), described)
		}
	}
}

// saveFile stores rows under a key that begins with version. It stores a file without rows only if evenEmpty is set.
func (t *Task) saveFile(version string, layout *tablerows.Layout, rows Stream[Raw, Raw], evenEmpty bool) (file client.TableFile) {
	dir, err := t.step.Dir()
	t.must(err)
	f, err := os.CreateTemp(dir, "rows-")
	t.must(err)
	defer f.Close()
	var sum tablefmt.RowsSum
	hash := sha256.New()
	buffer := bufio.NewWriterSize(io.MultiWriter(f, &sum, hash), 256<<10)
	w := layout.NewWriter(buffer)
	rows(func(key, value Raw) {
		t.must(w.Write(key, value))
		if file.Rows++; file.Rows%diskRows == 0 {
			t.must(t.step.CheckDisk())
		}
	})
	t.must(errors.Join(w.Close(), buffer.Flush()))
	if file.Rows == 0 && !evenEmpty {
		return file
	}
	file.Key = fmt.Sprintf("%s.%x%s", version, hash.Sum(nil)[:12], sum.Suffix())
	file.Bytes, err = f.Seek(0, io.SeekCurrent)
	t.must(err)
	if stored, err := t.peer.values.GetStream(t.ctx, file.Key); err == nil { // a reader may have opened it already
		stored.Close()
		return file
	}
	_, err = t.peer.values.PutStream(t.ctx, file.Key, io.NewSectionReader(f, 0, file.Bytes), client.WithoutTTL())
	t.must(err)
	return file
}

// publish makes the files that its input describes the table. It returns no rows.
func publish(t *Task, e *expr) Stream[Raw, Raw] {
	p, layout := layoutOf(t, e)
	return func(func(Raw, Raw)) {
		made := client.MadeTable{Name: p.Table, Key: p.Version}
		openEncoded(t, e.In[0])(func(_, described Raw) {
			var file client.TableFile
			t.must(json.Unmarshal(described, &file))
			made.Files, made.Rows, made.Bytes = append(made.Files, file), made.Rows+file.Rows, made.Bytes+file.Bytes
		})
		if len(made.Files) == 0 { // SQL needs the columns
			made.Files = append(made.Files, t.saveFile(p.Version, layout, func(func(Raw, Raw)) {}, true))
			made.Bytes = made.Files[0].Bytes
		}
		t.must(t.peer.tables.PublishSaved(t.ctx, made, p.Follows))
	}
}
