package durable

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// ring is a ring in memory whose peers share a store. The first three are the voters of each shard.
// Each peer has the Jobs of this package; what is around them is faked.
type ring struct {
	peers map[chord.PeerID]*peer
	done  atomic.Int64 // tasks with a lower number end; the others wait

	mu        sync.Mutex
	cut       map[[2]chord.PeerID]bool // peers that do not reach each other
	noQuorum  bool                     // reads and writes fail
	records   map[string][]byte
	registers map[string]store.CASState
}

type peer struct {
	*Jobs
	tasks *scheduler
}

const shards = 4

// newRing starts peers with the IDs "a", "b" and so on. Call it in a synctest bubble.
func newRing(t *testing.T, size int) *ring {
	r := &ring{
		peers: make(map[chord.PeerID]*peer), cut: make(map[[2]chord.PeerID]bool),
		records: make(map[string][]byte), registers: make(map[string]store.CASState),
	}
	var all []chord.Peer
	for i := range size {
		all = append(all, chord.Peer{ID: chord.PeerID('a' + rune(i)), Indexes: []uint32{0}})
	}
	known := make(map[store.ShardID]store.State)
	for i := range shards {
		known[store.ShardID(i)] = store.State{Config: store.Config{Epoch: 1, Voters: []store.Voter{{Peer: "a"}, {Peer: "b"}, {Peer: "c"}}}}
	}
	for _, p := range all {
		m := mesh.New(string(p.ID), time.Now, slog.New(slog.DiscardHandler))
		m.Self.Peer, m.Ring.Shards = p.ID, shards
		m.Ctx, m.Cancel = context.WithCancel(t.Context())
		m.Current.Store(chord.NewView(p.ID, all))
		local := &replica.Local{Shards: replica.NewShards(m.Self, nil, shards, known)}
		at := &peer{Jobs: New(m, local, r), tasks: newScheduler(t, r, p.ID)}
		at.call = func(ctx context.Context, to chord.PeerID, method rpc.Method, payload []byte) ([]byte, error) {
			return r.call(ctx, p.ID, to, method, payload)
		}
		at.tasks.changed, at.tasks.suspects = at.RunsChanged, at.SuspectsChanged
		at.Open(at.tasks)
		r.peers[p.ID] = at
		t.Cleanup(func() { r.kill(p.ID) })
	}
	for _, p := range r.peers {
		p.mesh.Loop(p.checkAll, p.follow) // as Start does, but there is no disk to load from
	}
	return r
}

// kill ends a peer without a word to the others.
func (r *ring) kill(id chord.PeerID) {
	for other := range r.peers {
		r.setCut(id, other, true)
	}
	r.peers[id].mesh.Cancel()
	r.peers[id].mesh.Group.Close()
}

func (r *ring) setCut(a, b chord.PeerID, cut bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cut[[2]chord.PeerID{a, b}], r.cut[[2]chord.PeerID{b, a}] = cut, cut
}

func (r *ring) setQuorum(there bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noQuorum = !there
}

func (r *ring) call(ctx context.Context, from, to chord.PeerID, method rpc.Method, payload []byte) ([]byte, error) {
	r.mu.Lock()
	cut := r.cut[[2]chord.PeerID{from, to}]
	r.mu.Unlock()
	if cut || r.peers[to] == nil {
		return nil, errors.New("out of reach")
	}
	req := &rpc.Request{Payload: payload}
	switch method {
	case wire.MethodOwns:
		return r.peers[to].ServeOwns(ctx, req)
	case wire.MethodHear:
		return r.peers[to].ServeHear(ctx, req)
	default:
		return r.peers[to].ServeState(ctx, req)
	}
}

// Write implements Keys.
func (r *ring) Write(_ context.Context, _ string, rec store.Record, _ store.Level) (client.Receipt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.noQuorum {
		return client.Receipt{}, client.ErrQuorum
	}
	r.records[rec.Key] = rec.Value
	return client.Receipt{}, nil
}

