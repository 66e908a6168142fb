package watch

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// watcher returns a watch without goroutines, of a ring with one shard. What a follower would send, the
// test sends.
func watcher(t *testing.T) *Watcher {
	m := mesh.New("a", time.Now, slog.New(slog.DiscardHandler))
	m.Ctx, m.Cancel = context.WithCancel(t.Context())
	m.Ring.Shards = 1
	spec := client.WatchSpec{Prefix: "w/"}
	from, _, err := parseCursor(spec, 1)
	if err != nil {
		t.Fatal(err)
	}
	w := newWatcher(New(m, nil, nil, nil, 0), spec, from)
	w.shards = 1
	return w
}

// Voters that tell of changes without end, while others are silent, do not fill the memory.
func TestFloodedAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watcher(t)
		go func() {
			defer close(w.items)
			for w.send(item{}) { // until the watch ends
			}
		}()
		if err := w.awaitReady(t.Context()); !errors.Is(err, client.ErrQuorum) {
			t.Error(err)
		}
		if len(w.early) != maxEarly {
			t.Errorf("%d events are kept", len(w.early))
		}
	})
}

// A watch that is not read ends by name, with what its buffer has.
func TestStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watcher(t)
		sent := 0
		for w.send(item{event: client.Event{Key: fmt.Sprint(sent)}}) {
			sent++
		}
		close(w.items)
		for i := range sent {
			if e, err := w.Next(t.Context()); err != nil || e.Key != fmt.Sprint(i) {
				t.Fatalf("event %d is %+v, %v", i, e, err)
			}
		}
		if _, err := w.Next(t.Context()); sent != Buffer || !errors.Is(err, client.ErrLagging) {
			t.Errorf("after %d events: %v", sent, err)
		}
	})
}

// The cursor moves behind events only when they have been read, also behind those that came before
// Watch returned.
func TestCursorFollowsReader(t *testing.T) {
	w := watcher(t)
	voter := store.Voter{Peer: "b"}
	at := func() uint64 {
		if p := w.cursor.positions[voter]; p != nil {
			return p.at
		}
		return 0
	}
	w.send(item{move: &move{voter: voter, at: 1, add: wire.ShardSet{1}}})
	w.send(item{event: client.Event{Key: "w/early"}})
	w.send(item{move: &move{voter: voter, at: 2}})
	w.setBegun(0)
	if err := w.awaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.send(item{event: client.Event{Key: "w/late"}})
	w.send(item{move: &move{voter: voter, at: 3}})
	for i, key := range []string{"w/early", "w/late"} {
		if e, err := w.Next(t.Context()); err != nil || e.Key != key {
			t.Errorf("%+v, %v", e, err)
		}
		if at() != uint64(i+1) { // the move behind the event follows with the next one
			t.Errorf("after %s the cursor is at %d", key, at())
		}
	}
	w.send(item{event: client.Event{}})
	if events, err := w.Take(t.Context(), 10); err != nil || len(events) != 1 || at() != 3 {
		t.Errorf("%d events, %v, and the cursor is at %d", len(events), err, at())
	}
}

// A horizon matters to a shard that was followed, from the time on that it was.
func TestMayMissDeletes(t *testing.T) {
	now := time.Now()
	at := func(d time.Duration) uint64 { return store.ClockAt(now.Add(d)) }
	for _, tt := range []struct {
		name    string
		since   time.Time
		horizon uint64
		missed  bool
	}{
		{"never followed", time.Time{}, at(0), false},
		{"no horizon", now, 0, false},
		{"an old horizon", now, at(-10 * time.Minute), false},
		{"just not, with clocks off by the most", now, at(-store.DefaultSkew - time.Second), false},
		{"a horizon within the skew", now, at(-store.DefaultSkew), true},
		{"a horizon raised since", now, at(time.Minute), true},
	} {
		if got := (shard{since: tt.since}).mayMissDeletes(tt.horizon); got != tt.missed {
			t.Errorf("%s: %v", tt.name, got)
		}
	}
}

