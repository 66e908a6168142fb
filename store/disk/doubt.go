package disk

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/store"
)

// Space is one of the kinds of data that a shard has on disk.
type Space byte

// These are the spaces. Each is the letter of its keys in the engine, see keys.go.
const (
	Records  Space = 'r' // by their full keys
	Promises Space = 'p' // of registers, by their full keys
	Values   Space = 'o' // the plain values of a shard with a log, by their keys
)

// Doubt is a range of keys in which the store may have lost changes. A key there may be missing, have an older value, or be
// back after its removal. A doubt stays, also across restarts, until Resolve is called with it.
type Doubt struct {
	Shard    store.ShardID
	Space    Space
	From, To string    // From is in the range, and To is not; an empty To means that the range has no end
	Found    time.Time // when it was found last
}

// DoubtOf returns the doubt about one key.
func DoubtOf(shard store.ShardID, space Space, key string) Doubt {
	return Doubt{Shard: shard, Space: space, From: key, To: key + "\x00"}
}

// Has reports whether a key is in the range.
func (d Doubt) Has(key string) bool { return d.From <= key && (d.To == "" || key < d.To) }

// compareDoubts orders the doubts of one shard.
func compareDoubts(a, b Doubt) int {
	return cmp.Or(cmp.Compare(a.Space, b.Space), strings.Compare(a.From, b.From), strings.Compare(a.To, b.To))
}

// key returns the engine's key of a doubt.
func (d Doubt) key() string {
	b := append(appendShard(nil, doubtSpace, d.Shard), '/', byte(d.Space))
	return string(appendHex(append(appendHex(b, d.From), '-'), d.To))
}

// op returns the change that saves a doubt. The value has its format, 1, and Found in nanoseconds.
func (d Doubt) op() op {
	return op{key: d.key(), value: seal(binary.BigEndian.AppendUint64([]byte{1}, uint64(d.Found.UnixNano())))}
}

// parseDoubt undoes Doubt.op. value is without its checksum.
func parseDoubt(key string, value []byte) (Doubt, error) {
	shard, err := shardOf(doubtSpace, key)
	if err != nil || len(key) < shardHead+2 || len(value) != 9 || value[0] != 1 {
		return Doubt{}, &CorruptError{Key: key, Err: errors.New("no doubt that this release can read")}
	}
	a, b, _ := strings.Cut(key[shardHead+2:], "-")
	from, err := hex.DecodeString(a)
	to, bad := hex.DecodeString(b)
	found := time.Unix(0, int64(binary.BigEndian.Uint64(value[1:])))
	return Doubt{shard, Space(key[shardHead+1]), string(from), string(to), found}, errors.Join(err, bad)
}

// doubts has the doubts of a store in memory.
type doubts struct {
	count atomic.Int64 // most stores have none, and need no lock to see it

	mu      sync.RWMutex
	shards  map[store.ShardID][]Doubt // in the order of compareDoubts
	changed chan struct{}             // nil while nobody waits
}

// add adds d, and returns it. If it is known, its time of finding moves on.
func (a *doubts) add(d Doubt) Doubt {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer a.signal()
	list := a.shards[d.Shard]
	i, known := slices.BinarySearchFunc(list, d, compareDoubts)
	if known {
		if !d.Found.After(list[i].Found) {
			d.Found = list[i].Found.Add(1)
		}
		list[i] = d
		return d
	}
	if a.shards == nil {
		a.shards = make(map[store.ShardID][]Doubt)
	}
	a.shards[d.Shard] = slices.Insert(list, i, d)
	a.count.Add(1)
	return d
}

// find returns the present doubt with the range of d. It removes that if remove is set, unless it was found again since d.
func (a *doubts) find(d Doubt, remove bool) (now Doubt, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := a.shards[d.Shard]
	i, known := slices.BinarySearchFunc(list, d, compareDoubts)
	if !known {
		return Doubt{}, false
	}
	if now = list[i]; !remove || !now.Found.Equal(d.Found) {
		return now, true
	}
	if a.shards[d.Shard] = slices.Delete(list, i, i+1); len(list) == 1 {
		delete(a.shards, d.Shard)
	}
	a.count.Add(-1)
	a.signal()
	return Doubt{}, false
}

