package control

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// maxRuns is how many MapReduces and lists the clients of one peer may have under way, and maxGuestRuns those of one guest.
	maxRuns      = 64
	maxGuestRuns = 4
	// runIdle is when a MapReduce ends for which no client asks: a client that has died says nothing. One that was asked for
	// parts of files has more time, for these to travel.
	runIdle = time.Minute
	// askBytes bounds the parts of files that a client is asked for at once.
	askBytes = 4 << 20
	// rowBytes is about how many bytes of rows one answer has.
	rowBytes = 512 << 10
)

// MapReduceRun is a MapReduce whose rows can be read, at this peer or, for a guest, at a member.
type MapReduceRun interface {
	Rows(ctx context.Context) iter.Seq2[client.MapReduceRow, error]
	Stats() client.MapReduceStats
	Close()
}

// runs are the MapReduces of clients, by the name that a client got for its own.
type runs struct {
	mu   sync.Mutex
	list map[string]*clientRun
}

// clientRun is a MapReduce or a list of a client. The client has the files, so data goes both ways, by one method that the client
// calls again and again (mapReduceNext):
//
//   - A task that needs a part of a file puts an ask into asks, and waits. The next answer tells the client of it, and the
//     client's next request brings the bytes.
//   - The goroutine of the run puts rows into pages. The next answer takes them to the client.
type clientRun struct {
	by       chord.PeerID // the guest whose it is; "": the peer's owner
	cancel   context.CancelFunc
	idle     *time.Timer // ends it when nobody has asked for patience
	patience time.Duration
	relay    operation[client.MapReduceNext] // of a guest's list, which a member runs; else nil
	asks     chan *ask
	pages    chan page
	news     chan struct{} // has a token when stats have changed

	mu      sync.Mutex
	stats   client.MapReduceStats
	lastAsk uint64
	waiting map[uint64]*ask // what the client was asked for
}

// ask is a part of a file that a task waits for.
type ask struct {
	file int
	at   int64
	into []byte
	done chan error
}

// page has some rows. After the last one, or an error, there are no more.
type page struct {
	rows []byte
	last bool
	err  error
}

// mapReduceMethods are the calls of a MapReduce.
func (d *Handlers) mapReduceMethods() []method {
	return []method{
		withConn(answers(d, wire.MethodCtlMapReduce, forward(d.mapReduce))),
		answers(d, wire.MethodCtlMapReduceNext, d.mapReduceNext),
		answers(d, wire.MethodCtlMapReduceEnd, forward(d.mapReduceEnd)),
	}
}

// withConn puts the connection of a call into its context.
func withConn(m method) method {
	return method{m.id, func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		return m.handle(context.WithValue(ctx, connKey{}, req.Conn()), req)
	}}
}

func newClientRun(by chord.PeerID) *clientRun {
	return &clientRun{by: by, patience: runIdle, asks: make(chan *ask), pages: make(chan page), news: make(chan struct{}, 1), waiting: make(map[uint64]*ask)}
}

// mapReduce begins a MapReduce, and answers with its name.
func (d *Handlers) mapReduce(ctx context.Context, spec client.MapReduceSpec) (wire.ControlName, error) {
	r := newClientRun(mesh.CallerOf(ctx).ID)
	for i := range spec.Files {
		spec.Files[i].Read = func(ctx context.Context, p []byte, at int64) error { return r.read(ctx, i, p, at) }
	}
	known := 0 // jobs that d.ran was told of
	spec.Progress = func(s client.MapReduceStats) {
		for ; d.ran != nil && known < len(s.Jobs); known++ {
			d.ran(r.by, s.Jobs[known])
		}
		r.progress(s)
	}
	return d.beginRun(ctx, r, func(ctx context.Context) { d.runMapReduce(ctx, r, spec) })
}

// beginRun starts the goroutine of a run, and returns its name. The run ends when the client says so, when the client's program dies, or
// when nobody has asked for too long.
func (d *Handlers) beginRun(ctx context.Context, r *clientRun, work func(context.Context)) (wire.ControlName, error) {
	by := mesh.CallerOf(ctx)
	conn, _ := ctx.Value(connKey{}).(*rpc.Conn)
	ctx, r.cancel = context.WithCancel(mesh.WithCaller(d.closing, by.ID, by.Role))
	id := rand.Text()
	if err := d.addRun(id, r); err != nil {
		r.cancel()
		return wire.ControlName{}, err
	}
	if !d.server.mesh.Group.Start(func() { work(ctx) }) {
		d.endRun(id)
		return wire.ControlName{}, client.ErrClosed
	}
	if conn != nil && by.ID == "" {
		d.server.mesh.Group.Start(func() {
			select {
			case <-conn.Done():
				d.endRun(id)
			case <-ctx.Done():
			}
		})
	}
	return wire.ControlName{ID: id}, nil
}

// addRun adds a run, if there is room for it.
func (d *Handlers) addRun(id string, r *clientRun) error {
	d.runs.mu.Lock()
	defer d.runs.mu.Unlock()
	own := 0
	for _, other := range d.runs.list {
		if other.by == r.by {
			own++
		}
	}
	if len(d.runs.list) >= maxRuns || r.by != "" && own >= maxGuestRuns {
		return &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("%d lists and MapReduce runs are under way at this peer, and more are not allowed", len(d.runs.list)), Fix: "wait for one to end",
		}
	}
	r.idle = time.AfterFunc(runIdle, func() { d.endRun(id) })
	d.runs.list[id] = r
	return nil
}

