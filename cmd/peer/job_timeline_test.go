package main

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

// handMade is a timeline with a run of each kind: one that went well, one that failed where it was
// stolen, and one that its backup overtook.
func handMade() *timeline {
	at := func(ms int) time.Time { return time.UnixMilli(1_000_000 + int64(ms)) }
	return newTimeline(client.Job{ID: "j", Code: "f/v1", Results: []client.TaskResult{
		{Index: 0, History: []client.Attempt{{Peer: "A", Outcome: "ok", MS: 5, Started: at(10), Worker: 1}}},
		{Index: 1, History: []client.Attempt{
			{Peer: "B", Outcome: "lost", Error: "peer down"},
			{Peer: "B", Outcome: "error", Error: "<bad>", MS: 7, Started: at(20), Left: at(4), Worker: 0},
		}},
		{Index: 2, History: []client.Attempt{
			{Peer: "A", Outcome: "overtaken", MS: 6, Started: at(15), Worker: 1},
			{Peer: "B", Outcome: "ok", MS: 1, Started: at(19), Worker: 0, Copy: 1},
		}},
	}}, "A", cli.PeerNames{"A": "anna", "B": "bert"})
}

func TestTimeline(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(1_000_000 + int64(ms)) }
	names := cli.PeerNames{"A": "anna", "B": "bert"}
	l := handMade()
	var rows []string
	for _, r := range l.Rows {
		rows = append(rows, r.label())
	}
	if diff := cmp.Diff([]string{"anna queue", "anna worker 1", "bert worker 0"}, rows); diff != "" {
		t.Errorf("rows:\n%s", diff)
	}
	if l.Lost != 1 || !l.Start.Equal(at(4)) || !l.End.Equal(at(27)) {
		t.Errorf("%d lost, from %v to %v", l.Lost, l.Start, l.End)
	}
	b, err := json.Marshal(l.trace())
	if err != nil {
		t.Fatal(err)
	}
	const want = `[{"name":"process_name","ph":"M","ts":0,"pid":1,"tid":0,"args":{"name":"anna"}},` +
		`{"name":"thread_name","ph":"M","ts":0,"pid":1,"tid":0,"args":{"name":"anna queue"}},` +
		`{"name":"thread_name","ph":"M","ts":0,"pid":1,"tid":2,"args":{"name":"anna worker 1"}},` +
		`{"name":"process_name","ph":"M","ts":0,"pid":2,"tid":0,"args":{"name":"bert"}},` +
		`{"name":"thread_name","ph":"M","ts":0,"pid":2,"tid":1,"args":{"name":"bert worker 0"}},` +
		`{"name":"task 0","cat":"ok","ph":"X","ts":1000010000,"dur":5000,"pid":1,"tid":2,"args":{"attempt":1,"outcome":"ok"}},` +
		`{"name":"task 2","cat":"overtaken","ph":"X","ts":1000015000,"dur":6000,"pid":1,"tid":2,"args":{"attempt":1,"outcome":"overtaken"}},` +
		`{"name":"task 2 (backup)","cat":"ok","ph":"X","ts":1000019000,"dur":1000,"pid":2,"tid":1,"args":{"attempt":2,"copy":"backup","outcome":"ok"}},` +
		`{"name":"task 1","cat":"error","ph":"X","ts":1000020000,"dur":7000,"pid":2,"tid":1,"args":{"attempt":2,"error":"\u003cbad\u003e","outcome":"error"}},` +
		`{"name":"given","cat":"steal","ph":"X","ts":1000004000,"dur":1,"pid":1,"tid":0},` +
		`{"name":"steal","cat":"steal","ph":"s","ts":1000004000,"pid":1,"tid":0,"id":4},` +
		`{"name":"steal","cat":"steal","ph":"f","ts":1000020000,"pid":2,"tid":1,"id":4,"bp":"e"}]`
	if diff := cmp.Diff(want, string(b)); diff != "" {
		t.Errorf("trace:\n%s", diff)
	}
	page, err := l.page()
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, string(page), 4, 1)
	for _, class := range []string{"good", "late", "copy", "bad"} {
		if n := strings.Count(string(page), `<rect class="`+class+`"`); n != 1 {
			t.Errorf("%d bars of class %s, want 1", n, class)
		}
	}
	if strings.Contains(string(page), "<bad>") {
		t.Error("the page shows an error as it is")
	}
	if page, err = newTimeline(client.Job{ID: "j"}, "A", names).page(); err != nil {
		t.Fatal(err)
	}
	checkPage(t, string(page), 0, 0)
}

