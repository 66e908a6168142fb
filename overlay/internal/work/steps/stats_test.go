package steps

import (
	"testing"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/sql"
)

// The heaviest key is that of all tasks together, and the median that of its table.
func TestWeigh(t *testing.T) {
	keys := func(heaviest string, rows int64, sample ...[2]uint64) sql.Keys {
		return sql.Keys{Heaviest: heaviest, Rows: rows, Sample: sample}
	}
	r, blocks := new(Run), []written{
		{figures: figures{Keys: map[string]sql.Keys{"a: id": keys("7", 50, [2]uint64{1, 2}, [2]uint64{2, 5}, [2]uint64{3, 1})}}},
		{figures: figures{Keys: map[string]sql.Keys{"a: id": keys("7", 50, [2]uint64{1, 2}, [2]uint64{9, 1}), "b: of": keys("7", 90, [2]uint64{1, 70})}}},
		{figures: figures{Keys: map[string]sql.Keys{"a: id": keys("8", 99)}}},
	}
	r.findHeaviestJoinKey(blocks)
	if s := r.stats; s.Heaviest != "a: id = 7" || s.HeaviestRecords != 100 || s.MedianRecords != 4 {
		t.Errorf("%q with %d, median %d", s.Heaviest, s.HeaviestRecords, s.MedianRecords)
	}
}

func TestSampler(t *testing.T) {
	var s sampler
	if s.median() != 0 {
		t.Error("nothing has a median")
	}
	for i := range 100_000 {
		if n := s.next(); n != nil {
			*n = int64(i%3) + 1
		}
	}
	if s.median() != 2 || len(s.counts) != maxSampled {
		t.Errorf("median %d of %d", s.median(), len(s.counts))
	}
}

// A chunk comes to the part that it is for, in the order of tables, tasks, files and chunks.
func TestKeyFor(t *testing.T) {
	last := ""
	for _, parts := range []int{1, 7, 96} {
		for part := range parts {
			if key := keyFor(part, parts, 1, 2, 3, uint64(part)); shuffle.PartOf(key, parts) != part {
				t.Errorf("a key for part %d of %d is in part %d", part, parts, shuffle.PartOf(key, parts))
			}
		}
	}
	for i := range 200 {
		key := string(keyFor(5, 8, i/100, i/50, i/10, uint64(i)))
		if key <= last {
			t.Errorf("key %x comes before %x", key, last)
		}
		last = key
	}
}
