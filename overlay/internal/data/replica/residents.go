package replica

import (
	"bytes"
	"errors"
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// maxResidents bounds the namespaces that residents remembers.
	maxResidents = 64 << 10
	// maxResidentSteps bounds how many records it reads to find them. Each KiB counts like a record.
	maxResidentSteps = 256 << 10
	// maxResidentTime bounds how long it looks for them, as whoever asks for a fence waits 5 seconds.
	maxResidentTime = 2 * time.Second
)

// residents knows which namespaces may have keys in bank 0 of this peer's disk. A fence needs to know that of all
// shards, and would have to search each of them otherwise, which is most of the work of making a namespace.
//
// It remembers each namespace that it has seen, so it may name one whose keys are gone. It never leaves one out that has
// keys. The first fence has it look at the disk. If there is too much to remember, or nobody can know what was written
// since a write has failed, all namespaces may have keys until the peer starts again.
//
// The zero value is ready. Its methods may be called from any goroutine.
type residents struct {
	active atomic.Bool // note has to remember: writers need no lock to see that nobody wants to know

	filling sync.Mutex // one goroutine looks at the disk

	mu     sync.RWMutex
	seed   maphash.Seed
	names  map[uint64]struct{} // the hashes of the namespaces
	filled bool                // names has all that was on disk
	lost   bool                // names is of no use any more
}

// note takes in a record that was written. The caller calls it before it says that the record is on disk.
func (r *residents) note(v store.View) {
	if !r.active.Load() {
		return
	}
	ns := v.Namespace()
	if string(ns) == store.RegisterNamespace || string(ns) == LargeNamespace {
		ns, _, _ = bytes.Cut(v.Key(), []byte("/"))
	}
	if len(ns) > 0 && ns[0] != '_' {
		r.add(ns)
	}
}

// add remembers a namespace.
func (r *residents) add(ns []byte) {
	r.mu.RLock()
	hash := maphash.Bytes(r.seed, ns)
	_, known := r.names[hash]
	known = known || r.lost
	r.mu.RUnlock()
	if known {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lost {
		return
	}
	if len(r.names) >= maxResidents {
		r.lose()
		return
	}
	r.names[hash] = struct{}{}
}

// lose has all namespaces count from here on. The caller holds the lock.
func (r *residents) lose() {
	r.lost, r.names = true, nil
	r.active.Store(false)
}

// doubt takes in that records may be on disk, or appear there later, of which note was not told.
func (r *residents) doubt() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lose()
}

// may reports whether a namespace may have keys in some shard of bank 0.
func (r *residents) may(d *disk.Store, ns string) bool {
	if r == nil || strings.HasPrefix(ns, "_") {
		return true
	}
	if may, known := r.look(ns); known {
		return may
	}
	r.filling.Lock()
	defer r.filling.Unlock()
	if may, known := r.look(ns); known {
		return may
	}
	r.mu.Lock()
	if r.names == nil {
		r.seed, r.names = maphash.MakeSeed(), make(map[uint64]struct{})
		r.active.Store(true) // what is written from here on is noted, and what was written before is on disk
	}
	r.mu.Unlock()
	err := r.fill(d)
	r.mu.Lock()
	switch {
	case errors.Is(err, errManySteps):
		r.lose()
	case err == nil:
		r.filled = true
	}
	r.mu.Unlock()
	may, known := r.look(ns)
	return may || !known
}

// look is may, if that is known.
func (r *residents) look(ns string) (may, known bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.lost {
		return true, true
	}
	if !r.filled {
		return false, false
	}
	_, may = r.names[maphash.String(r.seed, ns)]
	return may, true
}

// errManySteps ends a search that takes too long.
var errManySteps = errors.New("too many records to look for namespaces")

// fill looks for the namespaces on disk. It reads one record of each in each shard, and all that have no namespace.
func (r *residents) fill(d *disk.Store) error {
	steps, began := 0, time.Now()
	for i := range d.Shards() {
		for after, next, more := "", "", true; more; after = next {
			more = false
			err := d.Walk(store.ShardID(i), "", after, func(full string, v store.View, _ error) bool {
				steps += 1 + len(v.Raw())>>10
				space, key := store.SplitKey(full)
				next = ""
				if space == store.RegisterNamespace || space == LargeNamespace {
					next = space + "/"
					space, _ = store.SplitKey(key)
				}
				if space == "" {
					return steps < maxResidentSteps // nothing can be passed over
				}
				if space[0] != '_' {
					r.add([]byte(space))
				}
				next += space + "0" // sorts behind all that begins with the namespace and a slash
				more = true
				return false
			})
			if err != nil {
				return err
			}
			if steps >= maxResidentSteps || time.Since(began) > maxResidentTime {
				return errManySteps
			}
		}
	}
	return nil
}
