package ordered

import (
	"encoding/hex"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Only a majority of all voters outvotes a replica, and only hashes of one entry are compared.
func TestHashesAreCounted(t *testing.T) {
	x, y, z := hashAnswer{index: 5, sum: mvcc.Hash{1}}, hashAnswer{index: 5, sum: mvcc.Hash{2}}, hashAnswer{index: 5, sum: mvcc.Hash{3}}
	older, away := hashAnswer{err: &rpc.Error{Code: rpc.CodeUnknownMethod}}, hashAnswer{err: errAway}
	for _, tt := range []struct {
		answers []hashAnswer
		want    string // equal, differing, disputed, left out, and older
	}{
		{[]hashAnswer{x, x, x}, "abc////"},
		{[]hashAnswer{y, x, x}, "bc/a///"},
		{[]hashAnswer{x, y, z}, "//abc//"},
		{[]hashAnswer{x, older, x}, "ac///b/b"},
		{[]hashAnswer{x, older, y}, "//ac/b/b"},
		{[]hashAnswer{{}, older, away}, "///bc/b"},
		{[]hashAnswer{x, x, {index: 6}}, "ab///c/"},
		{[]hashAnswer{x, x, y, away, away}, "//abc/de/"},
		{[]hashAnswer{x, y, x, z, x}, "ace/bd///"},
	} {
		r := round{answers: tt.answers}
		for i := range tt.answers {
			r.voters = append(r.voters, store.Voter{Peer: chord.PeerID(rune('a' + i))})
		}
		r.count()
		var got string
		for _, peers := range [][]chord.PeerID{r.Equal, r.Differ, r.Disputed} {
			for _, p := range peers {
				got += string(p)
			}
			got += "/"
		}
		var old string
		for _, out := range r.LeftOut {
			if got += string(out.Peer); out.Older {
				old += string(out.Peer)
			}
		}
		if got += "/" + old; got != tt.want {
			t.Errorf("%v: %s, want %s", tt.answers, got, tt.want)
		}
	}
}

// A replica that differs answers nothing and stays closed, also after a restart, for as long as it gets no state of the majority.
func TestDifferingReplicaStaysStopped(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	g.put(t, "a", []byte("1"))
	noOp := (&mvcc.Command{Marker: 1}).AppendTo(nil)
	if err := g.expect(string(noOp)); err != nil {
		t.Fatal(err)
	}
	h, verdict := g.hashes.expected[string(noOp)], appendNumbers(nil, int64(differs), 7, 8)
	if g.judge(string(noOp), verdict) == nil {
		t.Error("it takes a verdict on a state that it has not hashed")
	}
	g.propose(noOp, make(chan answer, 1))
	g.until(t, "it has its hash", func() bool { return h.sum != mvcc.Hash{} })
	if err := g.judge(string(noOp), verdict); err != nil {
		t.Fatal(err)
	}
	g.abandon()
	for _, g := range []*group{g, newGroup(g.logs, g.id)} {
		for range 2 { // the first copy fails
			err := g.open(t.Context())
			if !isDamage(err) || g.log != nil || g.leads.Load() {
				t.Fatalf("it runs: %v", err)
			}
			g.fail(err)
			g.unrepaired = false
			g.beginRepair()
			g.until(t, "it has tried to copy", func() bool { return g.unrepaired })
		}
		if g.publishHealth(); wire.ReplicaState(g.health.state.Load()) != wire.ReplicaDiffers {
			t.Errorf("it reports the state %d", g.health.state.Load())
		}
		read := &wire.LogRequest{Op: wire.LogLocal, Body: (&mvcc.Range{Key: []byte("a")}).AppendTo(appendName(nil, "bank"))}
		_, _, _, watchErr := g.changes("bank", 1, 0, followBytes)
		_, _, lockErr := g.before("bank", []byte("door/1"), 1)
		if r := g.answer(t.Context(), read); r.Status != wire.LogElsewhere || !errors.Is(watchErr, errMoved) || !errors.Is(lockErr, errMoved) {
			t.Errorf("a read gets %+v, a watch %v, and a lock %v", r, watchErr, lockErr)
		}
		if g.mayCopyFrom(store.Voter{Incarnation: 8}) || !g.mayCopyFrom(store.Voter{Incarnation: 9}) {
			t.Error("it copies from a replica outside the majority, or from none")
		}
	}
}

func TestVerdictOnDisk(t *testing.T) {
	s, v := newStorage(t), verdict{differs, time.UnixMilli(0x1234), 5, time.Second, 6, []uint64{7}}
	if got, want := hex.EncodeToString(v.encode()), fmt.Sprintf("%016x%016x%016x%016x%016x%016x", 3, 0x1234, 5, 1000, 6, 7); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for size, want := range map[int]verdict{48: v, 39: {}} {
		if err := s.put(t.Context(), []disk.Write{{Key: []byte(verdictKey), Value: v.encode()[:size]}}); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, s.readVerdict(), cmp.AllowUnexported(verdict{})); diff != "" {
			t.Errorf("%d bytes: %s", size, diff)
		}
	}
}
