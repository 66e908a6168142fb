package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// tablesRelease is the last release whose client appended and compacted by itself.
const tablesRelease = "a2b18ca"

// by returns a shell in the home of a peer that runs a program, "" for that of this tree, with an input.
func (p *process) by(program, in string) *shell {
	return &shell{t: p.t, home: p.home, binary: program, in: in}
}

// Programs with the earlier client work on the same table as new ones, at peers of both releases, and compact and drop it.
func TestUpgradeTables(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	old := programs.Release(t, tablesRelease)
	first := newShell(t)
	first.binary = old
	first.ok("init")
	ada := first.start("--name", "ada")
	ada.by(old, `{"n":0}`).ok("append", "clicks")
	ada.by("", "{}").run("append", "clicks").fails(client.CodeNotAvailable, "release")
	join := func(name string, role ...string) *process {
		return newShell(t).start("--name", name, "--join", strings.TrimSpace(ada.ok(append([]string{"invite", "-q"}, role...)...)))
	}
	if got := join("gus", "--role", "read").ok("table", "read", "clicks"); got != "{\"n\":0}\n" {
		t.Errorf("a new guest of an old member reads %q", got)
	}
	bela := join("bela")

	// Each event fills a batch, so that compaction moves it out of the log.
	want, r := "{\"n\":0}\n", rand.New(rand.NewPCG(1, 2))
	writers := []*shell{ada.by(old, ""), bela.by(old, ""), bela.by("", "")}
	for i := range 2 * len(writers) {
		noise := make([]byte, 150<<10)
		for j := range noise {
			noise[j] = byte(r.Uint32())
		}
		s := writers[i%len(writers)]
		s.in = fmt.Sprintf("{\"n\":%d,\"x\":\"%x\"}\n", i+1, noise)
		s.ok("append", "clicks", "--sender", "web")
		want += s.in
		again := *writers[(i+1)%len(writers)]
		if again.in = s.in; !strings.Contains(again.ok("append", "clicks", "--sender", "web"), "appended 0 events") {
			t.Errorf("event %d counts twice", i+1)
		}
	}
	wait.For(t, "the earlier client has moved batches at a new peer", func() bool {
		bela.by(old, "{}").ok("append", "clicks")
		want += "{}\n"
		return bela.ok("ls", "clicks.events/") != ""
	})
	for i, s := range writers {
		if got := s.ok("table", "read", "clicks"); got != want {
			t.Errorf("reader %d: %d bytes, want %d", i, len(got), len(want))
		}
	}
	bela.by(old, "").ok("table", "keep", "clicks", "--size", "500KiB")
	var info client.TableInfo
	if bela.doc(&info, "table", "show", "clicks"); info.First == 1 || info.Bytes > 500<<10 {
		t.Errorf("after the earlier client has set a limit: %+v", info)
	}
	bela.by(old, "").ok("table", "drop", "clicks")
	// The new peer may be moving a batch just now. It deletes the copy when it finds the table gone.
	left := ""
	wait.Holds(t, func() bool {
		left = bela.ok("ls", "clicks")
		return left == ""
	}, func() string { return "after the earlier client has dropped the table: " + left })
	if got := bela.by("", "{}").ok("append", "clicks"); !strings.Contains(got, "the last one at 1") {
		t.Errorf("the new peer appends to a table that was dropped: %s", got)
	}
}
