package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/disk/disktest"
)

var allFaults = []fault{
	{name: "a slow disk", disk: 1800, act: func(s *sick) { s.disk.writes(10) }, check: "sync", says: "disk"},
	{name: "a halted process", quick: true, act: func(s *sick) { s.send(bert, syscall.SIGSTOP) }, check: "peers", says: "halted"},
	{name: "a killed process", quick: true, act: func(s *sick) { s.peers[bert].signal(syscall.SIGKILL) }, check: "peers", says: "not running"},
	{name: "a process killed a while ago", act: func(s *sick) {
		s.peers[bert].signal(syscall.SIGKILL)
		time.Sleep(45 * time.Second)
	}, check: "peers", says: "not running"},
	{name: "a busy processor", act: func(s *sick) { s.throttle(bert, 5) }, check: "answers", says: "processor"},
	{name: "too little memory", flags: []string{"--memory", "64MiB"}, act: func(s *sick) {
		s.background(bert, "bench", "kv", "--callers", "32", "--value-bytes", "65536", "--duration", "30m")
	}, check: "memory", says: "garbage collector"},
	{name: "a full disk", disk: 1800, act: func(s *sick) { s.fill(100 << 20) }, check: "disk", says: "free"},
	{name: "a used quota", quick: true, flags: []string{"--quota", "200KiB"}, check: "disk", says: "quota"},
	{name: "a disk that went read-only", disk: 1800, act: func(s *sick) { s.disk.fail() }, check: "disk", says: "read-only"},
	{name: "a damaged file", act: (*sick).damage, check: "disk", says: "damaged"},
	{name: "a slow link", wired: true, act: func(s *sick) { s.wires.Around(bert, netns.Wire{Delay: 60 * time.Millisecond}) }, check: "link", says: "slow"},
	{name: "a lossy link", wired: true, act: func(s *sick) { s.wires.Around(bert, netns.Wire{Loss: 0.1}) }, check: "link", says: "loses packets"},
	{name: "a link that is cut one way", wired: true, act: func(s *sick) { s.wires.Set(dora, bert, netns.Wire{Loss: 1}) }, check: "peers", says: "network between"},
	{name: "a host without network", wired: true, act: func(s *sick) { s.wires.Around(bert, netns.Wire{Loss: 1}) }, check: "peers", says: "machine is down"},
	{name: "a wrong clock", start: func(s *sick, sh *shell) {
		// It jumps when the ring is there: who goes by such a clock from the start takes a new ring for an older one, and waits with votes.
		sh.binary = rebuilt(s.t, "overlay/config.go", "c.now = time.Now", `began := time.Now()
			c.now = func() time.Time {
				if time.Since(began) < time.Minute {
					return time.Now()
				}
				return time.Now().Add(90 * time.Second)
			}`)
	}, check: "clock", who: []int{}, says: "bert is 1m30s ahead"},
	{name: "another release", start: func(s *sick, sh *shell) {
		sh.binary = rebuilt(s.t, "overlay/internal/member/report/status.go", "return info.Main.Version", `return "v0.0.1"`)
	}, check: "release", who: []int{}, says: `v0\.0\.1 \(bert\)`},
	{name: "a hot key", act: (*sick).heat, check: "hotkey", who: []int{}, says: `"songs/hot"`},
	{name: "short tasks", tasks: true, act: func(s *sick) {
		go func() {
			for s.t.Context().Err() == nil {
				_ = s.peers[bert].command("submit", "sha256", "--text", "item {i}", "--n", "500", "-q").Run()
			}
		}()
	}, check: "tasks", who: []int{}, says: "too short"},
	{name: "keys without a majority", act: func(s *sick) {
		s.peers[anna].ok("ns", "set", "ledger", "--class", "ordered")
		for i := range 50 {
			s.peers[anna].ok("put", fmt.Sprint("ledger/", i), "one")
		}
		s.peers[cora].signal(syscall.SIGKILL)
		s.peers[emil].signal(syscall.SIGKILL)
	}, check: "keys", who: []int{}, says: "majority.*(cora|emil)"},
	{name: "a revoked pass", act: func(s *sick) { s.peers[anna].ok("revoke", "bert") }, ask: bert, check: "pass", who: []int{}, says: "revoked"},
	{name: "few open files", quick: true, start: func(s *sick, sh *shell) {
		sh.binary = s.script(`ulimit -n 300; exec "$PEER" "$@"`)
	}, check: "limits", says: "files"},
}

