package zookeeper

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// patient begins a session that outlasts long requests on a busy machine.
func patient(t *testing.T, addr string) *raw {
	t.Helper()
	r := dial(t, addr)
	check(t, r.net.SetDeadline(time.Now().Add(5*bound)))
	r.hello(0, 0, nil)
	return r
}

// many returns n, or a tenth of it in a short run.
func many(n int) int {
	if testing.Short() {
		return n / 10
	}
	return n
}

func newLocal(t *testing.T) *mvcctest.Local {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	return local
}

// each returns a part of a multi for each number below n.
func each(n int, op opcode, body func(i int) func(*encoder)) (parts []part) {
	for i := range n {
		parts = append(parts, part{op, body(i)})
	}
	return parts
}

// succeeds sends a multi that must not be refused.
func (r *raw) succeeds(parts ...part) *decoder {
	r.t.Helper()
	d := r.multi(parts...)
	if op, _ := (&decoder{b: d.b}).next(); op == opError {
		r.t.Fatalf("a multi of %d parts was refused", len(parts))
	}
	return d
}

// A request of exactly ZooKeeper's limit is carried out. One byte more ends the connection, and the session goes on.
func TestLongestRequest(t *testing.T) {
	addr := start(t, 1, Config{})[0]
	r := patient(t, addr)
	r.create("/a")
	data := strings.Repeat("x", 0xfffff-len("xid_op__len_/alen_vers"))
	_, err := r.call(opSetData, setBody("/a", data))
	check(t, err)

	var e encoder
	e.int(1)
	e.int(int32(opSetData))
	setBody("/a", data+"x")(&e)
	_, _ = r.net.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(e.b))), e.b...)) // the server does not read it all
	r.ended()
	back := dial(t, addr)
	if !back.hello(0, r.id, r.password) {
		t.Fatal("the session has ended")
	}
	d, err := back.call(opGetData, func(e *encoder) { e.string("/a"); e.bool(false) })
	check(t, err)
	if got := d.string(); got != data {
		t.Errorf("the node has %d bytes, want %d", len(got), len(data))
	}

	if testing.Short() {
		return
	}
	// The answer to a multiRead is whole, or an error.
	_, err = back.call(opMultiRead, multiReadBody(slices.Repeat([]string{"/a"}, maxAnswer>>20+1)))
	refused(t, err, codeBadArguments)
}

func multiReadBody(paths []string) func(e *encoder) {
	return func(e *encoder) {
		for _, path := range paths {
			e.multiHeader(opGetData, false, -1)
			e.string(path)
			e.bool(false)
		}
		e.multiHeader(opError, true, -1)
	}
}

// counting counts the calls that read.
type counting struct {
	service.Service
	reads atomic.Int64
}

func (c *counting) Range(ctx context.Context, ns string, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	c.reads.Add(1)
	return c.Service.Range(ctx, ns, r, serializable)
}

