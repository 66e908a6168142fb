package sites

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	orderedNamespace = "ordered"
	largeSize        = 1 << 20
	// usualPause lies between two items of a caller.
	usualPause = 200 * time.Millisecond
)

// call does something with item n of a series. acked.Wrong holds for its error if an acknowledged item is missing or differs.
type call func(ctx context.Context, at *overlay.Node, n int) error

// operation is a call with the name under which it is reported.
type operation struct {
	name string
	call call
}

// kind is the operations on each item of one kind of state. The first writes the item, and the others read it. The second checks it in the end.
type kind struct {
	operations []operation
	large      bool // its items take much memory, so there are few
}

// newKinds returns all kinds of state, for the series of one site.
func newKinds(site string) []kind {
	plain, ordered := keys("plain/"+site), keys(orderedNamespace+"/"+site)
	large, table := largeValues("large/"+site), events("events_"+site)
	register, lock, jobs := &register{key: "register/" + site}, &lock{name: orderedNamespace + "/lock-" + site}, new(jobs)
	return []kind{
		{operations: []operation{{"put", plain.put}, {"get", plain.get}, {"get --r one", plain.getOne}, {"list", plain.list}}},
		{operations: []operation{{"put of 1 MiB", large.put}, {"get of 1 MiB", large.get}}, large: true},
		{operations: []operation{{"change a register", register.change}, {"read a register", register.read}}},
		{operations: []operation{{"ordered put", ordered.put}, {"ordered get", ordered.get}}},
		{operations: []operation{{"lock and unlock", lock.use}}},
		{operations: []operation{{"append to a table", table.append}, {"read a table", table.read}}},
		{operations: []operation{{"submit a durable job", jobs.submit}, {"wait for its result", jobs.wait}}},
	}
}

// keys is the prefix of a series of keys, plain or ordered.
type keys string

func (k keys) key(n int) string { return fmt.Sprint(k, "/", n, "/key") }

func (k keys) put(ctx context.Context, at *overlay.Node, n int) error {
	_, err := at.Put(ctx, k.key(n), []byte(strconv.Itoa(n)))
	return err
}

func (k keys) get(ctx context.Context, at *overlay.Node, n int) error {
	r, err := at.Get(ctx, k.key(n))
	return acked.Value(r.Value, err, []byte(strconv.Itoa(n)))
}

// getOne accepts that the key is missing, since the replica that it asks may be behind.
func (k keys) getOne(ctx context.Context, at *overlay.Node, n int) error {
	if r, err := at.Get(ctx, k.key(n), client.WithR(client.LevelOne)); !errors.Is(err, client.ErrNotFound) {
		return acked.Value(r.Value, err, []byte(strconv.Itoa(n)))
	}
	return nil
}

func (k keys) list(ctx context.Context, at *overlay.Node, n int) error {
	names, err := at.List(ctx, fmt.Sprint(k, "/", n, "/"), "", 10)
	if err != nil {
		return acked.Found(err)
	}
	return acked.Number(len(names), 1, 1)
}

// largeValues is the prefix of a series of large values.
type largeValues string

// value returns bytes that do not compress, and that no other item has.
func (l largeValues) value(n int) []byte {
	b := make([]byte, largeSize)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(keys(l).key(n)))).Read(b) // never fails
	return b
}

func (l largeValues) put(ctx context.Context, at *overlay.Node, n int) error {
	_, err := at.PutStream(ctx, keys(l).key(n), bytes.NewReader(l.value(n)))
	return err
}

func (l largeValues) get(ctx context.Context, at *overlay.Node, n int) error {
	stream, err := at.GetStream(ctx, keys(l).key(n))
	if err != nil {
		return acked.Found(err)
	}
	defer stream.Close()
	value, err := io.ReadAll(stream)
	return acked.Value(value, err, l.value(n))
}

// register holds the number of the last item.
type register struct {
	key     string
	version uint64
	begun   atomic.Int64 // the last item whose change has begun
	unsure  bool         // the last change failed, and may have been made all the same
}

func (r *register) change(ctx context.Context, at *overlay.Node, n int) error {
	r.begun.Store(int64(n))
	if r.unsure {
		now, err := at.ReadRegister(ctx, r.key)
		if err != nil {
			return err
		}
		r.version = now.Version
	}
	now, err := at.CompareAndSwap(ctx, r.key, r.version, []byte(strconv.Itoa(n)))
	r.version, r.unsure = now.Version, err != nil
	return err
}

func (r *register) read(ctx context.Context, at *overlay.Node, n int) error {
	now, err := at.ReadRegister(ctx, r.key)
	return acked.Register(now, err, n, int(r.begun.Load()))
}

// lock is taken once for each item. Its token has to rise.
type lock struct {
	name  string
	token int64
}

func (l *lock) use(ctx context.Context, at *overlay.Node, _ int) error {
	held, err := at.Lock(ctx, l.name)
	if err != nil {
		return err
	}
	before := l.token
	l.token = held.Token().Revision
	err = held.Unlock(ctx)
	if l.token <= before {
		return acked.ErrLost
	}
	return err
}

// events is the name of a table, in which item n is the event at position n.
type events string

func event(n int) []byte { return fmt.Appendf(nil, `{"n":%d}`, n) }

func (e events) append(ctx context.Context, at *overlay.Node, n int) error {
	_, err := at.Append(ctx, client.AppendSpec{Table: string(e), Sender: "netsim", Number: uint64(n), Events: [][]byte{event(n)}})
	return err
}

func (e events) read(ctx context.Context, at *overlay.Node, n int) error {
	for got, err := range at.ReadTable(ctx, client.ReadTableSpec{Table: string(e), From: int64(n)}) {
		return acked.Value(got.Data, err, event(n))
	}
	return acked.ErrLost
}

// jobs remembers the ID of the durable job of each item.
type jobs struct{ ids sync.Map }

func (j *jobs) submit(ctx context.Context, at *overlay.Node, n int) error {
	id, err := at.Submit(ctx, client.JobSpec{Code: client.Code{Func: "sha256"}, Inputs: [][]byte{event(n)}, Durable: true})
	if err == nil {
		j.ids.Store(n, id)
	}
	return err
}

func (j *jobs) wait(ctx context.Context, at *overlay.Node, n int) error {
	id, known := j.ids.Load(n)
	if !known {
		return acked.ErrLost
	}
	job, err := at.Wait(ctx, id.(string))
	return acked.Job(job, err, fmt.Appendf(nil, "%x", sha256.Sum256(event(n))))
}
