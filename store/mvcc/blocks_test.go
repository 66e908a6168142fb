package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func newBlockBench(t testing.TB) *bench {
	b := &bench{TB: t, disk: &disk{}, real: true, lean: true, blocks: blockBytes}
	b.open()
	return b
}

// expand replaces the disk by its translation, as a replica gets it in a copy. All changes must be saved.
func (b *bench) expand() {
	b.Helper()
	x, to := b.m.Expander(), &disk{}
	emit := func(key, value []byte) {
		_, twice := to.table.get(key)
		if twice || (key[0] == atEvent || key[0] == atCurrent) && value[0] >= 0x80 || key[0] == atHeader && value[0] > largeSaved {
			b.Fatalf("the copy has %x at %x; a second time: %t", value, key, twice)
		}
		to.table.put(bytes.Clone(key), bytes.Clone(value))
	}
	var fault error
	err := b.disk.Walk(nil, nil, func(key, value []byte) bool {
		fault = x.Expand(key, value, emit)
		return fault == nil
	})
	if err := firstError(err, fault); err != nil {
		b.Fatal(err)
	}
	large := b.m.Large()
	b.disk = to
	if b.open(); b.m.Large() != large {
		b.Fatal("the copy has other limits")
	}
}

// checkBlocks returns an error if records of the history overlap, or the blocks in memory are not the last ones.
func (m *Machine) checkBlocks() error {
	unsealed := 0
	for _, sp := range m.spaces {
		unsealed += len(sp.open.data)
		var all []place
		err := m.events(sp, place{}, func(e *event) bool { all = append(all, e.at); return true })
		for i := 1; err == nil && i < len(all); i++ {
			if !all[i-1].less(all[i]) {
				err = fmt.Errorf("the events are out of order: %v", all)
			}
			if !all[i].less(sp.collected) { // from here on it may read from memory
				n := 0
				if err = firstError(err, m.events(sp, all[i], func(*event) bool { n++; return true })); err == nil && n != len(all)-i {
					err = fmt.Errorf("%d events from %v on, of %v", n, all[i], all)
				}
				i += len(all) / 2 // a sample keeps this linear
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", sp.name, err)
		}
	}
	if unsealed != m.unsealed {
		return fmt.Errorf("open blocks have %d bytes, and the count is %d", unsealed, m.unsealed)
	}
	return nil
}

// A batch has a few blocks in place of its events, and compaction deletes only these and the long values.
func TestBlocksAreDroppedWhole(t *testing.T) {
	const puts = 1000
	b := newBlockBench(t)
	long := strings.Repeat("z", 2*inlineValue)
	for i := range puts {
		b.txn(put(fmt.Sprint(i%10), fmt.Sprintf("%0100d", i)))
	}
	b.txn(put("long", long))
	last := b.txn(put("long", long+"z")).Revision
	batch := b.m.Unsaved()
	for _, c := range batch.Changes {
		if len(c.Value) > blockBytes+1<<10 {
			t.Errorf("a value has %d bytes", len(c.Value))
		}
	}
	b.disk.write(batch)
	b.m.Saved(batch)
	blocks := b.records(atEvent)
	if blocks > puts/25 {
		t.Errorf("%d records for %d events", blocks, puts)
	}

	b.do(Command{Compact: last})
	b.collectAll()
	batch = b.m.Unsaved()
	deletes := map[byte]int{}
	for _, c := range batch.Changes {
		if c.Value == nil {
			deletes[c.Key[0]]++
		}
	}
	// The last block has the compacted revision and stays, but the value that it replaces goes.
	if len(deletes) != 2 || deletes[atEvent] != blocks-1 || deletes[atValue] != 1 {
		t.Errorf("compaction of %d blocks deletes %v", blocks, deletes)
	}
	b.disk.write(batch)
	b.m.Saved(batch)

	// A version outlives its block, also in a copy.
	b.txn(put("3", "new"))
	for _, when := range []string{"with blocks", "in a copy"} {
		want := fmt.Sprintf("%0100d", puts-7)
		if got := b.get(Range{Key: []byte("3"), Revision: last}); len(got.KVs) != 1 || string(got.KVs[0].Value) != want {
			t.Errorf("%s, the past has %+v", when, got)
		}
		if events, _, err := b.m.History("ns", last+1, 1); err != nil || events[0].Prev == nil || string(events[0].Prev.Value) != want {
			t.Errorf("%s, the history has %+v, %v", when, events, err)
		}
		b.save()
		b.expand()
	}
}

// A state keeps the earlier format until it has a block, and then keeps its blocks whoever opens it.
func TestBlocksHaveTheirOwnFormat(t *testing.T) {
	b := newBlockBench(t)
	format := func() byte {
		b.save()
		header, _, _ := b.disk.Get([]byte{atHeader})
		return header[0]
	}
	if b.do(Command{Marker: 1}); format() != firstSaved {
		t.Error("the format has changed before the first event")
	}
	if b.large(put("a", "1")); format() != saveFormat {
		t.Error("earlier releases would open the blocks")
	}
	b.blocks = 0
	b.open()
	b.txn(put("a", "2"))
	b.txn(put("a", "3"))
	if b.save(); b.records(atEvent) != 2 || !b.m.Large() {
		t.Errorf("%d records for two batches; large: %t", b.records(atEvent), b.m.Large())
	}
	if b.expand(); format() != largeSaved || b.records(atEvent) != 3 {
		t.Errorf("the copy has format %d, and %d events", format(), b.records(atEvent))
	}
}

// A block that is lost fails the reads that need it, as damage.
func TestMissingBlock(t *testing.T) {
	b := newBlockBench(t)
	for i := range 3 {
		b.txn(put("a", fmt.Sprint(i)))
		b.save()
	}
	b.disk.table.put(appendEventKey(nil, atEvent, 1, place{revision: 3}), nil)
	if _, err := b.m.Range("ns", Range{Key: []byte("a"), Revision: 2}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a read through the missing block: %v", err)
	}
}