// More nodes than a page holds are created, changed, read and deleted by one request each, in few calls to the namespace.
func TestLongMulti(t *testing.T) {
	local := newLocal(t)
	calls := &counting{Service: local}
	addr := start(t, 1, Config{Service: calls, Ranges: func(ctx context.Context, ns string, at int64, list []mvcc.Range) ([]mvcc.RangeResult, error) {
		calls.reads.Add(1)
		return rangesOf(local)(ctx, ns, at, list)
	}})[0]
	r, n := patient(t, addr), many(mvcc.MaxPageKeys+500)
	name := func(i int) string { return fmt.Sprintf("/q/%010d", i) }
	r.create("/q")
	_, err := r.call(opAddWatch, func(e *encoder) { e.string("/q"); e.int(1) })
	check(t, err)
	wantEvents := func(want int) {
		t.Helper()
		if len(r.events) != want {
			t.Fatalf("%d events, want %d", len(r.events), want)
		}
		r.events = nil
	}

	creates := each(n, opCreate, func(int) func(*encoder) { return createBody("/q/", 3) })
	d := r.multi(append(creates[:n:n], part{opCreate, createBody("/q", 0)})...)
	if op, _ := d.next(); op != opError {
		t.Fatal("a node was created twice")
	}
	r.wantDescendants("/q", 0)
	d = r.succeeds(creates...)
	paths := make([]string, n)
	for i := range paths {
		d.next()
		if paths[i] = d.string(); paths[i] != name(i) {
			t.Fatalf("created %s, want %s", paths[i], name(i))
		}
	}
	wantEvents(n)
	if counters, err := local.Range(t.Context(), "app", readCounters("/q"), false); err != nil || counters.Count > 2 {
		t.Errorf("the parent has %d counters, error %v", counters.Count, err)
	}
	d, err = r.call(opGetEphemerals, func(e *encoder) { e.string("/q/") })
	check(t, err)
	if got := d.strings(); !slices.Equal(got, paths) {
		t.Errorf("%d ephemeral nodes, want %d", len(got), n)
	}
	d, err = r.call(opGetChildren2, func(e *encoder) { e.string("/q"); e.bool(false) })
	check(t, err)
	if names, s := d.strings(), d.stat(); len(names) != n || int(s.children) != n || int(s.cversion) != n {
		t.Errorf("%d children with %+v, want %d", len(names), s, n)
	}

	r.succeeds(each(n, opSetData, func(i int) func(*encoder) { return setBody(name(i), name(i)) })...)
	wantEvents(n)
	d, err = r.call(opMultiRead, multiReadBody(paths))
	check(t, err)
	for _, path := range paths {
		d.next()
		if data, s := d.string(), d.stat(); data != path || s.version != 1 || s.owner != r.id {
			t.Fatalf("%s has %q with %+v", path, data, s)
		}
	}

	deletes := append(each(n, opDelete, func(i int) func(*encoder) { return deleteBody(name(i), 1) }), part{opDelete, deleteBody("/q", -1)})
	d = r.multi(deletes[1:]...)
	if d.take((n-1)*13 + 9); code(d.int()) != codeNotEmpty {
		t.Fatal("the parent of a child was not refused")
	}
	r.succeeds(deletes...)
	wantEvents(n + 1)
	if got := calls.reads.Load(); got > int64(n/20+50) {
		t.Errorf("%d calls read for %d nodes", got, n)
	}
}

// Long multis that change few nodes many times tell what the twin does.
func TestLongMultiLikeTwin(t *testing.T) {
	addrs := start(t, 2, Config{})
	clients, random := []*raw{patient(t, addrs[0]), patient(t, addrs[1])}, seeded.Rand(t)
	clients[0].create("/t")
	nodes := twin{"/": {}, "/t": {}}
	for round := range 5 {
		c := clients[random.IntN(2)]
		ops, want := possibleOps(random, nodes, c.id, 1+random.IntN(many(3*window)))
		var parts []part
		for _, o := range ops {
			parts = append(parts, part{o.op, o.body})
		}
		d := c.succeeds(parts...)
		for i, o := range ops {
			if d.next(); o.told(d) != want[i] {
				t.Fatalf("round %d, part %d of %d, %+v: want %s", round, i, len(ops), o, want[i])
			}
		}
		for _, path := range slices.Sorted(maps.Keys(nodes))[1:] {
			d, err := c.call(opExists, func(e *encoder) { e.string(path); e.bool(false) })
			check(t, err)
			if got := describe(d.stat()); got != nodes[path].String() {
				t.Fatalf("round %d: %s has %s, want %s", round, path, got, nodes[path])
			}
		}
	}
}

// possibleOps draws n writes that the twin accepts, and returns them with its answers. None gives children to a node that is
// created again, whose counters would go on.
func possibleOps(random *rand.Rand, nodes twin, session int64, n int) (ops []twinOp, told []string) {
	deleted, parents := map[string]bool{}, map[string]bool{}
	for len(ops) < n {
		o := randomOp(random, true)
		o.path = fmt.Sprintf("/t/%d", random.IntN(20)) + strings.TrimPrefix(o.path, "/t")
		parent, _ := split(o.path)
		if random.IntN(8) == 0 && o.flags < 2 {
			o.path, o.flags = parent, 0
			parent, _ = split(parent)
		}
		if o.op == opCreate && (deleted[parent] || deleted[o.path] && parents[o.path]) {
			continue
		}
		if answer, result := nodes.do(o, session); result == codeOK {
			ops, told = append(ops, o), append(told, answer)
			deleted[o.path] = deleted[o.path] || o.op == opDelete
			parents[parent] = parents[parent] || o.op == opCreate
		}
	}
	return ops, told
}

