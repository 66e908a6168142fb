package placement

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

func TestChoose(t *testing.T) {
	for _, c := range []struct {
		excess int64
		full   bool
		want   string
	}{
		{excess: -5, want: "[7] "},
		{excess: 7, want: "[7] "},
		{excess: 15, want: "[7 10] "},
		{excess: 30, want: "[7 40] "},
		{excess: 50, want: "[7 40 10] "},
		{excess: 99, want: "[7 40 20 10] bound"},
		{excess: 99, full: true, want: "[7 40 20 10 0] bound"},
	} {
		seats := []seat{{bytes: 10}, {bytes: 0}, {bytes: 90, why: "bound"}, {bytes: 40}, {bytes: 7, crowded: true}, {bytes: 20}}
		chosen, stuck := choose(seats, c.excess, c.full, func(seat) bool { return false })
		var sizes []int64
		for _, s := range chosen {
			sizes = append(sizes, s.bytes)
		}
		if got := fmt.Sprint(sizes, " ", stuck); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// A peer promises its room once, and has it again when the shard does not come.
func TestReservations(t *testing.T) {
	pl, _ := openPlacement(t)
	pl.replica.Policy.Quota = 1000
	elsewhere := store.Config{Epoch: 9, Voters: []store.Voter{{Peer: "a", Incarnation: 1}}}
	for id := range store.ShardID(2) {
		if _, err := pl.replica.Shards.Learn(t.Context(), id, elsewhere); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	for i, c := range []struct {
		shard store.ShardID
		bytes int64
		after time.Duration
		want  store.Fit
	}{
		{0, 1001, 0, store.TooSmall},
		{0, 700, 0, store.Tight},
		{0, 600, 0, store.Fits},
		{0, 600, 0, store.Fits},
		{1, 600, 0, store.Tight},
		{1, 600, 2 * reserveFor, store.Fits},
	} {
		req := wire.FitRequest{Reserve: true, Shards: []wire.ShardSize{{Shard: c.shard, Bytes: c.bytes}}}
		if got := pl.answerFit(req, began.Add(c.after)).Shards[0].Fit; got != c.want {
			t.Errorf("request %d: %d, want %d", i, got, c.want)
		}
	}
}

// A new voter that has refused records says that the shard does not fit, also to a leader that takes it for empty.
func TestCopyRunsOutOfRoom(t *testing.T) {
	pl, _ := openPlacement(t)
	pl.replica.Policy.Quota = 1000
	joint := store.Config{Epoch: 9, Voters: []store.Voter{{Peer: "a", Incarnation: 1}}, Next: []store.Voter{pl.mesh.Self}}
	if _, err := pl.replica.Shards.Learn(t.Context(), 0, joint); err != nil {
		t.Fatal(err)
	}
	for _, want := range []store.Fit{store.Fits, store.TooSmall} {
		if got := pl.answerFit(wire.FitRequest{Shards: []wire.ShardSize{{}}}, time.Now()).Shards[0].Fit; got != want {
			t.Errorf("%d, want %d", got, want)
		}
		pl.replica.Shortage.Note(disk.ErrQuota)
	}
	if pl.replica.Policy.Quota = 0; pl.refuses(pl.space()) {
		t.Error("a peer with room takes a refusal for its own")
	}
}

// The space of dropped shards may show late on the disk. The peer gives no more away meanwhile.
func TestAllowanceWaitsForTheDisk(t *testing.T) {
	pl, _ := openPlacement(t)
	w, now := &roomWatch{pl: pl}, time.Now()
	before, after := space{kept: 900, quota: unbounded, disk: 100}, space{kept: 800, quota: unbounded, disk: 100}
	first := w.allowance(before, now)
	w.gaveAt = now
	if soon, late := w.allowance(after, now.Add(time.Minute)), w.allowance(after, now.Add(2*freeingTime)); first != 800 || soon != 800 || late != 720 {
		t.Errorf("the peer may keep %d, then %d, then %d", first, soon, late)
	}
}

// A peer stays short of room across a restart, unless its quota has grown.
func TestShortAfterRestart(t *testing.T) {
	const under1000 = "\x02\x00\x00\x00\x00\x00\x00\x03\xe8"
	pl, _ := openPlacement(t)
	for _, c := range []struct {
		saved string
		quota int64
		want  string // what is saved afterwards; empty if the peer is not short of room
	}{
		{under1000, 1000, under1000},
		{under1000, 2000, ""},
		{under1000, 0, ""},
		{under1000, 999, under1000[:8] + "\xe7"},
		{"\x01", 1000, under1000},
	} {
		if err := pl.replica.Disk.PutMeta(t.Context(), metaShort, []byte(c.saved)); err != nil {
			t.Fatal(err)
		}
		pl.replica.Policy.Quota = c.quota
		if err := pl.loadShort(); err != nil {
			t.Fatal(err)
		}
		if got, _, err := pl.replica.Disk.GetMeta(metaShort); err != nil || string(got) != c.want || pl.Room().Short != (c.want != "") {
			t.Errorf("%q with a quota of %d: %q, %+v, %v", c.saved, c.quota, got, pl.Room(), err)
		}
	}
}
