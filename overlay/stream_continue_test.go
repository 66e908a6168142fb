package overlay

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	livesql "github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
)

// fussy is a counter that fails on the page "bad", unless the query says "mended". While broken is set, it fails like a machine.
// While slow is set, it waits until its stream is stopped.
type fussy struct {
	counter
	broken, slow *atomic.Bool
}

func (f fussy) Answer(ctx context.Context, s StreamSpec, q *livesql.Question, c *livesql.Columns, windows []window.Window) ([][][]byte, error) {
	if f.slow.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if f.broken.Load() {
		return nil, &sql.Error{Kind: sql.KindDisk, Text: "the disk is full"}
	}
	for _, w := range windows {
		for _, e := range w.Events {
			if bytes.Contains(e.Row, []byte(`"bad"`)) && !strings.Contains(s.Question, "mended") {
				return nil, &sql.Error{Kind: sql.KindQuestion, Text: "Conversion Error: bad"}
			}
		}
	}
	return f.counter.Answer(ctx, s, q, c, windows)
}

// dailyRing is a peer that runs a stream with windows of a day over events of January 2024.
type dailyRing struct {
	*Node
	t    *testing.T
	spec StreamSpec

	broken, slow atomic.Bool
}

// newDailyRing starts the peer. Its streams have room for some 1,000 events.
func newDailyRing(t *testing.T) *dailyRing {
	r := &dailyRing{Node: joinTest(t, nil, Config{engine: bystander{}}), t: t}
	r.spec = StreamSpec{Question: "select page, count(*) as n from clicks group by page, window(1 day)", Into: "counts", Time: "at"}
	d := stream.New(r.mesh, r.replica, keysOf(r.Node), r.tables, fussy{broken: &r.broken, slow: &r.slow})
	d.Room = 80 << 10
	d.Start()
	t.Cleanup(d.Close)
	return r
}

// click appends n events of a page for each of some days.
func (r *dailyRing) click(page string, n int, days ...int) {
	r.t.Helper()
	var list [][]byte
	for _, day := range days {
		for range n {
			list = append(list, fmt.Appendf(nil, `{"page":%q,"at":"2024-01-%02dT10:00:00Z"}`, page, day))
		}
	}
	_, err := r.Append(r.t.Context(), AppendSpec{Table: "clicks", Events: list})
	wait.NoError(r.t, err)
}

func (r *dailyRing) start(continues bool) {
	r.t.Helper()
	if info, err := r.StartStream(r.t.Context(), r.spec); err != nil || info.Continues != continues {
		r.t.Fatalf("%+v, %v", info, err)
	}
}

func (r *dailyRing) stop() { wait.NoError(r.t, r.StopStream(r.t.Context(), r.spec.Into)) }

// idle waits until no runner has the lock of the stream.
func (r *dailyRing) idle() {
	r.t.Helper()
	wait.For(r.t, "the runner has ended", func() bool {
		keys, err := r.List(r.t.Context(), client.StreamKey(r.spec.Into, "run"), "", 0)
		return err == nil && len(keys) == 0
	})
}

// noted waits until the note of the stream meets a condition.
func (r *dailyRing) noted(what string, ok func(StreamNote) bool) {
	r.t.Helper()
	wait.Until(r.t, what, func() error {
		list, err := r.Streams(r.t.Context())
		if err == nil && (len(list) != 1 || !ok(list[0].Note)) {
			err = fmt.Errorf("%+v", list)
		}
		return err
	})
}

// expect waits until the results are these counts, by "DAY PAGE", and the note has these numbers.
func (r *dailyRing) expect(want map[string]int, late, failed int64) {
	r.t.Helper()
	wait.Until(r.t, "the results are complete", func() error {
		counts, err := answers(r.t.Context(), r.Node, r.spec.Into)
		got := map[string]int{}
		for key, n := range counts {
			got[strings.TrimPrefix(strings.Replace(key, "T00:00:00Z", "", 1), "2024-01-")] = n
		}
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("%v, want %v", got, want)
		}
		return err
	})
	r.noted("the note has the counts", func(n StreamNote) bool {
		return n.Peer != "" && n.Late == late && n.Failed == failed && n.Problem == ""
	})
}

// A backlog counts whole, although it is out of order and larger than the memory of the stream. A window that alone is larger is set aside.
func TestStreamBacklog(t *testing.T) { virtual(t, testStreamBacklog) }

func testStreamBacklog(t *testing.T) {
	r := newDailyRing(t)
	r.click("a", 300, 1, 2, 4, 5)
	r.click("many", 1500, 3)
	r.click("b", 200, 5, 4, 2, 1)
	r.start(false)
	r.expect(map[string]int{"01 a": 300, "01 b": 200, "02 a": 300, "02 b": 200, "04 a": 300, "04 b": 200, "05 a": 300, "05 b": 200}, 0, 1)
	r.noted("the cause is named", func(n StreamNote) bool { return strings.Contains(n.Cause, "MiB of rows") })
}

