package contents

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/tablefmt"
)

// history has each namespace as it was at each revision, from 1 on.
type history map[string][]map[string]backupfmt.Entry

func (h history) put(ns string, pairs ...string) {
	if h[ns] == nil {
		h[ns] = []map[string]backupfmt.Entry{{}}
	}
	next := maps.Clone(h[ns][len(h[ns])-1])
	for pair := range slices.Chunk(pairs, 2) {
		next[pair[0]] = backupfmt.Entry{Key: []byte(pair[0]), Value: []byte(pair[1]), Mod: int64(len(h[ns]) + 1)}
	}
	h[ns] = append(h[ns], next)
}

// read implements Read, with pages of two keys.
func (h history) read(ns string, after []byte, revision int64) (page backupfmt.Ordered, more bool, err error) {
	if h[ns] == nil {
		return page, false, ErrNoNamespace
	}
	if page.Revision = revision; revision == 0 {
		page.Revision = int64(len(h[ns]))
	}
	keys := slices.Sorted(maps.Keys(h[ns][page.Revision-1]))
	keys = slices.DeleteFunc(keys, func(key string) bool { return key <= string(after) })
	for _, key := range keys[:min(len(keys), 2)] {
		page.Entries = backupfmt.AppendEntry(page.Entries, h[ns][page.Revision-1][key])
	}
	return page, len(keys) > 2, nil
}

// A stream goes on between any two reads of a cut. Its output is cut where it was when the state was read, or at most at the end of
// the step that the state has.
func TestCut(t *testing.T) {
	for seed := range uint64(200) {
		rng, h := rand.New(rand.NewPCG(seed, 0)), history{}
		h.put("streams", "views/spec", `{"id":"7","into":"views","table":"clicks"}`, "views/note", "{}")
		h.put("clicks", "head", "{}")
		h.put("views", "head", "{}")
		slot, step, appends := tablefmt.SlotOf("stream 7")[1:], 0, map[string][]int{}
		act := func() { // a step saves its state, and then appends to both tables
			switch step++; step % 3 {
			case 1:
				h.put("streams", "views/state", fmt.Sprintf(`{"batch":%d,"step":{"to":1}}`, step/3+1))
			default:
				table, batch := []string{"views", "", "views_late"}[step%3], (step+2)/3
				h.put(table, slot, fmt.Sprintf(`[{"name":"stream 7","number":%d}]`, batch*tablefmt.StepAppends))
				appends[table] = append(appends[table], batch)
			}
		}
		for range rng.IntN(5) {
			act()
		}
		before := maps.Clone(appends)
		cut, err := Cut(func(ns string, after []byte, revision int64) (backupfmt.Ordered, bool, error) {
			for range rng.IntN(1 + int(seed%5)) {
				act()
			}
			return h.read(ns, after, revision)
		})
		if err != nil || cut["clicks"] != 2 {
			t.Fatalf("seed %d: %v, %v", seed, cut, err)
		}
		saved := int(cut["streams"]) - 2 // the step that the state has
		for _, table := range []string{"views", "views_late"} {
			has := int(cut[table]) - (len(h[table]) - len(appends[table])) // how many steps have appended
			if cut[table] == 0 {
				has = 0
			}
			if has > saved || has < saved-1 || has < len(before[table]) {
				t.Fatalf("seed %d: the state has step %d, and %s has %d steps, of which %d came before the cut", seed, saved, table, has, len(before[table]))
			}
		}
	}
}