// A session takes all its nodes with it, and a client that watches them is told of each.
func TestEndOfLargeSession(t *testing.T) {
	addr := start(t, 1, Config{})[0]
	r, watcher := patient(t, addr), patient(t, addr)
	r.create("/q")
	rounds, n := 3, many(maxNotices/6+1) // two events for each node are more than maxNotices
	for range rounds {
		r.succeeds(each(n, opCreate, func(int) func(*encoder) { return createBody("/q/", 3) })...)
	}
	sync := func() {
		_, err := watcher.call(opSync, func(e *encoder) { e.string("/") })
		check(t, err)
	}
	sync()
	for mode := range int32(2) {
		_, err := watcher.call(opAddWatch, func(e *encoder) { e.string("/q"); e.int(mode) })
		check(t, err)
	}
	_, err := r.call(opClose, nil)
	check(t, err)
	sync()
	watcher.wantDescendants("/q", 0)
	if len(watcher.events) != 2*rounds*n {
		t.Errorf("%d events, want %d", len(watcher.events), 2*rounds*n)
	}
}

// older is a namespace with a replica of an earlier release.
type older struct{ service.Service }

func (o older) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if t := c.Txn; t != nil && (len(t.If) > mvcc.MaxOps || len(t.Then) > mvcc.MaxOps) {
		return mvcc.Result{Err: fmt.Errorf("update the peer elm: %w", mvcc.ErrTooManyOps)}, nil
	}
	return o.Service.Do(ctx, c)
}

// logged passes on each line of a log.
type logged chan string

func (l logged) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// Beside an older peer a short multi works, with reads one by one. A long one is refused whole, and the log says why.
func TestMultiBesideOlderPeer(t *testing.T) {
	log := make(logged, 100)
	r := patient(t, start(t, 1, Config{
		Service: older{newLocal(t)}, Log: slog.New(slog.NewTextHandler(log, nil)),
		Ranges: func(context.Context, string, int64, []mvcc.Range) ([]mvcc.RangeResult, error) {
			return nil, mvcc.ErrNewer
		},
	})[0])
	name := func(i int) string { return fmt.Sprintf("/n%d", i) }
	r.succeeds(each(63, opCreate, func(i int) func(*encoder) { return createBody(name(i), 0) })...)
	r.succeeds(each(63, opSetData, func(i int) func(*encoder) { return setBody(name(i), "x") })...)
	r.succeeds(each(63, opDelete, func(i int) func(*encoder) { return deleteBody(name(i), 1) })...)
	_, err := r.call(opMulti, func(e *encoder) {
		for i := range 200 {
			e.multiHeader(opCreate, false, -1)
			createBody(name(i), 0)(e)
		}
		e.multiHeader(opError, true, -1)
	})
	refused(t, err, codeBadArguments)
	r.wantDescendants("/", len(builtins))
	for len(log) > 0 {
		if strings.Contains(<-log, "update the peer elm") {
			return
		}
	}
	t.Error("the log does not name the peer")
}

// lossy forgets the answers of long transactions, as a log does for a command that was sent twice.
type lossy struct{ service.Service }

func (l lossy) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	res, err := l.Service.Do(ctx, c)
	if len(res.Responses) > 3 {
		res = mvcc.Result{Revision: res.Revision, Err: mvcc.ErrAnswerLost}
	}
	return res, err
}

func TestLostAnswer(t *testing.T) {
	r := patient(t, start(t, 1, Config{Service: lossy{newLocal(t)}})[0])
	r.create("/a")
	r.create("/a/b")
	d := r.succeeds(part{opSetData, setBody("/a", "x")}, part{opDelete, deleteBody("/a/b", 0)}, part{opDelete, deleteBody("/a", 1)})
	d.next()
	if s := d.stat(); s.version != 1 || s.children != 1 || s.cversion != 1 || s.length != 1 {
		t.Errorf("got %+v", s)
	}
}
