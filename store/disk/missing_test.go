package disk

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/store"
)

// Open names the shard of a plain value whose file is gone, and none while the file is there.
func TestMissingValues(t *testing.T) {
	h := valueLogHome(t, Badger4)
	s := h.open()
	ticket, err := s.QueueBatch(1, []Write{{Key: []byte("k"), Value: make([]byte, 2*plainFrom)}}, false)
	if err == nil {
		_, err = ticket.Wait(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range [][]store.ShardID{nil, {1}} {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if want != nil {
			if err := os.RemoveAll(filepath.Join(h.dir, plainDir)); err != nil {
				t.Fatal(err)
			}
		}
		s = h.open()
		if records, values := s.Missing(); len(records) > 0 || !slices.Equal(values, want) {
			t.Errorf("records of %v and values of %v are missing, want values of %v", records, values, want)
		}
	}
}

// Open names the shard of a record whose file was cut short.
func TestMissingRecords(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		s := h.open()
		h.putLarge(s, "k/0", 1)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(h.segments()[0], 1000); err != nil {
			t.Fatal(err)
		}
		records, values := h.open().Missing()
		if want := []store.ShardID{shardFor("k/0")}; !slices.Equal(records, want) || len(values) > 0 {
			t.Errorf("records of %v and values of %v are missing, want records of %v", records, values, want)
		}
	})
}
