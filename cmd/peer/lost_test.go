package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// spoil changes a byte of a text in the value log of a peer that is stopped.
func (p *process) spoil(text string) {
	p.t.Helper()
	files, _ := filepath.Glob(filepath.Join(p.home, bootstrap.DataDir, "annex", "*"))
	for _, file := range files {
		b, err := os.ReadFile(file)
		wait.NoError(p.t, err)
		wait.NoError(p.t, os.WriteFile(file, bytes.ReplaceAll(b, []byte(text), []byte("#"+text[1:])), 0o600))
	}
}

// A value is damaged at all its replicas. Each command that would leave it out names it, until the loss is accepted.
func TestLostKeyIsNamed(t *testing.T) { bubble.Parallel(t, testLostKeyIsNamed) }

func testLostKeyIsNamed(t *testing.T) {
	peers, file := startPeers(t, "anna", "bert", "carl"), filepath.Join(t.TempDir(), "backup")
	for _, name := range []string{"kept", "lost"} {
		peers[0].ok("put", "docs/"+name, "VALUE-"+name+strings.Repeat("x", 32<<10), "--w", "all")
	}
	for _, p := range peers {
		p.signal(syscall.SIGTERM)
		p.spoil("VALUE-lost")
	}
	peers[0] = peers[0].start()
	peers[1], peers[2] = peers[1].start("--join", peers[0].addr), peers[2].start("--join", peers[0].addr)
	agreed(t, peers)
	a := peers[0]
	time.Sleep(ringStartTime)
	for _, args := range [][]string{{"backup", file}, {"get", "docs/lost"}, {"ls"}, {"ls", "docs/"}, {"status"}, {"doctor"}, {"wait", "--timeout", "5s"}, {"lost"}} {
		if r := a.run(args...); r.code == 0 || !strings.Contains(r.out+r.err, `key "docs/lost"`) {
			t.Errorf("%s ends with %d:\n%s%s", r.line, r.code, r.out, r.err)
		}
	}
	var accepted client.Losses
	if a.doc(&accepted, "lost", "--accept"); len(accepted.Losses) != 1 || accepted.Losses[0].Key != "docs/lost" {
		t.Errorf("accepted %+v", accepted)
	}
	a.ok("wait", "--for", "well", "--timeout", "1m")
	a.ok("backup", file)
	if got := a.ok("ls") + a.ok("lost"); got != "docs/kept\nnothing is lost\n" {
		t.Errorf("afterwards: %q", got)
	}
}

// A ring whose peers have all set their data aside is not well, and the doctor does not advise to remove the only copies.
func TestAllDataSetAside(t *testing.T) { bubble.Parallel(t, testAllDataSetAside) }

func testAllDataSetAside(t *testing.T) {
	peers := startPeers(t, "anna", "bert", "carl")
	for _, p := range peers {
		p.signal(syscall.SIGTERM)
		data := filepath.Join(p.home, bootstrap.DataDir)
		wait.NoError(t, os.Rename(data, data+".damaged"))
	}
	peers[0] = peers[0].start()
	peers[1], peers[2] = peers[1].start("--join", peers[0].addr), peers[2].start("--join", peers[0].addr)
	if r := peers[0].run("wait", "--for", "well", "--timeout", "30s"); r.code == 0 {
		t.Errorf("wait says %s", r.out)
	}
	if r := peers[0].run("doctor"); r.code == 0 || !strings.Contains(r.out, "peer salvage") || strings.Contains(r.out, "remove") || strings.Contains(r.out, "--force") {
		t.Errorf("doctor ends with %d:\n%s", r.code, r.out)
	}
}
