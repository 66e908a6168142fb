package zookeeper

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// unordered has changes that are under way at the same time overtake each other.
type unordered struct {
	service.Service
	now, most atomic.Int64
}

func (u *unordered) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	n := u.now.Add(1)
	defer u.now.Add(-1)
	for most := u.most.Load(); n > most && !u.most.CompareAndSwap(most, n); most = u.most.Load() {
	}
	sleep(ctx, seeded.Duration(8*time.Millisecond))
	return u.Service.Do(ctx, c)
}

// Whatever a client sends without waiting counts in its order, also while several changes are under way.
func TestOrder(t *testing.T) {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	u := &unordered{Service: local}
	addr := start(t, 1, Config{Service: u})[0]
	c, _ := connect(t, addr)
	create(t, c, "/q", "", 0)
	r := dial(t, addr)
	r.hello(0, 0, nil)

	const writes = 1500
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for i := range int32(writes) {
			var e encoder
			e.int(i)
			e.int(int32(opCreate))
			createBody(fmt.Sprintf("/q/%04d", i), 0)(&e)
			r.send(e.b)
		}
	}()
	answered := make(chan int, 1)
	go func() {
		n := int32(0)
		for ; n < writes; n++ {
			frame, err := readFrame(r.in)
			if err != nil {
				t.Error(err)
				break
			}
			d := decoder{b: frame}
			if xid, _, result := d.int(), d.long(), code(d.int()); xid != n || result != codeOK {
				t.Errorf("answer %d of request %d, want one of %d", result, xid, n)
			}
		}
		answered <- int(n)
	}()
	for done := false; !done; {
		select {
		case <-answered:
			done = true
		default:
		}
		names, _, err := c.Children("/q")
		check(t, err)
		slices.Sort(names)
		for i, name := range names {
			if want := fmt.Sprintf("%04d", i); name != want {
				t.Fatalf("%s exists before %s", name, want)
			}
		}
		if done && len(names) != writes {
			t.Errorf("%d nodes", len(names))
		}
	}
	<-sent
	if u.most.Load() < 2 {
		t.Error("no changes were under way at the same time, so this shows nothing")
	}
}
