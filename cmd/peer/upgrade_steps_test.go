package main

import (
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// stepsRelease is the last release whose MapReduce and SQL had two fixed steps.
const stepsRelease = "a2b18ca"

// startMixed starts a ring with a peer for each program, "" for that of this tree. flags has those of each peer.
func startMixed(t *testing.T, env []string, binaries []string, flags ...[]string) []*process {
	t.Helper()
	var names []string
	for i := range binaries {
		names = append(names, fmt.Sprint("p", i))
	}
	return formRing(t, proctest.Config{Names: names, Setup: func(p *proctest.Peer) {
		i := slices.Index(names, p.Name)
		if p.Env, p.Flags = env, flags[i]; binaries[i] != "" {
			p.Binary = binaries[i]
		}
	}})
}

// wantRows checks the rows that a command writes to the file of --out.
func (s *shell) wantRows(want [][]string, args ...string) {
	s.t.Helper()
	out := filepath.Join(s.t.TempDir(), "rows.csv")
	s.ok(append(args, "--out", out)...)
	file, err := os.Open(out)
	if err != nil {
		s.t.Fatal(err)
	}
	defer file.Close()
	got, err := csv.NewReader(file).ReadAll()
	if d := cmp.Diff(want, got); d != "" || err != nil {
		s.t.Errorf("%v: %v, %s", args, err, d)
	}
}

// A run is owned by a peer of one release, and all its tasks run at a peer of the other.
func TestUpgradeTasksOfSteps(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	old := programs.Release(t, stepsRelease)
	env := []string{"PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH"), "XDG_CACHE_HOME=" + t.TempDir()}
	words, sum := buildFunction(t, "mapwords"), buildFunction(t, "sum")
	pattern, want := writeBooks(t, 2000)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a0.csv": "id,kind\n1,x\n2,y\n", "a1.csv": "id,kind\n3,x\n4,y\n", "b0.csv": "ref,n\n1,10\n4,20\n", "b1.csv": "ref,n\n3,5\n3,1\n", "c.csv": "kind,name\nx,ex\ny,why\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	queries := map[string][][]string{
		"select kind, sum(id) as n from 'DIR/a*.csv' group by 1 order by 1":                                                            {{"kind", "n"}, {"x", "4"}, {"y", "6"}},
		"select name, sum(n) as n from 'DIR/a*.csv' join 'DIR/b*.csv' on id = ref join 'DIR/c.csv' using (kind) group by 1 order by 1": {{"name", "n"}, {"ex", "16"}, {"why", "20"}},
	}
	for _, binaries := range [][]string{{old, ""}, {"", old}} {
		peers := startMixed(t, env, binaries, []string{"--workers", "-1"}, nil)
		peers[0].wantRows(want, "mapreduce", "--map", words, "--combine", sum, "--reduce", sum, pattern)
		for query, rows := range queries {
			before := tasksDone(peers[1])
			peers[0].wantRows(rows, "sql", strings.ReplaceAll(query, "DIR", dir), "--share-from", "1", "--move-from", "1")
			if tasksDone(peers[1]) == before {
				t.Errorf("the other peer has no part in: %s", query)
			}
		}
	}
}

func tasksDone(p *process) int {
	var status struct{ Tasks struct{ Done int } }
	p.doc(&status, "status")
	return status.Tasks.Done
}

// Peers of both releases verify each other's tasks. Then the owner of a durable run dies, and a peer of the other release goes on with the
// blocks that its journal names.
func TestUpgradeDurableMapReduce(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	old := programs.Release(t, stepsRelease)
	words, sum := buildFunction(t, "mapwords"), buildFunction(t, "sum")
	functions := []string{"mapreduce", "--map", words, "--reduce", sum}
	few, wantFew := writeBooks(t, 2000)
	pattern, want := writeBooks(t, longBook/2)
	for _, binaries := range [][]string{{old, "", ""}, {"", old, old}} {
		one := []string{"--workers", "1"}
		peers := startMixed(t, nil, binaries, one, one, one)
		peers[0].wantRows(wantFew, slices.Concat(functions, []string{few, "--verify", "3"})...)
		var started struct{ Job string }
		before := tasksDone(peers[1]) + tasksDone(peers[2])
		peers[0].doc(&started, slices.Concat(functions, []string{pattern, "--durable", "--wait=false"})...)
		wait.For(t, "the other peers have written blocks", func() bool { return tasksDone(peers[1])+tasksDone(peers[2]) >= before+3 })
		peers[0].signal(syscall.SIGKILL)
		peers[1].wantRows(want, "mapreduce", "result", started.Job)
		var job client.Job
		if peers[2].doc(&job, "job", "show", started.Job); job.State != "done" {
			t.Errorf("it ended as %+v", job)
		}
		t.Logf("the run had %d owners", job.Epoch)
	}
}