// A watch that goes on at another voter does not repeat what was written long before it moved.
func TestWasSent(t *testing.T) {
	moved := time.Now()
	for _, tt := range []struct {
		before time.Duration // the move
		since  time.Time     // the shard was followed until then
		want   bool
	}{
		{time.Hour, moved, true},
		{20 * time.Minute, moved, false}, // a voter may have got it late
		{-time.Second, moved, false},
		{time.Hour, time.Time{}, false}, // it was never followed
	} {
		e := store.Entry{Version: store.Version{Clock: store.ClockAt(moved.Add(-tt.before))}}
		if got := (shard{since: tt.since}).wasSent(e, 10*time.Minute); got != tt.want {
			t.Errorf("written %v before, followed until %v: sent %t", tt.before, tt.since, got)
		}
	}
}

// A follower gives back what it follows. Shards that another one follows stay in the cursor.
func TestGiveBack(t *testing.T) {
	w := watcher(t)
	f := newFollower(w, store.Voter{Peer: "b"}, &position{})
	f.shards.Add(0)
	var both wire.ShardSet
	both.Add(0)
	both.Add(1)
	f.giveBack(both)
	if it := <-w.items; it.move == nil || !it.move.remove.Has(0) || it.move.remove.Has(1) {
		t.Errorf("the cursor moves by %+v", it.move)
	}
	if len(w.unassigned) != 1 || !f.shards.Empty() {
		t.Errorf("%+v need a voter, and %v are followed", w.unassigned, f.shards)
	}
}

// Positions without shards, as only somebody else writes them, begin nothing.
func TestCursorOfIdlePeers(t *testing.T) {
	b, err := json.Marshal(cursorJSON{Format: cursorFormat, Shards: 1, Positions: []positionJSON{{Peer: []byte("a")}, {Peer: []byte("b"), Shards: []byte{0}}}})
	if err != nil {
		t.Fatal(err)
	}
	c, _, err := parseCursor(client.WatchSpec{Cursor: base64.RawURLEncoding.EncodeToString(b)}, 1)
	if err != nil || len(c.positions) > 0 {
		t.Errorf("%d positions, %v", len(c.positions), err)
	}
}

// A page that a correct voter does not send ends a scan, which could go on for ever otherwise.
func TestCheckPage(t *testing.T) {
	for _, tt := range []struct {
		keys []string
		ok   bool
	}{
		{nil, true},
		{[]string{"w/b", "w/c"}, true},
		{[]string{"w/a"}, false}, // once more
		{[]string{"w/c", "w/b"}, false},
		{[]string{"x/b"}, false},
	} {
		var page []store.Entry
		for _, key := range tt.keys {
			page = append(page, store.Entry{Key: key})
		}
		if err := checkPage("w/", "w/a", page); (err == nil) != tt.ok || err != nil && !errors.Is(err, store.ErrBadPeer) {
			t.Errorf("%q after w/a: %v", tt.keys, err)
		}
	}
}

func TestChecksumsInCursors(t *testing.T) {
	s := checksums{1: 7, 300: sumMask, 2: 1 << 39}
	if diff := cmp.Diff(s, decodeChecksums(s.encode())); diff != "" {
		t.Errorf("checksums that were read again (-want +got):\n%s", diff)
	}
	if got := decodeChecksums(wire.ShardSet{0xff}, []byte{1, 2, 3, 4, 5, 6}); len(got) != 1 {
		t.Errorf("checksums that were cut short: %v", got)
	}
	many := make(checksums)
	for i := range maxCursorSums + 1 {
		many[store.ShardID(i)] = 1
	}
	if shards, list := many.encode(); len(shards) > 0 || len(list) > 0 {
		t.Error("too many checksums are in a cursor")
	}
	var shards wire.ShardSet
	shards.Add(3)
	shards.Add(9)
	if got := checksumsByShard(shards, []uint64{5, 0}); !maps.Equal(got, checksums{3: 5}) {
		t.Errorf("checksums of a reply: %v", got)
	}
	if got := checksumsByShard(shards, []uint64{5}); got != nil {
		t.Errorf("checksums of other shards: %v", got)
	}
}

