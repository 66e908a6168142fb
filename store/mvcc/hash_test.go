package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// hash returns the hash of the state, or of a namespace's keys at a revision. It computes it before the last batch is written.
func (b *bench) hash(ns string, revision int64) Hash {
	b.Helper()
	batch := b.m.Unsaved()
	h, err := b.m.Hasher(), error(nil)
	if ns != "" {
		h, err = b.m.KeyHasher(ns, revision)
	}
	if err != nil {
		b.Fatal(err)
	}
	sum, err := h.Sum(b.disk)
	if err != nil {
		b.Fatal(err)
	}
	b.disk.write(batch)
	b.m.Saved(batch)
	return sum
}

// checkHash checks that the hash stays the same when the machine collects, and in a copy of its state. The machine is that copy
// afterwards.
func (b *bench) checkHash() Hash {
	b.Helper()
	want := b.hash("", 0)
	for more := true; more; {
		more, _ = b.m.Collect(100)
	}
	if got := b.hash("", 0); got != want {
		b.Fatalf("hash %x after Collect, and %x before", got, want)
	}
	if b.expand(); b.hash("", 0) != want {
		b.Fatalf("hash %x of a copy, and %x of the original", b.hash("", 0), want)
	}
	return want
}

// Machines that apply the same entries have the same hashes, whenever they save, collect, start again, copy their state, or change
// their layout. The hash of the keys at a revision stays until the next compaction.
func TestHashDependsOnEntriesAlone(t *testing.T) {
	busy, past := 0, 0
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		plain, varied, w := newRealBench(t), newBench(t), newTwin()
		g := commands{rt, w}
		g.configure(varied)
		known := map[Status]Hash{}
		for range 60 {
			c := g.command()
			if c.Large = g.chance("large", 30); plain.m.Busy(c.Namespace) {
				c = Command{Namespace: c.Namespace, Large: true, Resume: true}
				busy++
			} else if c.Check() != nil {
				continue
			} else {
				w.apply(c, uint64(len(plain.log)+1), 1)
			}
			for _, b := range []*bench{plain, varied} {
				b.m.stepWork = 100
				b.do(c)
			}
			if g.vary(varied, g.key()); g.chance("collect", 30) {
				if _, err := varied.m.Collect(int(g.number("items", 1, 10))); err != nil {
					rt.Fatal(err)
				}
			}
			want := plain.hash("", 0)
			if g.chance("compare", 50) && varied.hash("", 0) != want {
				rt.Fatalf("the hashes differ after %+v", c)
			}
			s, exists := plain.m.Status("one")
			if !exists || plain.m.Busy("one") {
				continue
			}
			known[Status{ID: s.ID, Revision: s.Revision, Compacted: s.Compacted}] = plain.hash("one", 0)
			at := Status{ID: s.ID, Revision: s.Revision - g.number("back", 0, 5), Compacted: s.Compacted}
			if want, ok := known[at]; ok && g.chance("compare keys", 50) {
				if past += int(s.Revision - at.Revision); varied.hash("one", at.Revision) != want {
					rt.Fatalf("the hash of revision %d has changed by revision %d", at.Revision, s.Revision)
				}
			}
		}
		if varied.checkHash() != plain.checkHash() {
			rt.Fatal("the hashes differ in the end")
		}
	})
	if busy == 0 || past == 0 {
		t.Errorf("%d steps of long deletions, %d past revisions", busy, past)
	}
}

// hashedBench returns a machine with a record of each kind that the hash covers, in either layout.
func hashedBench(t *testing.T, blocks int) *bench {
	b := newRealBench(t)
	b.blocks = blocks
	b.open()
	b.txn(put("old", strings.Repeat("o", 300)), put("short", "1"))
	b.do(Command{Compact: 2})
	b.do(Command{Grant: &Lease{ID: 5, TTL: 60}})
	b.txn(put("old", "new"), put("short", "2"), put("long", strings.Repeat("l", 300)), Op{Put: &Put{Key: []byte("leased"), Lease: 5}})
	b.do(Command{Guard: &Guard{Prefix: []byte("safe/"), Lock: []byte("door")}})
	return b
}

// The hash notices each record that is missing, or has another last byte. Its value is pinned, since releases compare it.
func TestHashNoticesChanges(t *testing.T) {
	for _, blocks := range []int{0, 1} {
		b := hashedBench(t, blocks)
		want, kinds := b.hash("", 0), map[byte]bool{}
		if got := fmt.Sprintf("%d %x", HashVersion, want); got != "1 [3f8812b204d81c4f 286e291b51af6cd7]" {
			t.Errorf("version and hash are %s: a hash that changes needs a new HashVersion", got)
		}
		for _, it := range slices.Concat(b.disk.table.blocks...) {
			if p, _ := cutPlace(it.key); it.value == nil || it.key[0] == atEvent && p.revision == 2 && blocks > 0 {
				continue // nothing reads a block of the compacted revision but a watch that begins there
			}
			changed := bytes.Clone(it.value)
			changed[len(changed)-1] ^= 2
			for _, value := range [][]byte{nil, changed} {
				if value != nil && (it.key[0] == atHeader || isBlock(value) && it.key[0] == atEvent && !bytes.HasSuffix(it.value, []byte("1"))) {
					continue // the last byte is of no key or value
				}
				b.disk.table.put(it.key, value)
				if got, err := b.m.Hasher().Sum(b.disk); got == want || err != nil && !errors.Is(err, ErrCorrupt) {
					t.Errorf("blocks %d: %q with %x in place of %x: %x, %v", blocks, it.key, value, it.value, got, err)
				}
			}
			b.disk.table.put(it.key, it.value)
			kinds[it.key[0]] = true
		}
		if len(kinds) != len("hncevlkbg") {
			t.Errorf("only the kinds %v were changed", kinds)
		}
	}
}

func TestKeyHasherRefuses(t *testing.T) {
	b := hashedBench(t, 0)
	for revision, want := range map[int64]error{1: ErrCompacted, 2: nil, 3: nil, 4: ErrFutureRevision} {
		if _, err := b.m.KeyHasher("ns", revision); !errors.Is(err, want) {
			t.Errorf("revision %d: %v, want %v", revision, err, want)
		}
	}
	if b.hash("ns", 2) == b.hash("ns", 3) {
		t.Error("two revisions have the same hash")
	}
}
