package main

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// `peer wait` says why it gave up, whether its time ends between two checks or within one.
func TestWaitGivesItsReason(t *testing.T) { bubble.Parallel(t, testWaitGivesItsReason) }

func testWaitGivesItsReason(t *testing.T) {
	peers := startPeers(t, "anna", "bert", "carl")
	anna := peers[0]
	// A check now takes a round trip of 200 ms, and the next one begins 500 ms after it.
	bubble.NetworkOf(t).Link(0, 0, memnet.Line{Delay: 100 * time.Millisecond})
	for _, goal := range []string{"stop", "well"} {
		for _, timeout := range []string{"600ms", "750ms", "800ms", "850ms"} {
			anna.run("wait", "--for", goal, "--timeout", timeout).fails(client.CodeTimeout, "second check")
		}
	}
	peers[1].Kill()
	peers[2].Kill()
	time.Sleep(15 * time.Second)
	for _, goal := range []string{"stop", "well"} {
		anna.run("wait", "--for", goal, "--timeout", "3s").fails(client.CodeTimeout, "majority of the replicas is away")
	}
}
