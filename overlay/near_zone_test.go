package overlay

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// served returns how many calls some peers have served.
func served(nodes ...*Node) (calls uint64) {
	synctest.Wait()
	for _, n := range nodes {
		calls += n.mesh.Host.Stats().Served
	}
	return calls
}

// Reads of one replica and the chunks of large values come from the own zone, although no round trip tells the zones apart. They
// come from other zones if the own has no live replica.
func TestReadsStayInZone(t *testing.T) { virtual(t, testReadsStayInZone) }

func testReadsStayInZone(t *testing.T) {
	const keys, chunks = 200, 16
	s := ringOnSites(t, memnet.Line{}, nil, 2, 2, 2)
	own, far := s.at[0], slices.Concat(s.at[1:]...)
	doctorSays(t, own[0], "zones", "would stop nothing")
	large := make([]byte, chunks*256<<10)
	rand.NewChaCha8([32]byte{}).Read(large)
	_, err := far[0].PutStream(t.Context(), "large", bytes.NewReader(large))
	wait.NoError(t, err)
	for i := range keys {
		mustPut(t, far[0], fmt.Sprint("k", i), "v")
	}
	wait.Until(t, "all replicas have all", func() error { return alike(s.all, 3) })
	small := func(n *Node) {
		for i := range keys {
			_, err := n.Get(t.Context(), fmt.Sprint("k", i), client.WithR(client.LevelOne))
			wait.NoError(t, err)
		}
	}
	stream := func(n *Node) {
		for range 5 {
			r, err := n.GetStream(t.Context(), "large", client.WithR(client.LevelOne))
			wait.NoError(t, err)
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, large) {
				t.Fatalf("%d bytes, %v", len(got), err)
			}
			r.Close()
		}
	}
	for name, read := range map[string]func(*Node){"keys": small, "chunks": stream} {
		read(own[0]) // the peers learn where the shards are
		read(own[1])
		near, away := served(own...), served(far...)
		read(own[0])
		read(own[1])
		near, away = served(own...)-near, served(far...)-away
		t.Logf("%s: %d calls within the zone, and %d to others", name, near, away)
		if near < chunks || away > near/4 { // without zones two of three would go to others
			t.Errorf("%s: too many calls have left the zone", name)
		}
	}
	own[1].Kill()
	small(own[0])
	stream(own[0])
}

// A job spreads over all zones, and each peer can be woken from within its own.
func TestTasksSpreadOverZones(t *testing.T) { virtual(t, testTasksSpreadOverZones) }

func testTasksSpreadOverZones(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, func(c *Config) { c.Workers = 1 }, 2, 2, 2)
	for _, n := range s.all {
		for _, other := range n.job.Neighbours(n.mesh.View()) {
			if mate := n.mesh.ZoneOf(other.ID) == n.mesh.Zone; other.SameZone != mate || mate && !other.Lifeline {
				t.Errorf("%s has the neighbour %s: %+v", n.Name(), n.mesh.NameOf(other.ID), other)
			}
		}
	}
	id, err := s.all[0].Submit(t.Context(), JobSpec{Code: Code{Func: "sleep/v1"}, Inputs: slices.Repeat([][]byte{[]byte("200ms")}, 300)})
	wait.NoError(t, err)
	job, err := s.all[0].Wait(t.Context(), id)
	if err != nil || job.Done != 300 || len(job.ByPeer) != len(s.all) {
		t.Errorf("%d tasks done, by %v: %v", job.Done, job.ByPeer, err)
	}
}