// LookUp implements Keys.
func (r *ring) LookUp(_ context.Context, _, name string, _ store.Level) (client.Record, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	value, found := r.records[name]
	switch {
	case r.noQuorum:
		return client.Record{}, client.ErrQuorum
	case !found:
		return client.Record{}, client.ErrNotFound
	}
	return client.Record{Value: value}, nil
}

// Swap implements Keys. The voters hear of each change, as their disks do.
func (r *ring) CAS(_ context.Context, _, key string, change store.Change) (store.Verdict, store.CASState, error) {
	r.mu.Lock()
	s := r.registers[key]
	if at := s.Expires(); at > 0 && time.Now().UnixMilli() >= at {
		s = store.CASState{Version: s.Version + 1, Dot: store.Dot{Counter: 1 << 63}} // a deletion
		r.registers[key] = s
	}
	switch {
	case r.noQuorum:
		r.mu.Unlock()
		return 0, s, client.ErrQuorum
	case change.Read || change.Expect != s.Version:
		r.mu.Unlock()
		if change.Read {
			return store.Applied, s, nil
		}
		return store.Conflict, s, nil
	}
	s = store.CASState{Version: s.Version + 1, Value: change.Value}
	if change.TTL > 0 {
		s.Dot = expiringAt(time.Now().UnixMilli() + change.TTL)
	}
	r.registers[key] = s
	r.mu.Unlock()
	id, err := compute.ParseID(strings.TrimPrefix(key, Namespace+"/"))
	ledger, bad := compute.DecodeLedger(s.Value)
	if err = errors.Join(err, bad); err != nil {
		return 0, s, err
	}
	for _, voter := range []chord.PeerID{"a", "b", "c"} {
		if p := r.peers[voter]; p != nil && p.mesh.Ctx.Err() == nil {
			p.learn(id, s.Version, ledger)
		}
	}
	return store.Applied, s, nil
}

// expiringAt returns the dot of a value that expires at a time in Unix milliseconds: see store.Dot.
func expiringAt(ms int64) store.Dot { return store.Dot{Counter: 3<<62 | uint64(ms)<<16} }

// HoldersOf implements Keys.
func (r *ring) HoldersOf(_ context.Context, keys [][]byte) [][]chord.PeerID {
	return make([][]chord.PeerID, len(keys))
}

// scheduler has the core of a scheduler, and runs its tasks at once.
type scheduler struct {
	ring     *ring
	changed  func([]compute.ID)
	suspects func()
	stop     context.Context //nolint:containedctx // the test's

	runsLast atomic.Bool // task 2 has begun

	mu   sync.Mutex
	core *compute.Scheduler
	full bool // calls fail
}

func newScheduler(t *testing.T, r *ring, self chord.PeerID) *scheduler {
	core, err := compute.New(compute.Config{Self: self, Slots: 100, Funcs: []string{"count/v1"}}, time.Now(), rand.New(rand.NewPCG(1, 2)))
	if err != nil {
		t.Fatal(err)
	}
	return &scheduler{ring: r, core: core, stop: t.Context()}
}

func (s *scheduler) act(command func(*compute.Scheduler) compute.Output) {
	s.mu.Lock()
	before := s.core.Deadline()
	out := command(s.core)
	due := s.core.Deadline()
	if due.Equal(before) {
		due = time.Time{} // its timer is set
	}
	s.mu.Unlock()
	for _, task := range out.Run {
		go s.run(task)
	}
	s.changed(out.Changed)
	if !due.IsZero() && s.stop.Err() == nil {
		time.AfterFunc(time.Until(due), func() { s.act(func(core *compute.Scheduler) compute.Output { return core.Tick(time.Now()) }) })
	}
	if out.Suspects {
		s.suspects()
	}
}

