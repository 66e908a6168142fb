package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// A query that cannot run is refused before there is a stream.
func TestStreamRefusals(t *testing.T) { bubble.Parallel(t, testStreamRefusals) }

func testStreamRefusals(t *testing.T) {
	ada := startPeers(t, "ada")[0]
	file := filepath.Join(t.TempDir(), "clicks.jsonl")
	if err := os.WriteFile(file, []byte(`{"page":"/","sent":"2026-01-01T10:00:00Z","seen":"2026-01-01T10:00:01Z"}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := ada.ok("stream", "ls"); strings.Count(out, "\n") != 1 {
		t.Errorf("streams of a new ring:\n%s", out)
	}
	ada.run("stream", "stop", "none").fails(client.CodeNotFound, "none", "peer stream ls")
	const query = "select page, count(*) from clicks group by page, window(1 minute)"
	ada.run("stream", "run", query).fails(client.CodeNotFound, "no table clicks", "peer append clicks")
	ada.ok("append", "clicks", file)
	for _, bad := range []struct {
		args []string
		code client.ErrorCode
		want string
	}{
		{[]string{"select count(*) from clicks"}, client.CodeBadQuestion, "group by page, window(1 minute)"},
		{[]string{"select count(*) from 'clicks.csv' group by window(1 minute)"}, client.CodeBadQuestion, "no table that grows"},
		{[]string{query}, client.CodeBadQuestion, "--time sent"},
		{[]string{query, "--time", "sent", "--into", "clicks"}, client.CodeUsage, "--into"},
		{[]string{query, "--time", "sent", "--into", "a/b"}, client.CodeBadKey, "slash"},
		{[]string{query, "--time", "sent", "--into", "a", "--late", "a"}, client.CodeUsage, "of their own"},
		{[]string{query, "--time", "sent", "--delay", "-1s"}, client.CodeUsage, "negative"},
		{[]string{"select name from clicks join 'none.csv' using (page) group by name, window(1 minute)", "--time", "sent"}, client.CodeNoFile, "none.csv"},
	} {
		ada.run(append([]string{"stream", "run"}, bad.args...)...).fails(bad.code, bad.want)
	}
	if out := ada.ok("stream", "ls"); strings.Count(out, "\n") != 1 {
		t.Errorf("a refused query has left:\n%s", out)
	}
}

// The peer that runs a stream is killed, and the answers are still those that the whole table gives.
func TestStreamOutlivesPeers(t *testing.T) {
	tier.Real(t)
	path := "PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	t.Parallel()
	dir := t.TempDir()
	peers := startRing(t, proctest.Config{Dir: dir, Names: []string{"ada", "bela", "ciro", "dora"}, Init: openRing, Setup: func(p *proctest.Peer) {
		if p.Name != "ada" { // she has no engine, and so runs no stream
			p.Env = []string{path}
		}
	}})
	ada, bela := peers[0], peers[1]

	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	clicks := func(n int) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, "{\"page\":\"/%d\",\"at\":%q,\"ms\":%d.5}\n", i%7, time.Now().UTC().Format(time.RFC3339Nano), i%10)
		}
		return b.String()
	}
	names := write("names.csv", "page;name\n/0;Start\n/1;Help\n/2;News\n/3;Prices\n/4;Jobs\n/5;Press\n/6;About\n")
	bela.ok("append", "clicks", write("first.jsonl", clicks(100)))
	query := "select name, count(*) as n, sum(ms) as ms from clicks join '" + names + "' using (page) group by name, window(1 second)"
	bela.run("stream", "run", strings.ReplaceAll(query, "name,", "nam,")).fails(client.CodeBadQuestion, "nam")
	bela.ok("stream", "run", query, "--into", "counts", "--delay", "2s")
	ada.run("stream", "run", query, "--into", "counts").fails(client.CodeConflict, "peer stream stop counts")

	var list []client.StreamInfo
	sent := 100
	for round := range 3 {
		for range 10 {
			ada.ok("append", "clicks", write("next.jsonl", clicks(50)))
			sent += 50
		}
		wait.Holds(t, func() bool {
			ada.doc(&list, "stream", "ls")
			return len(list) == 1 && list[0].Note.Peer != "" && time.Since(list[0].Note.Mark) < 10*time.Second
		}, func() string { return fmt.Sprintf("the stream does not run: %+v", list) })
		if round < 2 {
			at := slices.IndexFunc(peers, func(p *process) bool { return filepath.Base(p.home) == list[0].Note.Peer })
			peers[at].signal(syscall.SIGKILL)
			peers[at] = peers[at].start("--name", list[0].Note.Peer)
		}
	}
	type row struct {
		Start time.Time `json:"window_start"`
		Name  string
		N     int
		MS    float64
	}
	counted := 0
	seen := map[string]bool{}
	total := 0.0
	wait.Holds(t, func() bool {
		counted, total = 0, 0
		clear(seen)
		for line := range strings.Lines(ada.ok("table", "read", "counts")) {
			var r row
			if err := json.Unmarshal([]byte(line), &r); err != nil {
				t.Fatal(err)
			}
			key := r.Start.String() + r.Name
			if seen[key] {
				t.Fatalf("%s shows twice", line)
			}
			seen[key] = true
			counted += r.N
			total += r.MS
		}
		return counted == sent
	}, func() string {
		return fmt.Sprintf("%d events counted of %d; streams %+v; late: %s", counted, sent, list, ada.run("table", "read", "counts_late").out)
	})
	if want := float64(sent) * 5; total != want {
		t.Errorf("the sum is %v, want %v", total, want)
	}
	bela.ok("stream", "stop", "counts")
	if out := bela.ok("ls", "stream-files/"); strings.TrimSpace(out) != "" {
		t.Errorf("files are left:\n%s", out)
	}
}
