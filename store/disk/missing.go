package disk

import (
	"maps"
	"slices"

	"github.com/chorus-net/chorus/store"
)

// missing is what the pointers of one value log name beyond the ends of its files.
type missing struct {
	shards map[store.ShardID]bool
	files  map[string]bool
	values int
}

// checkPointer notes the pointer at a key if its segment is gone or too short. It is called while the value log is opened.
func (e *splitEngine) checkPointer(key []byte, p pointer) {
	if p.end() <= e.valueLog.segment(p.segment).fileSize {
		return
	}
	shard, err := shardOf(e.space, string(key))
	if err != nil {
		return // a scan reports such a key
	}
	m := &e.missing
	if m.values == 0 {
		m.shards, m.files = make(map[store.ShardID]bool), make(map[string]bool)
	}
	m.shards[shard], m.files[e.valueLog.name(p.segment)] = true, true
	m.values++
}

// noteMissing logs what the value logs lack, and keeps it for Missing. It is called while the store is opened.
func (s *Store) noteMissing() {
	for e, ok := s.engine.(*splitEngine); ok; e, ok = e.engine.(*splitEngine) {
		m := e.missing
		if m.values == 0 {
			continue
		}
		s.opts.Logger.Warn("data is damaged: files are missing or cut short", "files", len(m.files),
			"first", slices.Min(slices.Collect(maps.Keys(m.files))), "values", m.values, "shards", len(m.shards))
		if shards := slices.Sorted(maps.Keys(m.shards)); e.plain {
			s.missingValues = shards
		} else {
			s.missingRecords = shards
		}
	}
}

// Missing returns the shards that had records, and those that had plain values, in files that were gone or cut short when the
// store was opened. Reading these returns ErrCorrupt until they are replaced.
func (s *Store) Missing() (records, values []store.ShardID) {
	return slices.Clone(s.missingRecords), slices.Clone(s.missingValues)
}
