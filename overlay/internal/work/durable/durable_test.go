package durable

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// A job goes on at a keeper when its owner dies, and again when that one does. Each task has one result.
func TestOutlivesOwners(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		r.done.Store(2)
		id := r.submit(t, "d", 6)
		time.Sleep(time.Second)
		if l := r.ledger(t, id); l.Done() != 2 || l.Owner != "d" {
			t.Fatalf("%d results are committed by %s", l.Done(), l.Owner)
		}
		for i := range 2 {
			owner := r.ledger(t, id).Owner
			r.kill(owner)
			r.done.Add(2)
			time.Sleep(10 * time.Second)
			if l := r.ledger(t, id); l.Owner == owner || l.Done() != 4+2*i {
				t.Fatalf("without %s, %s has committed %d results", owner, l.Owner, l.Done())
			}
		}
		r.wantDone(t, id, r.ledger(t, id).Owner, 3)
	})
}

// A keeper that does not reach the owner leaves the job to it while another keeper does.
func TestOwnerIsHeardElsewhere(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		id := r.submit(t, "d", 2)
		r.setCut("a", "d", true)
		r.setCut("b", "d", true)
		time.Sleep(time.Minute)
		if l := r.ledger(t, id); l.Epoch != 1 {
			t.Fatalf("%s took the job over", l.Owner)
		}
		r.setCut("c", "d", true)
		time.Sleep(10 * time.Second)
		if l := r.ledger(t, id); l.Epoch == 1 {
			t.Fatal("nobody took the job over")
		}
		r.done.Store(2) // the first owner has results, too, which do not count
		time.Sleep(10 * time.Second)
		r.wantDone(t, id, "d", r.ledger(t, id).Epoch)
		for _, p := range r.peers {
			if p.Owned(id) != nil {
				t.Errorf("%s goes on", p.mesh.Self.Peer)
			}
		}
	})
}

// An owner that cannot read its results, or has no quorum for them, tries again.
func TestOwnerTriesAgain(t *testing.T) {
	inRing(t, 3, func(t *testing.T, r *ring) {
		id := r.submit(t, "a", 3)
		r.peers["a"].tasks.setFull(true)
		r.done.Store(3)
		time.Sleep(2 * time.Second)
		r.setQuorum(false)
		r.peers["a"].tasks.setFull(false)
		time.Sleep(2 * time.Second)
		if l := r.ledger(t, id); l.Done() > 0 {
			t.Fatalf("%d results are committed", l.Done())
		}
		r.setQuorum(true)
		time.Sleep(2 * time.Second)
		r.wantDone(t, id, "a", 1)
	})
}

// The quorum is lost between a read of the register and the swap. The swap's outcome is unknown, so the peer reads until it knows.
func TestSwapWithoutQuorum(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		id, core := r.submit(t, "a", 2), compute.NewDurable("d")
		version, value, err := r.peers["d"].ReadRegister(t.Context(), id)
		wait.NoError(t, err)
		step, err := core.Cancel(version, value)
		wait.NoError(t, err)
		r.setQuorum(false)
		time.AfterFunc(time.Second, func() { r.setQuorum(true) })
		_, err = r.peers["d"].Settle(t.Context(), id, core, step)
		wait.NoError(t, err)
		if l := r.ledger(t, id); l.State != compute.LedgerCancelled {
			t.Errorf("the ledger is %+v", l)
		}
	})
}

// Any peer cancels a job, and its owner stops. A second time there is nothing to do.
func TestCancel(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		id := r.submit(t, "a", 2)
		for range 2 {
			if err := r.peers["d"].Cancel(t.Context(), id); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(time.Second)
		if l := r.ledger(t, id); l.State != compute.LedgerCancelled || r.peers["a"].Owned(id) != nil {
			t.Errorf("%+v, and its owner has %v", l, r.peers["a"].Owned(id))
		}
		if err := r.peers["d"].Cancel(t.Context(), compute.ID{1}); err == nil {
			t.Error("a job that is none was cancelled")
		}
	})
}

