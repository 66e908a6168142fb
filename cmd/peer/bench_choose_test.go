package main

import (
	"strings"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// A ring of one has one choice, and is told to grow.
func TestBenchChooseAlone(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	p := startPeers(t, "anna")[0]
	var doc bench.ChooseDoc
	p.doc(&doc, "bench", "choose", "--duration", "1s")
	if len(doc.Rows) != 3 || len(doc.Advice) != 1 || doc.Rows[0].N != 1 || doc.Asked != 1 {
		t.Errorf("%+v", doc)
	}
	text := p.ok("bench", "choose", "--duration", "1s")
	if !strings.Contains(text, "peer invite") || !strings.Contains(text, "PREDICTED") {
		t.Error(text)
	}
	if keys := p.ok("ls", "bench/"); strings.TrimSpace(keys) != "" {
		t.Errorf("left %s", keys)
	}
}

func TestBenchChooseRefuses(t *testing.T) { bubble.Parallel(t, testBenchChooseRefuses) }

func testBenchChooseRefuses(t *testing.T) {
	for args, want := range map[string]string{
		"--value-bytes -1":      "--value-bytes must be",
		"--value-bytes 9999999": "--value-bytes must be",
		"--rate 0":              "--rate must be",
		"--rate NaN":            "--rate must be",
		"--reads 1.5":           "--reads must be",
		"--reads NaN":           "--reads must be",
		"--duration 0s":         "--duration must be",
		"--fault 1ms":           "--fault must be",
		"--sites 3":             "2 to 9 sites",
		"--ordered a/b":         "--ordered takes",
	} {
		if r := newShell(t).run(strings.Fields("bench choose " + args)...); r.code != 2 || !strings.Contains(r.err, want) {
			t.Errorf("%s: exit %d, %s, want %q", args, r.code, r.err, want)
		}
	}
}
