package drills

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var (
	pattern = flag.String("drills", "", "a pattern of the names of the drills to run; empty: the short form")
	rounds  = flag.Int("rounds", 1, "how often each drill runs, each time in a new ring")
)

// The commits whose peers have to work beside today's.
const (
	secondRelease = "a2b18ca"
	lastRelease   = "64f910b6"
)

// drill is something that happens to a ring under the workload.
type drill struct {
	name  string
	short bool // it is a part of the short form
	peers int  // at the start
	wired bool // each peer has a host of its own, and the drill controls the network
	// servers has peers invited as servers. Otherwise they get their votes by tenure.
	servers bool
	zones   int           // how many there are; peers take them in turn
	trip    time.Duration // between the zones of a wired ring
	setup   func(*testing.T, *site)
	// run returns when the trouble is over. The ring then has to heal.
	run func(*ring)
}

// The short form and the drills of growth and upgrades have neither servers nor zones, so that rings without them stay tested.
var drills = []drill{
	{name: "power-cut", short: true, peers: 3, run: cutPower},
	{name: "leader-paused", short: true, peers: 3, run: pauseLeader},
	{name: "majority-lost", short: true, peers: 3, run: loseMajority},
	{name: "slow-backup", short: true, peers: 3, run: restoreSlowBackup},
	{name: "leave", peers: 3, servers: true, zones: 3, run: replaceByLeave},
	{name: "kill-and-forget", peers: 3, servers: true, zones: 3, run: replaceByForget},
	{name: "one-to-five-and-back", peers: 1, run: growAndShrink},
	{name: "home-wiped", peers: 3, servers: true, zones: 3, run: wipeData},
	{name: "old-copy-of-a-home", peers: 3, servers: true, zones: 3, run: startOldCopy},
	{name: "one-disk-full", peers: 3, servers: true, zones: 3, setup: ownDisk, run: fillOneDisk},
	{name: "all-disks-full", peers: 3, servers: true, zones: 3, setup: ownDisk, run: fillAllDisks},
	{name: "one-way-cut", peers: 3, servers: true, zones: 3, wired: true, run: cutOneWay},
	{name: "thin-line", peers: 3, servers: true, zones: 3, wired: true, run: thinLine},
	{name: "site-lost", peers: 9, servers: true, zones: 3, wired: true, trip: 100 * time.Millisecond, run: loseSite},
	{name: "weight-changed", peers: 5, servers: true, run: changeWeight},
	{name: "full-voter", peers: 5, servers: true, setup: ownDisk, run: fillVoter},
	{name: "guest", peers: 3, servers: true, zones: 3, run: readAtGuest},
	{name: "stream-mended", peers: 3, servers: true, zones: 3, run: mendStream},
	{name: "datasets", peers: 3, servers: true, run: loseDatasets},
	{name: "last-release", peers: 3, setup: useRelease(lastRelease), run: upgradeLast},
	{name: "second-release", peers: 3, setup: useRelease(secondRelease), run: upgradeSecond},
	{name: "datasets-upgraded", peers: 3, setup: useRelease(secondRelease), run: upgradeWithDatasets},
}

func TestDrills(t *testing.T) {
	tier.Real(t)
	t.Setenv("PATH", filepath.Dir(programs.SQL(t))+string(os.PathListSeparator)+os.Getenv("PATH"))
	ran := 0
	for _, d := range drills {
		if *pattern == "" && !d.short || !regexp.MustCompile(*pattern).MatchString(d.name) {
			continue
		}
		for round := range *rounds {
			ran++
			t.Run(fmt.Sprint(d.name, "/", round), func(t *testing.T) { runDrill(t, d) })
		}
	}
	if ran == 0 {
		t.Errorf("no drill matches %q", *pattern)
	}
}

func runDrill(t *testing.T, d drill) {
	t.Parallel()
	began := time.Now()
	r := newRing(t, d, seeded.Rand(t))
	t.Logf("the trouble begins after %.1f s", time.Since(began).Seconds())
	d.run(r)
	t.Logf("the trouble is over after %.1f s", time.Since(began).Seconds())
	r.healed()
}

