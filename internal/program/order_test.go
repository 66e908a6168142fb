package program

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestEntryErrors(t *testing.T) {
	for want, change := range map[string]func(*Entry){
		"the name":              func(e *Entry) { e.Name = "a/b" },
		"from: name the peers":  func(e *Entry) { e.From = nil },
		"run: give the command": func(e *Entry) { e.Run = nil },
		"{w} needs a pattern":   func(e *Entry) { e.Run = []string{"echo", "{w}"} },
		"{line} needs a":        func(e *Entry) { e.Run = []string{"echo", "{line}"} },
		"run has no {w}":        func(e *Entry) { e.Args = map[string]string{"w": "a"} },
		"the pattern of w":      func(e *Entry) { e.Args = map[string]string{"w": "a)|(b"} },
		"cannot have a place":   func(e *Entry) { e.Run = []string{"{in}"} },
		"as code":               func(e *Entry) { e.Run = []string{"/bin/bash", "-o", "pipefail", "-ec", "echo {}"} },
		"cannot have {in}":      func(e *Entry) { e.Run, e.Warm = []string{"cat", "{in}"}, true },
		"absolute path":         func(e *Entry) { e.Run = []string{"./x"} },
		"absolute paths":        func(e *Entry) { e.Read, e.Unconfined = []string{"x"}, false },
		"needs:":                func(e *Entry) { e.Needs = "cores=many" },
		"kept for {in}":         func(e *Entry) { e.Shared = []string{"in.txt"} },
		"the entry any":         func(e *Entry) { e.Name = Any },
	} {
		e := entry("p", "echo")
		change(&e)
		if err := e.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestOnlyWhatIsAllowed(t *testing.T) {
	tier.Real(t)
	s := newSite(t, entry("hello", "echo", "hello"), entry("gone", "/no/such/program"))
	s.run(request("hello"), Task{}).prints(t, "hello\n")
	stranger := request("hello")
	stranger.Submitter = "eve"
	for _, r := range []Request{stranger, request("hello/v2"), request("other"), request("gone"), shell("true")} {
		s.run(r, Task{}).fails(t, Refused)
	}
	if offers := s.Offers(); len(offers) != 1 || offers[0].Capability != "program/hello/ada/v1" {
		t.Errorf("offers %v", offers)
	}
	if p := s.Problems(); len(p) != 1 || p[0].Entry != "gone" || !strings.Contains(p[0].What, "not installed") {
		t.Errorf("problems %v", p)
	}
	script := request("hello")
	script.Shared = []File{*s.file("json.py", "")}
	s.run(script, Task{}).fails(t, Argument)
	s.cfg.Revoked = func(id string) bool { return id == "ada" }
	s.run(request("hello"), Task{}).fails(t, Refused)
}

func TestChangedTasks(t *testing.T) {
	s := newSite(t, anyEntry())
	r := request(Any, "echo")
	var tasks []Task
	for i := range 71 {
		tasks = append(tasks, Task{Index: i, Line: fmt.Sprint(i), HasLine: true, In: s.file("a.txt", "text")})
	}
	req, tickets, err := Sign(r, tasks, signer("ada"))
	if err != nil {
		t.Fatal(err)
	}
	for i, ticket := range tickets {
		if o, err := s.Open(req, ticket); err != nil || !cmp.Equal(o.Task, tasks[i]) {
			t.Fatalf("task %d: %v, %v", i, o, err)
		}
	}
	// The runner now remembers both signatures, which must not help a changed task.
	for _, b := range [][]byte{req, tickets[70]} {
		for i := range b {
			b[i] ^= 1
			if _, err := s.Open(req, tickets[70]); kindOf(err) != Changed && (i > 0 || kindOf(err) != Refused) {
				t.Errorf("with byte %d of %d changed: %v", i, len(b), err)
			}
			b[i] ^= 1
		}
	}
	_, forged, _ := Sign(r, tasks, signer("eve"))
	otherRun, otherRing, old := r, r, r
	otherRun.Run, otherRing.Ring, old.Expires = "other", "other", time.Now().Add(-time.Minute)
	for _, pair := range [][2][]byte{{req, forged[0]}, {otherRun.encode(), tickets[0]}} {
		if _, err := s.Open(pair[0], pair[1]); kindOf(err) != Changed {
			t.Errorf("a forged task: %v", err)
		}
	}
	s.run(otherRing, Task{}).fails(t, Changed)
	s.run(old, Task{}).fails(t, Expired)
	for _, content := range []string{"tex", "test", "texts"} {
		s.files.Store("a.txt", content)
		s.run(r, tasks[0]).fails(t, Changed)
		shared := r
		shared.Shared = []File{*tasks[0].In}
		s.run(shared, Task{}).fails(t, Changed)
	}
}

func TestValuesStayArguments(t *testing.T) {
	tier.Real(t)
	e := entry("show", "printf", "[%s]", "w={w}", "{}", "{{w}}")
	e.Args = map[string]string{"w": "[0-9]+", "line": "(?s).*"}
	s := newSite(t, e, anyEntry())
	r := request("show")
	r.Args = map[string]string{"w": "3"}
	for _, text := range []string{"a b", `"'`, "$(echo x); `echo y`", "a\nb", "", "{in}", "\xff*"} {
		s.run(r, line(text)).prints(t, "[w=3]["+text+"][{w}]")
		s.run(request(Any, "printf", "[%s]"), line(text)).prints(t, "["+text+"]")
	}
	for _, text := range []string{"-rf", "--help", "a\x00b"} {
		s.run(r, line(text)).fails(t, Argument)
		s.run(request(Any, "echo"), line(text)).fails(t, Argument)
	}
	s.run(request(Any, "printf", "%s%s{print}${i}", "--", "{}"), line("-1")).prints(t, "---1{print}${i}")
	for _, args := range []map[string]string{nil, {"w": "3\n"}, {"w": "x3"}, {"w": "3", "h": "4"}} {
		r.Args = args
		s.run(r, line("a")).fails(t, Argument)
	}
	for name, want := range map[string]string{"-i $(x).mp4": "in.mp4", "a.b/c": "in", "a.tar.gz": "in.tar.gz", "a.b\nc": "in", "../x.y.txt": "in.txt"} {
		s.run(request(Any, "ls", "{in}"), Task{In: s.file(name, "")}).prints(t, want+"\n")
	}
}

func TestNamesOfFiles(t *testing.T) {
	for _, names := range [][]string{{"../a"}, {"/a"}, {"out/a"}, {"a", "a"}, {"a", "a/b"}, {"a/b", "a"}, {"a\n"}, {""}} {
		r := request(Any, "true")
		for _, name := range names {
			r.Shared = append(r.Shared, File{Name: name})
		}
		if r.Check() == nil {
			t.Errorf("the shared files %q are taken", names)
		}
	}
	for suffix, good := range map[string]bool{"": true, ".jpg": true, "/a/b": true, "/../x": false, "/": false, "\x1b": false} {
		if err := CheckSuffix(suffix); (err == nil) != good {
			t.Errorf("the suffix %q: %v", suffix, err)
		}
	}
}

func golden() ([]byte, []byte) {
	r := request(Any, "cat", "{x}")
	r.Args, r.Shared = map[string]string{"x": "y"}, []File{{Name: "s", Size: 300, Hash: digest{1}}}
	req, tickets, _ := Sign(r, []Task{line("a"), {Index: 1, In: &File{Name: "f", Size: 2, Hash: digest{2}}}}, signer("ada"))
	return req, tickets[1]
}

// Durable jobs keep requests and tickets, so their bytes must not change.
func TestGoldenBytes(t *testing.T) {
	req, ticket := golden()
	want := []string{
		"010472696e670372756e0361646103616e798080808020000203636174037b787d0101780179010173ac020100000000000000000000000000000000000000000000000000000000000000",
		"010127010000010166020200000000000000000000000000000000000000000000000000000000000000209e72ebf180fe097f63a64a5f090e4f2bd07625da1a312e1bab8e6b4d0a8a707b409174cb5b5914e9603688408ad68652f5c9cc6454f298f83fc7cb32755de141a52ec9687c85ec52d66f3cbb3ae30bc0e06c19e071a28c055579c0e717bccf1300",
	}
	if got := []string{hex.EncodeToString(req), hex.EncodeToString(ticket)}; !slices.Equal(got, want) {
		t.Errorf("got %s", got)
	}
}

func FuzzOpen(f *testing.F) {
	req, ticket := golden()
	f.Add(req, ticket)
	cfg := config(f.TempDir(), anyEntry())
	cfg.Verify = func(string, []byte, []byte) error { return nil } // so that the input reaches all that follows
	r, err := New(cfg)
	if err != nil {
		f.Fatal(err)
	}
	defer r.Close()
	f.Fuzz(func(t *testing.T, req, ticket []byte) {
		if _, err := r.Open(req, ticket); err != nil && kindOf(err) == "" {
			t.Errorf("an error without a kind: %v", err)
		}
	})
}
