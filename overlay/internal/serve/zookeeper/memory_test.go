package zookeeper

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/internal/port/porttest"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

// serveNarrow returns the budget of a server, which is 1 MiB, and a function that connects to it.
func serveNarrow(t *testing.T, patience time.Duration) (*port.Budget, func() *raw) {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	l, budget := porttest.ListenNarrow(t), port.NewBudget(port.Limits{Size: 1 << 20, Patience: patience})
	s, err := Serve(l, Config{Service: local, Namespace: "app", Budget: budget})
	check(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return budget, func() *raw {
		r := dial(t, l.Addr().String())
		porttest.Narrow(t, r.net)
		r.timeout = 60_000
		r.hello(0, 0, nil)
		return r
	}
}

func awaitUse(t *testing.T, b *port.Budget, what string, holds func(port.Use) bool) {
	t.Helper()
	wait.Until(t, what, func() error {
		if use := b.Use(); !holds(use) {
			return fmt.Errorf("%+v", use)
		}
		return nil
	})
}

// askOnly sends a request without reading its answer.
func (r *raw) askOnly(op opcode, body func(e *encoder)) {
	e := encoder{}
	e.int(1000)
	e.int(int32(op))
	body(&e)
	r.send(e.b)
}

// longName makes paths of about 4 KB.
var longName = strings.Repeat("n", 4000)

func childrenOfRoot(e *encoder) {
	e.string("/")
	e.bool(false)
}

// Large answers and requests wait for a client that holds the budget, and small ones do not.
func TestLargeCallsWait(t *testing.T) {
	budget, connect := serveNarrow(t, time.Hour)
	small, holder, lister, writer := connect(), connect(), connect(), connect()
	for i := range 300 {
		small.create(fmt.Sprint("/", longName, i))
	}
	holder.askOnly(opGetChildren, childrenOfRoot)
	awaitUse(t, budget, "the first list", func(use port.Use) bool { return use.Bytes > 1<<20 })
	lister.askOnly(opGetChildren, childrenOfRoot)
	create := encoder{}
	create.int(1000)
	create.int(int32(opCreate))
	create.string("/large")
	create.buffer(make([]byte, 500_000))
	create.accessList()
	create.int(0)
	length := encoder{}
	length.int(int32(len(create.b)))
	_, err := writer.net.Write(length.b) // the server waits before it reads the rest
	check(t, err)
	awaitUse(t, budget, "two calls to wait", func(use port.Use) bool { return use.Waiting == 2 })
	small.create("/small")
	check(t, small.read(opGetData, "/small", false))

	go writer.net.Write(create.b)
	for _, r := range []*raw{holder, lister} {
		if answer := r.receive(); len(answer) < 300*len(longName) {
			t.Errorf("children of %d bytes", len(answer))
		}
	}
	writer.receive()
	check(t, small.read(opGetData, "/large", false))
	awaitUse(t, budget, "all memory to be given back", func(use port.Use) bool { return use.Bytes == 0 })
}

// Clients that read neither their events nor their answers are disconnected when the memory is needed.
func TestUnreadAnswersAndEvents(t *testing.T) {
	budget, connect := serveNarrow(t, 50*time.Millisecond)
	other, watcher := connect(), connect()
	_, err := watcher.call(opAddWatch, func(e *encoder) {
		e.string("/")
		e.int(1)
	})
	check(t, err)
	nodes := 0
	wait.Until(t, "the watcher to be cut", func() error {
		for range 100 {
			other.create(fmt.Sprint("/", longName, nodes))
			nodes++
		}
		if use := budget.Use(); use.Cut == 0 {
			return fmt.Errorf("%+v", use)
		}
		return nil
	})

	connect().askOnly(opGetChildren, childrenOfRoot)
	awaitUse(t, budget, "the list", func(use port.Use) bool { return use.Bytes > 1<<20 })
	check(t, other.read(opGetChildren, "/", false))
	awaitUse(t, budget, "all memory to be given back", func(use port.Use) bool { return use.Bytes == 0 && use.Cut == 2 })
}
