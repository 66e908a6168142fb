package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// watchFor runs peer watch until it has shown each of the lines, calling act at the
// first of them, and interrupts it.
func (s *shell) watchFor(act func(), want []string, args ...string) {
	s.t.Helper()
	cmd := s.begin(append([]string{"watch"}, args...)...)
	for i, line := range want {
		wait.For(s.t, "peer watch shows "+line, func() bool {
			out, _ := cmd.Streams()
			return slices.Contains(strings.Split(out, "\n"), line)
		})
		if i == 0 && act != nil {
			act()
		}
	}
	pressCtrlC(cmd)
	cmd.Wait()
}

// A watch that was interrupted goes on by its cursor file, at another peer and
// after a voter was killed, with nothing left out.
func TestWatchGoesOn(t *testing.T) { bubble.Parallel(t, testWatchGoesOn) }

func testWatchGoesOn(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	peers := startPeers(t, "ada", "bob", "eve")
	ada, bob, eve := peers[0], peers[1], peers[2]
	file := filepath.Join(t.TempDir(), "cursor")
	bob.ok("put", "w/0", "v")
	ada.watchFor(func() {
		bob.ok("put", "x/1", "v")
		bob.ok("put", "w/1", "v")
		bob.ok("del", "w/0")
	}, []string{"put w/0", "put w/1", "delete w/0"}, "w/", "--existing", "--cursor-file", file)

	bob.ok("put", "w/2", "v")
	bob.ok("del", "w/1")
	bob.watchFor(nil, []string{"put w/2", "delete w/1"}, "w/", "--cursor-file", file)
	eve.signal(syscall.SIGKILL)
	ada.ok("put", "w/3", "v")
	ada.watchFor(nil, []string{"put w/3"}, "w/", "--cursor-file", file)

	var e client.Event
	out := bob.ok("watch", "w/3", "--existing", "--count", "1", "-o", "json")
	if err := json.Unmarshal([]byte(out), &e); err != nil || e.Kind != client.EventPut || e.Key != "w/3" || e.Version == "" {
		t.Errorf("%v: as JSON %q", err, out)
	}
	// Its time is up: that is no failure, unless it was to show more.
	if r := bob.run("watch", "none/", "--timeout", "3s"); r.code != 0 || r.out != "" || !strings.Contains(r.err, `no key that begins with "none/" changed within 3s`) {
		t.Errorf("nothing changed: exit status %d, %q, %q", r.code, r.out, r.err)
	}
	if r := bob.run("watch", "w/3", "--existing", "--timeout", "5s"); r.code != 0 || r.out != "put w/3\n" || r.remarks() != "" {
		t.Errorf("one key: exit status %d, %q, %q", r.code, r.out, r.err)
	}
	bob.run("watch", "none/", "--count", "1", "--timeout", "3s").fails(client.CodeTimeout, "0 of 1 changes", "fix: the same command with --timeout 6s")
	bob.run("watch", "other/", "--cursor-file", file).fails(client.CodeUsage, "cursor")
}

// A watch of several namespaces cannot show ordered ones, and says so.
func TestWatchWarnsOfOrdered(t *testing.T) { bubble.Parallel(t, testWatchWarnsOfOrdered) }

func testWatchWarnsOfOrdered(t *testing.T) {
	p := startPeers(t, "ada")[0]
	p.ok("ns", "set", "jobs", "--class", "ordered")
	p.ok("put", "jam", "v")
	for prefix, warns := range map[string]bool{"": true, "j": true, "ja": false} {
		r := p.run("watch", prefix, "--existing", "--count", "1")
		if r.code != 0 || r.out != "put jam\n" || strings.Contains(r.err, `1 ordered namespace; each needs a watch of its own, such as of "jobs/"`) != warns {
			t.Errorf("%q: %+v", prefix, r)
		}
	}
}