// run runs a task: its output is its input, once the ring says that the task may end.
func (s *scheduler) run(task compute.Task) {
	var number int64
	if _, err := fmt.Sscan(string(task.Input), &number); err != nil {
		panic(err)
	}
	if number == 2 {
		s.runsLast.Store(true)
	}
	for number >= s.ring.done.Load() {
		if !mesh.Sleep(s.stop, 10*time.Millisecond) {
			return
		}
	}
	r := compute.Result{Task: task.ID, Attempt: task.Attempt, Token: task.Token, Output: task.Input}
	s.act(func(core *compute.Scheduler) compute.Output { return core.Ran(time.Now(), r) })
}

func (s *scheduler) setFull(full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.full = full
}

// Submit implements Scheduler.
func (s *scheduler) Submit(_ context.Context, spec compute.Spec) (id compute.ID, err error) {
	s.act(func(core *compute.Scheduler) (out compute.Output) {
		id, out, err = core.Submit(time.Now(), spec)
		return out
	})
	return id, err
}

// Look implements Scheduler.
func (s *scheduler) Look(_ context.Context, read func(*compute.Scheduler)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.full {
		return errors.New("full")
	}
	read(s.core)
	return nil
}

// Saved implements Scheduler.
func (s *scheduler) Saved(_ context.Context, id compute.ID, version uint64) error {
	s.act(func(core *compute.Scheduler) compute.Output { return core.Saved(time.Now(), id, version) })
	return nil
}

// Drop implements Scheduler.
func (s *scheduler) Drop(_ context.Context, id compute.ID) (err error) {
	s.act(func(core *compute.Scheduler) (out compute.Output) {
		out, err = core.Cancel(time.Now(), id)
		core.Forget(id)
		return out
	})
	return err
}

// submit starts a job of some tasks at a peer.
func (r *ring) submit(t *testing.T, at chord.PeerID, tasks int) compute.ID {
	t.Helper()
	id, err := r.peers[at].Submit(t.Context(), specOf(tasks), false, "")
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func specOf(tasks int) compute.Spec {
	spec := compute.Spec{Code: compute.Code{Func: "count/v1"}, MaxErrors: 1}
	for i := range tasks {
		spec.Inputs = append(spec.Inputs, fmt.Append(nil, i))
	}
	return spec
}

// register returns the register of a job.
func (r *ring) register(id compute.ID) store.CASState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.registers[RegisterKey(id)]
}

// ledger returns what the register of a job says.
func (r *ring) ledger(t *testing.T, id compute.ID) compute.Ledger {
	t.Helper()
	l, err := compute.DecodeLedger(r.register(id).Value)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// wantDone fails the test unless a job has ended in an epoch, with the result of each task.
func (r *ring) wantDone(t *testing.T, id compute.ID, at chord.PeerID, epoch uint64) {
	t.Helper()
	l := r.ledger(t, id)
	if l.State != compute.LedgerDone || l.Epoch != epoch || l.Failed > 0 {
		t.Fatalf("state %d in epoch %d, %d of %d done, %d failed; want the end in epoch %d", l.State, l.Epoch, l.Done(), l.Tasks, l.Failed, epoch)
	}
	seen := make(map[uint32]bool)
	for i := range l.Batches {
		results, err := r.peers[at].Results(t.Context(), id, &l.Batches[i], false)
		if err != nil {
			t.Fatal(err)
		}
		for _, res := range results {
			if seen[res.Index] || string(res.Output) != fmt.Sprint(res.Index) {
				t.Errorf("task %d put out %q; seen before: %t", res.Index, res.Output, seen[res.Index])
			}
			seen[res.Index] = true
		}
	}
	if len(seen) != int(l.Tasks) {
		t.Errorf("%d of %d tasks have results", len(seen), l.Tasks)
	}
}

// inRing runs a test in a ring whose time passes as fast as its peers can work.
func inRing(t *testing.T, size int, test func(t *testing.T, r *ring)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, newRing(t, size)) })
}
