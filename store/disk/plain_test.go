package disk

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

const plainShard = 3

// badger4Of returns the engine below the value logs.
func badger4Of(e engine) *badger4Engine {
	if split, ok := e.(*splitEngine); ok {
		return badger4Of(split.engine)
	}
	return e.(*badger4Engine)
}

// writePlain writes a batch, of which a nil value removes its key.
func (h *home) writePlain(s *Store, writes ...Write) {
	h.t.Helper()
	ticket, err := s.QueueBatch(plainShard, writes, true)
	if err == nil {
		_, err = ticket.Wait(h.t.Context())
	}
	if err != nil {
		h.t.Fatal(err)
	}
}

// wantPlain checks all plain values, by key and in a walk.
func (h *home) wantPlain(s *Store, want map[string][]byte) {
	h.t.Helper()
	for key, value := range want {
		if got, found, err := s.Value(plainShard, []byte(key)); err != nil || !found || !bytes.Equal(got, value) {
			h.t.Fatalf("%q is %.40q, %v, %v; want %.40q", key, got, found, err, value)
		}
	}
	n, last := 0, ""
	err := s.WalkValues(plainShard, nil, nil, func(key, value []byte) bool {
		if w, ok := want[string(key)]; !ok || !bytes.Equal(value, w) || string(key) <= last {
			h.t.Errorf("%q is %.40q after %q, want %.40q, %v", key, value, last, w, ok)
		}
		n, last = n+1, string(key)
		return !h.t.Failed()
	})
	if err != nil || n != len(want) {
		h.t.Fatalf("%d values, %v; want %d", n, err, len(want))
	}
}

// plainBytes returns the size of all files of the value log of plain values.
func (h *home) plainBytes() (sum int64) {
	h.t.Helper()
	names, err := filesIn(filepath.Join(h.dir, plainDir), ".seg")
	if err != nil {
		h.t.Fatal(err)
	}
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// However the store ends, it has all plain values, large and small, while their segments are collected.
func TestPlainValuesTwin(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	for _, noJournal := range []bool{false, true} {
		t.Run(fmt.Sprintf("journal=%v", !noJournal), func(t *testing.T) {
			t.Parallel()
			const seed = 1
			rng := rand.New(rand.NewPCG(seed, 0))
			h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, Segment: 128 << 10, noJournal: noJournal}}
			s, want, most := h.open(), make(map[string][]byte), int64(0)
			for step := range tier.Size(100, 400) {
				var writes []Write
				for range 1 + rng.IntN(8) {
					key := string("lsv"[rng.IntN(3)]) + string(rune('a'+rng.IntN(20)))
					value := bytes.Repeat([]byte{byte(step), byte(rng.Uint32()), 0xa5}, []int{0, 5, 300, 600, 4000}[rng.IntN(5)])
					if rng.IntN(4) == 0 {
						value = nil
					}
					writes = append(writes, Write{Key: []byte(key), Value: value})
					if want[key] = value; value == nil {
						delete(want, key)
					}
				}
				h.writePlain(s, writes...)
				most = max(most, h.plainBytes())
				switch rng.IntN(25) {
				case 0:
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
					s = h.open()
				case 1:
					if noJournal {
						continue // its folder cannot be copied while Badger writes
					}
					dir := t.TempDir() // as a killed process leaves it
					copyFolder(t, h.dir, dir)
					s.Crash()
					h.dir = dir
					s = h.open()
				default:
					continue
				}
				h.wantPlain(s, want)
			}
			h.wantPlain(s, want)
			if most == 0 || most > 20*128<<10 {
				t.Errorf("%d bytes in segments", most)
			}
		})
	}
}

