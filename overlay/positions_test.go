package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// A home keeps its weight and its positions. The later of a changed setting and SetWeight wins, and the log names a setting that lost.
func TestWeightAcrossRestarts(t *testing.T) { virtual(t, testWeightAcrossRestarts) }

func testWeightAcrossRestarts(t *testing.T) {
	home := NewMemory()
	var had []uint32
	for i, c := range []struct {
		positions, setting, set int // set: by SetWeight after the start
		weight, stands          int
		warns                   bool
	}{
		{positions: 4, setting: 150, weight: 150, stands: 6},
		{positions: 9, setting: 150, weight: 150, stands: 6},
		{positions: 4, setting: 300, weight: 300, stands: 12, set: 50},
		{positions: 4, setting: 300, weight: 50, stands: 2, warns: true},
		{positions: 4, weight: 50, stands: 2},
		{positions: 4, setting: 300, weight: 300, stands: 12},
	} {
		var log bytes.Buffer
		n := joinTest(t, nil, Config{Memory: home, Positions: c.positions, Weight: c.setting, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		self := n.ring.Self()
		if c.set != 0 {
			wait.NoError(t, errorOf(n.SetWeight(t.Context(), c.set)))
		}
		asked, _, err := n.replica.Disk.GetMeta("ring/asked")
		if want := []byte{1, 0, 0, byte(c.setting >> 8), byte(c.setting)}; err != nil || !bytes.Equal(asked, want) {
			t.Errorf("start %d has saved %x, want %x: %v", i, asked, want, err)
		}
		wait.NoError(t, n.Close())
		both := min(len(had), len(self.Indexes))
		if int(self.Weight) != c.weight || len(self.Indexes) != c.stands || !slices.Equal(self.Indexes[:both], had[:both]) {
			t.Errorf("start %d: weight %d at %v, after %v", i, self.Weight, self.Indexes, had)
		}
		if strings.Contains(log.String(), "does not count") != c.warns {
			t.Errorf("start %d has logged %s", i, &log)
		}
		had = self.Indexes
	}
}

// TestWeightOfOldHome opens a home that keeps positions and no weight: they are taken for
// those of an ordinary peer.
func TestWeightOfOldHome(t *testing.T) { virtual(t, testWeightOfOldHome) }

func testWeightOfOldHome(t *testing.T) {
	home := t.TempDir()
	n := joinTest(t, nil, Config{Home: home, Positions: 4})
	wait.NoError(t, n.replica.Disk.DropMeta(t.Context(), replica.MetaWeight))
	wait.NoError(t, n.Close())
	again := joinTest(t, nil, Config{Home: home, Weight: 100})
	if p := again.ring.Record.Get(); p.Weight != 100 || len(p.Indexes) != 4 {
		t.Errorf("weight %d and %d positions, want 100 and 4", p.Weight, len(p.Indexes))
	}
}

// A peer that gets more weight takes shards, and no other shard moves. With its old weight it gives the same ones back.
func TestSetWeight(t *testing.T) { virtual(t, testSetWeight) }

func testSetWeight(t *testing.T) {
	nodes, ctx := settledRing(t, 5, Config{Shards: 32, Weight: 25}), t.Context()
	n := nodes[2]
	for i := range 40 {
		wait.NoError(t, errorOf(n.Put(ctx, fmt.Sprint("k", i), []byte("v"))))
	}
	weigh := func(weight, positions int) map[store.ShardID]store.Config {
		t.Helper()
		if w, err := n.SetWeight(ctx, weight); err != nil || w.Weight != weight || w.Positions != positions {
			t.Fatalf("weight %d: %+v, %v", weight, w, err)
		}
		wait.Until(t, "the shards follow", func() error {
			if slices.ContainsFunc(nodes, func(o *Node) bool { return o.mesh.View().Digest() != n.mesh.View().Digest() }) {
				return errors.New("the views differ")
			}
			return resting(nodes...)
		})
		return configsOf(nodes)
	}
	before, heavy, after := weigh(25, 2), weigh(800, 64), weigh(25, 2)
	taken := 0
	for id, c := range before {
		switch {
		case !c.IsVoter(n.mesh.Self) && heavy[id].IsVoter(n.mesh.Self):
			taken++
		case after[id].Epoch != c.Epoch:
			t.Errorf("shard %d has moved from %+v to %+v", id, c, heavy[id])
		}
		if after[id].IsVoter(n.mesh.Self) != c.IsVoter(n.mesh.Self) {
			t.Errorf("shard %d was %+v, and is %+v", id, c, after[id])
		}
	}
	// Two positions may lie so well that the peer has nearly all shards with them.
	if had := len(seatsOf(n, before)); had+taken < 24 {
		t.Errorf("the peer had %d shards, and took %d", had, taken)
	}
	for i := range 40 {
		wait.NoError(t, errorOf(nodes[0].Get(ctx, fmt.Sprint("k", i), WithR(All))))
	}
	for _, weight := range []int{0, -1, 801} {
		if _, err := n.SetWeight(ctx, weight); codeOf(err) != string(client.CodeUsage) || client.AsError(err).Fix == "" {
			t.Errorf("weight %d: %v", weight, err)
		}
	}
}

func TestGuestHasNoWeight(t *testing.T) { virtual(t, testGuestHasNoWeight) }

func testGuestHasNoWeight(t *testing.T) {
	guest := asGuest(t, closedRing(t, 1, nil)[0], "submit", nil)
	wantCode(t, errorOf(guest.Weight(t.Context())), client.CodeRefused)
	wantCode(t, errorOf(guest.SetWeight(t.Context(), 200)), client.CodeRefused)
}
