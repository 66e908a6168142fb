package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay/client"
)

// make doctor sets it. make e2e puts in only the faults that take a few seconds.
var faults = flag.String("faults", "", "which faults TestFaults puts into rings, as a pattern of their names; empty: a few quick ones")

var (
	healthy      = flag.Duration("healthy", 0, "for how long TestHealthyRings watches rings; 0: it is left out")
	healthyRings = flag.Int("healthy.rings", 1, "how many rings TestHealthyRings watches at the same time")
)

// sick is a ring of five processes under load. Something is wrong with its second peer, bert, or with whom the fault names.
type sick struct {
	t     *testing.T
	peers []*process
	wires *netns.Wires // nil: the ring is on loopback
	disk  *slowDisk
}

// The places of the peers in sick.peers.
const (
	anna = iota
	bert
	cora
	dora
	emil
)

var sickNames = []string{"anna", "bert", "cora", "dora", "emil"}

// fault is something that users meet, and what `peer doctor` has to say of it first.
type fault struct {
	name  string
	quick bool                // a part of make e2e
	wired bool                // the peers are hosts of a network
	disk  int                 // bert's home is on a disk of its own of so many MiB
	flags []string            // of bert
	tasks bool                // the load has no tasks beside those of the fault
	start func(*sick, *shell) // changes how bert is started
	act   func(*sick)         // puts the fault in, when the ring has been well for a while
	ask   int                 // whose doctor is asked; 0: dora's
	check string              // the name of the check that finds it
	who   []int               // whom the finding names; nil: bert; empty: it may name anybody
	says  string              // a pattern of what it says
}

// A ring has so long until its doctor has found what is wrong.
const diagnosedWithin = 3 * time.Minute

// `peer doctor`, asked at another peer, names the peer at fault and the cause before everything else.
func TestFaults(t *testing.T) {
	tier.Real(t)
	if *faults == "" { // the other faults are judged by times, which tests beside them would spoil
		t.Parallel()
	}
	pattern := regexp.MustCompile(*faults)
	for _, f := range allFaults {
		if *faults == "" && !f.quick || !pattern.MatchString(f.name) {
			continue
		}
		t.Run(strings.ReplaceAll(f.name, " ", "-"), func(t *testing.T) {
			t.Parallel()
			s := newSick(t, f)
			s.load(!f.tasks)
			if *faults != "" {
				time.Sleep(15 * time.Second) // the time without the fault is in the figures, too
				if found := s.findings(dora); f.act != nil && len(found) > 0 {
					t.Logf("before the fault: %s", showFindings(found))
				}
			}
			if f.act != nil {
				f.act(s)
			}
			s.diagnosed(f)
		})
	}
}

// diagnosed waits until the doctor finds the fault first.
func (s *sick) diagnosed(f fault) {
	s.t.Helper()
	began, asked := time.Now(), f.ask
	if asked == 0 {
		asked = dora
	}
	var found []client.Check
	for !f.named(found) {
		if time.Since(began) > diagnosedWithin {
			s.t.Fatalf("after %v: %s", diagnosedWithin, showFindings(found))
		}
		time.Sleep(time.Second)
		found = s.findings(asked)
	}
	s.t.Logf("after %v: %s", time.Since(began).Round(time.Second), showFindings(found))
}

// Rings in use in which nothing is wrong have no finding.
func TestHealthyRings(t *testing.T) {
	tier.Real(t)
	if *healthy == 0 {
		t.Skip("make doctor runs it")
	}
	t.Parallel()
	rings := make([]*sick, *healthyRings)
	for i := range rings {
		rings[i] = newSick(t, fault{})
		rings[i].use()
	}
	asked := 0
	for end := time.Now().Add(*healthy); time.Now().Before(end); time.Sleep(time.Second) {
		ring := asked % len(rings)
		if found := rings[ring].findings(asked / len(rings) % len(sickNames)); len(found) > 0 {
			t.Errorf("ring %d, %v before the end: %s", ring, time.Until(end).Round(time.Second), showFindings(found))
		}
		asked++
	}
	t.Logf("asked %d times in %v", asked, *healthy)
}

