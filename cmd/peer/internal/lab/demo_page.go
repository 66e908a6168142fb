package lab

import (
	"context"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/cmd/peer/internal/page"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// The page of a demo can kill a peer, and start it again.
var _ page.Switch = (*demoRing)(nil)

// connect calls a function with a connection to the first peer that runs.
func (d *demoRing) connect(ctx context.Context, use func(context.Context, *client.Client) error) error {
	i := slices.IndexFunc(d.ring.Nodes(), (*overlay.Node).Alive)
	if i < 0 {
		return &client.Error{Code: client.CodeNoPeer, Message: "all peers are stopped", Fix: "click on Start"}
	}
	cl, err := client.Dial(ctx, d.ring.Home(i))
	if err != nil {
		return err
	}
	defer cl.Close()
	return use(ctx, cl)
}

// Stopped implements page.Switch.
func (d *demoRing) Stopped() map[string]string {
	stopped := make(map[string]string)
	for _, node := range d.ring.Nodes() {
		if !node.Alive() {
			stopped[node.ID()] = node.Name()
		}
	}
	return stopped
}

// find returns the number of a peer.
func (d *demoRing) find(id string) (int, error) {
	i := slices.IndexFunc(d.ring.Nodes(), func(n *overlay.Node) bool { return n.ID() == id })
	if i < 0 {
		return 0, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no peer of this demo has the ID %.64q", id)}
	}
	return i, nil
}

// Kill implements page.Switch. The peer tells nobody, and flushes nothing.
func (d *demoRing) Kill(id string) error {
	i, err := d.find(id)
	if err != nil {
		return err
	}
	return d.ring.Kill(i)
}

// Start implements page.Switch.
func (d *demoRing) Start(ctx context.Context, id string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return client.ErrClosed
	}
	i, err := d.find(id)
	if err != nil || d.ring.Nodes()[i].Alive() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	_, err = d.ring.Restart(ctx, i)
	return err
}
