package cluster_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay"
)

var (
	verbose = flag.Bool("log", false, "print what happens at the peers")
	soak    = flag.Duration("soak", 0, "how long TestSoak, TestSoakOnLoopback and TestRegisters last; 0: a few seconds")
)

func TestMain(m *testing.M) {
	overlay.Init()
	leaktest.Run(m, leaks...)
}

// leaks are goroutines of libraries that outlive what started them.
var leaks = []goleak.Option{
	// go-log's pipe and OpenCensus' worker run as long as the program.
	goleak.IgnoreAnyFunction("go.opencensus.io/stats/view.(*worker).start"),
}

// patience bounds every wait for something that happens by itself.
const patience = 3 * time.Minute

// refusalTime is how long a call without a quorum may take: 5 s for the settings of a new namespace, 5 s for the key, and some round trips.
const refusalTime = 11 * time.Second

// long leaves a test that takes much processor time out of short runs.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes much processor time")
	}
}

const (
	mostPeers = 7 // of a cluster on the network in memory
	// delay lies between two of them. Without it a call would take no time, and no fault would meet one that is under way.
	delay = time.Millisecond
)

// on returns cfg for a peer on a host. It listens at a new port, unless cfg names one of that host.
func on(host *memnet.Host, cfg overlay.Config) overlay.Config {
	prefix := "/ip4/" + host.IP().String() + "/tcp/"
	if cfg.Network = host; len(cfg.Listen) == 0 || !strings.HasPrefix(cfg.Listen[0], prefix) {
		cfg.Listen = []string{prefix + "0"}
	}
	return cfg
}

// elsewhere returns cfg for a peer on a new host.
func elsewhere(t *testing.T, cfg overlay.Config) overlay.Config {
	return on(bubble.NetworkOf(t).NewHost(), cfg)
}

// start starts peers, waits until they agree on the ring, and stops them at the
// end of the test. In virtual time the network in memory takes the place of loopback.
func start(t *testing.T, s cluster.Settings) (*cluster.Cluster, context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	if s.Node.Shards == 0 {
		s.Node.Shards = 16
	}
	if network := bubble.NetworkOf(t); network != nil && s.Network == nil {
		hosts := make([]*memnet.Host, mostPeers)
		for i := range hosts {
			hosts[i] = network.NewHost()
			network.Place(i, hosts[i])
			for j := range i {
				network.Link(i, j, memnet.Line{Delay: delay})
			}
		}
		s.Edit = func(i int, c *overlay.Config) { *c = on(hosts[i], *c) }
	}
	if *verbose {
		s.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	c, err := cluster.Start(ctx, s)
	wait.NoError(t, err)
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	agree(t, c)
	return c, ctx
}

// inRing runs a subtest in virtual time, with a ring of its own.
func inRing(t *testing.T, name string, peers int, test func(*testing.T, context.Context, []*overlay.Node)) {
	bubble.Sub(t, name, func(t *testing.T) {
		c, ctx := start(t, cluster.Settings{Peers: peers})
		test(t, ctx, c.Nodes())
	})
}

// agree waits until the running peers see one ring of themselves.
func agree(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	wait.NoError(t, c.Agree(ctx))
}

// put writes keys PREFIX0 ... with values that tell them apart, each at another
// peer.
func put(t *testing.T, ctx context.Context, nodes []*overlay.Node, prefix string, n int) {
	t.Helper()
	for i := range n {
		key := fmt.Sprintf("%s%d", prefix, i)
		if _, err := nodes[i%len(nodes)].Put(ctx, key, []byte("value of "+key)); err != nil {
			wait.NoError(t, fmt.Errorf("put at %s: %w", nodes[i%len(nodes)].Name(), err))
		}
	}
}

// readAll checks that a peer reads all keys that put wrote.
func readAll(t *testing.T, ctx context.Context, node *overlay.Node, prefix string, n int) {
	t.Helper()
	var wg sync.WaitGroup
	slots := make(chan struct{}, 8)
	for i := range n {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			key := fmt.Sprintf("%s%d", prefix, i)
			rec, err := node.Get(ctx, key)
			if err != nil || string(rec.Value) != "value of "+key {
				t.Errorf("get %s at %s: %q, %v", key, node.Name(), rec.Value, err)
			}
		})
	}
	wg.Wait()
}

// settled waits until every key that put wrote has as many voters as it
// should, all of them running, and no peer misses a replica.
func settled(t *testing.T, ctx context.Context, c *cluster.Cluster, prefix string, n, voters int) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("%d voters of each key", voters), func() error {
		running := make(map[string]bool)
		keys := 0
		for _, node := range c.Live() {
			running[node.ID()] = true
			s, err := node.Status(ctx)
			if err != nil {
				return err
			}
			if s.UnderReplicated != 0 {
				return fmt.Errorf("%s: %d keys lack a replica", node.Name(), s.UnderReplicated)
			}
			keys += s.Keys
		}
		for i := range n {
			rec, err := c.Live()[0].Get(ctx, fmt.Sprintf("%s%d", prefix, i))
			if err != nil {
				return err
			}
			if len(rec.Holders) != voters {
				return fmt.Errorf("%s: %d voters", rec.Key, len(rec.Holders))
			}
			for _, h := range rec.Holders {
				if !running[h] {
					return fmt.Errorf("%s: voter %s does not run", rec.Key, h)
				}
			}
		}
		if keys < n*voters {
			return fmt.Errorf("%d copies held by voters, want %d", keys, n*voters)
		}
		return nil
	})
}