func cutPower(r *ring) {
	r.peers.Kill()
	began := time.Now()
	r.restart(r.members...)
	wait.For(r.t, "puts succeed", func() bool { return len(r.probe(r.any())) == 0 })
	r.t.Logf("plain and ordered puts succeeded %v after the start", time.Since(began).Round(100*time.Millisecond))
}

func pauseLeader(r *ring) {
	leader := r.leader()
	r.signal(leader, syscall.SIGSTOP)
	r.without(leader)
	r.signal(leader, syscall.SIGCONT)
	r.callAt(r.members)
}

// without checks that the ring goes on without a peer that is in trouble. From then on the workload calls only the others.
func (r *ring) without(s *site) {
	r.t.Helper()
	r.callAt(r.others(s))
	r.truthful(r.others(s)...)
	r.goesOn()
}

func loseMajority(r *ring) {
	left := r.any()
	for _, s := range r.others(left) {
		s.Kill()
	}
	if r.truthful(left) == 0 {
		r.t.Error("one peer of three acknowledges puts")
	}
	r.restart(r.others(left)...)
}

// restoreSlowBackup takes a backup through a slow pipe. It restores that into the running ring, which it must not harm, and then
// into a new home, which takes the ring's place.
func restoreSlowBackup(r *ring) {
	t, at := r.t, r.members[0]
	before, file := r.account(), filepath.Join(r.t.TempDir(), "backup")
	out, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd := at.Command("backup", "-")
	cmd.Stdout = &slowWriter{to: out, rate: (300 + r.random.IntN(700)) << 10}
	if backup := proctest.Run(t, "peer backup", cmd); backup.Wait() != 0 {
		t.Fatal("the backup failed")
	}
	at.Must("backup", "--check", file)
	r.goesOn()

	at.Must("restore", file, "--merge", "--timeout", "3m")
	r.goesOn()
	r.check(r.any(), r.account(), "deleted keys") // a merge brings back what was deleted since the backup

	r.stop()
	r.peers.Kill()
	r.peers.Prepare()
	restored := r.added
	restored.Must("restore", file, "--timeout", "3m")
	r.members = []*site{restored}
	r.restart(restored)
	r.check(restored, before)
	// The writers go on from the last acknowledged items, as programs do. They repeat those that the backup has, too.
	r.acked = before
	deleted := slices.IndexFunc(r.kinds, func(k kind) bool { return k.name == "deleted keys" })
	r.kinds[deleted] = newKinds()[deleted] // deletes after the backup began may be undone
	r.callAt(r.members)
	r.start()
}

// slowWriter writes so many bytes a second.
type slowWriter struct {
	to   io.Writer
	rate int
}

func (w *slowWriter) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Second / time.Duration(w.rate))
	return w.to.Write(b)
}

// readAtGuest checks all that a guest can read, while each member is down in turn.
func readAtGuest(r *ring) {
	invitation := strings.TrimSpace(r.members[0].Must("invite", "-q", "--role", "read"))
	r.peers.Prepare()
	guest := r.added
	guest.Flags = nil // it has no listeners
	wait.NoError(r.t, guest.Start("--join", invitation))
	r.logs = append(r.logs, guest.Process)
	unreadable := []string{"HTTP", "etcd", "updates", "ZooKeeper", "metrics", "a lock", "durable jobs"}
	for _, k := range recentKinds {
		unreadable = append(unreadable, k.name)
	}
	for _, s := range r.members {
		s.Kill()
		r.callAt(r.others(s))
		r.goesOn()
		r.check(guest, r.account(), unreadable...)
		r.restart(s)
		r.well()
	}
	r.callAt(r.members)
}