// A register is looked at when it expires, unless it has changed since, and no more of them are
// remembered than there is room for.
func TestRegistersSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r registersSeen
		state := func(version uint64) store.CASState { return store.CASState{Version: version} }
		if r.nextExpiry() != nil {
			t.Error("a register expires that nobody has seen")
		}
		for _, x := range []struct {
			version uint64
			news    bool
		}{{1, true}, {1, false}, {2, true}} {
			if got := r.note("a", state(x.version), false); got != x.news {
				t.Errorf("version %d is news: %t", x.version, got)
			}
		}
		for i := range 2 * maxSeen {
			r.note(fmt.Sprint(i), state(1), false)
		}
		if len(r.versions) > maxSeen {
			t.Errorf("%d registers are remembered", len(r.versions))
		}
	})
}

// Registers of a shard without a majority do not hold up the others. They show when it is back, in their order, and until then
// a watch that goes on from the cursor shows them.
func TestRegistersOfLostShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watcher(t)
		w.spec.Registers, w.watches.mesh.Ring.Shards = true, 2
		key := func(shard store.ShardID, i int) string {
			for ; w.shardOf(fmt.Sprint(i)) != shard; i += 10 {
			}
			return fmt.Sprint(i)
		}
		var lost atomic.Bool
		lost.Store(true)
		w.watches.read = func(ctx context.Context, register string) (store.CASState, error) {
			if w.shardOf(register) == 1 && lost.Load() {
				<-ctx.Done()
				return store.CASState{}, ctx.Err()
			}
			return store.CASState{Version: 1}, nil
		}
		before := w.Cursor()
		for i := range 3 {
			w.send(item{event: client.Event{Key: key(1, i)}})
			w.send(item{event: client.Event{Key: key(0, i)}})
			w.send(item{move: &move{voter: store.Voter{Peer: "b"}, at: uint64(i), add: wire.ShardSet{1}}})
		}
		next := func(want string) {
			t.Helper()
			if e, err := w.Next(t.Context()); err != nil || e.Key != want {
				t.Fatalf("%+v, %v; want %s", e, err, want)
			}
		}
		for i := range 3 {
			next(key(0, i))
		}
		if w.Cursor() != before {
			t.Error("the cursor has passed registers that did not show")
		}
		lost.Store(false)
		for i := range 3 {
			next(key(1, i))
		}
		if w.Cursor() == before {
			t.Error("the cursor stands still")
		}
		w.watches.mesh.Cancel()
		w.watches.mesh.Group.Close()
	})
}

// A cursor is of a caller: what is taken is read again from what it says of itself.
func FuzzCursor(f *testing.F) {
	const shards = 256
	first := cursor{prefix: "songs/", ringShards: shards, positions: map[store.Voter]*position{
		{Peer: "ada", Incarnation: 7}: {run: 1, at: 2, when: time.UnixMilli(3), shards: wire.ShardSet{5}},
	}}
	f.Add("songs/", first.String())
	f.Add("", first.String())
	f.Add("\xbc", "")
	f.Add("songs/", "bm9uc2Vuc2U")
	f.Fuzz(func(t *testing.T, prefix, text string) {
		c, since, err := parseCursor(client.WatchSpec{Prefix: prefix, Cursor: text}, shards)
		if err != nil {
			return
		}
		if !since.IsZero() {
			c.unfollowed[0] = since
		}
		again, sinceAgain, err := parseCursor(client.WatchSpec{Prefix: prefix, Cursor: c.String()}, shards)
		if err != nil || len(again.positions) > len(c.positions) || !sinceAgain.Equal(since) {
			t.Fatalf("%d positions since %v came back as %d since %v, %v", len(c.positions), since, len(again.positions), sinceAgain, err)
		}
	})
}
