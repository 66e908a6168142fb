package placement

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// A peer that was forgotten while the disk was full is on disk when the operator says it again.
func TestForgottenIsSavedLater(t *testing.T) {
	full, saved := errors.New("full"), []byte(nil)
	f, err := loadForgotten(nil, func(_ context.Context, b []byte) error {
		if full == nil {
			saved = b
		}
		return full
	})
	if err != nil {
		t.Fatal(err)
	}
	who := wire.Forgotten{Voters: []store.Voter{{Peer: "p", Incarnation: 1}}}
	if _, err := f.mark(t.Context(), who); !errors.Is(err, full) {
		t.Errorf("while the disk is full: %v", err)
	}
	full = nil
	if changed, err := f.mark(t.Context(), who); err != nil || changed {
		t.Errorf("again: %v, %v", changed, err)
	}
	if f, err = loadForgotten(saved, nil); err != nil || !f.has(who.Voters[0]) {
		t.Errorf("the disk has %q, %v", saved, err)
	}
}

// A voter leaves the list when it has lost its seats, also in shards that are no business of this peer.
func TestForgottenWithoutSeat(t *testing.T) { bubble.Parallel(t, testForgottenWithoutSeat) }

func testForgottenWithoutSeat(t *testing.T) {
	pl, _ := openPlacement(t)
	member := addVoter(t, pl, func() error { return nil })
	gone := store.Voter{Peer: "gone", Incarnation: 1}
	member.state.Config = store.Config{Epoch: 9, Voters: []store.Voter{member.Voter}}
	const id = store.ShardID(3)
	if _, err := pl.replica.Shards.Learn(t.Context(), id, store.Config{Epoch: 7, Voters: []store.Voter{gone, member.Voter}}); err != nil {
		t.Fatal(err)
	}
	setView(pl, member)
	if _, err := pl.Forgotten.mark(t.Context(), wire.Forgotten{Voters: []store.Voter{gone}}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second round knows who has the seats
		pl.GossipForgotten(t.Context(), []chord.PeerID{member.Peer})
	}
	if pl.Forgotten.has(gone) {
		t.Error("the voter stays on the list")
	}
}

// What is on record of forces survives a restart, and is bounded.
func TestForgottenKeepsForces(t *testing.T) {
	var saved []byte
	open := func() *Forgotten {
		t.Helper()
		f, err := loadForgotten(saved, func(_ context.Context, b []byte) error {
			saved = b
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := open()
	voter := func(i int) store.Voter { return store.Voter{Peer: "p", Incarnation: uint64(i)} }
	for i := range keepForces + 10 {
		word := wire.Forgotten{Voters: []store.Voter{voter(i)}, Forces: []wire.Force{{Voter: voter(i), By: "q", At: time.UnixMilli(int64(i))}}}
		for want := range 2 { // the second time it is no news
			changed, err := f.mark(t.Context(), word)
			if err != nil || changed != (want == 0) {
				t.Fatalf("mark: %v, %v", changed, err)
			}
		}
		if f = open(); !f.forced(voter(i)) || !f.has(voter(i)) {
			t.Fatalf("force %d is forgotten by the disk", i)
		}
		if err := f.unmark(t.Context(), word.Voters); err != nil {
			t.Fatal(err)
		}
		if f = open(); f.forced(voter(i)) || f.has(voter(i)) {
			t.Fatalf("force %d has not ended", i)
		}
	}
	list := f.List()
	if len(list.Forces) != keepForces || list.Forces[0].At != time.UnixMilli(10) || len(f.active().Forces) != 0 {
		t.Errorf("%d forces are kept, from %v", len(list.Forces), list.Forces[0].At)
	}

	// One that was forced once, came back, and is forgotten again without force.
	if _, err := f.mark(t.Context(), wire.Forgotten{Voters: []store.Voter{voter(20)}}); err != nil || f.forced(voter(20)) {
		t.Errorf("forced by a former word: %v", err)
	}
}
