package clone

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

var (
	earlier = &p2p.Clone{Addr: "there", First: true}
	later   = &p2p.Clone{Addr: "there"}

	errDown = errors.New("out of reach")
)

// answer is what a peer says when it is asked for a clone.
type answer struct {
	after time.Duration
	clone *p2p.Clone
	err   error
}

// fakes are the neighbours of a Guard, and the other peers a, b and c.
type fakes struct {
	repairtest.Peer
	t     *testing.T
	guard *Guard

	down   []chord.PeerID // refuse records and hints
	silent bool           // no call with a record is answered

	mu      sync.Mutex
	answers map[chord.PeerID]answer
	asked   []chord.PeerID
	taken   []string // "write KEY at PEER", "hint KEY at PEER"
}

// start returns the guard of a peer that shares all shards with a and b.
func start(t *testing.T) (*Guard, *fakes) {
	t.Helper()
	f := &fakes{Peer: repairtest.Open(t), t: t}
	f.Mesh.Halt = f.Mesh.Cancel
	peers := []chord.Peer{f.Self()}
	for _, id := range []chord.PeerID{"a", "b", "c"} {
		peers = append(peers, chord.Peer{ID: id, Incarnation: 1, Weight: 1, Indexes: []uint32{1}})
	}
	f.Mesh.Current.Store(chord.NewView(f.Mesh.Self.Peer, peers))
	c := store.Config{Epoch: 2, Voters: []store.Voter{f.Mesh.Self, {Peer: "a", Incarnation: 1}, {Peer: "b", Incarnation: 1}}}
	for id := range f.Replica.Shards.All() {
		if _, err := f.Replica.Shards.Learn(t.Context(), id, c); err != nil {
			t.Fatal(err)
		}
	}
	f.guard = New(f.Mesh, f.Replica, f, f)
	f.guard.others = f
	return f.guard, f
}

