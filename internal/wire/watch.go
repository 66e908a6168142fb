package wire

import (
	"bytes"
	"errors"
	"iter"
	"math/bits"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// ShardSet is a set of shards. Bit i%8 of byte i/8 stands for shard i.
type ShardSet []byte

// Add adds a shard.
func (s *ShardSet) Add(id store.ShardID) {
	for len(*s) <= int(id)/8 {
		*s = append(*s, 0)
	}
	(*s)[id/8] |= 1 << (id % 8)
}

// Remove removes a shard.
func (s ShardSet) Remove(id store.ShardID) {
	if s.Has(id) {
		s[id/8] &^= 1 << (id % 8)
	}
}

// Has reports whether a shard is in the set.
func (s ShardSet) Has(id store.ShardID) bool {
	return int(id)/8 < len(s) && s[id/8]>>(id%8)&1 != 0
}

// All iterates over the shards of the set, in order.
func (s ShardSet) All() iter.Seq[store.ShardID] {
	return func(yield func(store.ShardID) bool) {
		for i, b := range s {
			for ; b != 0; b &= b - 1 {
				if !yield(store.ShardID(8*i + bits.TrailingZeros8(b))) {
					return
				}
			}
		}
	}
}

// Len returns the number of shards in the set.
func (s ShardSet) Len() (n int) {
	for _, b := range s {
		n += bits.OnesCount8(b)
	}
	return n
}

// Empty reports whether the set has no shard.
func (s ShardSet) Empty() bool {
	for range s.All() {
		return false
	}
	return true
}

// WatchRequest asks a voter for the changes of some shards since a position in the voter's log.
type WatchRequest struct {
	Incarnation uint64 // the incarnation of the voter that is meant
	Run         uint64 // identifies the life of the voter's log; 0: only ask for it
	Position    uint64 // send the changes after this position
	Shards      ShardSet
	Prefix      string        // only keys that begin with it; full keys
	Limit       int           // the most changes in the reply, 1 to store.MaxPage
	Wait        time.Duration // how long to wait if there is no change
	Sums        bool          // the reply is to have Sums
}

// WatchReply answers a WatchRequest.
type WatchReply struct {
	Run      uint64   // identifies the life of the voter's log
	Position uint64   // the position for the next request
	Gap      bool     // the position of the request is of another run, or too old: changes may be missing
	Lost     ShardSet // shards of the request that the voter no longer keeps
	Changes  []Change
	// Abreast says how up to date the voter is. This long before the request it had everything that was
	// acknowledged in the shards of the request. 0 means unknown.
	Abreast time.Duration
	// Registers says that the changes include those of registers, if the prefix is theirs. Peers of earlier
	// releases do not report these.
	Registers bool
	// Sums has a checksum of each shard of the request, taken before the voter looked for changes. If two
	// voters have the same sum they store the same. There are none if the reply does not have all changes.
	Sums []uint64
}

// maxAbreast bounds WatchReply.Abreast: a year, in milliseconds.
const maxAbreast = 365 * 24 * 60 * 60 * 1000

// Change says that a key of a shard has changed to another version.
type Change struct {
	Shard store.ShardID
	Entry store.Entry
}

// AppendWatchRequest appends the encoding of r.
func AppendWatchRequest(b []byte, r *WatchRequest) []byte {
	return appendMessage(b, &pb.WatchRequest{
		Incarnation: r.Incarnation, Run: r.Run, Position: r.Position, Shards: r.Shards, Prefix: r.Prefix,
		Limit: uint32(r.Limit), WaitMs: uint32(r.Wait.Milliseconds()), Sums: r.Sums,
	})
}

// ParseWatchRequest reads a WatchRequest.
func ParseWatchRequest(b []byte) (WatchRequest, error) {
	var m pb.WatchRequest
	if err := m.UnmarshalVTUnsafe(bytes.Clone(b)); err != nil {
		return WatchRequest{}, malformed("watch request", err)
	}
	if m.Limit < 1 || m.Limit > store.MaxPage || len(m.Prefix) > store.MaxKey || len(m.Shards) > store.MaxShards/8 {
		return WatchRequest{}, malformed("watch request", errors.New("a bound is exceeded"))
	}
	return WatchRequest{
		Incarnation: m.Incarnation, Run: m.Run, Position: m.Position, Shards: m.Shards, Prefix: m.Prefix,
		Limit: int(m.Limit), Wait: time.Duration(m.WaitMs) * time.Millisecond, Sums: m.Sums,
	}, nil
}

// AppendWatchReply appends the encoding of r.
func AppendWatchReply(b []byte, r *WatchReply) []byte {
	m := &pb.WatchReply{Run: r.Run, Position: r.Position, Gap: r.Gap, Lost: r.Lost, AbreastMs: uint64(r.Abreast.Milliseconds()), Registers: r.Registers, Sums: r.Sums}
	entries := make([]store.Entry, len(r.Changes))
	for i, c := range r.Changes {
		entries[i] = c.Entry
		m.Shards = append(m.Shards, uint32(c.Shard))
	}
	m.Entries = encodeEntries(entries)
	return appendMessage(b, m)
}

// ParseWatchReply reads a WatchReply.
func ParseWatchReply(b []byte) (WatchReply, error) {
	var m pb.WatchReply
	if err := parseMessage(b, &m, "watch reply"); err != nil {
		return WatchReply{}, err
	}
	if len(m.Shards) != len(m.Entries) || len(m.Entries) > store.MaxPage || len(m.Lost) > store.MaxShards/8 || m.AbreastMs > maxAbreast || len(m.Sums) > store.MaxShards {
		return WatchReply{}, malformed("watch reply", errors.New("a bound is exceeded"))
	}
	r := WatchReply{
		Run: m.Run, Position: m.Position, Gap: m.Gap, Lost: m.Lost, Abreast: time.Duration(m.AbreastMs) * time.Millisecond,
		Registers: m.Registers, Sums: m.Sums,
	}
	for i, e := range decodeEntries(m.Entries) {
		e.Key = strings.Clone(e.Key) // a program that keeps one key must not keep the whole reply in memory
		if m.Shards[i] >= store.MaxShards || len(e.Key) > store.MaxKey || e.Version.IsZero() {
			return WatchReply{}, malformed("watch reply", errors.New("a change of nothing"))
		}
		r.Changes = append(r.Changes, Change{Shard: store.ShardID(m.Shards[i]), Entry: e})
	}
	return r, nil
}
