package overlaytest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble/networks"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// Ring is a ring of nodes within a test.
type Ring struct {
	t         testing.TB
	network   *networks.Network
	configure []func(i int, c *overlay.Config)
	cuts      int
	members   []*member
}

// member is a peer of the ring, over all its starts.
type member struct {
	host   *memnet.Host
	config overlay.Config
	node   *overlay.Node // the last one; nil if the test's program starts it
}

const (
	// patience bounds each wait of a Ring. Machines that run tests are at times busy with something else.
	patience = 2 * time.Minute
	// atOnce is how many nodes join at a time: they share the test's processors.
	atOnce = 8
)

// Start starts n nodes that form a ring, and stops them when the test ends. Each configure may change the
// Config of node i before its start, for example its Funcs or Quota; that of node 0 decides for the ring. By
// default the ring is open, has 16 shards, and replaces nodes that are gone after two seconds; all else is as in any ring.
//
// A node keeps its data in memory, unless configure gives it a Home such as t.TempDir().
func Start(t testing.TB, n int, configure ...func(i int, c *overlay.Config)) *Ring {
	t.Helper()
	if n < 1 {
		t.Fatalf("overlaytest: a ring of %d nodes", n)
	}
	// Chorus's own tests have a network already, with their clients, sites and lines.
	r := &Ring{t: t, network: cmp.Or(networks.Of(t), networks.New()), configure: configure}
	defer t.Cleanup(r.close) // the last cleanup runs first, so nodes stop before the homes go that configure has made
	r.join(r.add())
	newcomers := make([]*member, n-1)
	for i := range newcomers {
		newcomers[i] = r.add()
	}
	r.join(newcomers...)
	r.Settle()
	return r
}

// add makes the Config of one more peer.
func (r *Ring) add() *member {
	r.t.Helper()
	i := len(r.members)
	m, memory := &member{host: r.network.NewHost()}, overlay.NewMemory()
	m.config = overlay.Config{
		Name:         fmt.Sprint("node", i),
		Memory:       memory,
		Network:      m.host,
		Listen:       []string{"/ip4/" + m.host.IP().String() + "/tcp/4747"},
		Create:       i == 0,
		Open:         true,
		Shards:       16,
		ReplaceAfter: 2 * time.Second,
		SeatAfter:    time.Nanosecond,
	}
	if i > 0 {
		m.config.Peers = r.contact()
	}
	for _, change := range r.configure {
		change(i, &m.config)
	}
	if m.config.Home != "" && m.config.Memory == memory {
		m.config.Memory = nil
	}
	r.members = append(r.members, m)
	return m
}

// contact returns what a newcomer joins by.
func (r *Ring) contact() []string {
	r.t.Helper()
	running := r.running()
	if len(running) == 0 {
		r.t.Fatal("overlaytest: no node runs that another one could join")
	}
	if r.members[0].config.Open {
		return running[0].Addrs()
	}
	var err error
	for _, n := range running { // not all can invite
		var token client.Invitation
		if token, err = n.Invite(r.t.Context(), client.InviteSpec{}); err == nil {
			return []string{token.Token}
		}
	}
	r.t.Fatalf("overlaytest: no running node can invite: %v", err)
	return nil
}

// join starts members, a few at a time.
func (r *Ring) join(members ...*member) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	errs := make([]error, len(members))
	slots := make(chan struct{}, atOnce)
	var wg sync.WaitGroup
	for i, m := range members {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			var node *overlay.Node
			if node, errs[i] = overlay.Join(ctx, m.config); errs[i] == nil {
				m.node = node
			}
		})
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			r.t.Fatalf("overlaytest: start %s: %v", members[i].config.Name, err)
		}
	}
}

// Nodes returns the nodes that Start started, in that order. Those that were stopped are among them.
func (r *Ring) Nodes() []*overlay.Node {
	var nodes []*overlay.Node
	for _, m := range r.members {
		if m.node != nil {
			nodes = append(nodes, m.node)
		}
	}
	return nodes
}

func (r *Ring) running() []*overlay.Node {
	return slices.DeleteFunc(r.Nodes(), func(n *overlay.Node) bool { return !n.Alive() })
}

// Config returns the Config of one more peer, for a program that calls overlay.Join by itself, which also stops
// the node. The program may change it, but for Memory, Network, Listen and Peers. Who joins by the same
// Config again is the same peer, with its data.
func (r *Ring) Config() overlay.Config {
	r.t.Helper()
	return r.add().config
}

// Restart starts a node of the ring again that was stopped by Close or Kill, with its data, and returns the new one, which
// takes its place in Nodes.
func (r *Ring) Restart(n *overlay.Node) *overlay.Node {
	r.t.Helper()
	i := slices.IndexFunc(r.members, func(m *member) bool { return m.node == n })
	switch {
	case n == nil || i < 0:
		r.t.Fatal("overlaytest: restart: Start did not start this node, or it was restarted already")
	case n.Alive():
		r.t.Fatalf("overlaytest: restart: %s runs; stop it first, by Close or Kill", n.Name())
	}
	r.join(r.members[i])
	return r.members[i].node
}

// Cut separates nodes from all others of the ring, as a broken cable would: what is sent does not arrive, and nobody is
// told. Among each other they go on. Cuts add up until Heal.
func (r *Ring) Cut(nodes ...*overlay.Node) {
	r.t.Helper()
	r.cuts++
	var hosts []*memnet.Host
	for _, n := range nodes {
		i := slices.IndexFunc(r.members, func(m *member) bool { return m.node == n })
		if n == nil || i < 0 {
			r.t.Fatal("overlaytest: cut: Start did not start this node")
		}
		hosts = append(hosts, r.members[i].host)
	}
	r.network.Cut(r.cuts, hosts...)
}

// Heal ends all cuts. What was sent meanwhile arrives, where the connection lasts.
func (r *Ring) Heal() {
	hosts := make([]*memnet.Host, len(r.members))
	for i, m := range r.members {
		hosts[i] = m.host
	}
	r.network.Cut(0, hosts...) // another ring on the same network keeps its cuts
}

// close stops all nodes. The context of the test has ended.
func (r *Ring) close() {
	r.t.Helper()
	r.Heal()
	errs := make([]error, len(r.members))
	var wg sync.WaitGroup
	for i, m := range r.members {
		if m.node != nil {
			wg.Go(func() { errs[i] = m.node.Close() })
		}
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			r.t.Errorf("overlaytest: stop %s: %v", r.members[i].config.Name, err)
		}
	}
}
