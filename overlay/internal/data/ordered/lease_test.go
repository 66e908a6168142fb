package ordered

import (
	"container/heap"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A leader that nobody hears proposes the end of a lease once. Otherwise its log would outgrow its place on the disk.
func TestEndIsProposedOnce(t *testing.T) {
	voters := []store.Voter{{Peer: "a", Incarnation: 1}, {Peer: "b", Incarnation: 2}, {Peer: "c", Incarnation: 3}}
	members := make(trio)
	for _, v := range voters {
		var err error
		if members[v], err = raftlog.New(v, store.Config{Epoch: 1, Voters: voters}, raftlog.Saved{}, 0); err != nil {
			t.Fatal(err)
		}
	}
	g := &group{logs: alone(t).logs, log: members[voters[0]], leases: newLeases()}
	if err := g.log.Campaign(); err != nil {
		t.Fatal(err)
	}
	members.work(t, voters, true)
	s := newStorage(t)
	var err error
	if g.machine, err = mvcc.Open(machineStorage{s.disk, s.shard, s.gen}); err != nil {
		t.Fatal(err)
	}
	grant := mvcc.Command{Namespace: "bank", Grant: &mvcc.Lease{ID: 1, TTL: 100}}
	r, err := g.machine.Apply(1, g.log.Term(), grant.AppendTo(nil))
	if err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	g.leases.known = true
	g.leases.note(r.Leases)
	_, before := g.log.Span()
	for range 3 {
		g.leases.order[0].ends = time.Time{}
		heap.Fix(&g.leases.order, 0)
		if err := g.expireLeases(); err != nil {
			t.Fatal(err)
		}
		members.work(t, voters, false)
	}
	if _, last := g.log.Span(); last != before+1 {
		t.Errorf("%d entries end one lease", last-before)
	}
}

// A leader that nobody hears has many leases to end. Its log does not outgrow its place on the disk.
func TestEndsFillNoLog(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	const leases = slots + 100
	for from := 0; from < leases; from += mvcc.MaxOps {
		var x mvcc.Txn
		for i := range mvcc.MaxOps {
			id := int64(from + i + 1)
			x.Leases = append(x.Leases, mvcc.Lease{ID: id, TTL: 100})
			x.Then = append(x.Then, mvcc.Op{Put: &mvcc.Put{Key: binary.BigEndian.AppendUint64(nil, uint64(id)), Lease: id}})
		}
		c := mvcc.Command{Namespace: "bank", Txn: &x}
		to := make(chan answer, 1)
		g.propose(c.AppendTo(nil), to)
		g.until(t, "leases are granted", func() bool { return len(to) > 0 })
		if a := <-to; errors.Join(a.err, a.result.Err) != nil {
			t.Fatal(a.err, a.result.Err)
		}
	}
	g.rest(t)
	for _, c := range g.leases.order {
		c.ends = time.Time{}
	}
	for range leases/expireAtOnce + 2 {
		if err := g.expireLeases(); err != nil {
			t.Fatal(err)
		}
		w, err := g.log.Work() // nothing of it comes to a disk, so nothing is committed
		if err != nil {
			t.Fatal(err)
		}
		if err := g.log.Done(); err != nil || len(w.Committed) > 0 {
			t.Fatal(w.Committed, err)
		}
	}
	if start, last := g.log.Span(); last-start > slots {
		t.Errorf("%d entries for %d places", last-start, slots)
	}
}

// Waiters of locks look again when this replica has taken over a copy of another one's state.
func TestWakeAll(t *testing.T) {
	var waiters turns
	first, second := waiters.wait([]byte("a")), waiters.wait([]byte("b"))
	waiters.wakeAll()
	if len(first) != 1 || len(second) != 1 || waiters.count != 0 {
		t.Errorf("%d and %d tokens, and %d wait", len(first), len(second), waiters.count)
	}
	waiters.forget([]byte("a"), first)
}

// A session that waits for an old command takes only as many more as the shard remembers.
func TestSessionEnds(t *testing.T) {
	lg := &Logs{sessions: make(map[store.ShardID][]*session)}
	var slow, next mvcc.RequestID
	end := lg.number(1, &slow)
	for range mvcc.MaxRequests - 1 {
		lg.number(1, &next)(1)
	}
	if next.Client != slow.Client {
		t.Error("the session has ended too early")
	}
	if lg.number(1, &next)(1); next.Client == slow.Client {
		t.Error("the answer to the first command will be forgotten")
	}
	end(1)
	if lg.number(1, &next)(1); next.Client != slow.Client || len(lg.sessions[1]) != 2 {
		t.Errorf("the first session is not used again, and there are %d", len(lg.sessions[1]))
	}
}

// A leader stays while a lease may have lost its owner: the next leader would give it its full time again.
func TestLeasesThatKeepTheLead(t *testing.T) {
	l := newLeases()
	if l.canTransfer() {
		t.Error("the lead moves before all leases are known")
	}
	l.known = true
	if !l.canTransfer() {
		t.Error("the lead stays without leases")
	}
	l.start("bank", mvcc.Lease{ID: 1, TTL: 100})
	c := l.clocks[leaseKey{"bank", 1}]
	for _, tt := range []struct {
		what   string
		change func()
		want   bool
	}{
		{"a lease that was just granted", func() {}, true},
		{"one that was not renewed for half of its time", func() { c.ends = c.ends.Add(-51 * time.Second) }, false},
		{"one that was renewed", func() { l.renew(c) }, true},
		{"one of which this leader has not heard", func() { c.unheard = true }, false},
		{"one of which it has", func() { l.renew(c) }, true},
		{"one that ends", func() { c.ending = true }, false},
	} {
		if tt.change(); l.canTransfer() != tt.want {
			t.Errorf("%s: the lead moves: %v", tt.what, !tt.want)
		}
	}
}
