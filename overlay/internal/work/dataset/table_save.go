package dataset

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/tablerows"
	"github.com/chorus-net/chorus/overlay/client"
	ringtable "github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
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
	// The ring deletes the files of a run whose lease has ended. That of a durable run lasts as long as its job may.
	saveLease, durableLease = 2 * time.Minute, 7 * 24 * time.Hour
	renewEvery              = 20 * time.Second
)

// Save runs a request whose rows have these types, and makes them the next version of a table.
func (p *Peer) Save(ctx context.Context, r *Request, name string, key, value reflect.Type) error {
	shape, err := tablerows.ShapeOf(key, value)
	if err = errors.Join(r.Root.check(), err); err != nil {
		return err
	}
	lease := saveLease
	if r.Job.Durable {
		lease = durableLease
	}
	s, err := p.tables.BeginSave(ctx, name, lease)
	if err != nil {
		return err
	}
	param := &tableParam{Table: name, Shape: shape, Version: s.Version, Follows: s.Follows}
	save := newNode(kindSave, r.Root)
	publish := newNode(kindPublish, save.Sort().Parts(1))
	save.table, publish.table, r.Root = param, param, publish
	stop := p.renew(ctx, s, lease)
	defer stop()
	goesOn, err := p.runSave(ctx, r)
	if !goesOn {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		_ = p.tables.EndSave(ctx, s) // else the lease expires
	}
	return err
}

// runSave runs the plan of a save. goesOn says that it is durable, and may go on without its caller.
func (p *Peer) runSave(ctx context.Context, r *Request) (goesOn bool, err error) {
	none := func(_, _ []byte) bool { return true }
	if !r.Job.Durable {
		return false, p.Rows(ctx, r, none)
	}
	name, err := p.Start(ctx, r)
	if err != nil {
		return false, err
	}
	err = p.Result(ctx, name, r, none)
	ended := err == nil || errors.Is(err, &client.Error{Code: client.CodeTaskFailed}) || errors.Is(err, &client.Error{Code: client.CodeJobCancelled})
	return !ended, err
}

// renew keeps the lease of a save until stop is called.
func (p *Peer) renew(ctx context.Context, s ringtable.Save, lease time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for mesh.Sleep(ctx, renewEvery) {
			once, cancel := context.WithTimeout(ctx, renewEvery)
			_ = p.tables.RenewSave(once, s, lease) // if all tries fail, so does the last task
			cancel()
		}
	})
	return func() { cancel(); renewing.Wait() }
}

// savePart stores the rows of a task, and returns a row that describes their file. A task without rows returns none.
func savePart(t *Task, e *expr) Stream[Raw, Raw] {
	p, layout := layoutOf(t, e)
	return func(emit func(Raw, Raw)) {
		if file := t.saveFile(p.save(), layout, openEncoded(t, e.In[0]), false); file.Rows > 0 {
			described, _ := json.Marshal(&file) // it has only strings and numbers
			emit(binary.BigEndian.AppendUint32(nil, uint32(t.step.Number)), described)
		}
	}
}

// saveFile stores rows under a key that begins with the version. It stores a file without rows only if evenEmpty is set.
func (t *Task) saveFile(s ringtable.Save, layout *tablerows.Layout, rows Stream[Raw, Raw], evenEmpty bool) (file client.TableFile) {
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
	file.Key = fmt.Sprintf("%s.%x%s", s.Version, hash.Sum(nil)[:12], sum.Suffix())
	file.Bytes, err = f.Seek(0, io.SeekCurrent)
	t.must(err)
	if stored, err := t.peer.values.GetStream(t.ctx, file.Key); err == nil { // a reader may have opened it already
		stored.Close()
		return file
	}
	t.must(t.peer.tables.CheckSave(t.ctx, s))
	_, err = t.peer.values.PutStream(t.ctx, file.Key, io.NewSectionReader(f, 0, file.Bytes), client.WithoutTTL())
	t.must(err)
	return file
}

// publish makes the files that its input describes the table. It returns no rows.
func publish(t *Task, e *expr) Stream[Raw, Raw] {
	p, layout := layoutOf(t, e)
	return func(func(Raw, Raw)) {
		var made client.MadeTable
		openEncoded(t, e.In[0])(func(_, described Raw) {
			var file client.TableFile
			t.must(json.Unmarshal(described, &file))
			made.Files, made.Rows, made.Bytes = append(made.Files, file), made.Rows+file.Rows, made.Bytes+file.Bytes
		})
		if len(made.Files) == 0 { // SQL needs the columns
			made.Files = append(made.Files, t.saveFile(p.save(), layout, func(func(Raw, Raw)) {}, true))
			made.Bytes = made.Files[0].Bytes
		}
		t.must(t.peer.tables.PublishSave(t.ctx, p.save(), made))
	}
}
