package overlay

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A peer that joins while another is away has what seats it can have: it does not wait
// for those that are kept for the one that is away.
func TestSeatedWhileOneIsAway(t *testing.T) { virtual(t, testSeatedWhileOneIsAway) }

func testSeatedWhileOneIsAway(t *testing.T) {
	cfg := Config{ReplaceAfter: time.Hour}
	nodes := settledRing(t, 4, cfg)
	nodes[3].Kill()
	wait.Until(t, "three peers", func() error {
		if n := nodes[0].mesh.View().Len(); n != 3 {
			return fmt.Errorf("%d peers", n)
		}
		return nil
	})
	fifth := joinTest(t, nodes[0], cfg)
	wait.Until(t, "seated", func() error {
		if fifth.mesh.View().Len() != 4 || fifth.placement.Unseated() {
			return fmt.Errorf("%d peers, unseated %t", fifth.mesh.View().Len(), fifth.placement.Unseated())
		}
		return nil
	})
}