// mendStream continues the stream with a query that fails in some windows, and after the loss of all power with the first query again.
func mendStream(r *ring) {
	change := func(query string) {
		r.any().Must("stream", "stop", "seen")
		r.goesOn()
		wait.NoError(r.t, runStream(r.any(), query))
	}
	failed := func() (windows int64) {
		wait.Until(r.t, "the stream is listed", func() error {
			return call(r.t.Context(), callTime, r.any(), func(ctx context.Context, at caller, _ int) error {
				streams, err := at.Streams(ctx)
				if err != nil || len(streams) != 1 {
					return fmt.Errorf("%d streams: %w", len(streams), err)
				}
				windows = streams[0].Note.Failed
				return nil
			}, 0)
		})
		return windows
	}
	change(streamQuery + " and (case when n % 20 = 0 then 'x' else '1' end)::int = 1")
	wait.For(r.t, "windows are set aside", func() bool { return failed() >= 2 })
	cutPower(r)
	r.goesOn()
	change(streamQuery)
	wait.For(r.t, "the windows are counted again", func() bool { return failed() == 0 })
	r.stop()
	r.kinds[slices.IndexFunc(r.kinds, func(k kind) bool { return k.name == "a stream" })].check = checkStream(true)
	r.start()
}

func replaceByLeave(r *ring) {
	old := r.any()
	r.add(old.zone)
	r.leave(old)
}

func replaceByForget(r *ring) {
	dead := r.any()
	dead.Kill()
	r.remove(dead)
	r.truthful(r.members...)
	r.add(dead.zone)
	r.goesOn()
	r.members[0].Must("forget", dead.Name, "--timeout", "3m")
}

func growAndShrink(r *ring) {
	for len(r.members) < 5 {
		r.add("")
	}
	r.healed()
	for len(r.members) > 1 {
		r.leave(r.any())
	}
}

func wipeData(r *ring) {
	s := r.any()
	s.Kill()
	if err := os.RemoveAll(filepath.Join(s.Home, bootstrap.DataDir)); err != nil {
		r.t.Fatal(err)
	}
	r.restart(s)
}

// startOldCopy starts a peer from a copy of its home that lacks writes which the peer has confirmed.
func startOldCopy(r *ring) {
	s := r.any()
	r.shutDown(s)
	if out, err := exec.Command("cp", "-a", s.Home, s.Home+".copy").CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
	r.restart(s)
	// A peer detects only a copy that is more than a minute older than its last state.
	for end := time.Now().Add(75 * time.Second); time.Now().Before(end); {
		r.goesOn()
	}
	s.Kill()
	if err := errors.Join(os.RemoveAll(s.Home), os.Rename(s.Home+".copy", s.Home)); err != nil {
		r.t.Fatal(err)
	}
	r.restart(s)
}

// ownDisk puts a peer's home on a file system of its own, in memory.
func ownDisk(t *testing.T, s *site) {
	dir := filepath.Dir(s.Home)
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1500m,mode=0700"); err != nil {
		t.Skipf("this machine does not let the test mount a file system: %v", err)
	}
	s.Env = []string{"XDG_CACHE_HOME=" + t.TempDir()} // queries keep files there
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
}

// ballast is the file by which another program takes the room on a peer's disk.
func ballast(s *site) string { return filepath.Join(filepath.Dir(s.Home), "ballast") }

// fill takes all room on the disks of some peers, but for so many bytes.
func (r *ring) fill(left int64, sites ...*site) {
	r.t.Helper()
	for _, s := range sites {
		f, err := os.OpenFile(ballast(s), os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			r.t.Fatal(err)
		}
		var fs syscall.Statfs_t
		size, err := f.Seek(0, io.SeekEnd)
		for step := int64(256 << 20); step >= 4096 && err == nil; {
			if err = syscall.Fstatfs(int(f.Fd()), &fs); int64(fs.Bavail*uint64(fs.Bsize))-step >= left && syscall.Fallocate(int(f.Fd()), 0, size, step) == nil {
				size += step
			} else {
				step /= 2
			}
		}
		if err := errors.Join(err, f.Close()); err != nil {
			r.t.Fatal(err)
		}
	}
}