// hold stores a record at this peer, with a version of some time before the peer's start.
func (f *fakes) hold(key string, before time.Duration) store.View {
	f.t.Helper()
	r := store.Record{Namespace: "k", Key: key, Value: []byte("v"), Version: store.Version{Clock: store.ClockAt(f.Mesh.Started.Add(-before)), Writer: 1}}
	r.Position = store.Route(r.Namespace, r.Key)
	v, err := store.OpenRecord(r.AppendTo(nil))
	if err == nil {
		_, err = f.Replica.Disk.Apply(f.t.Context(), store.Shard(r.Position, f.Mesh.Ring.Shards), v.Raw())
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return v
}

// say sets the answers of the other peers, and returns who was asked since the last call.
func (f *fakes) say(answers map[chord.PeerID]answer) (asked []chord.PeerID) {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	asked, f.asked, f.answers = f.asked, nil, answers
	return asked
}

// take has another peer take a record.
func (f *fakes) take(ctx context.Context, how string, at chord.PeerID, record []byte) error {
	v, err := store.OpenRecord(record)
	if err != nil {
		f.t.Error(err)
		return err
	}
	if f.guard.Accepts(v) == nil || f.Mesh.Ctx.Err() != nil {
		f.t.Error("records are handed over while the peer takes writes, or after it has stopped")
	}
	if f.silent {
		<-ctx.Done()
		return ctx.Err()
	}
	if slices.Contains(f.down, at) {
		return errDown
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.taken = append(f.taken, fmt.Sprintf("%s %s at %s", how, v.Key(), string(at)))
	return nil
}

// stopped reports whether the peer has stopped, and checks that Err agrees.
func (f *fakes) stopped() bool {
	f.t.Helper()
	stopped, err := f.Mesh.Ctx.Err() != nil, f.guard.Err()
	if e, ok := errors.AsType[*client.Error](err); ok != stopped || ok && e.Code != client.CodeTwin {
		f.t.Errorf("the peer has stopped: %t, and its error is %v", stopped, err)
	}
	return stopped
}

func (f *fakes) Self() chord.Peer {
	return chord.Peer{ID: f.Mesh.Self.Peer, Incarnation: f.Mesh.Self.Incarnation, Weight: 1, Indexes: []uint32{1}}
}

func (f *fakes) SendHint(ctx context.Context, to chord.PeerID, _ store.ShardID, record []byte) (bool, error) {
	return false, f.take(ctx, "hint", to, record)
}

func (f *fakes) AskWrite(ctx context.Context, to store.Voter, _ store.ShardID, _ replica.CallOptions, record []byte, _ bool) (store.WriteReply, error) {
	return store.WriteReply{Status: store.StatusOK}, f.take(ctx, "write", to.Peer, record)
}

func (f *fakes) FindClone(ctx context.Context, via chord.PeerID) (*p2p.Clone, error) {
	f.mu.Lock()
	a := f.answers[via]
	f.asked = append(f.asked, via)
	f.mu.Unlock()
	select {
	case <-time.After(a.after):
		return a.clone, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestFind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := start(t)
		const patience = time.Minute
		for _, test := range []struct {
			name  string
			a, b  answer
			want  *p2p.Clone
			takes time.Duration
		}{
			{"nobody knows a clone", answer{}, answer{}, nil, 0},
			{"the clone came first", answer{clone: earlier}, answer{after: time.Hour}, earlier, 0},
			{"the clone came later", answer{clone: later}, answer{}, nil, 0},
			{"a slower peer knows it", answer{}, answer{after: askGrace / 2, clone: earlier}, earlier, askGrace / 2},
			{"that peer is too slow", answer{}, answer{after: 2 * askGrace, clone: earlier}, nil, askGrace},
			{"an error tells nothing", answer{err: errDown}, answer{after: 2 * askGrace, clone: earlier}, earlier, 2 * askGrace},
			{"nobody answers", answer{after: time.Hour}, answer{after: time.Hour}, nil, patience},
		} {
			f.say(map[chord.PeerID]answer{"a": test.a, "b": test.b})
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			began := time.Now()
			if got := g.Find(ctx, []chord.PeerID{"a", "b"}); got != test.want || time.Since(began) != test.takes {
				t.Errorf("%s: %+v after %v, want %+v after %v", test.name, got, time.Since(began), test.want, test.takes)
			}
			cancel()
		}
		f.say(nil)
		g.Find(t.Context(), make([]chord.PeerID, 2*maxAsked))
		if asked := f.say(nil); len(asked) != maxAsked {
			t.Errorf("%d peers were asked, want %d", len(asked), maxAsked)
		}
	})
}

// A running peer keeps asking two others, and stops only for a clone that came first.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := start(t)
		all := func(clone *p2p.Clone) map[chord.PeerID]answer {
			return map[chord.PeerID]answer{"a": {clone: clone}, "b": {clone: clone}, "c": {clone: clone}}
		}
		const longestPause = watchEvery * 3 / 2
		g.Start()
		if asked := f.say(all(later)); len(asked) != 2 || asked[0] == asked[1] || slices.Contains(asked, f.Mesh.Self.Peer) {
			t.Errorf("at its start it asks %q", asked)
		}
		time.Sleep(longestPause)
		if asked := f.say(all(earlier)); len(asked) == 0 || f.stopped() {
			t.Fatalf("with a later clone it has asked %q, and its error is %v", asked, g.Err())
		}
		time.Sleep(longestPause)
		synctest.Wait()
		if !f.stopped() {
			t.Error("it runs on beside an earlier clone")
		}
	})
}

// Before it stops, a peer gives others what it may have taken since its start: the other voters, or else a hint.
func TestYield(t *testing.T) {
	for _, test := range []struct {
		name   string
		down   []chord.PeerID
		silent bool
		want   []string
		takes  time.Duration
	}{
		{name: "a majority takes it", want: []string{"write new at a", "write new at b"}},
		{name: "no voter takes it", down: []chord.PeerID{"a", "b"}, want: []string{"hint new at c"}},
		{name: "nobody takes it", down: []chord.PeerID{"a", "b", "c"}},
		{name: "nobody answers", silent: true, takes: yieldTimeout},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, f := start(t)
				f.down, f.silent = test.down, test.silent
				f.hold("old", 2*clockSkew)
				if err := g.Accepts(f.hold("new", clockSkew/2)); err != nil {
					t.Errorf("a peer without a clone refuses a record: %v", err)
				}
				began := time.Now()
				g.Yield(t.Context(), earlier)
				if diff := cmp.Diff(test.want, f.taken); diff != "" {
					t.Errorf("handed over (-want +got):\n%s", diff)
				}
				if took := time.Since(began); !f.stopped() || took != test.takes {
					t.Errorf("its error is %v after %v, want it stopped after %v", g.Err(), took, test.takes)
				}
			})
		})
	}
}

// One other voter of three is no majority, so the record is kept as a hint too.
func TestYieldToMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := start(t)
		f.down = []chord.PeerID{"b", "c"}
		f.hold("new", 0)
		g.Yield(t.Context(), earlier)
		if diff := cmp.Diff([]string{"write new at a", "hint new at a"}, f.taken); diff != "" {
			t.Errorf("handed over (-want +got):\n%s", diff)
		}
	})
}
