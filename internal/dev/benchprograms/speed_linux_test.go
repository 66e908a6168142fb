package benchprograms

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var (
	rounds = flag.Int("rounds", 0, "how often each system runs each workload; 0 measures nothing")
	scale  = flag.Float64("scale", 1, "size of the workloads")
)

// workers is how many tasks each peer, and each other system, runs at once.
const workers = 2

const (
	warmWorker = `import os
answers = os.fdopen(4, "w")
import json
for line in os.fdopen(3):
    json.loads(line)
    answers.write("{}\n")
    answers.flush()
`
	rayTasks = `import ray, sys, time
ray.init(num_cpus=2, include_dashboard=False, _node_ip_address="127.0.0.1", logging_level="ERROR")
empty = ray.remote(lambda i: None)
ray.get([empty.remote(i) for i in range(20)])
began = time.time()
ray.get([empty.remote(i) for i in range(int(sys.argv[1]))])
print(time.time() - began)
`
	daskTasks = `import sys, time
from dask.distributed import Client
def empty(i): pass
if __name__ == "__main__":
    with Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None) as c:
        c.gather(c.map(empty, range(-20, 0)))
        began = time.time()
        c.gather(c.map(empty, range(int(sys.argv[1]))))
        print(time.time() - began)
`
)

// bench is a ring and a folder in a network namespace.
type bench struct {
	*testing.T
	dir, ns string
	at      *proctest.Peer
}

func newBench(t *testing.T, peers int) *bench {
	b := &bench{T: t, dir: t.TempDir(), ns: netns.NewNetwork(t).Add("bench")}
	from := "self"
	ring := proctest.Start(t, 0, proctest.Config{Invite: []string{"--server"}, Setup: func(p *proctest.Peer) {
		p.Netns, p.Flags = b.ns, []string{"--workers", strconv.Itoa(workers), "--allow-from", from}
	}})
	for range peers {
		_, err := ring.Add()
		wait.NoError(t, err)
		from = strings.TrimSpace(ring.Peers[0].Must("id"))
	}
	if b.at = ring.Peers[0]; peers >= 3 {
		ring.Settle()
	}
	return b
}

func scaled(n int) int { return max(int(float64(n)**scale), 1) }

func (b *bench) write(name, content string) {
	path := filepath.Join(b.dir, name)
	wait.NoError(b, os.MkdirAll(filepath.Dir(path), 0o700))
	wait.NoError(b, os.WriteFile(path, []byte(content), 0o600))
}

// run runs a command in the folder, and returns its seconds and its standard output.
func (b *bench) run(cmd *exec.Cmd) (float64, string) {
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = b.dir, &stderr
	began := time.Now()
	out, err := cmd.Output()
	if err != nil {
		b.Fatalf("%v: %v\n%s", cmd.Args, err, &stderr)
	}
	return time.Since(began).Seconds(), string(out)
}

func (b *bench) peer(args ...string) float64 {
	seconds, _ := b.run(b.at.Command(args...))
	return seconds
}

func (b *bench) other(args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", b.ns}, args...)...)
}

// rival is what Chorus is compared with. goal is the least ratio of its time to Chorus's; 0 sets none.
type rival struct {
	name string
	goal float64
	run  func() float64
}

// python returns a rival whose script prints its own time, or none if its module is missing.
func (b *bench) python(module string, goal float64, script string, tasks int) []rival {
	if b.other("python3", "-c", "import "+module).Run() != nil {
		b.Logf("%s is not installed", module)
		return nil
	}
	b.write(module+"_tasks.py", script)
	return []rival{{module, goal, func() float64 {
		_, out := b.run(b.other("python3", module+"_tasks.py", strconv.Itoa(tasks)))
		words := strings.Fields("? " + out)
		seconds, err := strconv.ParseFloat(words[len(words)-1], 64)
		wait.NoError(b, err)
		return seconds
	}}}
}

