package main

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// The peer that was asked for a durable MapReduce is killed. Others go on with it, and any of them gives the rows.
func TestDurableMapReduceOutlivesProcess(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	words, sum := buildFunction(t, "mapwords"), buildFunction(t, "sum")
	pattern, want := writeBooks(t, longBook)
	peers := startPeersWith(t, []string{"--workers", "1"}, "anna", "bert", "carl", "dora")
	functions := []string{"mapreduce", "--map", words, "--reduce", sum}
	peers[0].run(append(functions, pattern, "--wait=false")...).fails(client.CodeUsage, "--durable")

	var started struct{ Job string }
	peers[0].doc(&started, append(functions, pattern, "--durable", "--wait=false")...)
	peers[0].during(func(*proctest.Process) { peers[0].signal(syscall.SIGKILL) }, "mapreduce", "result", started.Job).
		fails(client.CodeClosed, "others go on", "fix: peer mapreduce result "+started.Job)
	out := filepath.Join(t.TempDir(), "counts.csv")
	peers[1].ok("mapreduce", "result", started.Job, "--out", out)
	b, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	got, err := csv.NewReader(bytes.NewReader(b)).ReadAll()
	if d := cmp.Diff(want, got); d != "" || err != nil {
		t.Errorf("%v, %s", err, d)
	}
	var job client.Job
	peers[2].doc(&job, "job", "show", started.Job)
	if job.State != "done" || job.Epoch < 2 {
		t.Errorf("it ended as %+v", job)
	}

	peers[1].doc(&started, append(functions, pattern, "--durable", "--wait=false")...)
	peers[2].ok("job", "cancel", started.Job)
	peers[3].run("mapreduce", "result", started.Job).fails(client.CodeTaskFailed, "was cancelled")
	wait.Within(time.Minute).Holds(t, func() bool {
		peers[1].doc(&job, "job", "show", started.Job)
		return job.State == "cancelled"
	}, func() string { return fmt.Sprintf("it goes on: %+v", job) })
}
