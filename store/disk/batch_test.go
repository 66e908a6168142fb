package disk

import (
	"errors"
	"fmt"
	"testing"
)

// A batch is on disk whole, in the order of the queue, and is found again, key by key and in order.
func TestBatches(t *testing.T) {
	for _, engine := range []Engine{Badger4, Badger, Memory} {
		t.Run(string(engine), func(t *testing.T) {
			o, dir := Options{Engine: engine}, t.TempDir()
			if engine == Memory {
				o.Memory = NewMemoryDisk()
			}
			s, err := Open(t.Context(), dir, o)
			if err != nil {
				t.Fatal(err)
			}
			const shard = 3
			write := func(writes ...Write) {
				t.Helper()
				ticket, err := s.QueueBatch(shard, writes, false)
				if err == nil {
					_, err = ticket.Wait(t.Context())
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			check := func() {
				t.Helper()
				var got []string
				err := s.WalkValues(shard, []byte("k"), []byte("k\x01"), func(key, value []byte) bool {
					got = append(got, fmt.Sprintf("%q=%q", key, value))
					return len(got) < 3
				})
				if want := `["k\x01"="" "k\x02"="two" "k\xff"="last"]`; err != nil || fmt.Sprint(got) != want {
					t.Errorf("%v, %v, want %s", got, err, want)
				}
				if v, found, err := s.Value(shard, []byte("k\x02")); err != nil || !found || string(v) != "two" {
					t.Errorf("%q, %v, %v", v, found, err)
				}
				if _, found, err := s.Value(shard, []byte("gone")); err != nil || found {
					t.Errorf("a value that was removed: %v, %v", found, err)
				}
			}
			write(Write{Key: []byte("gone"), Value: []byte("x")}, Write{Key: []byte("k\x02"), Value: []byte("one")}, Write{Key: []byte("k\x00"), Value: []byte("below")}, Write{Key: []byte("l"), Value: []byte("behind")})
			write(Write{Key: []byte("gone"), Value: nil}, Write{Key: []byte("k\x02"), Value: []byte("two")}, Write{Key: []byte("k\x01"), Value: []byte{}}, Write{Key: []byte("k\xff"), Value: []byte("last")})
			check()
			if _, err := s.QueueBatch(shard, []Write{{Key: []byte("large"), Value: make([]byte, MaxBatch)}}, false); !errors.Is(err, ErrTooLarge) {
				t.Errorf("a batch that is too large: %v", err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if s, err = Open(t.Context(), dir, o); err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			check()
		})
	}
}
