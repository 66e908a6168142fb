package disk

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// A walk shows values as they were when it began, although all are replaced meanwhile, and the files in which the large
// ones lay have no other use. These files go after the walk.
func TestWalkShowsOneMoment(t *testing.T) {
	const keys = 10
	check := func(t *testing.T, folder string, put func(clock int), walk func(each func(clock int) bool) error) {
		t.Helper()
		segments := func() int {
			names, err := filesIn(folder, ".seg")
			if err != nil {
				t.Fatal(err)
			}
			return len(names)
		}
		put(1)
		seen, before := 0, segments()
		err := walk(func(clock int) bool {
			if seen++; seen == 1 {
				put(2)
				put(3)
			}
			if clock != 1 {
				t.Errorf("the walk shows value %d, want 1", clock)
			}
			return true
		})
		if err != nil || seen != keys {
			t.Errorf("%d values, %v, want %d", seen, err, keys)
		}
		put(4)
		wait.For(t, "the files are removed", func() bool { return segments() <= before+1 })
	}
	diskEngines(t, func(t *testing.T, h *home) {
		h.o.NoSync = true
		s := h.open()
		defer s.Close()
		const shard = 1
		var names []string
		for i := 0; len(names) < keys; i++ {
			if name := fmt.Sprintf("ns/%d", i); shardFor(name) == shard {
				names = append(names, name)
			}
		}
		check(t, h.dir+"/"+valueLogDir, func(clock int) {
			for _, name := range names {
				h.putLarge(s, name, clock)
			}
		}, func(each func(int) bool) error {
			return s.Walk(shard, "ns/", "", func(full string, v store.View, err error) bool {
				clock := 0
				if _, bad := fmt.Sscanf(strings.TrimPrefix(string(v.Value()), full), "@%d", &clock); err != nil || bad != nil {
					t.Error(full, err, bad)
				}
				return each(clock)
			})
		})
	})
	t.Run("plain", func(t *testing.T) {
		h := valueLogHome(t, Badger4)
		h.o.NoSync = true
		s := h.open()
		defer s.Close()
		check(t, h.dir+"/"+plainDir, func(clock int) {
			for i := range keys {
				h.writePlain(s, Write{Key: []byte{byte(i)}, Value: bytes.Repeat([]byte{byte(clock)}, 16*plainFrom)})
			}
		}, func(each func(int) bool) error {
			return s.WalkValues(plainShard, nil, nil, func(_, value []byte) bool { return each(int(value[0])) })
		})
	})
}

// A long copy ends when the engine is to be closed, since all reads and writes would wait for it.
func TestCopyMakesWay(t *testing.T) {
	h := valueLogHome(t, Badger4)
	s := h.open()
	defer s.Close()
	h.writePlain(s, Write{Key: []byte("a")}, Write{Key: []byte("b"), Value: []byte{}}, Write{Key: []byte("c"), Value: []byte{}})
	seen, reopened := 0, make(chan struct{})
	err := s.CopyValues(plainShard, nil, func(_, _ []byte) bool {
		if seen++; seen == 1 {
			go func() {
				defer close(reopened)
				s.detachEngine(ErrClosed)
			}()
			for !s.awaited.Load() {
				runtime.Gosched()
			}
		}
		return true
	})
	if <-reopened; !errors.Is(err, ErrReopening) || seen != 1 {
		t.Errorf("%d values, %v, want one and %v", seen, err, ErrReopening)
	}
}