// runMapReduce runs a MapReduce and gathers its rows.
func (d *Handlers) runMapReduce(ctx context.Context, r *clientRun, spec client.MapReduceSpec) {
	run, err := d.server.calls.MapReduce(ctx, spec)
	if err != nil {
		r.give(ctx, page{err: err})
		return
	}
	defer run.Close()
	var rows []byte
	for row, err := range run.Rows(ctx) {
		if err != nil {
			r.give(ctx, page{err: err})
			return
		}
		if rows = client.AppendRow(rows, row); len(rows) >= rowBytes {
			if !r.give(ctx, page{rows: rows}) {
				return
			}
			rows = nil
		}
	}
	r.progress(run.Stats())
	r.give(ctx, page{rows: rows, last: true})
}

// give waits until the client takes a page, and reports false if the run ends first.
func (r *clientRun) give(ctx context.Context, p page) bool {
	select {
	case r.pages <- p:
		return true
	case <-ctx.Done():
		return false
	}
}

// progress takes in what a run has done.
func (r *clientRun) progress(s client.MapReduceStats) {
	r.mu.Lock()
	r.stats = s
	r.mu.Unlock()
	mesh.Signal(r.news)
}

// read has the client read a part of one of its files.
func (r *clientRun) read(ctx context.Context, file int, p []byte, at int64) error {
	for len(p) > 0 {
		a := &ask{file: file, at: at, into: p[:min(len(p), askBytes/4)], done: make(chan error, 1)}
		select {
		case r.asks <- a:
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case err := <-a.done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		p, at = p[len(a.into):], at+int64(len(a.into))
	}
	return nil
}

// mapReduceNext takes the parts of files that the client was asked for. Then it is a long poll: it answers with what is to be
// read next, with rows or, after wire.WatchPoll, with neither.
func (d *Handlers) mapReduceNext(ctx context.Context, in client.MapReduceNext, body []byte) (any, []byte, error) {
	r := d.findRun(ctx, in.ID)
	if r == nil {
		return nil, nil, &client.Error{Code: client.CodeNotFound, Message: "the run has ended, since nobody asked for its results", Fix: "start it again"}
	}
	r.idle.Reset(r.patience + wire.WatchPoll)
	if r.relay != nil {
		return r.relay(ctx, in, body)
	}
	if err := r.answer(in.Answers, body); err != nil {
		return nil, nil, err
	}
	poll := time.NewTimer(wire.WatchPoll)
	defer poll.Stop()
	var part client.MapReducePart
	var rows page
	select {
	case a := <-r.asks:
		size := 0
		part.Asks, size = r.gather(a)
		r.idle.Reset(r.patience + rpc.TravelTime(size))
	case rows = <-r.pages:
		part.Last = rows.last
	case <-r.news:
	case <-poll.C:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	if rows.err != nil {
		d.endRun(in.ID)
		return nil, nil, rows.err
	}
	r.mu.Lock()
	part.Stats = r.stats
	r.mu.Unlock()
	return part, rows.rows, nil
}

// answer hands the parts of files to the tasks that wait for them.
func (r *clientRun) answer(answers []client.MapReduceAnswer, body []byte) error {
	for _, x := range answers {
		r.mu.Lock()
		a := r.waiting[x.Ask]
		delete(r.waiting, x.Ask)
		r.mu.Unlock()
		if x.Size < 0 || x.Size > len(body) {
			return mesh.Usage("mapreduce: %d bytes of a file, and %d are in the message", x.Size, len(body))
		}
		var part []byte
		part, body = body[:x.Size], body[x.Size:]
		switch {
		case a == nil: // nobody waits any more
		case x.Error != "":
			a.done <- errors.New(x.Error)
		case len(part) != len(a.into):
			a.done <- fmt.Errorf("%d bytes of a file instead of %d", len(part), len(a.into))
		default:
			copy(a.into, part)
			a.done <- nil
		}
	}
	return nil
}

// gather returns what the client is to read, and how many bytes that is: first, and what other tasks ask for at this moment.
func (r *clientRun) gather(first *ask) (asks []client.MapReduceAsk, size int) {
	for a := first; a != nil; {
		r.mu.Lock()
		r.lastAsk++
		r.waiting[r.lastAsk] = a
		asks = append(asks, client.MapReduceAsk{Ask: r.lastAsk, File: a.file, At: a.at, Size: len(a.into)})
		r.mu.Unlock()
		if size += len(a.into); size > askBytes*3/4 {
			break
		}
		select {
		case a = <-r.asks:
		default:
			a = nil
		}
	}
	return asks, size
}

// findRun returns a run of the caller, nil if there is none.
func (d *Handlers) findRun(ctx context.Context, id string) *clientRun {
	d.runs.mu.Lock()
	defer d.runs.mu.Unlock()
	if r := d.runs.list[id]; r != nil && r.by == mesh.CallerOf(ctx).ID {
		return r
	}
	return nil
}

// mapReduceEnd ends a run for its client.
func (d *Handlers) mapReduceEnd(ctx context.Context, in wire.ControlName) (any, error) {
	if d.findRun(ctx, in.ID) != nil {
		d.endRun(in.ID)
	}
	return nil, nil //nolint:nilnil // the answer is empty
}

// endRun ends a client's MapReduce.
func (d *Handlers) endRun(id string) {
	d.runs.mu.Lock()
	r := d.runs.list[id]
	delete(d.runs.list, id)
	d.runs.mu.Unlock()
	if r != nil {
		r.idle.Stop()
		r.cancel()
	}
}
