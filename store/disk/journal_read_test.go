package disk

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"testing"
)

// framesIn is scanFrames with the whole file in memory.
func framesIn(b []byte, salt uint64) (list []frame) {
	for at := 0; at+frameHead <= len(b); {
		if binary.BigEndian.Uint64(b[at:]) == salt {
			if f, ok := readFrame(b[at:]); ok {
				f.changes, f.at, f.end = nil, int64(at), int64(at)+f.end
				list = append(list, f)
				at = aligned(int(f.end))
				continue
			}
		}
		at += frameAlign
	}
	return list
}

// checkFrames compares scanFrames to framesIn, and returns how many frames there are.
func checkFrames(t *testing.T, b []byte, salt uint64) int {
	t.Helper()
	var got []frame
	err := scanFrames(bytes.NewReader(b), int64(len(b)), salt, func(f frame) { got = append(got, f) })
	if want := framesIn(b, salt); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%v, %v; want %v", got, err, want)
	}
	for _, f := range got {
		f.changes = b[f.at+frameHead : f.end]
		f.ops() // it does not panic
	}
	return len(got)
}

func FuzzReadFrames(f *testing.F) {
	b := newFrame([]op{{key: "/k", value: []byte("v")}, {key: "/gone"}})
	f.Add(b, uint64(0))
	f.Fuzz(func(t *testing.T, b []byte, salt uint64) {
		checkFrames(t, b, salt)
		frame{changes: b}.ops()
	})
}

// Frames are found wherever they lie in the buffer, and those that are larger than it, too.
func TestScanFrames(t *testing.T) {
	const salt = 0x0102030405060708
	rng, found := rand.New(rand.NewPCG(1, 0)), 0
	for range 30 {
		var file []byte
		for len(file) < 4*journalBuffer {
			size := rng.IntN(300)
			if rng.IntN(200) == 0 {
				size = journalBuffer - 200 + rng.IntN(journalBuffer)
			}
			b := newFrame([]op{{key: "/k", value: bytes.Repeat([]byte{byte(size)}, size)}})
			completeFrame(b, salt, rng.Uint64N(1000), 0, 0)
			if rng.IntN(10) == 0 {
				b[rng.IntN(len(b))]++ // torn
			}
			file = append(file, b...)
			file = append(file, make([]byte, aligned(len(file))-len(file)+frameAlign*rng.IntN(5))...)
		}
		found += checkFrames(t, file[:len(file)-rng.IntN(100)], salt)
	}
	if found < 1000 {
		t.Errorf("%d frames are few", found)
	}
}

// The files are as large as the journal may become. A journal that has little takes little memory to open.
//
// The files are removed first, so that nothing else can open them: a share may let nobody read them but by the
// descriptors that have their locks.
func TestJournalOpensInLittleMemory(t *testing.T) {
	dir := t.TempDir()
	j, _, _, err := openJournal(dir, journalSize)
	if err != nil {
		t.Fatal(err)
	}
	defer j.close()
	b := newFrame([]op{{key: "/k", value: []byte("v")}})
	if err := j.append(b, 0, 0, nil); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	var list []frame
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err = readFrames(j.files[0].File, j.salt, func(f frame) { list = append(list, f) })
	runtime.ReadMemStats(&after)
	if err != nil || len(list) != 1 || list[0].end != int64(len(b)) {
		t.Errorf("frames %v, %v; want one of %d bytes", list, err, len(b))
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > 4*journalBuffer {
		t.Errorf("reading a file with one frame took %d bytes of memory", n)
	}
}
