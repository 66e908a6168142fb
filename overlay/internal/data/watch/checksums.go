package watch

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

const (
	// sumEvery is how often a voter is asked for its checksums while keys change.
	sumEvery = time.Second
	// sumBytes is how many bytes of a checksum a cursor has. Two states of a shard have the same ones in
	// one of 10^12 cases.
	sumBytes = 5
	// sumMask selects these bytes of a fingerprint.
	sumMask = 1<<(8*sumBytes) - 1
	// maxCursorSums bounds the shards whose checksums are in a cursor.
	maxCursorSums = 4096
)

// checksums tell in which state shards were when all their changes up to then had been sent to the
// reader. If a voter holds a shard in that state, it has nothing new. So when a watch moves to other
// voters, it scans only shards that have changed since. 0 is no checksum.
type checksums map[store.ShardID]uint64

// ChecksumOf returns the checksum of what a voter holds of a shard.
func ChecksumOf(p store.Fingerprint) uint64 { return max(p.Lo&sumMask, 1) }

// checksumsByShard returns the checksums of a reply. They are in the order of the shards that were asked
// about.
func checksumsByShard(shards wire.ShardSet, list []uint64) checksums {
	if len(list) == 0 {
		return nil
	}
	s := make(checksums, len(list))
	for id := range shards.All() {
		if len(list) == 0 {
			return nil // the list does not fit the shards
		}
		if list[0] != 0 {
			s[id] = list[0] & sumMask
		}
		list = list[1:]
	}
	return s
}

// encode returns the shards that have a checksum, and the checksums in their order.
func (s checksums) encode() (shards wire.ShardSet, list []byte) {
	if len(s) > maxCursorSums {
		return nil, nil
	}
	for _, id := range slices.Sorted(maps.Keys(s)) {
		shards.Add(id)
		list = append(list, binary.LittleEndian.AppendUint64(nil, s[id])[:sumBytes]...)
	}
	return shards, list
}

// decodeChecksums reads what encode returned. Shards for which the list is too short have no checksum:
// that costs a scan at the most.
func decodeChecksums(shards wire.ShardSet, list []byte) checksums {
	s := make(checksums)
	for id := range shards.All() {
		if len(list) < sumBytes {
			break
		}
		var b [8]byte
		copy(b[:], list[:sumBytes])
		s[id], list = binary.LittleEndian.Uint64(b[:]), list[sumBytes:]
	}
	return s
}

// whenToSum returns how long the next poll may wait for changes, and whether it is to ask for checksums.
// If keys have changed since the last checksums, new ones are due within sumEvery.
func (f *follower) whenToSum() (wait time.Duration, ask bool) {
	switch since := time.Since(f.summedAt); {
	case !f.changed:
		return pollWait, false
	case since < sumEvery:
		return sumEvery - since, false
	default:
		return 0, true
	}
}

// takeSums takes in the checksums of a reply whose changes were all sent to the reader.
func (f *follower) takeSums(shards wire.ShardSet, r *wire.WatchReply, asked bool) checksums {
	if len(r.Changes) > 0 {
		f.changed = true
	}
	if !asked {
		return nil
	}
	// The voter took the checksums before it read these changes, so they may be newer.
	f.summedAt, f.changed = time.Now(), len(r.Changes) > 0
	s := checksumsByShard(shards, r.Sums)
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	maps.Copy(f.w.sent, s)
	return s
}

// dropSums forgets the checksums of the shards that are followed, so that they are scanned.
func (f *follower) dropSums() {
	shards := f.following()
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	for id := range shards.All() {
		delete(f.w.sent, id)
	}
}

// unchanged returns those of some shards that the voter holds in the state in which they were sent
// last. Changes from here on are in the voter's log, behind the position that is known.
func (f *follower) unchanged(added []shard) wire.ShardSet {
	var ask, same wire.ShardSet
	known := make(checksums)
	f.w.mu.Lock()
	for _, s := range added {
		if sum := f.w.sent[s.id]; s.scan && !s.quiet && sum != 0 {
			known[s.id] = sum
			ask.Add(s.id)
		}
	}
	f.w.mu.Unlock()
	if len(known) == 0 {
		return nil
	}
	r, err := f.ask(f.w.ctx, wire.WatchRequest{Limit: 1, Shards: ask, Sums: true})
	if err != nil {
		return nil // the scan meets the same error
	}
	for id, sum := range checksumsByShard(ask, r.Sums) {
		if sum == known[id] && !r.Lost.Has(id) {
			same.Add(id)
		}
	}
	return same
}
