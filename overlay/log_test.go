package overlay_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// logLines collects a log.
type logLines struct {
	mu    sync.Mutex
	lines []string
}

func (l *logLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(b))
	return len(b), nil
}

func (l *logLines) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines)
}

// await waits for a line that has all the parts.
func (l *logLines) await(t *testing.T, parts ...string) {
	t.Helper()
	wait.Holds(t, func() bool {
		return slices.ContainsFunc(l.all(), func(line string) bool {
			return !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(line, p) })
		})
	}, func() string { return fmt.Sprintf("no line with %q in\n%s", parts, strings.Join(l.all(), "")) })
}

// loggedRing starts peers p0, p1 and so on, and returns the default log of the first.
func loggedRing(t *testing.T, size int) (*overlaytest.Ring, *logLines) {
	log := new(logLines)
	ring := overlaytest.Start(t, size, func(i int, c *overlay.Config) {
		if c.Name = fmt.Sprint("p", i); i == 0 {
			c.Logger = slog.New(slog.NewTextHandler(log, nil))
		}
	})
	return ring, log
}

// The default log tells of peers that went, came back and left, of leaders and of lost majorities, in few lines. An idle ring adds
// none.
func TestLogTellsWhatHappened(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		ring, log := loggedRing(t, 3)
		a, b, c := ring.Nodes()[0], ring.Nodes()[1], ring.Nodes()[2]
		for i := range 20 {
			name := fmt.Sprint("app", i)
			if _, err := a.ChangeNamespace(t.Context(), overlay.Namespace{Name: name, Class: client.ClassOrdered}, "class"); err != nil {
				t.Fatal(err)
			}
			if _, err := a.Put(t.Context(), name+"/k", nil); err != nil {
				t.Fatal(err)
			}
		}
		log.await(t, "new leader", "app0", `leader="p`)
		c.Kill()
		log.await(t, "level=WARN", "peer is gone", `peer="p2 (`)
		b.Kill()
		log.await(t, "level=WARN", "the majority of their replicas is away")
		ring.Restart(b)
		c = ring.Restart(c)
		log.await(t, "peer is back", "p2 (")
		log.await(t, "have a majority of their replicas again")
		ring.Settle()
		if err := c.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		log.await(t, "level=INFO", "peer has left the ring", "p2 (")
		time.Sleep(time.Minute)
		lines := log.all()
		if time.Sleep(time.Minute); len(lines) > 30 || len(log.all()) != len(lines) {
			t.Errorf("%d lines, and a minute later:\n%s", len(lines), strings.Join(log.all(), ""))
		}
	})
}

// After all peers were down, the doctor and the log name the one that has not come back.
func TestPeerThatNeverReturnsIsNamed(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		ring, log := loggedRing(t, 3)
		nodes := ring.Nodes()
		time.Sleep(10 * time.Second) // the peers save each other's names
		for _, n := range nodes {
			n.Kill()
		}
		a := ring.Restart(nodes[0])
		ring.Restart(nodes[1])
		log.await(t, "has not come back", "p2 (")
		d, err := a.Doctor(t.Context())
		named := func(c client.Check) bool {
			return c.Name == "peers" && c.State == client.CheckWarn && slices.Equal(c.Peers, []string{"p2"})
		}
		if err != nil || !slices.ContainsFunc(d.Checks, named) {
			t.Errorf("the doctor says %+v, %v", d, err)
		}
	})
}