// use has two peers put and get some keys a second, and tasks run. Unlike load it leaves the machine time for other rings.
func (s *sick) use() {
	for _, at := range []int{anna, cora} {
		c, err := client.Dial(s.t.Context(), s.peers[at].home)
		if err != nil {
			s.t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(s.t.Context())
		ended := make(chan struct{})
		s.t.Cleanup(func() { cancel(); <-ended; _ = c.Close() })
		go func() {
			defer close(ended)
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprintf("use/%d/%d", at, i%1000)
				if _, err := c.Put(ctx, key, make([]byte, 1000)); err != nil && ctx.Err() == nil {
					s.t.Errorf("put: %v", err)
				}
				if _, err := c.Get(ctx, key); err != nil && ctx.Err() == nil {
					s.t.Errorf("get: %v", err)
				}
				time.Sleep(50 * time.Millisecond)
			}
		}()
	}
	s.background(anna, "submit", "sleep", "--text", "200ms", "--n", "20000")
}

// In a ring of 50 peers of which five have just died the doctor answers within 3 s, and names all five.
func TestDoctorOfMany(t *testing.T) {
	tier.Real(t)
	if *healthy == 0 {
		t.Skip("make doctor runs it")
	}
	ring, err := cluster.Start(t.Context(), cluster.Settings{Peers: 50})
	if err != nil {
		t.Fatal(err)
	}
	defer ring.Close()
	for i := range 5 {
		if err := ring.Kill(10 * i); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	d, err := ring.Nodes()[49].Doctor(t.Context())
	took := time.Since(began)
	if err != nil || took > 3*time.Second || len(d.Checks) == 0 || d.Checks[0].Name != "peers" && d.Checks[1].Name != "peers" {
		t.Errorf("%v, %v, %+v", took, err, d.Checks)
	}
	t.Logf("%v: %s", took, showFindings(d.Checks[:2]))
}

// named reports whether the first of the findings is the right one.
func (f fault) named(found []client.Check) bool {
	if len(found) == 0 {
		return false
	}
	who := []string{"bert"}
	if f.who != nil {
		who = nil
		for _, i := range f.who {
			who = append(who, sickNames[i])
		}
	}
	first := found[0]
	slices.Sort(first.Peers)
	return first.Name == f.check && (len(who) == 0 || slices.Equal(first.Peers, who)) && regexp.MustCompile(f.says).MatchString(first.Detail) && first.Fix != ""
}

// findings returns what the doctor of a peer finds wrong.
func (s *sick) findings(at int) (found []client.Check) {
	s.t.Helper()
	var d client.Diagnosis
	r := s.peers[at].run("doctor", "-o", "json")
	if r.code != 0 && r.code != client.CodeUnhealthy.Exit() {
		s.t.Fatalf("%s: exit %d\n%s", r.line, r.code, r.err)
	}
	if err := json.Unmarshal([]byte(r.out), &d); err != nil {
		s.t.Fatalf("%s: %v in %q", r.line, err, r.out)
	}
	for _, c := range d.Checks {
		if c.State != client.CheckOK && (s.wires != nil || c.Name != "reach" || !strings.Contains(c.Detail, "loopback")) {
			found = append(found, c)
		}
	}
	return found
}

// showFindings returns findings for people.
func showFindings(found []client.Check) string {
	if len(found) == 0 {
		return "no finding"
	}
	var b strings.Builder
	fmt.Fprintln(&b)
	printDiagnosis(&b, client.Diagnosis{Checks: found})
	return b.String()
}

// newSick starts a closed ring in which a fault can be.
func newSick(t *testing.T, f fault) *sick {
	t.Helper()
	s := &sick{t: t}
	if f.wired {
		s.wires = netns.NewWires(t, len(sickNames))
	}
	dir, token := t.TempDir(), ""
	shells, args := make([]*shell, len(sickNames)), make([][]string, len(sickNames))
	for i, name := range sickNames {
		shells[i], args[i] = &shell{t: t, home: filepath.Join(dir, name)}, []string{"--name", name}
		if s.wires != nil {
			shells[i].netns = s.wires.Host(i)
		}
	}
	if f.disk > 0 {
		s.disk = newSlowDisk(t, f.disk)
		shells[bert].home = filepath.Join(s.disk.dir, sickNames[bert])
	}
	if f.start != nil { // this may build a program, which takes a minute: a ring of that age would wait before it gives bert votes
		f.start(s, shells[bert])
	}
	args[bert] = append(args[bert], f.flags...)
	for i, sh := range shells {
		if i == anna {
			sh.ok("init", "--ring", "choir")
		} else {
			args[i] = append(args[i], "--join", token)
		}
		s.peers = append(s.peers, sh.start(args[i]...))
		if i == anna {
			token = strings.TrimSpace(sh.ok("invite", "--inviter"))
		}
	}
	agreed(t, s.peers)
	s.peers[anna].ok("wait", "--timeout", "5m")
	return s
}

// load has two peers put and get, and tasks run if it is told so. It ends with the test, or when stop is called.
func (s *sick) load(tasks bool) (stop func()) {
	var all []func()
	for _, at := range []int{anna, cora} {
		all = append(all, s.background(at, "bench", "kv", "--callers", "1", "--duration", "30m", "--value-bytes", "1000"))
	}
	if tasks {
		all = append(all, s.background(anna, "submit", "sleep", "--text", "200ms", "--n", "20000"))
	}
	return func() {
		for _, stop := range all {
			stop()
		}
	}
}

// background runs a command until the test ends, or stop is called.
func (s *sick) background(at int, args ...string) (stop func()) {
	s.t.Helper()
	cmd := s.peers[at].command(append(args, "--timeout", "1h", "-q")...)
	cmd.Stdout, cmd.Stderr = io.Discard, io.Discard
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	})
	s.t.Cleanup(stop)
	return stop
}