// Values that a release without the value log wrote lie in the tables. They are read and replaced.
func TestPlainValuesInTables(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	old, next := bytes.Repeat([]byte("old."), 1000), bytes.Repeat([]byte("new."), 1000)
	b := badger4Of(s.engine)
	if err := commitTxn(b.Datastore, []op{{key: plainKey(plainShard, []byte("a")), value: seal(old)}, {key: plainKey(plainShard, []byte("b")), value: seal(old)}}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = h.open()
	h.wantPlain(s, map[string][]byte{"a": old, "b": old})
	h.writePlain(s, Write{Key: []byte("b"), Value: next})
	h.wantPlain(s, map[string][]byte{"a": old, "b": next})
}

// A pointer to a plain value is no plain value, and the other way round. Golden bytes: what the next version must still
// read.
func TestPlainPointer(t *testing.T) {
	t.Parallel()
	e, p := &splitEngine{plain: true}, pointer{segment: 1, offset: 0x20304, length: 0x8001, sum: 0xa0b0c0d0}
	for _, golden := range []string{
		"a5" + "00000001" + "00020304" + "00008001" + "a0b0c0d0" + "aae269c1" + "a5", // of format 2
		"a5" + "00000001" + "00020304" + "00008001" + "a0b0c0d0" + "551d963e",
	} {
		b, _ := hex.DecodeString(golden)
		if got, ok := e.decode(b); !ok || got != p || !bytes.Equal(p.encode(), b[:pointerSize]) {
			t.Errorf("%s is %+v, %v", golden, got, ok)
		}
		if _, err := unseal(b); err == nil {
			t.Error("a pointer passes for a value")
		}
		if _, ok := e.decode(seal(b[:len(b)-4])); ok {
			t.Error("a value passes for a pointer")
		}
		p.bare = true
	}
}

// Segments go when their values have gone, without another write.
func TestPlainValuesGiveRoomBack(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, Segment: 256 << 10}}
	s := h.open()
	key := func(i int) []byte { return binary.BigEndian.AppendUint16([]byte("s"), uint16(i)) }
	for i := range 200 {
		h.writePlain(s, Write{Key: key(i), Value: bytes.Repeat([]byte{byte(i)}, 4<<10)})
	}
	want := map[string][]byte{string(key(7)): bytes.Repeat([]byte{7}, 4<<10)}
	for i := range 200 {
		if i != 7 {
			h.writePlain(s, Write{Key: key(i), Value: nil})
		}
	}
	wait.Holds(t, func() bool { return h.plainBytes() <= 3*64<<10 }, func() string { return fmt.Sprint(h.plainBytes(), " bytes are left") })
	h.wantPlain(s, want)
}

// If all segments are lost, new ones do not get their numbers. A pointer that is left would count against the live values there.
func TestPlainSegmentsAllLost(t *testing.T) {
	t.Parallel()
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s, value := h.open(), make([]byte, 4<<10)
	h.writePlain(s, Write{Key: []byte("lost"), Value: value})
	lost := segmentPath(filepath.Join(h.dir, plainDir), 1)
	wait.NoError(t, s.Close())
	wait.NoError(t, os.Remove(lost))
	s = h.open()
	h.writePlain(s, Write{Key: []byte("new"), Value: value})
	if _, err := os.Stat(lost); err == nil {
		t.Error("a new segment has the number of the lost one")
	}
	h.writePlain(s, Write{Key: []byte("lost")})
	h.wantPlain(s, map[string][]byte{"new": value})
}

// Values with long keys are garbage only once they are replaced or removed. The collector then moves the others, also
// beside batches of the largest size, and comes to an end.
func TestPlainValuesWithLongKeys(t *testing.T) { bubble.Run(t, testPlainValuesWithLongKeys) }

func testPlainValuesWithLongKeys(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards, Segment: 8 << 20}}
	s, want := h.open(), make(map[string][]byte)
	const values, perBatch = 2000, 200
	long := func(i int) []byte { return fmt.Appendf(nil, "s%01000d", i) }
	each := func(from int, change func(i int) Write) {
		for ; from < values; from += perBatch {
			var writes []Write
			for i := from; i < from+perBatch; i++ {
				w := change(i)
				if want[string(w.Key)] = w.Value; w.Value == nil {
					delete(want, string(w.Key))
				}
				writes = append(writes, w)
			}
			h.writePlain(s, writes...)
		}
	}
	moved := func() bool {
		names, err := filesIn(filepath.Join(h.dir, plainDir), "00000001.seg")
		return err != nil || len(names) == 0
	}
	each(0, func(i int) Write { return Write{Key: long(i), Value: bytes.Repeat([]byte{byte(i)}, plainFrom)} })
	time.Sleep(10 * idleBeforeTidy)
	if moved() {
		t.Error("values were moved, and there is no garbage")
	}
	each(perBatch, func(i int) Write { return Write{Key: long(i), Value: nil} })
	for round := range 8 {
		var writes []Write
		for i, size := 0, 0; size < MaxBatch-2<<10; i++ {
			w := Write{Key: fmt.Appendf(nil, "t%d/%d", round, i), Value: make([]byte, plainFrom-100)}
			writes, want[string(w.Key)] = append(writes, w), w.Value
			size += len(plainKey(plainShard, w.Key)) + len(w.Value) + 4 + opOverhead
		}
		h.writePlain(s, writes...)
	}
	wait.For(t, "the values are moved", moved)
	h.wantPlain(s, want)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	h.wantPlain(h.open(), want)
}
