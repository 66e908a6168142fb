package watch

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// MaxCursor bounds the text of a cursor, in bytes.
const MaxCursor = 1 << 20

// cursor tells what a watch has read, so that another one can go on from there.
type cursor struct {
	prefix     string // of the records' full keys
	ringShards int    // shards of a bank
	positions  map[store.Voter]*position
	unfollowed map[store.ShardID]time.Time // shards without a voter now, and until when they were followed
	sums       checksums
}

// position is a position in the log of a voter. All changes before it were read, of the shards that are
// followed there.
type position struct {
	run, at uint64    // the run of the voter's log, and the number of a change in it
	when    time.Time // all that had been acknowledged by then is before the position
	shards  wire.ShardSet
}

// move says how far a voter was followed, and in which shards.
type move struct {
	voter       store.Voter
	run, at     uint64
	when        time.Time
	add, remove wire.ShardSet
	sums        checksums // of shards whose changes were all sent
}

// apply moves the cursor.
func (c *cursor) apply(m *move) {
	p := c.positions[m.voter]
	if p == nil {
		p = new(position)
		c.positions[m.voter] = p
	}
	p.run, p.at, p.when = m.run, m.at, m.when
	maps.Copy(c.sums, m.sums)
	for id := range m.remove.All() {
		p.shards.Remove(id)
		c.unfollowed[id] = m.when
	}
	for id := range m.add.All() {
		p.shards.Add(id)
		delete(c.unfollowed, id)
	}
	if p.shards.Empty() {
		delete(c.positions, m.voter)
	}
}

// cursorFormat is the format of cursors that this release writes and reads.
const cursorFormat = 3

// cursorJSON is the format. A cursor is this as JSON, in base64.
type cursorJSON struct {
	Format    int            `json:"f"`
	Prefix    []byte         `json:"p"` // bytes, since it may end within a character
	Shards    int            `json:"n"`
	Positions []positionJSON `json:"v"`
	// Since is until when the shards outside of Positions were followed, in Unix milliseconds. If they
	// never were, it is when the watch began, or 0 if the watch shows all keys.
	Since int64 `json:"t,omitempty"`
	// Sums are the checksums of the shards in Summed.
	Summed []byte `json:"q,omitempty"`
	Sums   []byte `json:"h,omitempty"`
}

// positionJSON is a position in cursorJSON.
type positionJSON struct {
	Peer        []byte `json:"p"`
	Incarnation uint64 `json:"i"`
	Run         uint64 `json:"r"`
	At          uint64 `json:"a"`
	When        int64  `json:"t"` // Unix milliseconds
	Shards      []byte `json:"s"`
}

// String returns the text of the cursor.
func (c *cursor) String() string {
	doc := cursorJSON{Format: cursorFormat, Prefix: []byte(c.prefix), Shards: c.ringShards}
	for v, p := range c.positions {
		if !p.shards.Empty() {
			doc.Positions = append(doc.Positions, positionJSON{
				Peer: []byte(v.Peer), Incarnation: v.Incarnation, Run: p.run, At: p.at, When: p.when.UnixMilli(), Shards: p.shards,
			})
		}
	}
	slices.SortFunc(doc.Positions, func(a, b positionJSON) int { return cmp.Compare(string(a.Peer), string(b.Peer)) })
	// A cursor has one time for all these shards. With the earliest, some changes may show twice, but none
	// is missed.
	for _, until := range c.unfollowed {
		if doc.Since == 0 || until.UnixMilli() < doc.Since {
			doc.Since = until.UnixMilli()
		}
	}
	doc.Summed, doc.Sums = c.sums.encode()
	b, err := json.Marshal(doc)
	if err != nil {
		panic(fmt.Sprintf("overlay: marshal cursor: %v", err)) // it is plain data
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// parseCursor reads the cursor of a spec; one without a text is that of a new watch. Shards that have
// no position were followed until since, which is zero if they never were.
func parseCursor(spec client.WatchSpec, ringShards int) (c cursor, since time.Time, err error) {
	c = cursor{
		prefix: spec.Prefix, ringShards: ringShards, positions: make(map[store.Voter]*position),
		unfollowed: make(map[store.ShardID]time.Time), sums: make(checksums),
	}
	if spec.Cursor == "" {
		return c, since, nil
	}
	bad := func(why string) error {
		return mesh.Usage("watch %q: the cursor %s", replica.TrimRegisterPrefix(spec.Prefix), why)
	}
	if len(spec.Cursor) > MaxCursor {
		return c, since, bad("is too long")
	}
	b, err := base64.RawURLEncoding.DecodeString(spec.Cursor)
	var doc cursorJSON
	if err == nil {
		err = json.Unmarshal(b, &doc)
	}
	switch {
	case err != nil || doc.Format != cursorFormat:
		return c, since, bad("is not one of this release")
	case string(doc.Prefix) != spec.Prefix:
		return c, since, bad(fmt.Sprintf("is of prefix %q", doc.Prefix))
	case doc.Shards != ringShards:
		return c, since, bad("is of another ring")
	}
	var seen wire.ShardSet
	for _, p := range doc.Positions {
		if wire.ShardSet(p.Shards).Empty() {
			continue // each position costs a goroutine
		}
		if len(p.Peer) < 1 || len(p.Peer) > store.MaxPeerID {
			return c, since, bad("names a peer that is none")
		}
		for id := range wire.ShardSet(p.Shards).All() {
			if store.CheckBank(id.Bank(ringShards), ringShards) != nil || seen.Has(id) {
				return c, since, bad("names a shard that is not there, or twice")
			}
			seen.Add(id)
		}
		v := store.Voter{Peer: chord.PeerID(p.Peer), Incarnation: p.Incarnation}
		if c.positions[v] != nil {
			return c, since, bad("names a peer twice")
		}
		c.positions[v] = &position{run: p.Run, at: p.At, when: time.UnixMilli(p.When), shards: p.Shards}
	}
	if doc.Since != 0 {
		since = time.UnixMilli(doc.Since)
	}
	c.sums = decodeChecksums(doc.Summed, doc.Sums)
	return c, since, nil
}
