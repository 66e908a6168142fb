package overlay_test

import (
	"testing"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func init() {
	overlay.StartRing = func(t testing.TB, peers int, configure func(int, *overlay.Config)) []*overlay.Node {
		t.Helper()
		return overlaytest.Start(t, peers, configure).Nodes()
	}
}
