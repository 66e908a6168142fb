package overlay

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

var listShards = flag.Int("list.shards", 64, "the shards of the ring in TestCostFollowsPeers")

// Lists, watches and backups take a number of round trips that does not depend on the number of shards.
func TestCostFollowsPeers(t *testing.T) { virtual(t, testCostFollowsPeers) }

func testCostFollowsPeers(t *testing.T) {
	const trip = 100 * time.Millisecond
	// The sites move apart once the shards have settled, which is quicker.
	s := ringOnSites(t, memnet.Line{}, func(cfg *Config) { cfg.Shards = *listShards }, 2, 2, 1)
	wait.Until(t, "each shard has a voter on each site", func() error {
		for id := range s.all[0].replica.Shards.All() {
			zones := make(map[string]bool)
			for _, v := range newestConfig(s.all, id).Voters {
				zones[s.all[0].mesh.ZoneOf(v.Peer)] = true
			}
			if len(zones) < 3 {
				return fmt.Errorf("shard %d is in %d zones", id, len(zones))
			}
		}
		return alike(s.all, 3)
	})
	n, ctx := s.at[1][1], t.Context()
	want, kinds := []string{"few/1", "few/2", "few/3"}, make(map[string]string)
	for _, key := range want {
		mustPut(t, n, key, "v", WithW(All))
		kinds[key] = client.EventPut
	}
	for _, from := range s.all {
		for _, to := range from.mesh.Others() {
			_, err := from.mesh.RoundTrip(ctx, to, giveUp) // so that no call has to connect first
			wait.NoError(t, err)
		}
	}
	for _, pair := range [][2]int{{0, 1}, {0, 2}, {1, 2}} {
		s.Link(pair[0], pair[1], memnet.Line{Delay: trip / 2})
	}
	takes := func(what string, most float64, do func()) {
		t.Helper()
		began := time.Now()
		do()
		trips := float64(time.Since(began)) / float64(trip)
		if t.Logf("%s: %.1f round trips", what, trips); trips > most {
			t.Errorf("%s: more than %.1f round trips", what, most)
		}
	}
	list := func() {
		if got, err := n.List(ctx, "few/", "", 0); err != nil || !slices.Equal(got, want) {
			t.Errorf("listed %q, %v", got, err)
		}
	}
	forget := func() { // as a peer that has just started does not know the shards in which it never had a seat
		for id := range n.replica.Shards.All() {
			_, err := n.replica.Shards.Update(ctx, id, func(st *store.State) (bool, error) {
				if st.Config.IsMember(n.mesh.Self) {
					return false, nil
				}
				*st = store.State{}
				return true, nil
			})
			wait.NoError(t, err)
		}
	}
	takes("list", 2.5, list)
	takes("watch of the keys that are there", 20, func() {
		w, err := n.Watch(ctx, client.WatchSpec{Prefix: "few/", Existing: true})
		wait.NoError(t, err)
		gather(t, w, kinds)
		wait.NoError(t, w.Close())
	})
	takes("backup", 40, func() {
		if _, sum := backUp(t, n, client.BackupOptions{}); sum.Keys != int64(len(want)) {
			t.Errorf("%d keys in the backup", sum.Keys)
		}
	})
	forget()
	takes("first list", 2.5, list)
	s.cutOff(s.at[0]...)
	takes("list while a site is silent", 2.5, list)
	forget()
	takes("first list while a site is silent", 2.5, list)

	s.Cut(2, hostOf(s.at[2][0]))
	if keys, err := n.List(ctx, "few/", "", 0); !errors.Is(err, ErrQuorum) {
		t.Errorf("without two sites: %q, %v", keys, err)
	}
	s.Heal()
}