// While a job is being opened its keepers are told that it is worked at, and this peer, which is one
// of them, does not take it over from itself.
func TestOpening(t *testing.T) {
	inRing(t, 1, func(t *testing.T, r *ring) {
		n := r.peers["a"]
		j, step, err := n.Prepare(t.Context(), specOf(1), false, "")
		if err != nil {
			t.Fatal(err)
		}
		asked := wire.AppendDurableQuery(nil, &wire.DurableQuery{Jobs: []compute.ID{j.ID}, Versions: []uint64{0}})
		for _, opening := range []bool{false, true} {
			n.SetOpening(j.ID, opening)
			b, err := n.ServeOwns(t.Context(), &rpc.Request{Payload: asked})
			if err != nil {
				t.Fatal(err)
			}
			if owned, err := wire.ParseDurableAnswer(b); err != nil || len(owned) != 1 || owned[0] != opening {
				t.Errorf("opening %v: owned %v, %v", opening, owned, err)
			}
		}
		if _, _, err := r.CAS(t.Context(), "swap", RegisterKey(j.ID), store.Change{Value: step.Value}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if l := r.ledger(t, j.ID); l.Epoch != 1 {
			t.Errorf("epoch %d", l.Epoch)
		}
		n.SetOpening(j.ID, false)
		time.Sleep(time.Minute)
		if l := r.ledger(t, j.ID); l.Epoch != 2 {
			t.Errorf("epoch %d after the peer gave up", l.Epoch)
		}
	})
}

// A register that speaks of more tasks than there are inputs, of whoever's making, ends its job and
// not the peer that would continue it.
func TestWithoutInputs(t *testing.T) {
	inRing(t, 1, func(t *testing.T, r *ring) {
		n := r.peers["a"]
		j, _, err := n.Prepare(t.Context(), specOf(2), false, "")
		if err != nil {
			t.Fatal(err)
		}
		j.DropRun()
		core := compute.NewDurable("somebody")
		step, err := core.Open(specOf(2).Code, 3, 1)
		if err == nil {
			_, err = n.Settle(t.Context(), j.ID, core, step)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if l := r.ledger(t, j.ID); l.State != compute.LedgerCancelled {
			t.Errorf("%+v", l)
		}
	})
}

// A job that others keep stays listed where it was submitted, with the state that its register has.
func TestStaysListed(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		id := r.submit(t, "d", 2)
		r.peers["b"].TakeOver(id)
		time.Sleep(time.Second)
		r.done.Store(2)
		time.Sleep(10 * time.Second)
		r.wantDone(t, id, "d", 2)
		list := r.peers["d"].List(t.Context())
		if len(list) != 1 || list[0].ID != id || list[0].Ledger.State != compute.LedgerDone || list[0].By != "d" || list[0].Ended.IsZero() {
			t.Errorf("%+v", list)
		}
	})
}

// Who continues a job first, by who else keeps it and who owned it.
func TestRankOf(t *testing.T) {
	a, b, c, d := store.Voter{Peer: "a", Incarnation: 1}, store.Voter{Peer: "b"}, store.Voter{Peer: "c"}, store.Voter{Peer: "d"}
	voters := []store.Voter{a, b, c}
	for _, x := range []struct {
		self  store.Voter
		owner chord.PeerID
		gone  chord.PeerID
		want  int
	}{
		{self: a, owner: "d", want: 0},
		{self: b, owner: "d", want: 1},
		{self: c, owner: "d", want: 2},
		{self: c, owner: "a", want: 1}, // the owner is silent, gone or not
		{self: c, owner: "a", gone: "a", want: 1},
		{self: c, owner: "a", gone: "b", want: 0},
		{self: c, owner: "c", want: 2}, // it was this peer's before a restart
		{self: d, owner: "a", want: -1},
		{self: store.Voter{Peer: "a", Incarnation: 2}, owner: "d", want: -1}, // it has left and joined since
	} {
		live := func(id chord.PeerID) bool { return id != x.gone }
		if got := rankOf(x.self, voters, x.owner, live); got != x.want {
			t.Errorf("rank of %s after %s, without %q: %d, want %d", x.self.Peer, x.owner, x.gone, got, x.want)
		}
	}
}

// How often an owner must miss before its job is taken over, by how many other keepers would do
// that first and how many epochs committed nothing.
func TestDue(t *testing.T) {
	batch := func(epoch uint64) []compute.Batch { return []compute.Batch{{Epoch: 1}, {Epoch: epoch}} }
	for _, x := range []struct {
		rank    int
		epoch   uint64
		batches []compute.Batch
		want    int
	}{
		{rank: 0, epoch: 1, want: maxMisses},
		{rank: 2, epoch: 1, want: 3 * maxMisses},
		{rank: 0, epoch: 2, want: maxMisses}, // the first owner may have died at once
		{rank: 0, epoch: 3, want: 2 * maxMisses},
		{rank: 1, epoch: 4, want: 8 * maxMisses},
		{rank: 0, epoch: 100, want: maxMisses << maxDoublings},
		{rank: 0, epoch: 100, batches: batch(100), want: maxMisses},
		{rank: 0, epoch: 100, batches: batch(98), want: maxMisses},
		{rank: 0, epoch: 100, batches: batch(97), want: 2 * maxMisses},
	} {
		h := tracked{rank: x.rank, ledger: compute.Ledger{Epoch: x.epoch, Batches: x.batches}}
		for h.misses = 0; !h.due(); h.misses++ {
			if h.misses > 1000 {
				break
			}
		}
		if h.misses != x.want {
			t.Errorf("%+v: due after %d misses", x, h.misses)
		}
	}
	if h := (tracked{rank: -1, misses: 1000}); h.due() {
		t.Error("who does not keep a job takes it over")
	}
}

