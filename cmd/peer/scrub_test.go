package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// putMarked stores a value that lies in a value log, where flipMarked finds it.
func (s *shell) putMarked(key string) { s.ok("put", key, "<"+key+">"+strings.Repeat("x", 40<<10)) }

// flipMarked flips a bit of a value of putMarked in a data folder, as soon as that has the value.
func flipMarked(t *testing.T, data, key string) {
	t.Helper()
	wait.For(t, "the folder has "+key, func() bool {
		names, _ := filepath.Glob(filepath.Join(data, "*", "*.seg"))
		for _, name := range names {
			b, _ := os.ReadFile(name)
			if at := bytes.Index(b, []byte("<"+key+">")); at >= 0 {
				f, err := os.OpenFile(name, os.O_WRONLY, 0)
				wait.NoError(t, err)
				defer f.Close()
				_, err = f.WriteAt([]byte{b[at] ^ 1}, int64(at))
				wait.NoError(t, err)
				return true
			}
		}
		return false
	})
}

// wantText fails unless a text has all parts.
func wantText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from\n%s", part, text)
		}
	}
}

// TestVerify damages a running peer and a stopped one, and then the last copy of a key.
func TestVerify(t *testing.T) { bubble.Parallel(t, testVerify) }

func testVerify(t *testing.T) {
	peers := startPeers(t, "ada", "ben")
	ada, ben := peers[0], peers[1]
	ada.ok("wait", "--for", "well")
	for _, key := range []string{"k/1", "k/2", "k/3"} {
		ada.putMarked(key)
	}
	wantText(t, ada.run("doctor").out, "no peer has read all its data yet")
	ada.ok("ns", "set", "app", "--class", "ordered")
	ada.ok("put", "app/a", "1")
	ada.ok("wait", "--for", "well")
	wantText(t, ada.ok("verify"), "ada: read ", "no damage", "all replicas agree in 1 shard")
	ada.run("verify", "--all", "ben").fails(client.CodeUsage, "--all")
	ada.run("verify", "nobody").fails(client.CodeNotFound, "nobody")

	flipMarked(t, filepath.Join(ben.home, "data"), "k/1")
	wantText(t, ada.ok("verify", "--all"), "no damage\nben: read ", "1 damaged value, 1 repaired", `repaired  key "k/1"`)
	wantText(t, ada.run("doctor").out, "warn  scrub   ben: the disk has had damage", "damaged values: 1", "2 of 2 peers have read all their data")

	ben.signal(syscall.SIGTERM)
	ada.run("verify", "--all", "--wait", "0").fails(client.CodeUnhealthy, "not verified: ben")
	ben.run("verify", "--all").fails(client.CodeNoPeer)
	wantText(t, ben.ok("verify"), "no damage")
	flipMarked(t, filepath.Join(ben.home, "data"), "k/2")
	r := ben.run("verify")
	r.fails(client.CodeUnhealthy, "peer run")
	wantText(t, r.out, "1 damaged value, 0 repaired", `damaged   key "k/2"`)
	ben = ben.start("--name", "ben")
	var v client.Verification
	if ben.doc(&v, "verify"); !v.Intact() || v.Stopped {
		t.Errorf("after the start: %+v", v)
	}

	flipMarked(t, filepath.Join(ada.home, "data"), "k/3")
	flipMarked(t, filepath.Join(ben.home, "data"), "k/3")
	for range 2 {
		r = ada.run("verify", "--all", "--wait", "2s")
		r.fails(client.CodeUnhealthy, "not repaired yet at ada, ben")
		wantText(t, r.out, `damaged   key "k/3"`)
	}
	wantText(t, ada.run("doctor").out, "(damaged values: 1); not repaired yet: 1", "(damaged values: 3); not repaired yet: 1")

	empty := &shell{t: t, home: filepath.Join(t.TempDir(), "none")}
	empty.run("verify").fails(client.CodeNoPeer, "no data")
}

// TestSalvage writes the folder of a stopped peer to a file, and offers it to the ring, intact and damaged.
func TestSalvage(t *testing.T) { bubble.Parallel(t, testSalvage) }

func testSalvage(t *testing.T) {
	peers := startPeers(t, "ada", "ben")
	ada, ben := peers[0], peers[1]
	ada.ok("wait", "--for", "well")
	ada.run("salvage").fails(client.CodeNoFile, "data.damaged is no data folder")
	ada.putMarked("k/1")
	ada.putMarked("k/2")
	ben.signal(syscall.SIGTERM)
	aside := filepath.Join(ben.home, "data.damaged")
	wait.NoError(t, os.Rename(filepath.Join(ben.home, "data"), aside))
	ben.run("salvage").fails(client.CodeNoPeer)
	file := filepath.Join(t.TempDir(), "salvaged")
	ben.run("salvage", "--out", file, "--undelete").fails(client.CodeUsage, "--out")
	wantText(t, ben.ok("salvage", "--out", file), "2 keys in 1 namespace")
	ben.run("salvage", "--out", file).fails(client.CodeNoFile, "exists")
	ben.ok("backup", "--check", file)

	wait.NoError(t, os.CopyFS(filepath.Join(ben.home, "data"), os.DirFS(aside)))
	ben = ben.start("--name", "ben")
	ada.ok("wait", "--for", "well")
	wantText(t, ben.ok("salvage"), "gave the ring 0 keys", "it had 2 as new or newer")
	flipMarked(t, aside, "k/2")
	r := ada.run("salvage", aside)
	r.fails(client.CodeUnhealthy, "keep the folder")
	wantText(t, r.out, "could not be read (1):\n  key \"k/2\"")
}
