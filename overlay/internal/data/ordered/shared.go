package ordered

import (
	"bytes"
	"slices"
	"sort"

	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A long value is on disk already when the state machine saves it, as a part of its entry. So its write names that place
// (disk.Write.Within), and the disk keeps the bytes once. The keys and values of the state are the same either way. A value is
// written again if it is not in its entry as it is, such as one of a compressed command, or if the entry was loaded from disk.

// noteValues finds the long values of some events in the entry that has made them. An event's value is the same slice as that
// of the change which saves it.
func (s *storage) noteValues(e raftlog.Entry, events []mvcc.Event) {
	if len(e.Data) < longValue {
		return
	}
	r, from := s.runOf(e.Index), 0
	if r == nil {
		return
	}
	for i := range events {
		value := events[i].KV.Value
		if len(value) < longValue {
			continue
		}
		at := bytes.Index(e.Data[from:], value)
		if at < 0 {
			return // to search for each further one could take long
		}
		from += at
		place := &disk.Place{Key: pieceKey(r.slot, from/pieceBytes), Offset: runHead + from%pieceBytes}
		if r.offsets != nil {
			place.Offset = int(r.offsets[e.Index-r.first]) + from
		}
		if s.places == nil {
			s.places = make(map[*byte]*disk.Place)
		}
		s.places[&value[0]] = place
		from += len(value)
	}
}

// runOf returns the run that has an entry, or nil.
func (s *storage) runOf(index uint64) *run {
	i := sort.Search(len(s.runs), func(i int) bool { return s.runs[i].last >= index })
	if i == len(s.runs) || s.runs[i].first > index {
		return nil
	}
	return &s.runs[i]
}

// appendState appends the writes of all unsaved changes of the state.
func (s *storage) appendState(writes []disk.Write, lists ...[]mvcc.Change) []disk.Write {
	for _, changes := range lists {
		writes = slices.Grow(writes, len(changes))
		for _, c := range changes {
			w := stateWrite(s.gen, c)
			if len(c.Value) >= longValue {
				w.Within = s.places[&c.Value[0]]
			}
			writes = append(writes, w)
		}
	}
	s.places = nil
	return writes
}
