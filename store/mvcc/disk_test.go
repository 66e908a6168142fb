package mvcc

import (
	"bytes"
	"errors"
	"testing"
)

// disk is a Storage in memory.
type disk struct {
	table  table
	inside bool // Walk

	gets, walks, items int // what was read
	fails              int // the read after so many fails; 0: none
}

// read returns an error if this read fails.
func (d *disk) read() error {
	if d.inside {
		panic("storage read from within Walk")
	}
	if d.fails > 0 {
		if d.fails--; d.fails == 0 {
			return errBroken
		}
	}
	return nil
}

var errBroken = errors.New("the disk fails")

func (d *disk) Get(key []byte) ([]byte, bool, error) {
	if err := d.read(); err != nil {
		return nil, false, err
	}
	d.gets++
	value, _ := d.table.get(key)
	return value, value != nil, nil
}

func (d *disk) Walk(prefix, from []byte, fn func(key, value []byte) bool) error {
	if err := d.read(); err != nil {
		return err
	}
	d.walks++
	d.inside = true
	defer func() { d.inside = false }()
	block, at := d.table.seek(from)
	var key, value []byte // used again for each, as a database may do
	c := cursor{&d.table, block, at}
	for ; ; c.at++ {
		it := c.item()
		if it == nil || !bytes.HasPrefix(it.key, prefix) {
			return nil
		}
		d.items++
		key, value = append(key[:0], it.key...), append(value[:0], it.value...)
		if it.value != nil && !fn(key, value) {
			return nil
		}
	}
}

func (d *disk) write(b Batch) {
	for _, c := range b.Changes {
		d.table.put(c.Key, c.Value)
	}
}

// bench is a machine with its log, at which tests work.
type bench struct {
	testing.TB
	disk *disk
	m    *Machine
	log  [][]byte // entry i has index i+1
	real bool     // the machine has the real bounds, not small ones

	// The settings that open gives a machine.
	lean   bool
	blocks int // the size of a full block; 0: it does not call UseBlocks
	cache  int
}

func newBench(t testing.TB) *bench {
	b := &bench{TB: t, disk: &disk{}}
	b.open()
	return b
}

func newRealBench(t testing.TB) *bench {
	b := &bench{TB: t, disk: &disk{}, real: true}
	b.open()
	return b
}

// open opens the machine as it was saved, and applies the log since.
func (b *bench) open() {
	b.Helper()
	m, err := Open(b.disk)
	if err != nil {
		b.Fatal(err)
	}
	if !b.real {
		m.maxCount, m.manyDeleted, m.deletedPerKey, m.reviewKeys, m.maxSparse = 4, 1, 0, 6, 2000
		m.cacheAfter = 2
	}
	if m.SetCacheLimit(b.cache); b.blocks > 0 {
		m.UseBlocks()
		m.blockBytes = b.blocks
	}
	if b.lean {
		m.Lean()
	}
	b.m = m
	for i := m.Applied(); i < uint64(len(b.log)); i++ {
		if _, err := m.Apply(i+1, 1, b.log[i]); err != nil {
			b.Fatal(err)
		}
	}
}

// save has the disk take all changes.
func (b *bench) save() {
	batch := b.m.Unsaved()
	b.disk.write(batch)
	b.m.Saved(batch)
}

func (b *bench) do(c Command) Result {
	b.Helper()
	if c.Namespace == "" && c.Marker == 0 && c.Jump == 0 {
		c.Namespace = "ns"
	}
	b.log = append(b.log, c.AppendTo(nil))
	res, err := b.m.Apply(uint64(len(b.log)), 1, b.log[len(b.log)-1])
	if err != nil {
		b.Fatal(err)
	}
	return res
}

// txn carries out operations, which have to succeed.
func (b *bench) txn(ops ...Op) Result {
	b.Helper()
	res := b.do(Command{Txn: &Txn{Then: ops}})
	if res.Err != nil {
		b.Fatal(res.Err)
	}
	return res
}

func put(key, value string) Op { return Op{Put: &Put{Key: []byte(key), Value: []byte(value)}} }

func del(key, end string) Op { return Op{Delete: &Delete{Key: []byte(key), End: []byte(end)}} }

func (b *bench) get(r Range) RangeResult {
	b.Helper()
	res, err := b.m.Range("ns", r)
	if err != nil {
		b.Fatal(err)
	}
	return res
}