// A window that fails is set aside, and appears once after the stream was stopped and mended. A machine that fails sets nothing aside.
func TestStreamMended(t *testing.T) { virtual(t, testStreamMended) }

func testStreamMended(t *testing.T) {
	r, ctx := newDailyRing(t), t.Context()
	r.click("a", 1, 1, 2, 3)
	r.click("bad", 1, 2, 4)
	r.broken.Store(true)
	r.start(false)
	r.noted("the stream is stuck", func(n StreamNote) bool { return n.Problem == "the disk is full" && n.Failed == 0 })
	r.broken.Store(false)
	want := map[string]int{"01 a": 1, "03 a": 1}
	r.expect(want, 0, 2)
	r.click("late", 1, 1)
	r.expect(want, 1, 2)
	problemOf(t, r.Node, report.KindStreams, client.CheckWarn, "Conversion Error: bad")
	if _, values := scrape(t, r.Node); values["chorus_stream_late_events"] != "1" || values["chorus_stream_failed_windows"] != "2" {
		t.Errorf("the metrics count %q late events and %q failed windows", values["chorus_stream_late_events"], values["chorus_stream_failed_windows"])
	}
	r.stop()

	for _, other := range []StreamSpec{
		{Question: "select page, count(*) as n from clicks group by page, window(1 hour)"},
		{Question: "select page, count(*) as n from visits group by page, window(1 day)"},
		{Question: r.spec.Question, TimeZone: "Europe/London"},
		{Question: r.spec.Question, Time: "seen"},
	} {
		other.Into = r.spec.Into
		if _, err := r.StartStream(ctx, other); !errors.Is(err, ErrConflict) || !strings.Contains(client.AsError(err).Fix, "peer table drop counts") {
			t.Errorf("%+v: %v", other, err)
		}
	}

	r.click("a", 100, 9, 8, 3) // the window of the last ones has appeared
	r.spec.Question += " -- mended"
	r.start(true)
	maps.Copy(want, map[string]int{"02 a": 1, "02 bad": 1, "04 bad": 1, "08 a": 100, "09 a": 100})
	r.expect(want, 101, 0)
	var listed []string
	for e, err := range r.ReadTable(ctx, ReadTableSpec{Table: r.spec.FailedTable()}) {
		var row struct {
			Start   time.Time `json:"window_start"`
			Cause   string    `json:"failed_because"`
			Counted bool      `json:"counted_again"`
		}
		wait.NoError(t, errors.Join(err, json.Unmarshal(e.Data, &row)))
		listed = append(listed, fmt.Sprint(row.Start.Day(), row.Cause, row.Counted))
	}
	if got := strings.Join(listed, ", "); got != "2Conversion Error: badfalse, 4Conversion Error: badfalse, 2true, 4true" {
		t.Errorf("failed windows: %s", got)
	}

	// Clients of earlier releases stop a stream without keeping its state.
	r.stop()
	key := client.StreamKey(r.spec.Into, "stopped")
	_, err := r.Txn(ctx, client.Txn{Then: []client.Step{{Do: "delete", Key: key}}})
	wait.NoError(t, err)
	r.click("a", 1, 10)
	r.start(true)
	want["10 a"] = 1
	r.expect(want, 0, 0)

	r.stop()
	wait.NoError(t, r.DropTable(ctx, r.spec.Into))
	if _, err := r.Get(ctx, key); !errors.Is(err, ErrNotFound) {
		t.Errorf("the state stays after the results were dropped: %v", err)
	}
	r.start(false)
	want["01 late"], want["03 a"] = 1, 101
	r.expect(want, 0, 0)
}

// The step in which a stream was stopped may have appended rows, so it is finished first. The step of a stuck stream has not, and is left to
// the mended query.
func TestStreamStoppedInStep(t *testing.T) { virtual(t, testStreamStoppedInStep) }

func testStreamStoppedInStep(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		r := newDailyRing(t)
		r.click("a", 1, 1, 2)
		r.click("bad", 1, 3)
		r.broken.Store(stuck)
		r.slow.Store(!stuck)
		r.start(false)
		wait.Until(t, "the step has begun", func() error {
			rec, err := r.Get(t.Context(), client.StreamKey(r.spec.Into, "state"))
			if err == nil && !bytes.Contains(rec.Value, []byte(`"step"`)) {
				err = fmt.Errorf("the state is %s", rec.Value)
			}
			return err
		})
		r.noted("the note tells whether it is stuck", func(n StreamNote) bool { return (n.Problem != "") == stuck })
		r.stop()
		r.idle()
		r.broken.Store(false)
		r.slow.Store(false)
		r.click("b", 1, 2, 4)
		r.spec.Question += " -- mended"
		r.start(false)
		want, late := map[string]int{"01 a": 1, "02 a": 1, "03 bad": 1, "04 b": 1}, int64(1)
		if stuck {
			want["02 b"], late = 1, 0
		}
		r.expect(want, late, 0)
	}
}
