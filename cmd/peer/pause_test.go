package main

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// metricsURL waits for the line that says where the metrics are.
func (p *process) metricsURL() string {
	p.t.Helper()
	return p.printed(metricsLine)
}

// printed waits until the peer has printed what a pattern matches, and returns its first group.
func (p *process) printed(pattern *regexp.Regexp) (text string) {
	p.t.Helper()
	wait.Within(readyWithin).Holds(p.t, func() bool {
		if m := pattern.FindStringSubmatch(p.Log()); m != nil {
			text = m[1]
		}
		return text != ""
	}, func() string { return fmt.Sprintf("no %v:\n%s", pattern, p.Log()) })
	return text
}

// metric returns the value of one metric of a peer that runs with --metrics.
func (p *process) metric(name string) float64 {
	p.t.Helper()
	resp, err := http.Get(p.metricsURL())
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	for line := range strings.Lines(string(body)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), name+" "); ok {
			v, err := strconv.ParseFloat(value, 64)
			if err != nil {
				p.t.Fatal(err)
			}
			return v
		}
	}
	p.t.Fatalf("no metric %s in:\n%s", name, body)
	return 0
}

// A process that is stopped for five seconds is evicted by nobody more than
// once, evicts nobody when it goes on, and is back at once and for good.
func TestPausedProcess(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	const evicted, overslept = "chorus_ring_evicted_total", "chorus_ring_overslept_total"
	peers := startPeersWith(t, []string{"--metrics", ":0"}, "anna", "bert", "carl", "dora")
	stopped := peers[2]
	before := make([]float64, len(peers))
	for i, p := range peers {
		before[i] = p.metric(evicted)
	}
	asleep := stopped.metric(overslept)

	wait.NoError(t, stopped.Signal(syscall.SIGSTOP))
	top := peers[0].begin("top")
	time.Sleep(5 * time.Second)
	wait.NoError(t, stopped.Signal(syscall.SIGCONT))
	if code, out := top.Wait(), top.Log(); code != 0 || strings.Contains(out, "carl") && !strings.Contains(out, "no answer") { // the ring may have dropped it by now
		t.Errorf("peer top exits with %d while a peer is stopped:\n%s", code, out)
	}
	began := time.Now()
	agreed(t, peers)
	t.Logf("all agree %v after it went on", time.Since(began).Round(time.Millisecond))
	// Whoever is to be evicted a second time would be by now.
	time.Sleep(3 * time.Second)
	agreed(t, peers)
	for i, p := range peers {
		got := p.metric(evicted) - before[i]
		t.Logf("%s: %v evictions, %v times suspicious", p.home, got, p.metric("chorus_ring_suspected_total"))
		if p == stopped && got > 0 || got > 1 {
			t.Errorf("%s evicted %v peers", p.home, got)
		}
	}
	if stopped.metric(overslept) == asleep {
		t.Error("the process did not notice that it had been stopped")
	}
}