// Of jobs that ended so many are tracked, for as long as their results are kept; of others all.
func TestEndedJobsAreBounded(t *testing.T) {
	js := New(nil, nil, nil)
	start := time.Unix(1e9, 0)
	id := func(i int) compute.ID { return compute.ID{byte(i), byte(i >> 8), byte(i >> 16)} }
	const open, all = 3, maxEnded + 100
	for i := range all {
		h := tracked{version: 1, ledger: compute.Ledger{Epoch: 1, Tasks: 1}}
		js.track(id(i), h, start)
		if i >= open {
			h.version, h.ledger.State = 2, compute.LedgerDone
			js.track(id(i), h, start.Add(time.Duration(i)))
			js.track(id(i), h, start.Add(time.Duration(i))) // repair writes it anew
		}
	}
	if len(js.tracked) != open+maxEnded || js.tracked[id(open)] != nil || js.tracked[id(all-1)] == nil || js.tracked[id(0)] == nil {
		t.Errorf("%d of %d are tracked", len(js.tracked), all)
	}
	if js.trim(start.Add(Retention)); len(js.tracked) != open+maxEnded {
		t.Errorf("%d are tracked on the last day", len(js.tracked))
	}
	if js.trim(start.Add(Retention + time.Second)); len(js.tracked) != open || len(js.ended) != 0 {
		t.Errorf("%d are tracked after their results", len(js.tracked))
	}
}

// The register of a job goes a week after the job has ended, and only then. What is left of it on a disk is no job either.
func TestEndedJobsExpire(t *testing.T) {
	inRing(t, 3, func(t *testing.T, r *ring) {
		open, id := r.submit(t, "a", 2), r.submit(t, "a", 1)
		r.done.Store(1)
		time.Sleep(time.Second)
		if s := r.register(open); s.Version < 2 || s.Expires() > 0 {
			t.Errorf("a job that goes on: %+v", s)
		}
		r.done.Store(2)
		onDisk := func(at time.Time) (listed bool) {
			t.Helper()
			state := r.register(id)
			if state.Expires() == 0 {
				t.Fatal("its register stays for ever")
			}
			state.Dot = expiringAt(at.UnixMilli())
			ballot := store.CASBallot{Epoch: 1, Ballot: store.Ballot{Counter: 1}}
			reg := store.Register{Promised: ballot, Accepted: ballot, State: state}
			rec := reg.Record(RegisterKey(id))
			v, err := store.OpenRecord(rec.AppendTo(nil))
			if err != nil {
				t.Fatal(err)
			}
			js := New(r.peers["b"].mesh, nil, r) // it has just started
			js.Changed(0, v)
			return js.tracked[id] != nil
		}
		if !onDisk(time.Now().Add(time.Second)) || onDisk(time.Now()) {
			t.Error("the last second of its week is not told from the next one")
		}
		time.Sleep(time.Second)
		for _, p := range r.peers { // they would ask each other a million times
			p.mesh.Cancel()
		}
		time.Sleep(Retention - time.Minute)
		if s, err := r.peers["b"].Read(context.Background(), id); err != nil || s.Ledger.State != compute.LedgerDone {
			t.Errorf("within the week: %+v, %v", s, err)
		}
		time.Sleep(time.Hour)
		if _, err := r.peers["b"].Read(context.Background(), id); !errors.Is(err, compute.ErrNoJob) {
			t.Errorf("after it: %v", err)
		}
	})
}

// Jobs whose registers have moved to other peers are forgotten when their results are gone.
func TestMovedJobsAreForgotten(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		n := r.peers["d"]
		moved := tracked{version: 1, ledger: compute.Ledger{Epoch: 1, Tasks: 1, Owner: "gone"}}
		old, young := compute.ID{1}, compute.ID{2}
		n.mu.Lock()
		n.track(old, moved, time.Now().Add(-Retention-time.Hour))
		n.track(young, moved, time.Now().Add(-Retention+time.Hour))
		n.mu.Unlock()
		n.checkOwners(t.Context())
		var ids []compute.ID
		for _, s := range n.List(context.Background()) {
			ids = append(ids, s.ID)
		}
		if !slices.Equal(ids, []compute.ID{young}) {
			t.Errorf("tracked: %v", ids)
		}
	})
}

// A cache keeps what was put in last, and no more than its limit.
func TestCache(t *testing.T) {
	c := cache[int, string]{limit: 10, sizeOf: func(s string) int { return len(s) }}
	for i := range 100 {
		c.put(i%7, "four")
		if c.size != 4*len(c.values) || c.size > 10 {
			t.Fatalf("%d values with %d bytes", len(c.values), c.size)
		}
	}
	if c.put(1, "more than it takes"); c.size != 4*len(c.values) {
		t.Errorf("%d values with %d bytes", len(c.values), c.size)
	}
}
