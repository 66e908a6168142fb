package ordered

import (
	"context"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// carryOut has a replica do what there is to do as if its disk took no time, and returns its messages, and what it wants to
// fetch.
func carryOut(t *testing.T, g *raftlog.Group) (list []raftlog.Message, fetch *raftlog.Fetch) {
	t.Helper()
	for g.HasWork() {
		w, err := g.Work()
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, w.Messages...)
		if w.Save != nil {
			later, err := g.Saved(w.Save)
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, later...)
		}
		if err := g.Done(); err != nil {
			t.Fatal(err)
		}
		if w.Fetch != nil {
			fetch = w.Fetch
		}
	}
	return list, fetch
}

// A new leader sends its first entry while a replica takes over a copy. The replica saves both at once, and confirms the
// entry only if it has it after a restart.
func TestEntryComesWithCopy(t *testing.T) {
	a, b := store.Voter{Peer: "b", Incarnation: 1}, store.Voter{Peer: "c", Incarnation: 2}
	g := alone(t, a, b)
	self := g.logs.mesh.Self
	all := map[store.Voter]*raftlog.Group{self: g.log}
	for _, v := range []store.Voter{a, b} {
		var err error
		if all[v], err = raftlog.New(v, g.log.Config(), raftlog.Saved{}, 0); err != nil {
			t.Fatal(err)
		}
	}
	// exchange has some replicas talk until they have nothing to say, and returns what they send to others.
	exchange := func(some ...store.Voter) (out map[store.Voter][]raftlog.Message, fetch *raftlog.Fetch) {
		out = make(map[store.Voter][]raftlog.Message)
		for again := true; again; {
			again = false
			for _, v := range some {
				list, f := carryOut(t, all[v])
				if f != nil {
					fetch = f
				}
				for _, m := range list {
					near := false
					for _, to := range some {
						near = near || m.To == to
					}
					if !near {
						out[v] = append(out[v], m)
						continue
					}
					again = true
					if err := all[m.To].Step(v, m.Data); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		return out, fetch
	}
	if err := all[a].Campaign(); err != nil {
		t.Fatal(err)
	}
	exchange(a, b)
	if _, err := all[a].Compact(1); err != nil {
		t.Fatal(err)
	}
	if err := all[a].Tick(); err != nil {
		t.Fatal(err)
	}
	_, fetch := exchange(a, self)
	if fetch == nil {
		t.Fatal("the replica needs no copy")
	}
	if err := all[b].Campaign(); err != nil {
		t.Fatal(err)
	}
	sent, _ := exchange(b, a)

	m, err := mvcc.Open(machineStorage{g.storage.disk, g.id, 1})
	if err != nil {
		t.Fatal(err)
	}
	put := mvcc.Command{Namespace: "bank", Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte("ada")}}}}}
	if _, err := m.Apply(1, 1, put.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	var writes []disk.Write
	for _, c := range m.Unsaved().Changes {
		writes = append(writes, stateWrite(1, c))
	}
	if err := g.storage.write(t.Context(), writes); err != nil {
		t.Fatal(err)
	}
	g.copied = &copied{gen: 1}
	if err := g.log.Install(fetch, 1, 1); err != nil {
		t.Fatal(err)
	}
	for _, m := range sent[b] {
		if err := g.log.Step(b, m.Data); err != nil {
			t.Fatal(err)
		}
	}
	w, err := g.log.Work()
	if err != nil {
		t.Fatal(err)
	}
	if w.Save == nil || !w.Save.Installed || len(w.Save.Entries) != 1 {
		t.Fatalf("%+v has no copy with an entry", w.Save)
	}
	g.logs.mesh.Group.Close() // there is nobody to send the answers to
	if err := g.install(t.Context(), w.Save); err != nil {
		t.Fatal(err)
	}
	if got := g.storage.disk.Bytes(g.id); got == 0 || got != m.Size() {
		t.Errorf("the quota is charged %d bytes for a copy of %d", got, m.Size())
	}
	again := newGroup(g.logs, g.id)
	if err := again.open(t.Context()); err != nil {
		t.Fatalf("after a restart: %v", err)
	}
	if _, last := again.log.End(); last != 2 {
		t.Errorf("after a restart the log ends with %d", last)
	}
}