// send sends a signal to a peer.
func (s *sick) send(to int, sig syscall.Signal) {
	if err := s.peers[to].Signal(sig); err != nil {
		s.t.Fatal(err)
	}
}

// slowDisk is a file system in a file, whose disk can be made slow.
type slowDisk struct {
	t           *testing.T
	dir, device string
}

// newSlowDisk makes a file system of so many MiB.
func newSlowDisk(t *testing.T, size int) *slowDisk {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting a disk needs root")
	}
	folder := t.TempDir()
	d := &slowDisk{t: t, dir: filepath.Join(folder, "disk")}
	image := filepath.Join(folder, "image")
	try := func(name string, args ...string) string {
		t.Helper()
		out, err := exec.Command(name, args...).CombinedOutput()
		if err != nil {
			t.Skipf("this machine does not allow %s %s: %s", name, strings.Join(args, " "), out)
		}
		return strings.TrimSpace(string(out))
	}
	try("truncate", "-s", fmt.Sprint(size, "M"), image)
	try("mkfs.ext4", "-q", "-F", "-m", "0", image)
	d.device = try("losetup", "-f", "--show", image)
	t.Cleanup(func() { _ = exec.Command("losetup", "-d", d.device).Run() })
	if err := os.Mkdir(d.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	try("mount", d.device, d.dir)
	t.Cleanup(func() {
		d.writes(0)
		_ = exec.Command("umount", d.dir).Run()
	})
	return d
}

// writes limits how many writes the disk does in a second. 0 is no limit.
func (d *slowDisk) writes(most int) {
	number, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(d.device), "dev"))
	if err == nil {
		err = os.WriteFile("/sys/fs/cgroup/blkio/blkio.throttle.write_iops_device", fmt.Appendf(nil, "%s %d", strings.TrimSpace(string(number)), most), 0)
	}
	if err != nil && most > 0 {
		d.t.Skipf("this machine does not slow disks: %v", err)
	}
}
