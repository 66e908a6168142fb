package disk

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/store"
)

// askCAS has a register answer a request.
func (h *home) askCAS(s *Store, q store.CASRequest) (store.CASReply, error) {
	h.t.Helper()
	ticket, err := s.QueueCAS(store.Shard(store.Route(q.Namespace, q.Key), testShards), &q)
	if err != nil {
		h.t.Fatal(err)
	}
	return ticket.Wait(h.t.Context())
}

// ballot returns one of few, so that they meet.
func ballot(r *rapid.T) store.CASBallot {
	return store.CASBallot{
		Epoch:  uint64(rapid.IntRange(1, 2).Draw(r, "epoch")),
		Ballot: store.Ballot{Counter: uint64(rapid.IntRange(1, 3).Draw(r, "counter")), Proposer: uint64(rapid.IntRange(1, 2).Draw(r, "proposer"))},
	}
}

// stateOf is the only state that is proposed at a ballot.
func stateOf(b store.CASBallot) store.CASState {
	return store.CASState{Version: b.Counter, Dot: store.Dot{Actor: b.Proposer, Counter: b.Epoch<<8 | b.Counter}, Value: []byte{byte(b.Epoch), byte(b.Counter)}}
}

// Whatever is asked of registers, merged into them, closed and crashed, they answer as
// registers in a map would, and what they accepted are records like others.
func TestCASTwin(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("opens and closes for seconds")
	}
	eachEngine(t, func(t *testing.T, h *home) {
		n := 0
		rapid.Check(seeded.Rapid(t), func(r *rapid.T) {
			if n++; n > tier.Size(1, 3) && h.o.Engine != Memory {
				return
			}
			h := &home{t: t, dir: t.TempDir(), o: h.o}
			h.o.Memory = NewMemoryDisk()
			s := h.open()
			defer func() { s.Close() }()
			want := make(map[string]*store.Register)
			keys := []string{"a", "b/c", "x/"}
			draw := func(r *rapid.T) (string, *store.Register) {
				key := rapid.SampledFrom(keys).Draw(r, "key")
				if want[key] == nil {
					want[key] = new(store.Register)
				}
				return key, want[key]
			}
			ask := func(accept bool) func(*rapid.T) {
				return func(r *rapid.T) {
					key, reg := draw(r)
					q := store.CASRequest{Namespace: store.RegisterNamespace, Key: key, Ballot: ballot(r), Accept: accept}
					if accept {
						q.State = stateOf(q.Ballot)
					}
					wanted, _, _ := reg.Step(&q)
					got, err := h.askCAS(s, q)
					if diff := cmp.Diff(wanted, got, cmpopts.EquateEmpty()); diff != "" || err != nil {
						r.Fatalf("%q at %+v: %v\n%s", key, q.Ballot, err, diff)
					}
				}
			}
			r.Repeat(map[string]func(*rapid.T){
				"prepare": ask(false),
				"accept":  ask(true),
				"merge": func(r *rapid.T) {
					key, reg := draw(r)
					b := ballot(r)
					o := store.Register{Promised: b, Accepted: b, State: stateOf(b)}
					rec := o.Record(key)
					h.apply(s, store.Shard(rec.Position, testShards), rec.AppendTo(nil))
					reg.Merge(o)
				},
				"close": func(*rapid.T) { s.Close(); s = h.open() },
				"crash": func(*rapid.T) { s.Crash(); s = h.open() },
				"": func(r *rapid.T) {
					for key, reg := range want {
						rec, found, err := s.Get(store.Shard(store.Route(store.RegisterNamespace, key), testShards), store.RegisterNamespace, key)
						if err != nil || found == reg.Accepted.IsZero() || found && rec.Version != reg.Accepted.Version() {
							r.Fatalf("record of %q: %+v, %t, %v; want %+v", key, rec, found, err, reg)
						}
					}
				},
			})
		})
	})
}

// A request that carries a second state at one ballot fails and changes nothing, and
// the promises of a shard go with its records.
func TestCASRefusesAndDrops(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		defer s.Close()
		b := store.CASBallot{Epoch: 1, Ballot: store.Ballot{Counter: 2, Proposer: 1}}
		q := store.CASRequest{Namespace: store.RegisterNamespace, Key: "k", Ballot: b, Accept: true, State: stateOf(b)}
		if r, err := h.askCAS(s, q); err != nil || r.Status != store.StatusOK {
			t.Fatalf("accept: %+v, %v", r, err)
		}
		q.State.Dot.Counter++
		if _, err := h.askCAS(s, q); err == nil {
			t.Error("a ballot was accepted with two states")
		}
		prepare := store.CASRequest{Namespace: store.RegisterNamespace, Key: "k", Ballot: b}
		prepare.Ballot.Counter = 9
		if r, err := h.askCAS(s, prepare); err != nil || r.State.Version != 2 {
			t.Fatalf("prepare: %+v, %v", r, err)
		}
		shard := store.Shard(store.Route(q.Namespace, q.Key), testShards)
		if err := s.DropShard(t.Context(), shard); err != nil {
			t.Fatal(err)
		}
		prepare.Ballot.Counter = 1
		if r, err := h.askCAS(s, prepare); err != nil || r.Status != store.StatusOK || r.State.Version != 0 {
			t.Errorf("prepare after the shard was dropped: %+v, %v", r, err)
		}
		if _, err := s.QueueCAS((shard+1)%testShards, &q); err == nil {
			t.Error("a register came to another shard")
		}
	})
}

