package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestTop(t *testing.T) { bubble.Parallel(t, testTop) }

func testTop(t *testing.T) {
	peers := startPeers(t, "anna", "bert")
	peers[0].ok("submit", "echo", "--input", "x", "--n", "10")
	var loads []client.PeerLoad
	wait.Holds(t, func() bool { // a second run of a slow task goes on after the job, and whoever is busy answers late
		loads = nil
		peers[1].doc(&loads, "top")
		return !slices.ContainsFunc(loads, func(p client.PeerLoad) bool { return p.Error != "" || p.Tasks.Queued+p.Tasks.Running > 0 })
	}, func() string { return fmt.Sprintf("peers do not come to rest: %+v", loads) })
	done := 0
	for _, p := range loads {
		done += p.Tasks.Done
		if p.Slots < 1 {
			t.Errorf("%+v", p)
		}
	}
	if len(loads) != 2 || loads[0].Name != "anna" || loads[1].Name != "bert" || done < 10 {
		t.Errorf("%d runs of 10 tasks at %+v", done, loads)
	}
	out := peers[0].ok("top", "--count", "2", "--every", "100ms")
	if strings.Count(out, "anna") != 2 || strings.Count(out, "WORKERS") != 2 || strings.Contains(out, "\x1b") {
		t.Errorf("two looks:\n%s", out)
	}
	peers[0].run("top", "--every", "1ms").fails(client.CodeUsage, "100ms")
	out = peers[0].ok("times", "anna")
	if !strings.Contains(out, "task.run") || !strings.Contains(out, "disk.sync") || strings.Contains(out, "\nbert") {
		t.Errorf("where the time went:\n%s", out)
	}
	peers[0].run("times", "carl").fails(client.CodeNotFound, "carl")
}
