package compare

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

var (
	rounds   = flag.Int("rounds", 0, "measure so many times; 0: not at all")
	duration = flag.Duration("duration", 3*time.Second, "how long each figure is measured for")
)

// system is one of the two that are measured.
type system struct {
	name    string
	addrs   []string
	servers []*exec.Cmd
}

// used returns the processor time that the servers have taken, or 0 where the machine does not tell.
func (s *system) used() (sum time.Duration) {
	for _, cmd := range s.servers {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
		if err != nil {
			return 0
		}
		_, rest, _ := strings.Cut(string(b), ") ")
		fields := strings.Fields(rest) // from the third on
		for _, field := range fields[11:13] {
			ticks, _ := strconv.Atoi(field)
			sum += time.Duration(ticks) * time.Second / 100
		}
	}
	return sum
}

// startEnsemble runs three servers of ZooKeeper that sync each write, as they do unless told otherwise.
func startEnsemble(t *testing.T) *system {
	t.Helper()
	var ports []string
	for range 9 {
		ports = append(ports, proctest.FreeAddr(t))
	}
	members := ""
	for i := range 3 {
		_, election, _ := strings.Cut(ports[6+i], ":")
		members += fmt.Sprintf("server.%d=%s:%s\n", i+1, ports[3+i], election)
	}
	s := &system{name: "ZooKeeper", addrs: ports[:3]}
	var logs []*proctest.Process
	for i, addr := range ports[:3] {
		dir := t.TempDir()
		_, port, _ := strings.Cut(addr, ":")
		text := fmt.Sprintf("tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%s\n"+
			"maxClientCnxns=0\nadmin.enableServer=false\n%s", dir, port, members)
		config := filepath.Join(dir, "zoo.cfg")
		for file, text := range map[string]string{config: text, filepath.Join(dir, "myid"): fmt.Sprint(i + 1)} {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		cmd := exec.Command("java", "-cp", jars+"/zookeeper.jar", "org.apache.zookeeper.server.quorum.QuorumPeerMain", config)
		s.servers = append(s.servers, cmd)
		logs = append(logs, proctest.Run(t, "ZooKeeper at "+addr, cmd))
	}
	for i, addr := range ports[:3] {
		listening(t, addr, logs[i])
	}
	return s
}

// TestSpeed measures create and setData with ZooKeeper's Java client: three peers beside three synced servers of
// ZooKeeper, in turns. make bench-zookeeper runs it.
func TestSpeed(t *testing.T) {
	tier.Real(t)
	need(t, "default-jdk-headless", "zookeeper", "libzookeeper-java", "libcurator-recipes-java")
	if *rounds == 0 {
		t.Skip("run by make bench-zookeeper")
	}
	r := startRing(t, 3)
	r.Settle()
	chorus := &system{name: "Chorus"}
	for _, p := range r.Peers {
		chorus.addrs, chorus.servers = append(chorus.addrs, p.ClientAddr), append(chorus.servers, p.Cmd)
	}
	systems := []*system{startEnsemble(t), chorus}

	load := java(t, "Load")
	rates, costs := map[string][]int{}, map[string][]int{}
	for round := range *rounds {
		for _, op := range []string{"create", "setData"} {
			for _, callers := range []int{1, 64} {
				for _, s := range systems {
					rate, cost := s.measure(t, load, round, op, callers)
					t.Logf("round %d, %s: %s with %d callers: %d a second, %d µs of processor time each", round+1, s.name, op, callers, rate, cost)
					key := fmt.Sprint(s.name, op, callers)
					rates[key], costs[key] = append(rates[key], rate), append(costs[key], cost)
				}
			}
		}
	}
	table := fmt.Sprintf("medians of %d rounds: calls a second, and processor time of all servers for each in µs\n%-8s %7s %9s %9s %9s %12s %9s",
		*rounds, "", "callers", "ZooKeeper", "Chorus", "ratio", "ZooKeeper µs", "Chorus µs")
	for _, op := range []string{"create", "setData"} {
		for _, callers := range []int{1, 64} {
			theirs, ours := fmt.Sprint("ZooKeeper", op, callers), fmt.Sprint("Chorus", op, callers)
			a, b := median(rates[theirs]), median(rates[ours])
			table += fmt.Sprintf("\n%-8s %7d %9d %9d %8.2fx %12d %9d", op, callers, a, b, float64(b)/float64(a), median(costs[theirs]), median(costs[ours]))
		}
	}
	t.Log(table)
}

// measure returns calls a second, and the processor time of the servers for each in microseconds.
func (s *system) measure(t *testing.T, load *exec.Cmd, round int, op string, callers int) (rate, cost int) {
	t.Helper()
	args := append(slices.Clone(load.Args), s.addrs[round%len(s.addrs)], op, fmt.Sprint(callers), fmt.Sprint(duration.Milliseconds()))
	cmd := exec.Command(args[0], args[1:]...)
	log := proctest.Run(t, "Load", cmd)
	log.Await("begins")
	before := s.used()
	line := log.Await("calls ")
	used := s.used() - before
	<-log.Ended()
	var calls int
	if _, err := fmt.Sscanf(line, "calls %d", &calls); err != nil || calls == 0 {
		t.Fatalf("%s: %q, %v", s.name, line, err)
	}
	return int(float64(calls) / duration.Seconds()), int(used.Microseconds()) / calls
}

func median(of []int) int {
	slices.Sort(of)
	return of[len(of)/2]
}
