package overlay_test

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// All peers lose their power, and start again at once or one after the other. The ring takes writes as soon as all run. The time is
// virtual, so what the test measures is waiting alone.
func TestWritesSoonAfterPowerCut(t *testing.T) {
	t.Parallel()
	for _, apart := range []time.Duration{0, 300 * time.Millisecond} {
		t.Run(apart.String(), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				configs := make([]overlay.Config, 3)
				ring := overlaytest.Start(t, len(configs), func(i int, c *overlay.Config) {
					c.Open, c.ReplaceAfter = false, time.Hour
					configs[i] = *c
				})
				bank := overlay.Namespace{Name: "bank", Class: client.ClassOrdered}
				if _, err := ring.Nodes()[0].ChangeNamespace(t.Context(), bank, "class"); err != nil {
					t.Fatal(err)
				}
				bankLeader(t, ring)
				time.Sleep(time.Second) // of virtual time, in which the peers save whom they know
				for _, n := range ring.Nodes() {
					n.Kill()
				}
				began := time.Now()
				for _, n := range startApart(t, configs, apart) {
					for _, key := range []string{"plain", "bank/k"} {
						if _, err := n.Put(t.Context(), key, nil); err != nil {
							t.Fatal(err)
						}
					}
					if s, err := n.Status(t.Context()); err != nil || s.Peers != len(configs) {
						t.Errorf("%s sees %d peers: %v", n.Name(), s.Peers, err)
					}
				}
				if took := time.Since(began) - 2*apart; took > 1500*time.Millisecond {
					t.Errorf("the writes were done %v after the last start", took)
				}
			})
		})
	}
}

// startApart starts peers with a pause between them, and returns when all have joined.
func startApart(t *testing.T, configs []overlay.Config, pause time.Duration) []*overlay.Node {
	t.Helper()
	nodes, errs := make([]*overlay.Node, len(configs)), make([]error, len(configs))
	var started sync.WaitGroup
	for i, c := range configs {
		started.Go(func() {
			time.Sleep(time.Duration(i) * pause)
			c.Peers, c.Create = nil, false
			if nodes[i], errs[i] = overlay.Join(t.Context(), c); errs[i] == nil {
				t.Cleanup(func() { _ = nodes[i].Close() })
			}
		})
	}
	started.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return nodes
}
