package disk

import (
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

func journalHome(t *testing.T) *home {
	if !journaled {
		t.Skip("there is no journal")
	}
	return &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
}

// Golden bytes: what the next version must still read.
func TestExtentGolden(t *testing.T) {
	var c copies
	entry := append(appendEntry(nil, "/k", 1), 'v')
	sum := foldEntry(0, entry[:len(entry)-1], 0x0544e0b4)
	if !hasSum(entry, sum) || hasSum(entry[:len(entry)-1], sum) {
		t.Error("the checksum is not that of the entry")
	}
	for _, tt := range []struct {
		kind logKind
		x    extent
		want string
	}{
		{ofRecords, extent{segment: &segment{number: 2, size: 5}, from: 3, gathered: []byte("ab")}, "2f782f72000000020000000363 6162"},
		{ofPlain, extent{segment: &segment{number: 2, size: 1<<20 + 3}, from: 3, sum: sum}, "2f782f70000000020000000373 001000004ce75458"},
	} {
		o := c.describe(tt.kind, &tt.x)
		if got := hex.EncodeToString([]byte(o.key)) + " " + hex.EncodeToString(o.value); got != tt.want {
			t.Errorf("%s, want %s", got, tt.want)
		}
		if x, ok := parseExtent(o); !ok || x.segmentName != (segmentName{tt.kind, 2}) || x.from != 3 || x.copied != tt.x.copied {
			t.Errorf("%s is read as %+v, %v", tt.want, x, ok)
		}
	}
}

// Short extents wait for no sync of their segment, and come back from the journal.
func TestShortExtents(t *testing.T) {
	t.Parallel()
	h, want := journalHome(t), make(map[string][]byte)
	h.o.step = func(step string) error {
		if step == "flush" {
			t.Error("a commit syncs a segment")
		}
		return nil
	}
	s, run := h.open(), Write{Key: []byte("l"), Value: noise(1, 6000)}
	h.writePlain(s, note(want, run)...)
	h.writePlain(s, note(want, part("a", run, 10, 3000), Write{Key: []byte("b"), Value: noise(2, 3000)})...)
	h.writePlain(s, note(want, Write{Key: []byte("l2"), Value: noise(3, 2*directBytes)})...) // of one caller
	for range 2 {
		h = h.killed(t)
		h.cutSegments()
		h.wantPlain(h.open(), want)
	}
}

// The journal may have a copy for a segment that is gone. It is never written over later values.
func TestCopyOfRemovedSegment(t *testing.T) {
	t.Parallel()
	h := journalHome(t)
	h.o.Segment = 16 << 10
	s := h.open()
	h.writePlain(s, Write{Key: []byte("a"), Value: noise(1, 6000)})
	h.writePlain(s, Write{Key: []byte("a")})
	wait.For(t, "the segment is removed", func() bool { return h.plainBytes() == 0 })
	h, want := h.killed(t), make(map[string][]byte)
	s = h.open()
	h.writePlain(s, note(want, Write{Key: []byte("b"), Value: noise(2, loneBytes)})...)
	h = h.killed(t)
	h.wantPlain(h.open(), want)
}

// The journal keeps its copies if their segment cannot be synced.
func TestCopiesOutliveFailedSync(t *testing.T) {
	t.Parallel()
	h, want := journalHome(t), make(map[string][]byte)
	h.o.step = func(step string) error {
		if step == "sync copied" {
			return syscall.EIO
		}
		return nil
	}
	s := h.open()
	h.writePlain(s, note(want, Write{Key: []byte("a"), Value: noise(1, 6000)})...)
	if err := s.Close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("close: %v", err)
	}
	h.o.step = nil
	h.cutSegments()
	h.wantPlain(h.open(), want)
}

// If the power goes while a long extent is synced, its commit is there as a whole or not at all.
func TestLongExtentLost(t *testing.T) {
	t.Parallel()
	h := journalHome(t)
	var during *home
	var second atomic.Bool
	h.o.step = func(step string) error {
		if step == "flush" && second.Load() {
			during = h.killed(t)
		}
		return nil
	}
	s, before, after := h.open(), make(map[string][]byte), make(map[string][]byte)
	run := Write{Key: []byte("l1"), Value: noise(1, loneBytes)}
	h.writePlain(s, note(after, note(before, run)...)...)
	from := h.plainBytes()
	second.Store(true)
	h.writePlain(s, note(after, Write{Key: []byte("l2"), Value: noise(2, loneBytes)}, Write{Key: run.Key}, part("a", run, 0, 2000))...)
	for _, at := range []int64{from, from + directBytes, h.plainBytes() - 8} { // a header, a value, the key of the part
		h := during.killed(t)
		unwritten(t, segmentPath(filepath.Join(h.dir, plainDir), 1), at, 8)
		h.wantPlain(h.open(), before)
	}
	during.wantPlain(during.open(), after)
}

// A last frame of format 2 describes no extents. Its pointers tell which values it needs.
func TestLastFrameOfFormat2(t *testing.T) {
	t.Parallel()
	h := journalHome(t)
	s := h.open()
	h.putLarge(s, "k/a", 1)
	key := recordKey(shardFor("k/a"), "k", "a")
	p, _, err := s.engine.(*splitEngine).lookup(key)
	if err != nil {
		t.Fatal(err)
	}
	f := frame{changes: newFrame([]op{{key: key, value: p.encode()}})[frameHead:]}
	for _, want := range []bool{true, false} {
		if whole, err := recoverValues(h.dir, f); err != nil || whole != want {
			t.Errorf("whole: %v, %v; want %v", whole, err, want)
		}
		if err := os.Truncate(h.segments()[0], p.end()-1); err != nil {
			t.Fatal(err)
		}
	}
}
