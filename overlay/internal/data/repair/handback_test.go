package repair

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/store"
)

// A peer without a seat hands back what the members lack, however much that is. They keep what is newer, and refuse what
// their horizon covers. A hand-back that goes on where an earlier one was cut off leaves no key out either.
func TestHandBack(t *testing.T) {
	for _, tt := range []struct {
		shared, lacking int
		after           string // where the earlier hand-back was cut off
	}{
		{shared: 100, lacking: 20, after: "99"},
		{shared: 10, lacking: store.MaxPaths + 100},
		{shared: 10, lacking: store.MaxPaths + 100, after: "99"},
	} {
		bubble.Sub(t, fmt.Sprintf("%d keys after %q", tt.lacking, tt.after), func(t *testing.T) {
			peers := newTestPeers(t, 3)
			a, b, away := peers[0], peers[1], peers[2]
			away.put(t, 0, 1) // deleted since, and forgotten
			horizon := nextClock()
			c := store.Config{Epoch: 1 << 24, Voters: []store.Voter{a.mesh.Self}, Next: []store.Voter{a.mesh.Self, b.mesh.Self}, Horizon: horizon, Raised: 1}
			learn(t, c, peers...)
			away.put(t, 1, tt.shared+tt.lacking)
			nextClock()
			a.put(t, 1, tt.shared)
			key := []store.Entry{{Key: store.JoinKey("k", "1")}}
			before, err := a.replica.Server.Versions(0, key)
			if err != nil {
				t.Fatal(err)
			}
			if tt.after != "" {
				for _, p := range []*testPeer{a, b} {
					away.cut[transfer{0, p.mesh.Self, true}] = store.JoinKey("k", tt.after)
				}
			}
			if err := away.HandBack(t.Context(), 0, c); err != nil {
				t.Fatal(err)
			}
			for _, p := range []*testPeer{a, b} {
				if n := p.replica.Disk.Counts(0).Live; n != int64(tt.shared+tt.lacking) {
					t.Errorf("a member has %d keys, want %d", n, tt.shared+tt.lacking)
				}
			}
			if len(away.cut) > 0 {
				t.Errorf("the finished hand-back still counts as cut off: %v", away.cut)
			}
			if after, err := a.replica.Server.Versions(0, key); err != nil || after[0] != before[0] {
				t.Errorf("version %v became %v, %v", before, after, err)
			}
		})
	}
}

// nextClock returns the clock of a version that was made now, once later ones get another.
func nextClock() uint64 {
	now := store.ClockAt(time.Now())
	for store.ClockAt(time.Now()) == now {
		time.Sleep(time.Millisecond)
	}
	return now
}
