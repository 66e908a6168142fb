package ordered

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// salvaged is what a damaged replica has left. It never changes.
type salvaged struct {
	raftlog.Saved      // with the entries that are intact
	sure          bool // the head is the newest one
	gen           byte
	located       bool   // gen is the generation of a complete state, which may have holes
	applied       uint64 // of that state; 0 if it is unknown
}

// isWhole reports whether a log has all entries that its head names.
func isWhole(s raftlog.Saved) bool {
	return s.Head.StartIndex+uint64(len(s.Entries)) == max(s.Head.Last, s.Head.StartIndex)
}

// salvage reads what is left of a closed log. No write of the log may be in flight.
func (s *storage) salvage(ctx context.Context, self store.Voter, c store.Config) (*salvaged, error) {
	if err := s.widenDoubts(ctx); err != nil {
		return nil, err
	}
	out, own := &salvaged{}, storage{disk: s.disk, shard: s.shard}
	_, err := own.readHead(headKey, &out.Head)
	if out.sure, out.located = err == nil, err == nil; isDamage(err) {
		err = own.salvageHead(ctx, self, c, out)
	}
	if err != nil {
		return nil, err
	}
	if out.gen = own.gen; out.located {
		if out.applied, err = mvcc.PeekApplied(machineStorage{s.disk, s.shard, out.gen}); err != nil && !isUnreadable(err) {
			return nil, err
		}
	}
	out.Entries, err = own.salvageEntries(out.Head, out.sure)
	return out, err
}

// isUnreadable reports whether an error says that a state cannot be read, however often that is tried.
func isUnreadable(err error) bool { return isDamage(err) || errors.Is(err, mvcc.ErrNewer) }

// widenDoubts finishes a large write that a crash has interrupted. If damage hides whether there was one, or what it held, any key
// may be half written, and so all are in doubt.
func (s *storage) widenDoubts(ctx context.Context) error {
	if _, marked, _ := s.disk.Value(s.shard, []byte(lostKey)); marked { // a mark that is lost shows as missing entries
		if err := errors.Join(s.suspect(ctx, "", keysWith(entryKey)), s.put(ctx, []disk.Write{{Key: []byte(lostKey)}})); err != nil {
			return err
		}
	}
	err := s.redo(ctx)
	if !isDamage(err) {
		return err
	}
	_, marked, _ := s.disk.Value(s.shard, []byte(intentKey))
	torn := marked || len(holesOf(s.doubts()).In(keysWith(partKey))) > 0
	err = s.disk.WalkKeys(s.shard, []byte(partKey), nil, func([]byte) bool { torn = true; return false })
	if err == nil && torn {
		err = s.suspect(ctx, "", allKeys)
	}
	if err != nil {
		return err
	}
	if err := s.drop(ctx, []byte(intentKey)); err != nil {
		return err
	}
	return s.drop(ctx, []byte(partKey))
}

// salvageHead is the part of salvage for a replica that has lost its head. An older head may be left. The generation in use is the
// newest one with a header, since a copy writes that last, and the deletion of a generation begins with it.
func (s *storage) salvageHead(ctx context.Context, self store.Voter, c store.Config, out *salvaged) error {
	err := s.disk.WalkRemains(s.shard, []byte(headKey), nil, func(_, value []byte, _ bool) bool {
		_ = s.decodeHead(value, &out.Head) // a damaged one tells nothing
		return false
	})
	if err == nil && !s.disk.InDoubt(s.shard, disk.Values, headKey) { // a head that is written meanwhile is not sure either
		err = s.suspect(ctx, "", keysWith(headKey))
	}
	if err != nil {
		return err
	}
	if alone := len(c.Voters) == 1 && c.Voters[0] == self; !alone && out.Head.Forces < uint64(c.Forces()) {
		// The data may be from before a forced recovery.
		out.Head = raftlog.Head{Forces: uint64(c.Forces())}
		if err := s.suspect(ctx, "", keysWith(entryKey), keysWith(stateKey)); err != nil {
			return err
		}
		return s.put(ctx, []disk.Write{s.encodeHead(&out.Head)})
	}
	newest := uint64(0)
	return s.eachGeneration(func(gen byte) error {
		applied, err := mvcc.PeekApplied(machineStorage{s.disk, s.shard, gen})
		if err == nil && applied > newest {
			newest, s.gen, out.located = applied, gen, true
		}
		if isUnreadable(err) {
			return nil
		}
		return err
	})
}

// salvageEntries returns the intact entries of the log.
func (s *storage) salvageEntries(h raftlog.Head, sure bool) ([]raftlog.Entry, error) {
	if !sure {
		h.Last = math.MaxUint64
	}
	holes, reader := holesOf(s.doubts()), runReader{start: h.StartIndex}
	var damaged []mvcc.Hole
	err := s.disk.WalkRemains(s.shard, []byte(entryKey), nil, func(key, value []byte, bad bool) bool {
		if bad || len(decodeRun(value)) == 0 {
			damaged = append(damaged, keysWith(string(key)))
		} else if !holes.Has(key) {
			reader.add(key, value)
		}
		return true
	})
	holes = holes.Add(damaged...)
	runs := reader.sorted()
	for i := range runs {
		// A lost run may have replaced the end of the one before it, unless no term has begun between them.
		r, later := &runs[i], uint64(0)
		if i+1 < len(runs) {
			later = runs[i+1].entries[0].Term
		} else if sure {
			later = h.Term
		}
		if holes.Has(pieceKey((r.slot+1)%slots, 0)) && later != r.entries[0].Term {
			r.endBefore(r.first + 1)
		}
	}
	return entriesOf(runs, &h), err
}

// rewrite replaces the head and the entries on disk, and ends all doubts beside those about the state. No write of the log may be in
// flight. The damaged values leave the disk.
func (s *storage) rewrite(ctx context.Context, saved raftlog.Saved) error {
	doubts := s.doubts()
	for _, prefix := range []string{intentKey, partKey} { // a large write needs them
		if err := s.drop(ctx, []byte(prefix)); err != nil {
			return err
		}
	}
	var writes []disk.Write
	err := s.disk.WalkRemains(s.shard, nil, nil, func(key, _ []byte, damaged bool) bool {
		if string(key) >= stateKey {
			return false
		}
		if damaged || key[0] == entryKey[0] || string(key) == lostKey || s.disk.InDoubt(s.shard, disk.Values, string(key)) {
			writes = append(writes, disk.Write{Key: slices.Clone(key)})
		}
		return true
	})
	if err != nil {
		return err
	}
	s.runs, s.places = nil, nil
	if err := s.write(ctx, append(s.appendEntries(writes, saved.Entries), s.encodeHead(&saved.Head))); err != nil {
		return err
	}
	return s.trust(ctx, doubts, mvcc.Hole{To: stateKey}, mvcc.Hole{From: keysWith(stateKey).To, To: mvcc.EndOfKeys})
}
