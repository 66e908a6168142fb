package lab

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	replicas = 3 // of each key, the default of a ring
	// stepTimeout is how long each step of the story may take, and the start of a peer.
	stepTimeout = 30 * time.Second
)

// demoNames are the names of the peers in a demo.
var demoNames = []string{
	"ada", "bela", "ciro", "dora", "enzo", "fina", "gino", "hana", "ivo", "juno",
	"kira", "luca", "mira", "nico", "olga", "pia", "quin", "rosa", "saul", "tess",
}

// demoZones are given to the peers in turn. There is one for each replica of a key.
var demoZones = [replicas]string{"north", "south", "west"}

// demoRing is the ring of a demo, with the goroutines that keep using it.
type demoRing struct {
	ring  *cluster.Cluster
	addrs [][]string // where each peer listens; nil until all have started

	stop  chan struct{} // closed to end the users
	users sync.WaitGroup

	mu     sync.Mutex // held while a peer starts: a cluster starts one at a time
	closed bool
}

// startDemoRing starts n peers as the manual advises: a closed ring of servers in three zones, of which each may invite. So the
// doctor finds nothing until a peer is killed. engine is the path of peer-sql, or "".
func startDemoRing(ctx context.Context, dir string, n int, engine string) (d *demoRing, err error) {
	d = &demoRing{stop: make(chan struct{})}
	d.ring, err = cluster.Start(ctx, cluster.Settings{
		Peers: n, Dir: dir, Names: demoNames[:n], Invite: &client.InviteSpec{Server: true, Inviter: true},
		// All peers share the cores of this machine, so each has one worker.
		Node: overlay.Config{Ring: "demo", Workers: 1, SQL: engine, Funcs: []overlay.AnyFunc{demoWords()}},
		Edit: d.configure,
	})
	if err != nil {
		return nil, err
	}
	d.addrs = make([][]string, n)
	for i, node := range d.ring.Nodes() {
		for _, addr := range node.Addrs() {
			addr, _, _ = strings.Cut(addr, "/p2p/")
			d.addrs[i] = append(d.addrs[i], addr)
		}
	}
	return d, nil
}

// configure gives peer i its zone. A peer that starts again gets its old ports, since the others may be stopped, and then hear of no new ones.
func (d *demoRing) configure(i int, c *overlay.Config) {
	c.Zone = demoZones[i%len(demoZones)]
	if d.addrs != nil && len(d.addrs[i]) > 0 {
		c.Listen = d.addrs[i]
	}
}

// repeat calls use in the background until the ring is closed, with a pause after each call. A visitor may kill any peer, so calls fail
// at times, and the page shows why.
func (d *demoRing) repeat(ctx context.Context, pause time.Duration, use func(context.Context)) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	d.users.Go(func() {
		<-d.stop
		cancel()
	})
	d.users.Go(func() {
		for ctx.Err() == nil {
			use(ctx)
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	})
}

// close stops the users and the peers. Afterwards nothing writes into the folder.
func (d *demoRing) close() error {
	close(d.stop)
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	err := d.ring.Close()
	d.users.Wait()
	return err
}
