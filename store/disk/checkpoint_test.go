package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
)

// tabling is an engine that has a table on disk some transactions after each full memtable.
type tabling struct {
	mu       sync.Mutex
	memtable int // bytes; 0: it makes no tables
	filled   int
	version  uint64
	full     uint64 // version at which the last memtable was full
	inTables uint64
	onDisk   uint64
	syncs    int
	has      map[string]uint64 // the version that wrote each key
}

func (e *tabling) apply(ops []op) (uint64, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, o := range ops { // a transaction each, so that tables end within batches
		e.version++
		e.has[o.key] = e.version
		if e.filled += o.size(); e.memtable > 0 && e.filled >= e.memtable {
			e.full, e.filled = e.version, 0
		}
		if e.filled >= e.memtable/4 {
			e.inTables, e.onDisk = e.full, max(e.onDisk, e.full)
		}
	}
	return e.version, nil
}

func (e *tabling) tabled() (uint64, error) { return e.inTables, nil }

func (e *tabling) sync() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.onDisk = e.version
	e.syncs++
	return nil
}

// keeps reports whether a key is on disk.
func (e *tabling) keeps(key string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	version, ok := e.has[key]
	return ok && version <= e.onDisk
}

// The journal forgets only what the engine has on disk. An engine that makes tables is not synced for that, unless the
// journal is short.
func TestCheckpoints(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		memtable int
		journal  int64
		syncs    bool
	}{
		{"tables", memtable, journalSize, false},
		{"no tables", 0, journalSize, true},
		{"short journal", memtable, shortJournal, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			j, missing, last, err := openJournal(t.TempDir(), tt.journal)
			if err != nil {
				t.Fatal(err)
			}
			j.noSync = true
			e := &tabling{memtable: tt.memtable, has: make(map[string]uint64)}
			b, err := newApplier(j, missing, last, e)
			if err != nil {
				t.Fatal(err)
			}
			rng, value := rand.New(rand.NewPCG(1, 0)), make([]byte, 100<<10)
			keys, checked := make(map[uint64]string), uint64(0) // by the numbers of their frames
			for i, written := 0, int64(0); written < 3*tt.journal; i++ {
				o := op{key: fmt.Sprint("/", i), value: value[:rng.IntN(len(value))]}
				if err := b.commit([]op{o}, nil); err != nil {
					t.Fatal(err)
				}
				keys[j.last], written = o.key, written+int64(o.size())
				for ; checked < j.lastDurable; checked++ {
					if key, ok := keys[checked+1]; ok && !e.keeps(key) {
						t.Fatalf("frame %d says that the engine has frame %d on disk, and it has not", j.last, checked+1)
					}
				}
			}
			if err := errors.Join(b.close(), j.close()); err != nil {
				t.Fatal(err)
			}
			if checked == 0 || e.syncs > 0 != tt.syncs {
				t.Errorf("%d of %d frames are forgotten, after %d syncs", checked, j.last, e.syncs)
			}
		})
	}
}

// Many small batches take little memory, and the last one is reached.
func TestCheckpointsAreBounded(t *testing.T) {
	var c checkpoints
	const n = 100_000
	for i := range uint64(n) {
		c.add(i+1, i+1, 100)
	}
	if most := 2*n*100/pointBytes + 2; len(c.between) > most {
		t.Errorf("%d checkpoints, want at most %d", len(c.between), most)
	}
	if c.reach(n / 2); c.durable.number > n/2 || c.durable.number < n/2-pointBytes/100-1 {
		t.Errorf("half is on disk, and the checkpoint is %+v", c.durable)
	}
	if c.reach(n); c.durable.number != n || c.unsynced() != 0 || len(c.between) != 0 {
		t.Errorf("all is on disk, and the checkpoints are %+v", c)
	}
}
