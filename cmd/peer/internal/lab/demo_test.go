package lab

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/cluster"
)

func TestStoryThatDoesNotHold(t *testing.T) {
	var stderr bytes.Buffer
	c := &cli.Console{Err: &stderr}
	s := &story{c: c}
	s.check(true, "this holds")
	s.check(false, "%s ran no task", "dora")
	code := c.Report(t.Context(), s.broken(t.Context(), errors.New("get songs/aria: lost")))
	want := "error unhealthy: the story did not hold: dora ran no task; get songs/aria: lost\n"
	if diff := cmp.Diff(want, stderr.String()); diff != "" || code != 5 {
		t.Errorf("exit %d (-want +got):\n%s", code, diff)
	}
}

// TestDemoSlow has a ring agree that began long ago: the story says so, and holds.
func TestDemoSlow(t *testing.T) {
	t.Parallel()
	ring, err := cluster.Start(t.Context(), cluster.Settings{Peers: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer ring.Close()
	var out bytes.Buffer
	s := &story{c: &cli.Console{}, out: &out, ring: ring, start: time.Now().Add(-time.Minute)}
	if err := s.agree(t.Context()); err != nil || len(s.doc.Failed) > 0 || !strings.Contains(out.String(), "machine is busy") {
		t.Errorf("%v, failed: %q\n%s", err, s.doc.Failed, out.String())
	}
}
