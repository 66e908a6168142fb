package directory

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// lookEvery is the least time between two looks at this machine's addresses, which may change.
const lookEvery = 30 * time.Second

// Directory holds the ports at which this peer serves clients. It does nothing until the first one starts.
type Directory struct {
	mesh    *mesh.Peer
	replica *replica.Local
	ring    *ring.Membership
	kv      *kv.Store
	logs    *ordered.Logs

	start sync.Once
	wake  chan struct{}

	mu    sync.Mutex
	ports []*Port // that have started
}

// New returns the part.
func New(mesh *mesh.Peer, local *replica.Local, ring *ring.Membership, kv *kv.Store, logs *ordered.Logs) *Directory {
	return &Directory{mesh: mesh, replica: local, ring: ring, kv: kv, logs: logs, wake: make(chan struct{}, 1)}
}

// Kick has the lists updated. It is called when the view of the ring has changed, and every few seconds.
func (d *Directory) Kick() { mesh.Signal(d.wake) }

// Ports returns the ports that have started, for the doctor.
func (d *Directory) Ports() (all []report.Port) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.ports {
		all = append(all, report.Port{Protocol: p.config.Protocol, Namespace: p.config.Namespace, TLS: p.config.TLS})
	}
	return all
}

// add begins to announce a port, and returns the function that ends that.
func (d *Directory) add(p *Port) (remove func()) {
	d.start.Do(func() { d.mesh.Loop(d.run) })
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ports = append(d.ports, p)
	d.Kick()
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.ports = slices.DeleteFunc(d.ports, func(other *Port) bool { return other == p })
		d.Kick()
	}
}

func (d *Directory) run(ctx context.Context) {
	looked := time.Now()
	for {
		select {
		case <-d.wake:
		case <-ctx.Done():
			return
		}
		d.mu.Lock()
		ports := slices.Clone(d.ports)
		d.mu.Unlock()
		if time.Since(looked) > lookEvery {
			looked = time.Now()
			here := d.look()
			for _, p := range ports {
				p.place(here)
			}
		}
		d.announce(ctx, ports)
		for _, p := range ports {
			p.update()
			p.save(ctx)
		}
	}
}

// announce publishes a new record of this peer if its ports have changed.
func (d *Directory) announce(ctx context.Context, ports []*Port) {
	var all wire.Ports
	for _, p := range ports {
		own := p.own.Load()
		if len(own.port.Addrs) == 0 {
			continue
		}
		all.Machine, all.List = own.machine.id, append(all.List, own.port)
		if len(wire.AppendPorts(nil, all)) <= wire.MaxPorts {
			continue
		}
		if all.List = all.List[:len(all.List)-1]; !p.warned {
			p.warned = true
			d.mesh.Log.Warn("other peers do not list a port: this peer has too many to announce", "protocol", p.config.Protocol,
				"namespace", p.config.Namespace, "fix", "serve fewer namespaces here, or give each port one address with --"+p.config.Protocol+"-advertise")
		}
	}
	encoded := string(wire.AppendPorts(nil, all))
	if encoded == d.ring.Record.Get().Ports {
		return
	}
	if err := d.ring.Publish(ctx, func(p *chord.Peer) { p.Ports = encoded }); err != nil && ctx.Err() == nil {
		d.mesh.Log.Warn("announce the ports for clients", "err", err)
	}
}
