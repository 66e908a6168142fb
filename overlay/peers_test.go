package overlay

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

func TestPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		tokens := make(chan struct{}, 1)
		var done []time.Duration
		ended := make(chan struct{})
		go func() {
			mesh.Paced(ctx, tokens, func() time.Duration {
				done = append(done, time.Since(begun))
				return 5 * time.Second
			})
			close(ended)
		}()
		for _, at := range []time.Duration{1, 2, 3, 7, 20, 21} {
			time.Sleep(at*time.Second - time.Since(begun))
			mesh.Signal(tokens)
		}
		synctest.Wait()
		cancel() // with a token
		<-ended
		want := []time.Duration{1 * time.Second, 6 * time.Second, 11 * time.Second, 20 * time.Second, 21 * time.Second}
		if diff := cmp.Diff(want, done); diff != "" {
			t.Error(diff)
		}
	})
}

// A peer's lifelines are few, and by way of them everybody wakes everybody.
func TestLifelines(t *testing.T) { virtual(t, testLifelines) }

func testLifelines(t *testing.T) {
	n := joinTest(t, nil, Config{})
	peers := []chord.Peer{{ID: n.mesh.Self.Peer, Incarnation: 1, Seq: 1, Indexes: []uint32{0}}}
	for i := range 19 {
		peers = append(peers, chord.Peer{ID: chord.PeerID(fmt.Sprintf("peer %d", i)), Incarnation: 1, Seq: 1, Indexes: []uint32{0}})
	}
	lifelines := make(map[chord.PeerID][]chord.PeerID)
	for _, p := range peers {
		for _, ns := range n.job.Neighbours(chord.NewView(p.ID, peers)) {
			if ns.Lifeline {
				lifelines[p.ID] = append(lifelines[p.ID], ns.ID)
			}
		}
		if len(lifelines[p.ID]) != 5 { // at distances 1, 2, 4, 8 and 16
			t.Errorf("%d lifelines of 19 neighbours", len(lifelines[p.ID]))
		}
	}
	reached, next := map[chord.PeerID]int{n.mesh.Self.Peer: 0}, []chord.PeerID{n.mesh.Self.Peer}
	for ; len(next) > 0; next = next[1:] {
		for _, id := range lifelines[next[0]] {
			if _, known := reached[id]; !known {
				reached[id] = reached[next[0]] + 1
				next = append(next, id)
			}
		}
	}
	for _, steps := range reached {
		if len(reached) != len(peers) || steps > 5 {
			t.Fatalf("%d of %d reached, one in %d steps", len(reached), len(peers), steps)
		}
	}
}
