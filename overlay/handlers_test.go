package overlay

import (
	"flag"
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/pin"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
)

var rewrite = flag.Bool("rewrite", false, "add new calls to the golden file")

// TestRegistry pins what other peers may call: numbers, names, roles and limits
// are part of the protocol.
func TestRegistry(t *testing.T) {
	n := newParts(Config{PlainChord: true}, nil)
	n.access.Gate = new(access.Gate)
	checkRegistry(t, n.registry().List())
}

// checkRegistry compares the calls that a member of a closed ring serves with those that are pinned.
func checkRegistry(t *testing.T, calls []rpc.Listing) {
	t.Helper()
	var lines []string
	for _, l := range calls {
		lines = append(lines, fmt.Sprintf("%3d %-20s %-8s %7d", l.Method, l.Name, l.Role, l.MaxBytes))
	}
	pin.Lines(t, "testdata/registry.txt", lines, *rewrite)
}
