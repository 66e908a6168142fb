package overlay

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A voter that is in the ring and behind is no copy of what it lacks, and of nothing while
// nobody knows what it lacks.
func TestLags(t *testing.T) { virtual(t, testLags) }

func testLags(t *testing.T) {
	const keys, missed = 500, 40
	nodes := trio(t, Config{RepairEvery: time.Hour, ReplaceAfter: time.Hour})
	n, late := nodes[0], nodes[2]
	lack := func(what string, want int) {
		t.Helper()
		wait.Until(t, what, func() error {
			if held, under := n.report.CountKeys(); held != keys || under != want {
				return fmt.Errorf("%d keys of %d are under-replicated, want %d of %d", under, held, want, keys)
			}
			return nil
		})
	}
	clock := uint64(time.Now().UnixMilli()) << 16
	fill(t, nodes, 0, keys, clock)
	lack("all have all", 0)

	wait.Until(t, "a voter may have been away", func() error { // a comparison under way may say at once that it was not
		n.repair.Returned([]chord.PeerID{late.mesh.Self.Peer})
		if _, under := n.report.CountKeys(); under != keys {
			return fmt.Errorf("%d of %d keys are under-replicated", under, keys)
		}
		return nil
	})
	n.repair.Kick()
	lack("it was not", 0)

	release := holdPulls(late)
	fill(t, nodes[:2], 0, missed, clock+1)
	n.repair.Kick()
	lack("some are older there", missed)
	release()
	late.repair.Kick()
	lack("it has caught up", 0)

	release = holdPulls(nodes[1])
	fill(t, nodes[2:], 0, missed, clock+2)
	n.repair.Kick()
	lack("it is ahead, and the third behind", missed)
	release()
	nodes[1].repair.Kick()
	lack("all have caught up", 0)
	if err := alike(nodes, 3); err != nil {
		t.Error(err)
	}
}
