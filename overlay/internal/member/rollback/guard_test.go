package rollback

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/store"
)

const every = time.Minute

var errDown = errors.New("out of reach")

// answer is what a peer says when it is asked for the mark.
type answer struct {
	after time.Duration
	value []byte
	err   error
}

// fakes are the records of the ring, and the host of the peer.
type fakes struct {
	repairtest.Peer
	t       *testing.T
	answers map[chord.PeerID]answer // of the peers that are connected
	asked   atomic.Int32
	down    atomic.Bool // the ring has no quorum

	mu      sync.Mutex
	records []store.Record
}

// start returns the guard of a peer that returns to its ring, with a home in a folder.
func start(t *testing.T) (*Guard, *fakes) {
	t.Helper()
	f := &fakes{Peer: repairtest.Open(t), t: t, answers: map[chord.PeerID]answer{}}
	home, err := bootstrap.OpenHome(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { home.Close() })
	f.Mesh.Home, f.Mesh.Returning, f.Mesh.Key = home, true, newKey(t)
	if f.Mesh.Self.Peer, err = p2p.IDOf(f.Mesh.Key); err != nil {
		t.Fatal(err)
	}
	g := New(f.Mesh, f.Replica, f, every)
	g.host = func() host { return f }
	return g, f
}

func newKey(t *testing.T) crypto.PrivKey {
	t.Helper()
	key, err := bootstrap.NewIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// signed returns a mark as it is stored.
func signed(t *testing.T, key crypto.PrivKey, m mark) []byte {
	t.Helper()
	b, err := m.encode(func(domain string, data []byte) ([]byte, error) { return p2p.Sign(key, domain, data) })
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// commit has the disk make so many more commits.
func (f *fakes) commit(count uint64) {
	f.t.Helper()
	for end := f.Replica.Disk.Commits() + count; f.Replica.Disk.Commits() < end; {
		r := store.Record{Namespace: "k", Key: rand.Text(), Version: store.Version{Clock: store.ClockAt(time.Now()), Writer: 1}}
		r.Position = store.Route(r.Namespace, r.Key)
		if _, err := f.Replica.Disk.Apply(f.t.Context(), store.Shard(r.Position, f.Mesh.Ring.Shards), r.AppendTo(nil)); err != nil {
			f.t.Fatal(err)
		}
	}
}

// toldAfter lets time pass, and checks how many marks were written since the start.
func (f *fakes) toldAfter(d time.Duration, want int, when string) {
	f.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.records) != want {
		f.t.Fatalf("%s: %d marks, want %d", when, len(f.records), want)
	}
}

func (f *fakes) Write(_ context.Context, _ string, rec store.Record, _ store.Level) (client.Receipt, error) {
	if f.down.Load() {
		return client.Receipt{}, errDown
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records = append(f.records, rec)
	return client.Receipt{}, nil
}

func (f *fakes) LookUp(_ context.Context, ns, name string, _ store.Level) (client.Record, error) {
	if f.down.Load() {
		return client.Record{}, errDown
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	found, err := client.Record{}, client.ErrNotFound
	for _, r := range f.records {
		if r.Namespace == ns && r.Key == name && r.Expires > time.Now().UnixMilli() {
			found, err = client.Record{Value: r.Value}, nil
		}
	}
	return found, err
}

func (f *fakes) Connected(id chord.PeerID) bool {
	_, ok := f.answers[id]
	return ok
}

func (f *fakes) Call(ctx context.Context, id chord.PeerID, _ rpc.Header, _ []byte) ([]byte, error) {
	f.asked.Add(1)
	a := f.answers[id]
	select {
	case <-time.After(a.after):
		return a.value, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (f *fakes) Sign(domain string, data []byte) ([]byte, error) {
	return p2p.Sign(f.Mesh.Key, domain, data)
}

// A disk is old only if the peer itself has signed a higher number for the same disk.
func TestCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := start(t)
		f.commit(2)
		disk, at := f.Mesh.Self.Incarnation, f.Replica.Disk.Commits()
		own := func(m mark) []byte { return signed(t, f.Mesh.Key, m) }
		ahead, forged := own(mark{disk, at + 1}), signed(t, newKey(t), mark{disk, at + 1})
		for _, test := range []struct {
			name    string
			answers []answer
			want    error
			takes   time.Duration
		}{
			{"the mark is ahead", []answer{{value: ahead}}, ErrOutdated, 0},
			{"the mark is level", []answer{{value: own(mark{disk, at})}}, nil, 0},
			{"the mark is behind", []answer{{value: own(mark{disk, at - 1})}}, nil, 0},
			{"the mark is of another disk", []answer{{value: own(mark{disk + 1, at + 1})}}, nil, 0},
			{"there is no mark", []answer{{}, {after: time.Hour}}, nil, 0},
			{"another peer has signed it", []answer{{value: forged}}, nil, 0},
			{"it is cut short", []answer{{value: ahead[:10]}}, nil, 0},
			{"a forged one comes first", []answer{{value: forged}, {after: time.Second, value: ahead}}, ErrOutdated, time.Second},
			{"an error comes first", []answer{{err: errDown}, {after: time.Second, value: ahead}}, ErrOutdated, time.Second},
			{"nobody answers in time", []answer{{after: time.Hour, value: ahead}}, nil, askTime},
			{"nobody is connected", nil, nil, 0},
		} {
			clear(f.answers)
			for i, a := range test.answers {
				f.answers[chord.PeerID(fmt.Sprint(i))] = a
			}
			began := time.Now()
			if err := g.Check(t.Context(), []chord.PeerID{"0", "1"}); !errors.Is(err, test.want) || time.Since(began) != test.takes {
				t.Errorf("%s: %v after %v, want %v after %v", test.name, err, time.Since(began), test.want, test.takes)
			}
			synctest.Wait()
		}
	})
}

// Few peers are asked, and none by a peer that cannot have an old disk.
func TestWhoIsAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := start(t)
		var ids []chord.PeerID
		for i := range 2 * maxAsked {
			ids = append(ids, chord.PeerID(fmt.Sprint(i)))
			f.answers[ids[i]] = answer{}
		}
		asks := func(who string, want int32) {
			t.Helper()
			err := g.Check(t.Context(), ids)
			synctest.Wait()
			if asked := f.asked.Swap(0); err != nil || asked != want {
				t.Errorf("%s asks %d others, want %d; %v", who, asked, want, err)
			}
		}
		asks("a peer that returns", maxAsked)
		f.Mesh.Returning = false
		asks("a new peer", 0)
		f.Mesh.Returning, f.Mesh.Home = true, nil
		asks("a peer without a home", 0)
	})
}