// A register whose record is damaged answers nothing: it may have accepted what it
// cannot tell any more.
func TestCASDamaged(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		defer s.Close()
		b := store.CASBallot{Epoch: 1, Ballot: store.Ballot{Counter: 1, Proposer: 1}}
		o := store.Register{Promised: b, Accepted: b, State: stateOf(b)}
		rec := o.Record("k")
		encoded := rec.AppendTo(nil)
		shard := store.Shard(rec.Position, testShards)
		encoded[len(encoded)-1] ^= 1
		if err := s.engine.commit([]op{{key: recordKey(shard, rec.Namespace, rec.Key), value: encoded}}); err != nil {
			t.Fatal(err)
		}
		b.Counter = 2
		if _, err := h.askCAS(s, store.CASRequest{Namespace: store.RegisterNamespace, Key: "k", Ballot: b}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a damaged register answered: %v", err)
		}
	})
}

// slowListener has the committer wait.
type slowListener struct{ wait func() }

func (l slowListener) Changed(store.ShardID, store.View) { l.wait() }
func (slowListener) Doubt()                              {}

// A register that answers in the commit that brings its record answers with that one's value, though others have the
// memory of the write by the time that the answer is read.
func TestCASAnswerStays(t *testing.T) {
	begun, queued := make(chan struct{}), make(chan struct{})
	wait := sync.OnceFunc(func() { close(begun); <-queued })
	h := &home{t: t, o: Options{Engine: Memory, Shards: testShards, Listener: slowListener{wait}}}
	s := h.open()
	shard, b := record("first", 1, "value")
	first, err := s.Queue(shard, b)
	if err != nil {
		t.Fatal(err)
	}
	<-begun // what is queued now shares a commit
	at := store.CASBallot{Epoch: 1, Ballot: store.Ballot{Counter: 1, Proposer: 1}}
	held := store.Register{Promised: at, Accepted: at, State: stateOf(at)}
	held.State.Value = bytes.Repeat([]byte("x"), 1000)
	rec := held.Record("k")
	place := store.Shard(rec.Position, testShards)
	merge, err := s.Queue(place, rec.AppendTo(nil))
	if err != nil {
		t.Fatal(err)
	}
	at.Counter++
	ask, err := s.QueueCAS(place, &store.CASRequest{Namespace: store.RegisterNamespace, Key: "k", Ballot: at})
	if close(queued); err != nil {
		t.Fatal(err)
	}
	for _, ticket := range []*Ticket{&first, &merge} {
		if _, err := ticket.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	others := make([]Put, 16)
	for i := range others {
		others[i].Shard, others[i].Record = record("first", 2+i, strings.Repeat("y", 900))
	}
	s.QueueMany(others)
	for i := range others {
		if _, err := others[i].Ticket.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if reply, err := ask.Wait(t.Context()); err != nil || !bytes.Equal(reply.State.Value, held.State.Value) {
		t.Errorf("%v, %v: value %.20q", reply.Status, err, reply.State.Value)
	}
}

// Many registers with long keys, each with the dots of many changes, are accepted at once. The engine takes what the
// committer makes of them.
func TestManyRegistersWithLongKeys(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	ballot := store.CASBallot{Epoch: 1, Ballot: store.Ballot{Counter: 1, Proposer: 7}}
	const registers = 800
	for _, accept := range []bool{false, true} {
		var tickets []CASTicket
		for i := range registers {
			q := &store.CASRequest{Namespace: store.RegisterNamespace, Key: fmt.Sprintf("%0*d", store.MaxKey-len(store.RegisterNamespace)-1, i), Ballot: ballot, Accept: accept}
			if accept {
				q.State = store.CASState{Version: 40, Dot: store.Dot{Actor: 7, Counter: 40}, Past: bytes.Repeat([]byte{1}, store.MaxOwner)}
			}
			if err := q.Check(ballot.Epoch); err != nil {
				t.Fatal(err)
			}
			ticket, err := s.QueueCAS(store.Shard(store.Route(q.Namespace, q.Key), testShards), q)
			if err != nil {
				t.Fatal(err)
			}
			tickets = append(tickets, ticket)
		}
		for i := range tickets {
			if reply, err := tickets[i].Wait(t.Context()); err != nil || reply.Status != store.StatusOK {
				t.Fatalf("register %d: %v, %v", i, reply.Status, err)
			}
		}
	}
	if err := s.Flush(t.Context()); err != nil {
		t.Error(err)
	}
}

// On a full disk a register takes all that a read or a delete asks of it, and refuses to grow.
func TestCASOnFullDisk(t *testing.T) {
	m := NewMemoryDisk()
	m.SetFree(60 << 20)
	h := &home{t: t, o: Options{Engine: Memory, Memory: m, Shards: testShards}}
	s := h.open()
	defer s.Close()
	const proposer, another = 1, 2
	state := func(actor, version uint64, size int) store.CASState {
		return store.CASState{Version: version, Dot: store.Dot{Actor: actor, Counter: version}, Value: make([]byte, size)}
	}
	for i, step := range []struct {
		what  string
		state store.CASState // zero: a prepare
		want  error
	}{
		{"a promise", store.CASState{}, nil},
		{"a first value", state(proposer, 1, 100), ErrFull},
		{"what a read has found elsewhere", state(another, 1, 100), nil},
		{"a value of the same size", state(proposer, 2, 100), nil},
		{"a larger value", state(proposer, 3, 200), ErrFull},
	} {
		b := store.CASBallot{Epoch: 1, Ballot: store.Ballot{Counter: uint64(i + 1), Proposer: proposer}}
		q := store.CASRequest{Namespace: store.RegisterNamespace, Key: "k", Ballot: b, Accept: step.state.Version > 0, State: step.state}
		if r, err := h.askCAS(s, q); !errors.Is(err, step.want) || err == nil && r.Status != store.StatusOK {
			t.Errorf("%s: %+v, %v", step.what, r, err)
		}
	}
}
