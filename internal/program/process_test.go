package program

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestFilesInAndOut(t *testing.T) {
	tier.Real(t)
	s := newSite(t, anyEntry(), entry("upper", "tr", "a-z", "A-Z"))
	r := request(Any, "./bin/work.sh", "{in}", "{out}")
	r.Shared = []File{*s.file("bin/work.sh", "#!/bin/sh\ncp $1 $2.txt; mkdir $2; cat word >$2/w; echo junk >junk; echo out; echo log >&2"), *s.file("word", "w")}
	task := Task{In: s.file("a.txt", "text")}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			o := s.run(r, task)
			o.prints(t, "out\n")
			if want := map[string]string{".txt": "text", "/w": "w"}; !cmp.Equal(o.files, want) || o.log != "log\n" {
				t.Errorf("files %q, log %q", o.files, o.log)
			}
		})
	}
	wg.Wait()
	if left, _ := filepath.Glob(s.dir + "/[0-9]*"); s.fetches.Load() != 4+2 || len(left) > 0 {
		t.Errorf("%d fetches for 4 inputs and 2 shared files; the folders %q are left", s.fetches.Load(), left)
	}
	s.run(request("upper"), task).prints(t, "TEXT")
	s.run(request("upper"), line("-a")).prints(t, "-A\n")
}

func TestFoldersOfACrashAreRemoved(t *testing.T) {
	home := t.TempDir()
	left := filepath.Join(home, "programs", "chorus-1", "1", "closed")
	if err := errors.Join(os.MkdirAll(left+"/a", 0o700), os.Chmod(left, 0)); err != nil {
		t.Fatal(err)
	}
	newSiteAt(t, home, anyEntry())
	if _, err := os.Stat(filepath.Join(home, "programs", "chorus-1")); err == nil {
		t.Error("the folder is still there")
	}
}

func TestBadOutputs(t *testing.T) {
	tier.Real(t)
	s := newSite(t, anyEntry())
	secret := filepath.Join(s.home, "secret")
	os.WriteFile(secret, []byte("secret"), 0o600)
	for _, script := range []string{
		"echo a >{out}.a; ln -s $1 {out}.b", "ln -s ../.. {out}", "mkdir {out}; ln -s $1 {out}/a", "mkfifo {out}",
		": {out}; rmdir out; ln -s ../.. out", "echo >'{out}\n'", ": {out}; echo >out/other",
	} {
		o := s.run(shell(script, secret), Task{})
		if o.fails(t, BadOutput); len(o.files) > 0 {
			t.Errorf("%s: kept %q", script, o.files)
		}
	}
}

func TestEndsAreToldApart(t *testing.T) {
	tier.Real(t)
	s := newSite(t, anyEntry())
	o := s.run(shell("echo why >&2; exit 3"), Task{})
	if e, _ := o.err.(*Error); e == nil || e.Kind != Exit || e.Status != 3 || e.Elsewhere() || o.log != "why\n" {
		t.Errorf("exit 3: %v, log %q", o.err, o.log)
	}
	s.run(shell("kill -TERM $$"), Task{}).fails(t, Signal)
	s.run(request(Any, "no-such-program"), Task{}).fails(t, Missing)
	r := request(Any, "./a.sh")
	r.Shared = []File{*s.file("a.sh", "#!/bin/sh\r\ntrue\r\n")}
	s.run(r, Task{}).fails(t, Missing)
}

// Each program would end by itself, and takes little, if its limit did not hold.
func TestLimits(t *testing.T) {
	tier.Real(t)
	for _, c := range []struct {
		want   Kind
		limits Limits
		script string
	}{
		{Output, Limits{Output: 1 << 20}, "yes | head -c 8000000; sleep 60"},
		{Output, Limits{Output: 1 << 20}, "yes | head -c 8000000 >&2"},
		{Disk, Limits{Disk: 1 << 20}, "head -c 8000000 /dev/zero >a"},
		{Disk, Limits{Disk: 1 << 20}, "for n in 1 2 3 4; do mkdir $n; head -c 500000 /dev/zero >$n/a; done; sleep 60"},
		{Time, Limits{Time: 50 * time.Millisecond}, "sleep 60"},
	} {
		e := anyEntry()
		e.Limits = c.limits
		s := newSite(t, e)
		o := s.run(shell(c.script), Task{})
		if o.fails(t, c.want); len(o.stdout)+len(o.log) > 1<<20 {
			t.Errorf("%s: %d bytes came through", c.script, len(o.stdout)+len(o.log))
		}
		if c.want != Time {
			s.run(shell("echo next"), Task{}).prints(t, "next\n")
		}
	}
}

// benchmark signs, opens and runs tasks, two at a time.
func benchmark(b *testing.B, s *site, r Request) {
	tasks := make([]Task, b.N)
	for i := range tasks {
		tasks[i] = Task{Index: i, Line: "a", HasLine: true}
	}
	req, tickets, err := Sign(r, tasks, signer("ada"))
	if err != nil {
		b.Fatal(err)
	}
	var wg sync.WaitGroup
	for first := range 2 {
		wg.Go(func() {
			for i := first; i < b.N; i += 2 {
				o, err := s.Open(req, tickets[i])
				if err == nil {
					err = s.Run(b.Context(), o, IO{Fetch: s.fetch})
				}
				if err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

func BenchmarkTrue(b *testing.B) { benchmark(b, newSite(b, anyEntry()), request(Any, "true")) }