// compare runs the systems in turns, and prints their times and ratios.
func (b *bench) compare(what string, chorus func() float64, rivals ...rival) {
	all := append([]rival{{"chorus", 0, chorus}}, rivals...)
	times := make([][]float64, len(all))
	for range *rounds {
		for i, r := range all {
			times[i] = append(times[i], r.run())
		}
	}
	median := func(i int) float64 { return slices.Sorted(slices.Values(times[i]))[*rounds/2] }
	fmt.Println(what)
	for i, r := range all {
		goal := ""
		if r.goal > 0 {
			goal = fmt.Sprintf(", goal %.2f", r.goal)
		}
		fmt.Printf("  %-20s %7.2f s  %5.2f times Chorus's time%s; rounds %.2f\n", r.name, median(i), median(i)/median(0), goal, times[i])
	}
}

func TestSpeed(t *testing.T) {
	tier.Real(t)
	if *rounds == 0 {
		t.Skip("make bench-programs runs it")
	}
	t.Run("true", benchTrue)
	t.Run("warm", benchWarm)
	t.Run("uneven", benchUneven)
	t.Run("files", benchFiles)
}

func benchTrue(t *testing.T) {
	b, n := newBench(t, 1), scaled(10000)
	b.write("list", strings.Repeat("x\n", n))
	var rivals []rival
	if _, err := exec.LookPath("parallel"); err == nil {
		rivals = append(rivals, rival{"GNU parallel", 2, func() float64 {
			seconds, _ := b.run(b.other("parallel", "-j", strconv.Itoa(workers), "true", "::::", "list"))
			return seconds
		}})
	}
	b.compare(fmt.Sprint(n, " runs of true"), func() float64 { return b.peer("submit", "--lines", "list", "--", "true") }, rivals...)
}

func benchWarm(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	b, n := newBench(t, 1), scaled(10000)
	b.write("list", strings.Repeat("x\n", n))
	b.write("worker.py", warmWorker)
	b.compare(fmt.Sprint(n, " empty Python tasks"), func() float64 {
		return b.peer("submit", "--lines", "list", "--warm", "--with", "worker.py", "--", "python3", "worker.py")
	}, slices.Concat(b.python("ray", 3, rayTasks, n), b.python("dask", 10, daskTasks, n))...)
}

func benchUneven(t *testing.T) {
	b, n, random := newBench(t, 3), scaled(200), rand.New(rand.NewPCG(1, 2))
	var list strings.Builder
	var sum, longest float64
	for range n {
		seconds := 0.1 + 4.9*random.Float64()
		sum, longest = sum+seconds, max(longest, seconds)
		fmt.Fprintf(&list, "%.3f\n", seconds)
	}
	b.write("list", list.String())
	b.compare(fmt.Sprint(n, " tasks of 0.1 to 5 s on three peers"), func() float64 { return b.peer("submit", "--lines", "list", "--", "sleep") },
		rival{"ideal", 1 / 1.1, func() float64 { return max(sum/(3*workers), longest) }})
}

func benchFiles(t *testing.T) {
	b, n, random := newBench(t, 3), scaled(1000), rand.NewChaCha8([32]byte{})
	all, err := os.Create(filepath.Join(b.dir, "all"))
	wait.NoError(t, err)
	content := make([]byte, 1e6)
	for i := range n {
		random.Read(content)
		b.write(fmt.Sprint("in/", i), string(content))
		_, err := all.Write(content)
		wait.NoError(t, err)
	}
	wait.NoError(t, all.Close())
	b.compare(fmt.Sprint(n, " files of 1 MB in and out, on three peers"), func() float64 {
		wait.NoError(t, os.RemoveAll(filepath.Join(b.dir, "out")))
		seconds := b.peer("submit", "--files", "in/*", "--out", "out", "--", "cp", "{in}", "{out}")
		if last, err := os.ReadFile(filepath.Join(b.dir, "out", strconv.Itoa(n-1))); !bytes.Equal(last, content) {
			t.Fatalf("the last output differs from its input: %v", err)
		}
		return seconds
	}, rival{"peer put, one value", 0.5, func() float64 { return b.peer("put", "all", "--file", "all", "--timeout", "10m") }})
}
