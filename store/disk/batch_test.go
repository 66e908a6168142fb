package disk

import (
	"errors"
	"fmt"
	"syscall"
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

// After a batch that has failed or was refused, no further one of its sequence is written, even if the disk would take it.
func TestSequence(t *testing.T) {
	for name, harm := range map[string]func(*MemoryDisk){
		"failed":  func(m *MemoryDisk) { m.Fail(syscall.ENOSPC) },
		"refused": func(m *MemoryDisk) { m.SetFree(1 << 20) },
	} {
		h := &home{t: t, o: Options{Engine: Memory, Memory: NewMemoryDisk()}}
		s := h.open()
		put := func(seq *Sequence, key string) error {
			ticket, err := s.QueueNext(seq, plainShard, []Write{{Key: []byte(key), Value: []byte{}}})
			if err == nil {
				_, err = ticket.Wait(t.Context())
			}
			return err
		}
		var seq Sequence
		harm(h.o.Memory)
		first := put(&seq, "first")
		h.o.Memory.Fail(nil)
		h.o.Memory.SetFree(1 << 40)
		if next := put(&seq, "next"); !errors.Is(first, ErrFull) || !errors.Is(next, ErrFull) {
			t.Errorf("%s: %v, and then %v", name, first, next)
		}
		if err := put(new(Sequence), "other"); err != nil {
			t.Errorf("%s: another sequence: %v", name, err)
		}
		h.wantPlain(s, map[string][]byte{"other": {}})
	}
}
