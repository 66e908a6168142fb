package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"

	"github.com/chorus-net/chorus/netsim/cluster/simnet"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// Settings describe a cluster. A field with its zero value means the default.
type Settings struct {
	// Peers is how many to start; default 5.
	Peers int
	// Dir is the folder that the peers' homes lie in, each named after its peer.
	// Empty: peers keep everything in memory, which a restart finds again.
	Dir string
	// SyncTime, if set, returns how long the next sync of a peer's disk takes, where that is in memory. The peers call it
	// at the same time. Default: no time.
	SyncTime func(peer int) time.Duration
	// Names are the peers' names; default peer1, peer2 ...
	Names []string
	// Network, if set, makes the peers talk over a simulated network instead of
	// loopback.
	Network *simnet.Settings
	// Node is what all nodes have in common. Home, Name, Peers, Create, Listen
	// and Host are the cluster's to set. The default of SeatAfter is a nanosecond here.
	Node overlay.Config
	// Edit, if set, may change the Config of a peer before each of its starts. The peers call it at the same time.
	Edit func(peer int, c *overlay.Config)
	// Invite, if set, makes the ring a closed one, to which the first peer invites the others in this way. It excludes Network.
	Invite *client.InviteSpec
	// Logger receives what happens at the peers, named by peer; default: nothing.
	Logger *slog.Logger
}

// Cluster is a number of peers that run in this process, for tests and benchmarks.
type Cluster struct {
	settings Settings
	net      *simnet.Network  // nil on loopback
	keys     []crypto.PrivKey // identities of the peers

	mu    sync.Mutex
	nodes []*overlay.Node   // by the peers' numbers; nil before the start
	hosts []host.Host       // libp2p hosts of peers on the simulated network
	disks []*overlay.Memory // of peers without a folder
}

// atOnce is how many peers of a cluster join at the same time. They share one machine. When forty join at
// once, it is so busy that their requests time out, and they begin anew.
const atOnce = 8

// Start starts the peers. The first one makes the ring, and the others join it, atOnce at a time. Start
// returns when each is a member.
func Start(ctx context.Context, s Settings) (*Cluster, error) {
	if s.Peers == 0 {
		s.Peers = 5
	}
	if s.Peers < 1 {
		return nil, fmt.Errorf("start cluster: %d peers", s.Peers)
	}
	if s.Invite != nil && s.Network != nil {
		return nil, errors.New("start cluster: a ring on a simulated Network is open, so leave out Invite")
	}
	c := &Cluster{settings: s}
	if s.Network != nil {
		var err error
		if c.net, err = simnet.New(*s.Network); err != nil {
			return nil, fmt.Errorf("start cluster: %w", err)
		}
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start cluster: %w", err), c.Close())
	}
	return c, nil
}

