package disk

import (
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A key that was added is never said to lack a record, few others are false positives, and the filter stays small.
func TestKeyFilter(t *testing.T) {
	t.Parallel()
	const n = 200_000
	k := newKeyFilter(Badger4)
	if k.lacks("k") {
		t.Error("it says what it cannot know yet")
	}
	times := k.restart(0)
	for i := range n {
		k.add(fmt.Sprint("old/", i))
	}
	if k.learned(times - 1); k.lacks("new") {
		t.Error("an earlier search made it complete")
	}
	k.learned(times)
	wrong := 0
	for i := range n {
		if k.lacks(fmt.Sprint("old/", i)) {
			t.Fatalf("key %d is lacking", i)
		}
		if !k.lacks(fmt.Sprint("new/", i)) {
			wrong++
		}
	}
	if wrong > n/20 {
		t.Errorf("%d of %d new keys are taken for old ones", wrong, n)
	}
	for i := 0; !k.full(); i++ { // some are false positives, and add no layer
		k.room = 0
		k.add(fmt.Sprint("more/", i))
	}
	blocks := 0
	for _, l := range k.layers {
		blocks += len(l)
	}
	if size := blocks * 64; size > 16<<20 || blocks*keysPerBlock < maxFilterRecords {
		t.Errorf("%d bytes for %d keys", size, blocks*keysPerBlock)
	}
	if k.restart(maxFilterRecords + 1); k.wanted(k.times) {
		t.Error("it is made for more records than it takes")
	}
}

// A store that was opened again, or whose filter was full, knows what it has: an older record does not take the place
// of a newer one.
func TestKeyFilterAgain(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, NoSync: true}}
	s := h.open()
	const n = learnPage + 100
	fill := func(from, clock int) (stored int) {
		t.Helper()
		puts := make([]Put, 0, n)
		for i := from; i < from+n; i++ {
			shard, b := record(fmt.Sprint("k/", i), clock, "value")
			puts = append(puts, Put{Shard: shard, Record: b})
		}
		s.QueueMany(puts)
		for i := range puts {
			outcome, err := puts[i].Ticket.Wait(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if outcome.Stored {
				stored++
			}
		}
		return stored
	}
	complete := func() bool {
		s.filter.mu.Lock()
		defer s.filter.mu.Unlock()
		return s.filter.complete
	}
	if got := fill(0, 2); got != n {
		t.Fatalf("%d of %d are stored", got, n)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if s = h.open(); !complete() {
		t.Error("it does not know what is in the tables")
	}
	if got := fill(0, 1); got != 0 {
		t.Errorf("after opening, %d newer records were replaced", got)
	}
	killed := t.TempDir()
	copyFolder(t, h.dir, killed)
	intact := s
	s = (&home{t: t, dir: killed, o: h.o}).open()
	if got := fill(0, 1); got != 0 {
		t.Errorf("right after a kill, %d newer records were replaced", got)
	}
	if wait.For(t, "the key filter is complete", complete); fill(0, 1) != 0 {
		t.Error("after a kill, newer records were replaced")
	}
	s = intact
	s.filter.mu.Lock()
	s.filter.layers, s.filter.room = append(s.filter.layers, make([]filterBlock, lastLayer)), 0
	s.filter.mu.Unlock()
	if got := fill(n, 2); got != n { // while the filter is made again
		t.Errorf("%d of %d are stored", got, n)
	}
	wait.For(t, "the key filter is complete", complete)
	s.filter.mu.Lock()
	if len(s.filter.layers) > 4 {
		t.Errorf("%d layers: the filter was not made again", len(s.filter.layers))
	}
	s.filter.mu.Unlock()
	if got := fill(0, 1) + fill(n, 1); got != 0 {
		t.Errorf("when it was made again, %d newer records were replaced", got)
	}
}