// free gives back the room that fill took.
func (r *ring) free(sites ...*site) {
	r.t.Helper()
	for _, s := range sites {
		if err := os.Remove(ballast(s)); err != nil {
			r.t.Fatal(err)
		}
	}
}

// fillOneDisk fills the leader's disk to the last byte.
func fillOneDisk(r *ring) {
	leader := r.leader()
	r.fill(0, leader)
	r.without(leader)
	r.truthful(leader)
	r.check(leader, r.account())
	r.free(leader)
	r.callAt(r.members)
}

// fillAllDisks fills all disks until peers refuse new data. They still have to read and delete. Then it takes the last byte, too.
// Without any room an ordered namespace may stop, but nothing may be lost.
func fillAllDisks(r *ring) {
	acked := r.account()
	r.fill(100<<20, r.members...)
	wait.For(r.t, "puts are refused", func() bool { return len(r.probe(r.any())) > 0 })
	r.truthful(r.members...)
	r.check(r.any(), acked, "a stream", "durable jobs") // their results are writes
	for _, key := range []string{"probe/a" + name(0), "bank/probe" + name(0)} {
		r.any().Must("del", key)
	}
	r.fill(0, r.members...)
	r.truthful(r.members...)
	r.free(r.members...)
}

// cutOneWay drops the packets from the leader to one other peer. Calls have to go on at all three.
func cutOneWay(r *ring) {
	from := slices.Index(r.members, r.leader())
	to := (from + 1 + r.random.IntN(2)) % 3
	r.wires.Set(from, to, netns.Wire{Loss: 1})
	r.truthful(r.members...)
	for _, s := range r.members {
		r.callAt([]*site{s})
		r.goesOn()
	}
	r.wires.Set(from, to, netns.Wire{})
	r.callAt(r.members)
}

// thinLine brings a peer that is behind back over a line that carries about twice what the workload writes. It has to catch up.
func thinLine(r *ring) {
	s := r.any()
	r.shutDown(s)
	r.without(s)
	r.wires.Around(slices.Index(r.members, s), netns.Wire{Rate: 600 << 10, Delay: 20 * time.Millisecond})
	r.restart(s)
	r.truthful(r.members...)
	r.well()
	r.wires.Around(slices.Index(r.members, s), netns.Wire{})
	r.callAt(r.members)
}

// useRelease gives all peers but the third the program of an earlier commit.
func useRelease(commit string) func(*testing.T, *site) {
	return func(t *testing.T, s *site) {
		if s.Name != "peer2" {
			s.Binary, s.early = programs.Release(t, commit), commit == secondRelease
			s.Flags = s.flags()
		}
	}
}

// upgrade restarts a peer with today's program, as the manual says.
func (r *ring) upgrade(s *site) {
	r.t.Helper()
	s.Must("wait", "--timeout", wait.Patience.String())
	r.shutDown(s)
	s.Binary, s.early = programs.Peer(r.t), false
	s.Flags = s.flags()
	r.restart(s)
	r.goesOn()
}

// upgradeLast replaces the peers of the last release one by one, while every kind of state is written.
func upgradeLast(r *ring) {
	for _, s := range r.members[:2] {
		r.upgrade(s)
	}
}

// upgradeSecond does so for the second release. Until then a large value is refused with the name of a peer that is in the way.
func upgradeSecond(r *ring) {
	for _, s := range r.members[:2] {
		wait.Until(r.t, "the refusal names "+s.Name, func() error {
			err := call(r.t.Context(), callTime, r.members[2], putLargeEtcd, 2)
			if err == nil {
				r.t.Fatalf("a large value was taken while %s is of the second release", s.Name)
			} else if strings.Contains(err.Error(), s.Name) {
				return nil
			}
			return err
		})
		r.upgrade(s)
	}
	r.stop()
	r.addKinds(recentKinds)
	r.start()
}