// A copy that was begun before the group began anew does not take the place of the state: a part of it was dropped.
func TestCopyOfFormerLife(t *testing.T) {
	g := alone(t)
	ctx, cancel := context.WithCancel(t.Context())
	w := &fetching{cancel: cancel, done: make(chan struct{})}
	g.fetching = w
	go func() {
		<-ctx.Done()
		close(w.done)
	}()
	if err := g.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	g.fetched(w, &raftlog.Fetch{From: g.logs.mesh.Self, Index: 1}, 1, 1, 1, nil)
	if g.copied != nil {
		t.Error("the copy counts")
	}
}

// A replica that asks for a copy and is gone before the copy begins does not harm the log from which it wanted it.
func TestCopyWithoutCaller(t *testing.T) { bubble.Run(t, testCopyWithoutCaller) }

func testCopyWithoutCaller(t *testing.T) {
	g := alone(t)
	if !g.logs.mesh.Group.Start(func() { g.run(g.logs.mesh.Ctx) }) {
		t.Fatal("the loop does not run")
	}
	busy, gone := make(chan struct{}), make(chan error)
	var log *raftlog.Group
	g.do(func() {
		log = g.log
		<-busy
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _, err := g.spoolState(ctx, "b")
		gone <- err
	}()
	waits := func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return len(g.inbox) > 0
	}
	for !waits() {
		time.Sleep(time.Millisecond)
	}
	for i := range byte(20) { // the disk has much to do, so that the caller is gone before a write ends
		if _, err := g.storage.disk.QueueBatch(2, []disk.Write{{Key: []byte{i}, Value: make([]byte, maxBatch)}}, true); err != nil {
			t.Fatal(err)
		}
	}
	cancel()
	close(busy)
	if err := <-gone; err == nil {
		t.Error("a copy for nobody")
	}
	same := make(chan bool)
	for range 20 { // by then a write that failed has had its effect
		time.Sleep(time.Millisecond)
		g.do(func() { same <- log == g.log })
		if !<-same {
			t.Fatal("the log has begun anew")
		}
	}
}

// A copy that was interrupted before this peer became a member leaves nothing that its namespaces could show.
func TestRestOfCopy(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	g.put(t, "later", []byte("1"))
	g.rest(t)
	if err := g.storage.put(t.Context(), []disk.Write{{Key: []byte(headKey)}, {Key: []byte(stateKey + "\x00h")}}); err != nil {
		t.Fatal(err)
	}
	again := newGroup(g.logs, g.id)
	if err := again.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	again.campaign(t)
	again.put(t, "first", nil)
	page, err := again.machine.Range("bank", mvcc.Range{Key: []byte{0}, End: []byte{0}, KeysOnly: true})
	if err != nil || len(page.KVs) != 1 {
		t.Errorf("%d keys, %v", len(page.KVs), err)
	}
}

// What a peer has of a shard that has other members goes when it is started again. What it has as a member stays.
func TestUnusedStateIsDropped(t *testing.T) {
	g := alone(t)
	self, d := g.logs.mesh.Self, g.logs.replica.Disk
	mine, other := store.ShardID(0).In(store.OrderedBank, 4), store.ShardID(1).In(store.OrderedBank, 4)
	for _, id := range []store.ShardID{mine, other} {
		s := storage{disk: d, shard: id}
		h := raftlog.Head{Term: 1}
		if err := s.put(t.Context(), []disk.Write{s.encodeHead(&h), {Key: []byte("s"), Value: []byte("1")}}); err != nil {
			t.Fatal(err)
		}
	}
	saved := map[store.ShardID]store.State{
		mine:  {Config: store.Config{Epoch: 1, Voters: []store.Voter{self}}},
		other: {Config: store.Config{Epoch: 1, Voters: []store.Voter{{Peer: "b", Incarnation: 1}}}},
	}
	g.logs.replica.Shards = replica.NewShards(self, d, 4, saved)
	g.logs.resume(t.Context())
	for id, want := range map[store.ShardID]bool{mine: true, other: false} {
		if _, found, err := d.Value(id, []byte("s")); err != nil || found != want {
			t.Errorf("shard %d: %v, %v", id, found, err)
		}
	}
}