// throttle limits the processor time of a peer to some percent of a core.
func (s *sick) throttle(at, percent int) {
	s.t.Helper()
	group := fmt.Sprintf("/sys/fs/cgroup/cpu/chorus-%d", s.peers[at].pid())
	err := os.Mkdir(group, 0o755)
	s.t.Cleanup(func() { // after the process has ended
		s.peers[at].Kill()
		_ = os.Remove(group)
	})
	for _, set := range [][2]string{{"cpu.cfs_quota_us", fmt.Sprint(1000 * percent)}, {"cgroup.procs", fmt.Sprint(s.peers[at].pid())}} {
		if err == nil {
			err = os.WriteFile(filepath.Join(group, set[0]), []byte(set[1]), 0)
		}
	}
	if err != nil {
		s.t.Skipf("this machine does not limit processors: %v", err)
	}
}

// fill leaves so many bytes free on bert's disk.
func (s *sick) fill(free uint64) {
	s.t.Helper()
	var fs syscall.Statfs_t
	if err := syscall.Statfs(s.disk.dir, &fs); err != nil {
		s.t.Fatal(err)
	}
	size := fs.Bavail*uint64(fs.Bsize) - free
	if out, err := exec.Command("fallocate", "-l", fmt.Sprint(size), filepath.Join(s.disk.dir, "ballast")).CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
}

// fail has the file system go read-only, as it does when the disk has an error.
func (d *slowDisk) fail() {
	d.t.Helper()
	if out, err := exec.Command("mount", "-o", "remount,errors=remount-ro", d.dir).CombinedOutput(); err != nil {
		d.t.Skipf("%v: %s", err, out)
	}
	if err := os.WriteFile(filepath.Join("/sys/fs/ext4", filepath.Base(d.device), "trigger_fs_error"), []byte("test"), 0); err != nil {
		d.t.Skipf("this machine does not have file systems fail: %v", err)
	}
}

// damage harms a file of bert's while it is down.
func (s *sick) damage() {
	s.t.Helper()
	p := s.peers[bert]
	rng := rand.New(rand.NewPCG(1, 1))
	data := filepath.Join(p.home, bootstrap.DataDir)
	for {
		p.signal(syscall.SIGKILL)
		s.t.Log(disktest.Harm(s.t, rng, data))
		p = p.start("--name", "bert")
		s.peers[bert] = p
		if strings.Contains(p.Log(), "damaged data set aside") {
			return
		}
	}
}

// heat has programs read one key again and again.
func (s *sick) heat() {
	s.t.Helper()
	s.peers[anna].ok("put", "songs/hot", "aria")
	for _, at := range []int{anna, bert, dora, emil} {
		go func() {
			c, err := client.Dial(s.t.Context(), s.peers[at].home)
			if err != nil {
				return
			}
			defer c.Close()
			for s.t.Context().Err() == nil {
				_, _ = c.Get(s.t.Context(), "songs/hot")
			}
		}()
	}
}

// rebuilt returns a peer of which one line is another. go build takes the changed file in the place of that in the tree.
func rebuilt(t *testing.T, file, old, line string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../..", file))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(text), old) != 1 {
		t.Fatalf("%s does not have %q once", file, old)
	}
	dir := t.TempDir()
	changed, list := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	doc, err := json.Marshal(map[string]any{"Replace": map[string]string{path: changed}})
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string]string{changed: strings.Replace(string(text), old, line, 1), list: string(doc)} {
		if err := os.WriteFile(name, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return programs.Build(t, "peer-changed-"+strings.TrimSuffix(filepath.Base(file), ".go"), "-overlay", list, "./cmd/peer")
}

// script returns a program that runs the peer from a shell.
func (s *sick) script(line string) string {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "peer")
	if err := os.WriteFile(path, []byte("#!/bin/sh\nPEER="+programs.Peer(s.t)+"\n"+line+"\n"), 0o700); err != nil {
		s.t.Fatal(err)
	}
	return path
}