// start starts all peers.
func (c *Cluster) start(ctx context.Context) error {
	c.grow(c.settings.Peers)
	if err := c.run(ctx, 0); err != nil {
		return err
	}
	errs := make([]error, c.settings.Peers)
	var wg sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for i := 1; i < c.settings.Peers; i++ {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			errs[i] = c.run(ctx, i)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// grow makes room for n peers, and gives the new ones their identities.
func (c *Cluster) grow(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, make([]*overlay.Node, n-len(c.nodes))...)
	c.hosts = append(c.hosts, make([]host.Host, n-len(c.hosts))...)
	for len(c.keys) < n {
		key, _, err := crypto.GenerateEd25519Key(rand.Reader)
		if err != nil {
			panic(fmt.Sprintf("cluster: no random numbers: %v", err))
		}
		c.keys = append(c.keys, key)
		memory := overlay.NewMemory()
		if i := len(c.disks); c.settings.SyncTime != nil {
			memory.SetSyncTime(func() time.Duration { return c.settings.SyncTime(i) })
		}
		c.disks = append(c.disks, memory)
	}
}

// run starts peer i, for the first time or again.
func (c *Cluster) run(ctx context.Context, i int) error {
	cfg := c.settings.Node
	cfg.Name, cfg.Home = c.name(i), c.Home(i)
	if cfg.Home == "" {
		cfg.Memory = c.disks[i]
	}
	cfg.Create, cfg.Open = i == 0, c.settings.Invite == nil
	cfg.SeatAfter = cmp.Or(cfg.SeatAfter, time.Nanosecond)
	cfg.Listen = []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"}
	if c.settings.Logger != nil {
		cfg.Logger = c.settings.Logger.With("at", cfg.Name)
	}
	if cfg.Open {
		cfg.Peers = c.contacts(i) // also for the first peer: when it is started again, the others may have other addresses
	} else if nodes := c.Nodes(); i > 0 && nodes[i] == nil {
		invitation, err := nodes[0].Invite(ctx, *c.settings.Invite)
		if err != nil {
			return fmt.Errorf("invite %s: %w", cfg.Name, err)
		}
		cfg.Peers = []string{invitation.Token}
	}
	if c.settings.Edit != nil {
		c.settings.Edit(i, &cfg)
	}
	if c.net != nil {
		h, err := libp2p.New(append(c.net.HostOptions(i), libp2p.Identity(c.keys[i]))...)
		if err != nil {
			return fmt.Errorf("start host of %s: %w", cfg.Name, err)
		}
		cfg.Host = h
	}
	node, err := overlay.Join(ctx, cfg)
	if err != nil {
		if cfg.Host != nil {
			err = errors.Join(err, cfg.Host.Close())
		}
		return fmt.Errorf("start %s: %w", cfg.Name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[i], c.hosts[i] = node, cfg.Host
	return nil
}

// contacts returns addresses of running peers, by which peer self can join.
func (c *Cluster) contacts(self int) []string {
	var addrs []string
	for i, n := range c.Nodes() {
		if n != nil && i != self && n.Alive() {
			addrs = append(addrs, n.Addrs()...)
		}
		if len(addrs) >= 8 {
			break
		}
	}
	return addrs
}

// name returns the name of peer i.
func (c *Cluster) name(i int) string {
	if i < len(c.settings.Names) {
		return c.settings.Names[i]
	}
	return fmt.Sprintf("peer%d", i+1)
}

// Home returns the folder of peer i; "" if the peer has none.
func (c *Cluster) Home(i int) string {
	if c.settings.Dir == "" {
		return ""
	}
	return filepath.Join(c.settings.Dir, c.name(i))
}

// Nodes returns all peers in the order of their first start, also those that were killed.
func (c *Cluster) Nodes() []*overlay.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Network returns the simulated network; nil if the peers use the loopback interface.
func (c *Cluster) Network() *simnet.Network { return c.net }

// Live returns the peers that run.
func (c *Cluster) Live() []*overlay.Node {
	return slices.DeleteFunc(c.Nodes(), func(n *overlay.Node) bool { return n == nil || !n.Alive() })
}

// Agree waits until all running peers see the same ring, which has the running peers and no others. It only
// compares their views. If the peers asked each other, each would have to connect to all others, which
// takes long in a large cluster.
func (c *Cluster) Agree(ctx context.Context) error {
	for {
		disagrees := disagreement(c.Live())
		if disagrees == "" {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("agree on a ring: %s: %w", disagrees, ctx.Err())
		}
	}
}

// disagreement names a peer that sees another ring than the first one; "" if there is none.
func disagreement(live []*overlay.Node) string {
	var first uint64
	for i, n := range live {
		peers, digest := n.Sees()
		if i == 0 {
			first = digest
		}
		if peers != len(live) || digest != first {
			return fmt.Sprintf("%s sees %d of %d peers", n.Name(), peers, len(live))
		}
	}
	return ""
}

// Kill ends peer i as a crash would.
func (c *Cluster) Kill(i int) error {
	if c.net != nil {
		if err := c.net.Down(i); err != nil {
			return err
		}
	}
	c.Nodes()[i].Kill()
	return nil
}

// Restart starts peer i again in its home, after it was killed or closed.
func (c *Cluster) Restart(ctx context.Context, i int) (*overlay.Node, error) {
	if c.net != nil {
		if err := c.net.Up(i); err != nil {
			return nil, err
		}
	}
	if err := c.run(ctx, i); err != nil {
		return nil, err
	}
	return c.Nodes()[i], nil
}

// Add starts one more peer.
func (c *Cluster) Add(ctx context.Context) (*overlay.Node, error) {
	i := len(c.Nodes())
	c.grow(i + 1)
	if err := c.run(ctx, i); err != nil {
		return nil, err
	}
	return c.Nodes()[i], nil
}

// Close stops all peers and then the network.
func (c *Cluster) Close() error {
	nodes := c.Nodes()
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if n != nil {
			wg.Go(func() { errs[i] = n.Close() })
		}
	}
	wg.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.hosts {
		if h != nil {
			errs = append(errs, h.Close())
		}
	}
	if c.net != nil {
		errs = append(errs, c.net.Close())
	}
	return errors.Join(errs...)
}
