package ordered

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// The disk keeps the ranges of keys in which it may have lost changes (disk.Doubt), and refuses to read them. This file passes new
// doubts to their groups, and resolves those of ranges that were written anew.

// watchDoubts has each shard with doubts repaired, also if its log is idle. It drops the data of shards that have moved away.
func (lg *Logs) watchDoubts(ctx context.Context) {
	for d := lg.replica.Disk; ; {
		changed := d.DoubtsChanged()
		doubts := slices.DeleteFunc(d.Doubts(), func(d disk.Doubt) bool { return d.Space != disk.Values })
		for _, doubt := range slices.CompactFunc(doubts, func(a, b disk.Doubt) bool { return a.Shard == b.Shard }) {
			if g := lg.group(doubt.Shard); g != nil {
				g.do(g.noteDoubts)
			} else if !doubt.Shard.HasLog(lg.mesh.Ring.Shards) || !lg.replica.Shards.SavedConfig(doubt.Shard).IsMember(lg.mesh.Self) {
				lg.dropUnused(doubt.Shard)
			}
		}
		select {
		case <-changed:
			mesh.Sleep(ctx, queuePause) // the repair of many shards changes the doubts often
		case <-ctx.Done():
			return
		}
	}
}

// allKeys is the range of all keys of a shard.
var allKeys = mvcc.Hole{To: mvcc.EndOfKeys}

// keysWith returns the range of the keys that begin with a prefix.
func keysWith(prefix string) mvcc.Hole {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if end[len(end)-1]++; end[len(end)-1] != 0 {
			return mvcc.Hole{From: prefix, To: string(end)}
		}
	}
	return allKeys
}

// statePrefix returns the prefix of the keys of a generation.
func statePrefix(gen byte) string { return string([]byte{stateKey[0], gen}) }

// doubts returns the shard's doubts about plain values.
func (s *storage) doubts() []disk.Doubt {
	return slices.DeleteFunc(s.disk.DoubtsOf(s.shard), func(d disk.Doubt) bool { return d.Space != disk.Values })
}

// holesOf returns the keys of some doubts.
func holesOf(doubts []disk.Doubt) mvcc.Holes {
	list := make([]mvcc.Hole, len(doubts))
	for i, d := range doubts {
		list[i] = mvcc.Hole{From: d.From, To: cmp.Or(d.To, mvcc.EndOfKeys)}
	}
	return mvcc.Holes{}.Add(list...)
}

// stateHoles returns the holes of one generation, by the keys of the state machine.
func stateHoles(holes mvcc.Holes, gen byte) mvcc.Holes {
	whole := keysWith(statePrefix(gen))
	part := holes.In(whole)
	for i, h := range part {
		if part[i].From, part[i].To = h.From[2:], mvcc.EndOfKeys; h.To != whole.To {
			part[i].To = h.To[2:]
		}
	}
	return mvcc.Holes{}.Add(part...)
}

// suspect adds doubts about the keys of some ranges, behind a prefix.
func (s *storage) suspect(ctx context.Context, prefix string, ranges ...mvcc.Hole) error {
	list := make([]disk.Doubt, len(ranges))
	for i, r := range ranges {
		list[i] = disk.Doubt{Shard: s.shard, Space: disk.Values, From: prefix + r.From, To: prefix + r.To}
	}
	return s.disk.Suspect(ctx, list...)
}

// trust takes ranges out of doubts. The caller got those before it wrote the ranges anew, so later ones stay.
func (s *storage) trust(ctx context.Context, doubts []disk.Doubt, ranges ...mvcc.Hole) error {
	var ended []disk.Doubt
	var rest mvcc.Holes
	for _, d := range doubts {
		before := holesOf([]disk.Doubt{d})
		left := before
		for _, r := range ranges {
			left = left.Without(r)
		}
		if !slices.Equal(left, before) {
			ended, rest = append(ended, d), append(rest, left...)
		}
	}
	if err := s.suspect(ctx, "", rest...); err != nil {
		return err
	}
	return s.disk.Resolve(ctx, ended...)
}

// search reads all values of the shard, and returns the keys of the damaged ones.
func (s *storage) search(ctx context.Context) (mvcc.Holes, error) {
	var found []mvcc.Hole
	for from, more := []byte(nil), true; more; { // in steps, since the disk cannot reopen its engine during a walk
		size := 0
		more = false
		err := s.disk.WalkRemains(s.shard, nil, from, func(key, value []byte, damaged bool) bool {
			if size += len(value) + 256; size > 16<<20 {
				from, more = slices.Clone(key), true
			} else if damaged {
				found = append(found, mvcc.Hole{From: string(key), To: string(key) + "\x00"})
			}
			return !more
		})
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
	}
	return mvcc.Holes{}.Add(found...), nil
}

// stateRemains is a generation of the state for mvcc.Mend.
type stateRemains struct {
	storage *storage
	gen     byte
	write   func([]disk.Write) error
}

// Walk implements mvcc.Remains.
func (r stateRemains) Walk(prefix, from []byte, fn func(key, value []byte, damaged bool) bool) error {
	s := machineStorage{gen: r.gen}
	return r.storage.disk.WalkRemains(r.storage.shard, s.key(prefix), s.key(from), func(key, value []byte, damaged bool) bool {
		return fn(key[2:], value, damaged)
	})
}

// Write implements mvcc.Remains.
func (r stateRemains) Write(changes []mvcc.Change) error {
	writes := make([]disk.Write, len(changes))
	for i, c := range changes {
		writes[i] = stateWrite(r.gen, c)
	}
	return inBatches(writes, r.write)
}

// isDamage reports whether an error means corrupt data on disk.
func isDamage(err error) bool {
	return errors.Is(err, store.ErrCorrupt) || errors.Is(err, mvcc.ErrCorrupt)
}
