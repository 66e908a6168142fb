package disk

import (
	"bytes"
	"fmt"
	"testing"
)

// An active segment is collected if it has enough garbage for the state of the disk, and its live values stay.
func TestActiveSegmentIsCollected(t *testing.T) {
	const size = 256 << 10
	for _, test := range []struct {
		name                string
		live, garbage       int // in values
		short, cramped      bool
		byCommits, whenIdle bool
	}{
		{name: "room", live: 2, garbage: 20},
		{name: "room, much garbage", live: 2, garbage: 66, whenIdle: true},
		{name: "room, much live", live: 24, garbage: 66},
		{name: "short", live: 2, garbage: 20, short: true, byCommits: true, whenIdle: true},
		{name: "short, little garbage", live: 2, garbage: 12, short: true},
		{name: "short, much live", live: 22, garbage: 20, short: true},
		{name: "no room to move", live: 2, garbage: 20, short: true, cramped: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := Options{Engine: Memory, NoSync: true}.withDefaults()
			opened, err := openSplitEngine(o.Memory.open(), t.TempDir(), o)
			if err != nil {
				t.Fatal(err)
			}
			defer opened.Close()
			e, want := opened.(*splitEngine), make(map[string][]byte)
			e.room = func() bool { return !test.cramped }
			o.counted.short.Store(test.short)
			for i := range test.live + test.garbage {
				key := recordKey(0, "k", fmt.Sprint(min(i, test.live-1)))
				want[key] = bytes.Repeat([]byte{byte(i)}, size)
				if err := e.commit([]op{{key: key, value: want[key], replacesLarge: true}}); err != nil {
					t.Fatal(err)
				}
			}
			if gone := e.valueLog.segments[1] == nil; gone != test.byCommits {
				t.Errorf("collected by commits: %v", gone)
			}
			for i := 0; i < 10 && e.backlog(); i++ {
				if err := e.tidy(nil); err != nil {
					t.Fatal(err)
				}
			}
			if gone := e.valueLog.segments[1] == nil; gone != test.whenIdle || e.backlog() {
				t.Errorf("collected when idle: %v; more to do: %v", gone, e.backlog())
			}
			for key, value := range want {
				same := false
				if _, err := e.view(key, func(b []byte) error { same = bytes.Equal(b, value); return nil }); err != nil || !same {
					t.Errorf("%s has another value, or none: %v", key, err)
				}
			}
		})
	}
}
