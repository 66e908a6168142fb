package disk

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// A scan of heads tells what a whole scan does. It does not notice a changed value, and notices each changed byte that it goes by.
func TestScanOfHeads(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s, large := h.open(), strings.Repeat("v", 40<<10)
		shard, b := record("ns/large", 5, large)
		h.apply(s, shard, b)
		for _, r := range []store.Record{{Key: "small"}, {Key: "gone", Tombstone: true}, {Key: "expiring", Expires: 9, Value: []byte(large)}} {
			r.Namespace, r.Position, r.Version, r.Dot = "ns", store.Route("ns", "large"), version(6), store.Dot{Actor: 7, Counter: 6}
			h.apply(s, shard, r.AppendTo(nil))
		}
		whole, err := s.Scan(shard, Query{})
		wait.NoError(t, err)
		scan := func() (same bool, corrupt []string) {
			p, err := s.Scan(shard, Query{Heads: true})
			wait.NoError(t, err)
			return slices.Equal(p.Entries, whole.Entries), p.Corrupt
		}
		if same, _ := scan(); !same || len(whole.Entries) != 4 {
			t.Fatalf("the heads are not those of %v", whole.Entries)
		}
		if h.o.Engine == Memory {
			return
		}
		name := segmentPath(filepath.Join(h.dir, valueLogDir), 1)
		data, err := os.ReadFile(name)
		wait.NoError(t, err)
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		wait.NoError(t, err)
		defer f.Close()
		at, head := bytes.Index(data, b), len(b)-len(large)
		for i := range head + 1 {
			_, err := f.WriteAt([]byte{b[i] ^ 1}, int64(at+i))
			wait.NoError(t, err)
			unused := i >= 4 && i < 8 || i == head // the checksum, and the value
			if same, corrupt := scan(); same != unused || !unused && !slices.Equal(corrupt, []string{"ns/large"}) {
				t.Errorf("byte %d: the entries are the same: %t; damaged: %q", i, same, corrupt)
			}
			_, err = f.WriteAt(b[i:i+1], int64(at+i))
			wait.NoError(t, err)
		}
	})
}
