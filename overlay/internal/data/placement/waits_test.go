package placement

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Each step of a move names the peers that it waits for, and what they have to do.
func TestWaitsFor(t *testing.T) {
	pl := &Placement{mesh: mesh.New("", time.Now, slog.New(slog.DiscardHandler))}
	old, fresh := store.Voter{Peer: "old"}, store.Voter{Peer: "fresh"}
	pl.mesh.Current.Store(chord.NewView(old.Peer, []chord.Peer{{ID: old.Peer, Name: "ada", Indexes: []uint32{0}}, {ID: fresh.Peer, Name: "bob", Indexes: []uint32{0}}}))
	stable := store.Config{Epoch: 1, Voters: []store.Voter{old}}
	joint := stable.Joint([]store.Voter{old, fresh})
	propose, await := store.Plan{Action: store.Propose, Value: joint}, store.Plan{Action: store.Await, Await: []store.Voter{fresh}}
	for want, c := range map[string]struct {
		config  store.Config
		plan    store.Plan
		told    bool
		prepare error
	}{
		"bob to copy its snapshot (no room)": {config: stable, plan: propose, prepare: errors.New("no room")},
		"ada, bob to answer and agree":       {config: stable, plan: propose},
		"ada, bob to answer":                 {config: joint, plan: store.Plan{Action: store.Propose, Value: joint.Settle()}},
		"bob to store the list":              {config: joint, plan: await},
		"bob to copy it":                     {config: joint, plan: await, told: true},
		"ada, bob to elect a leader":         {config: joint},
		"the remaining peers to recover it":  {config: joint, plan: store.Plan{Action: store.Salvage}},
	} {
		s := &store.Situation{State: store.State{Config: c.config}, Told: func(store.Voter) bool { return c.told }}
		if got := pl.waitsFor(s, c.plan, c.prepare); !strings.HasPrefix(got, want) {
			t.Errorf("it waits for %q, want %q", got, want)
		}
	}
}