// Runs of parts are drawn like others, each with an arrow from the queue that it was stolen from.
func TestTimelineOfParts(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(1_000_000 + int64(ms)) }
	l := newTimeline(client.Job{
		ID: "j", Results: []client.TaskResult{{Index: 0, History: []client.Attempt{{Peer: "B", Outcome: "forked", MS: 5, Started: at(10), Left: at(8)}}}},
		Parts: []client.PartRun{
			{Try: 1, Attempt: client.Attempt{Peer: "B", Outcome: "ok", MS: 5, Started: at(15)}},
			{Try: 1, From: "B", Attempt: client.Attempt{Peer: "A", Outcome: "error", MS: 5, Started: at(16)}},
			{Try: 2, From: "A", Attempt: client.Attempt{Peer: "B", Outcome: "ok", MS: 5, Started: at(25), Left: at(22)}},
		}, PartRuns: 7,
	}, "A", cli.PeerNames{"A": "anna", "B": "bert"})
	var runs []string
	for _, r := range l.Runs {
		run := fmt.Sprintf("%s, attempt %d, on %s", r.name(), r.Attempt, l.Rows[r.Row].label())
		if !r.Left.IsZero() {
			run += fmt.Sprintf(" from %s at %d", l.Rows[r.Queue].label(), r.Left.Sub(at(0)).Milliseconds())
		}
		runs = append(runs, run)
	}
	if diff := cmp.Diff([]string{
		"task 0, attempt 1, on bert worker 0 from anna queue at 8",
		"task 0 (part), attempt 1, on bert worker 0",
		"task 0 (part), attempt 1, on anna worker 0 from bert queue at 16",
		"task 0 (part), attempt 2, on bert worker 0 from anna queue at 22",
	}, runs); diff != "" {
		t.Errorf("runs:\n%s", diff)
	}
	page, err := l.page()
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, string(page), 4, 3)
	if !strings.Contains(string(page), "; 4 more, of parts, are left out") {
		t.Error("the page does not say how many runs of parts are left out")
	}
}

var drawing = regexp.MustCompile(`(?s)<svg.*</svg>`)

// checkPage checks that a page is whole, needs nothing else, and draws so many bars and
// arrows.
func checkPage(t *testing.T, page string, bars, arrows int) {
	t.Helper()
	if err := xml.Unmarshal([]byte(drawing.FindString(page)), new(struct{})); err != nil {
		t.Errorf("the drawing is not well-formed: %v", err)
	}
	for what, n := range map[string]int{"<title>task ": bars, `class="steal"`: arrows, "http": 0, "ZgotmplZ": 0, "NaN": 0, "Inf": 0} {
		if got := strings.Count(page, what); got != n {
			t.Errorf("%q occurs %d times, want %d", what, got, n)
		}
	}
}

// A job's timeline shows each of its runs, in files that hold what they should.
func TestJobTimeline(t *testing.T) { bubble.Parallel(t, testJobTimeline) }