// signal wakes those who wait for a change. The caller holds mu.
func (a *doubts) signal() {
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

// first returns the first key that is in doubt, of those that begin with prefix and are not below from.
func (a *doubts) first(shard store.ShardID, space Space, prefix, from string) (key string, found bool) {
	if a.count.Load() == 0 {
		return "", false
	}
	a.mu.RLock()
	defer a.mu.RUnlock()
	from = max(from, prefix)
	for _, d := range a.shards[shard] {
		if d.Space == space && (d.To == "" || from < d.To) {
			key = max(from, d.From)
			return key, strings.HasPrefix(key, prefix)
		}
	}
	return "", false
}

// Doubts returns all doubts, in the order of shards, spaces and keys.
func (s *Store) Doubts() (all []Doubt) {
	s.doubts.mu.RLock()
	defer s.doubts.mu.RUnlock()
	for _, shard := range slices.Sorted(maps.Keys(s.doubts.shards)) {
		all = append(all, s.doubts.shards[shard]...)
	}
	return all
}

// DoubtsOf returns the doubts of one shard.
func (s *Store) DoubtsOf(shard store.ShardID) []Doubt {
	if s.doubts.count.Load() == 0 {
		return nil
	}
	s.doubts.mu.RLock()
	defer s.doubts.mu.RUnlock()
	return slices.Clone(s.doubts.shards[shard])
}

// InDoubt reports whether a key lies in the range of a doubt.
func (s *Store) InDoubt(shard store.ShardID, space Space, key string) bool {
	first, found := s.doubts.first(shard, space, "", key)
	return found && first == key
}

// recordInDoubt is InDoubt for a namespace and a key. It allocates nothing in a store without doubts.
func (s *Store) recordInDoubt(shard store.ShardID, space Space, ns, key string) bool {
	return s.doubts.count.Load() > 0 && s.InDoubt(shard, space, store.JoinKey(ns, key))
}

// DoubtsChanged returns a channel that is closed when a doubt is next added, found again, or resolved.
func (s *Store) DoubtsChanged() <-chan struct{} {
	s.doubts.mu.Lock()
	defer s.doubts.mu.Unlock()
	if s.doubts.changed == nil {
		s.doubts.changed = make(chan struct{})
	}
	return s.doubts.changed
}

// Suspect adds doubts, and returns when they are on disk. They count at once, also if it fails. It sets their times.
func (s *Store) Suspect(ctx context.Context, list ...Doubt) error {
	ops := make([]op, len(list))
	for i, d := range list {
		d.Found = time.Unix(0, time.Now().UnixNano())
		ops[i] = s.doubts.add(d).op()
	}
	return s.saveDoubts(ctx, ops)
}

// Resolve removes doubts as Doubts has returned them, and returns when that is on disk, behind all writes that were queued before.
// A doubt that was found again meanwhile stays.
func (s *Store) Resolve(ctx context.Context, list ...Doubt) error {
	list = slices.DeleteFunc(slices.Clone(list), func(d Doubt) bool {
		now, known := s.doubts.find(d, false)
		return !known || !now.Found.Equal(d.Found)
	})
	var ops, again []op
	for _, d := range list {
		ops = append(ops, op{key: d.key()})
	}
	if err := s.saveDoubts(ctx, ops); err != nil {
		return err
	}
	for _, d := range list {
		if now, stays := s.doubts.find(d, true); stays {
			again = append(again, now.op())
		}
	}
	return s.saveDoubts(ctx, again)
}

// saveDoubts commits changes of doubts.
func (s *Store) saveDoubts(ctx context.Context, ops []op) error {
	for part := range groups(ops) {
		r := newRequest(putBatch, 0, "", nil)
		r.batch, r.must = part, true
		t, err := s.enqueue(r)
		if err == nil {
			_, err = t.Wait(ctx)
		}
		if err != nil {
			return fmt.Errorf("save doubts: %w", err)
		}
	}
	return nil
}

// groups yields ops in parts that fit well into one commit each.
func groups(ops []op) func(yield func([]op) bool) {
	return func(yield func([]op) bool) {
		for len(ops) > 0 {
			n := 1
			for size := ops[0].size(); n < min(len(ops), maxGroupOps/2) && size+ops[n].size() <= maxGroupBytes/2; n++ {
				size += ops[n].size()
			}
			if !yield(ops[:n:n]) {
				return
			}
			ops = ops[n:]
		}
	}
}

// loadDoubts reads the doubts while the store is opened.
func (s *Store) loadDoubts() error {
	return s.eachSealed(doubtSpace, func(key string, value []byte) error {
		d, err := parseDoubt(key, value)
		if _, known := s.doubts.find(d, false); err == nil && !known { // the mending has added its own
			s.doubts.add(d)
		}
		return err
	})
}
