package lab

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay/client"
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

// TestDemoAfterStory is a visitor: the doctor finds nothing about the set-up, and the first kill takes no key, though it hits the lock's holder.
func TestDemoAfterStory(t *testing.T) {
	tier.Real(t) // in virtual time its tasks take no time, so nobody steals one
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	engine := os.Getenv("CHORUS_SQL")
	demo, err := startDemoRing(ctx, t.TempDir(), 5, engine)
	if err != nil {
		t.Fatal(err)
	}
	defer demo.close()
	var out bytes.Buffer
	s := &story{c: &cli.Console{}, out: &out, ring: demo.ring, demo: demo, engine: engine, start: time.Now()}
	if err := s.play(ctx); err != nil || len(s.doc.Failed) > 0 {
		t.Fatalf("%v, failed: %q\n%s", err, s.doc.Failed, &out)
	}
	ada := s.first()
	found, err := ada.Doctor(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range found.Checks {
		if c.State != client.CheckOK && slices.Contains([]string{"reach", "pass", "inviter", "voters", "hosts", "shards"}, c.Name) {
			t.Errorf("the doctor finds %s: %s", c.Name, c.Detail)
		}
	}
	if job, err := ada.Job(ctx, s.doc.Job); err != nil || len(job.Steps) < 2 {
		t.Errorf("the job has the steps %+v: %v", job.Steps, err)
	}

	if err := demo.Kill(s.ring.Nodes()[1].ID()); err != nil {
		t.Fatal(err)
	}
	for i := range storyKeys {
		key, value := pair(i)
		if got, err := ada.Get(ctx, key); err != nil || string(got.Value) != value {
			t.Fatalf("after the first kill %s is %q: %v", key, got.Value, err)
		}
	}
	for leader, err := range ada.Leaders(ctx, storyLock) {
		if err != nil {
			t.Fatal(err)
		}
		if string(leader.Value) == ada.Name() {
			break
		}
	}
	if engine == "" {
		return
	}
	for e, err := range ada.ReadTable(ctx, client.ReadTableSpec{Table: storyStream, Follow: true}) {
		if err != nil || !strings.Contains(string(e.Data), `"page":"/songs/`) {
			t.Errorf("the stream wrote %s: %v", e.Data, err)
		}
		break
	}
}