// A mark is written when there is enough news, again after a failure, and before the last one expires.
func TestTell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := start(t)
		g.every = 24 * time.Hour
		f.commit(leastNews)
		g.Start()
		f.toldAfter(g.every, 1, "after the first commits")
		f.commit(leastNews - 1)
		f.toldAfter(g.every, 1, "after too few commits")
		f.commit(1)
		f.down.Store(true)
		f.toldAfter(g.every, 1, "without a quorum")
		f.down.Store(false)
		f.toldAfter(g.every, 2, "with a quorum again")
		f.toldAfter(keepFor/2-g.every, 2, "while nothing happens")
		f.toldAfter(2*g.every, 3, "after half the life of a mark")
	})
}

// A peer gets the mark that it wrote, and no other peer's.
func TestServeMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := start(t)
		f.commit(leastNews)
		g.Start()
		f.toldAfter(every, 1, "after the first commits")
		self := f.Mesh.Self
		b, err := g.ServeMark(t.Context(), &rpc.Request{From: self.Peer})
		if err != nil {
			t.Fatal(err)
		}
		if m, err := decode(self.Peer, b); err != nil || m != (mark{self.Incarnation, f.Replica.Disk.Commits()}) {
			t.Errorf("its own mark is %+v, %v", m, err)
		}
		if b, err := g.ServeMark(t.Context(), &rpc.Request{From: "other"}); err != nil || len(b) > 0 {
			t.Errorf("a peer without a mark gets %x, %v", b, err)
		}
		f.down.Store(true)
		if _, err := g.ServeMark(t.Context(), &rpc.Request{From: self.Peer}); !errors.Is(err, errDown) {
			t.Errorf("without a quorum: %v", err)
		}
	})
}
