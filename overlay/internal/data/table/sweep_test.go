package table

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// callCount returns how many calls a memory has had.
func (m *memory) callCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.calls
}

// Nobody appends. The batches are merged all the same, and deleted when they are too old. In between the table costs no call.
func TestIdleTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, ts := laid(t, 10, make([]int, 2*minMerge)...)
		if _, err := ts.Keep(t.Context(), "t", client.TableKeep{Age: 30 * time.Minute}); err != nil {
			t.Fatal(err)
		}
		ts.logs = m
		ts.Start()
		time.Sleep(time.Minute)
		list := ts.Maintained()
		if inside, _, _, _ := m.tableSize("t"); inside != 1 || len(list) != 1 || list[0].First != 1 || list[0].Next != 2*minMerge+1 {
			t.Fatalf("%d batches; %+v", inside, list)
		}
		before := m.callCount()
		time.Sleep(28 * time.Minute)
		if calls := m.callCount() - before; calls > 0 {
			t.Errorf("%d calls while nothing was due", calls)
		}
		time.Sleep(2 * time.Minute)
		list = ts.Maintained()
		if inside, _, _, _ := m.tableSize("t"); inside != 0 || list[0].First != list[0].Next || list[0].Bytes != 0 {
			t.Errorf("%d batches are left of %+v", inside, list)
		}
		before = m.callCount()
		time.Sleep(3 * maxRest)
		if calls := m.callCount() - before; calls > 0 {
			t.Errorf("%d calls about an empty table", calls)
		}
	})
}

// lines counts the lines of a log.
type lines struct{ atomic.Int64 }

func (l *lines) Write(b []byte) (int, error) {
	l.Add(1)
	return len(b), nil
}

// A compaction that keeps failing is tried again, reported, and logged once.
func TestFailedCompactionIsLoggedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, ts := laid(t, 10, make([]int, 2*minMerge)...)
		key := m.list("t/e/", "", 1)[0]
		whole := m.keys[key].Value
		m.put(key, []byte("oops"))
		var log lines
		ts.logs, ts.mesh.Log = m, slog.New(slog.NewTextHandler(&log, nil))
		ts.Start()
		time.Sleep(10 * time.Minute)
		if list, s := ts.Maintained(), ts.Stats(); log.Load() != 1 || s.CompactionFailures < 5 || len(list) != 1 || !list[0].Damaged {
			t.Fatalf("%d lines; %+v; %+v", log.Load(), s, list)
		}
		if _, err := ts.keys.Put(t.Context(), key, whole); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		if list := ts.Maintained(); log.Load() != 2 || list[0].Problem != "" {
			t.Errorf("after the repair: %d lines; %+v", log.Load(), list)
		}
	})
}
