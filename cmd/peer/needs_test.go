package main

import (
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestNeedsAndLabels(t *testing.T) { bubble.Parallel(t, testNeedsAndLabels) }

func testNeedsAndLabels(t *testing.T) {
	p := startPeersWith(t, []string{"--has", "gpu=2,memory=1GiB", "--label", "site=lab", "--label", "arch=x"}, "anna")[0]
	shows := func(out string, words ...string) {
		t.Helper()
		for _, w := range words {
			if !strings.Contains(out, w) {
				t.Errorf("no %q in\n%s", w, out)
			}
		}
	}
	shows(p.ok("top"), "gpu 0/2, memory 0/1GiB", "arch=x,site=lab")
	shows(p.ok("status"), "gpu 0/2, memory 0/1GiB", "arch=x,site=lab")
	shows(p.ok("peers"), "gpu=2", "arch=x,site=lab")
	shows(p.ok("submit", "echo", "--text", "hello", "--needs", "gpu=2,memory=1GiB", "--where", "site=lab"), "hello")
	p.run("submit", "echo", "--text", "x", "--needs", "cpus=2").fails(client.CodeUsage, "write cores")

	const lacks = "they need gpu=3, and the peer that comes closest has gpu=2"
	r := p.run("submit", "echo", "--text", "x", "--needs", "gpu=3", "--wait=false", "-q")
	shows(r.err, lacks)
	shows(p.ok("job", "ls"), lacks)
	shows(p.ok("job", "show", strings.TrimSpace(r.out)), lacks, "needs")
	p.run("submit", "echo", "--text", "x", "--needs", "gpu=3", "--timeout", "3s").fails(client.CodeTimeout, lacks)
}