func testJobTimeline(t *testing.T) {
	p := startPeers(t, "anna", "bert")[0]
	var job client.Job
	p.doc(&job, "submit", "sleep", "--input", "20ms", "--n", "16")
	dir := t.TempDir()
	trace, page := filepath.Join(dir, "t.json"), filepath.Join(dir, "t.html")
	var doc struct{ Runs, Steals, Lost int }
	p.doc(&doc, "job", "timeline", job.ID, "--trace", trace, "--html", page)
	if doc.Runs < 16 || doc.Steals > doc.Runs {
		t.Errorf("%+v", doc)
	}
	b, err := os.ReadFile(trace)
	if err != nil {
		t.Fatal(err)
	}
	var read struct {
		TraceEvents []struct {
			Ph, Cat string
			TS, Dur int64
		}
	}
	if err := json.Unmarshal(b, &read); err != nil {
		t.Fatal(err)
	}
	runs := 0
	for _, e := range read.TraceEvents {
		if e.Ph == "X" && e.Cat == "ok" {
			if runs++; e.Dur < 20_000 || time.Since(time.UnixMicro(e.TS)) > time.Hour {
				t.Errorf("a run of 20 ms: %+v", e)
			}
		}
	}
	if runs != 16 {
		t.Errorf("%d good runs of 16 tasks", runs)
	}
	if b, err = os.ReadFile(page); err != nil {
		t.Fatal(err)
	}
	checkPage(t, string(b), doc.Runs, doc.Steals)
	p.run("job", "timeline", job.ID, "--trace", filepath.Join(dir, "none", "t.json"), "--html", page).fails(client.CodeNoFile, "none")
	p.run("job", "timeline", strings.Repeat("0", 32)).fails(client.CodeNotFound)
}

// The steps of a run are on one timeline, with a row of their own.
func TestTimelineOfSteps(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(1_000_000 + int64(ms)) }
	plan := []client.StepStats{{Step: "map", About: "<split>", Tasks: 2, Rows: 1234, MS: 20, Moved: 2048}, {Step: "reduce", Tasks: 2, Planned: 3}}
	step := func(name string, from, to int) client.Job {
		return client.Job{ID: name, Run: "r", Step: name, Steps: plan, Results: []client.TaskResult{
			{Index: 0, History: []client.Attempt{{Peer: "A", Outcome: "ok", MS: 5, Started: at(from)}}},
			{Index: 1, History: []client.Attempt{{Peer: "B", Outcome: "ok", MS: 3, Started: at(to - 3)}}},
		}}
	}
	l := newTimeline(step("reduce", 40, 60), "A", cli.PeerNames{"A": "anna", "B": "bert"}, step("map", 10, 30))
	var got []string
	for _, r := range l.Runs {
		got = append(got, fmt.Sprintf("%s, %s: %d+%d", l.Rows[r.Row].label(), r.name(), r.Start.Sub(at(0)).Milliseconds(), r.Took.Milliseconds()))
	}
	want := []string{
		"anna worker 0, map task 0: 10+5", "steps, map: 10+20", "bert worker 0, map task 1: 27+3",
		"anna worker 0, reduce task 0: 40+5", "steps, reduce: 40+20", "bert worker 0, reduce task 1: 57+3",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	page, err := l.page()
	if err != nil {
		t.Fatal(err)
	}
	if text := string(page); !strings.Contains(text, "4 runs in") || strings.Count(text, `<rect class="step"`) != 2 {
		t.Error(text)
	}
	for _, want := range []string{"<td>map</td><td>2</td><td>1234</td><td>20ms</td><td>2.0 KiB</td>", "&lt;split&gt;", "<td>2 of 3</td>", "; 1234 rows, 2.0 KiB</title>"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %s:\n%s", want, page)
		}
	}
	if !slices.ContainsFunc(l.trace(), func(e traceEvent) bool {
		return e.Name == "map" && e.Args["rows"] == int64(1234) && e.Args["moved"] == int64(2048)
	}) {
		t.Errorf("the trace lacks what the map step did: %v", l.trace())
	}
	if l.Rows[0] != stepsRow {
		t.Errorf("the rows are %v", l.Rows)
	}
}
