package directory

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Config describes a port.
type Config struct {
	Protocol     string // "etcd" or "zookeeper", as in the names of the flags
	Namespace    string
	Addr         net.Addr    // of the listener
	TLS          *tls.Config // nil: connections are not encrypted
	LoopbackOnly bool        // callers from other machines have no way in, wherever the port listens
	Advertise    string      // the addresses that clients are told, with commas between them; empty: they follow from Addr
}

// Port is one port of this peer, with the other peers that serve its namespace.
type Port struct {
	*monitor
	dir    *Directory
	config Config
	given  []string // the addresses of Config.Advertise
	own    atomic.Pointer[ownPort]

	mu      sync.Mutex
	others  map[chord.PeerID]other // replaced, and never changed
	changed chan struct{}

	// These belong to Directory.run.
	saved  string // what the disk has of others
	warned bool   // the log has said that the port is not announced
}

// ownPort is what a Port announces, and the machine from which that follows.
type ownPort struct {
	port    wire.Port
	machine machine
}

var _ members.Cluster = (*Port)(nil)

// NewPort returns a port that knows the other peers already. It returns an error if Config.Advertise is not valid.
func (d *Directory) NewPort(c Config) (*Port, error) {
	given, err := port.ParseAdvertise(c.Advertise, c.Protocol, c.TLS != nil, c.Addr)
	if err != nil {
		return nil, mesh.Usage("advertise the port for %s clients of %s: %v", c.Protocol, c.Namespace, err)
	}
	p := &Port{monitor: newMonitor(d, c.Namespace), dir: d, config: c, given: given, changed: make(chan struct{})}
	if !p.place(d.look()) {
		d.mesh.Log.Warn("the server's certificate names no address of this machine, so clients that follow the member list will refuse it",
			"protocol", c.Protocol, "namespace", c.Namespace, "fix", "give a name that is in the certificate with --"+c.Protocol+"-advertise")
	}
	p.load()
	p.update()
	return p, nil
}

// Start announces the port and looks for the leader, until done is closed or the peer stops.
func (p *Port) Start(done <-chan struct{}) {
	ctx, cancel := context.WithCancel(p.dir.mesh.Ctx)
	remove := p.dir.add(p)
	p.dir.mesh.Loop(func(context.Context) { p.monitor.run(ctx) }, func(context.Context) {
		select {
		case <-done:
		case <-ctx.Done():
		}
		cancel()
		remove()
	})
}

// place works out the port's addresses on a machine. It returns false if the port's certificate does not fit them.
func (p *Port) place(m machine) (verified bool) {
	c := &p.config
	own := &ownPort{machine: m, port: wire.Port{Protocol: c.Protocol, Namespace: c.Namespace, TLS: c.TLS != nil, Given: p.given != nil, Addrs: p.given}}
	if verified = true; !own.port.Given {
		own.port.Addrs, verified = m.candidates(addrPort(c.Addr), c.LoopbackOnly, leafOf(c.TLS))
	}
	if old := p.own.Swap(own); old != nil && !slices.Equal(old.port.Addrs, own.port.Addrs) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.tell()
	}
	return verified
}

// leafOf returns the certificate of a server, or nil unless it has exactly one.
func leafOf(c *tls.Config) *x509.Certificate {
	if c == nil || len(c.Certificates) != 1 || len(c.Certificates[0].Certificate) == 0 {
		return nil
	}
	leaf, _ := x509.ParseCertificate(c.Certificates[0].Certificate[0]) // the handshake reports a damaged one
	return leaf
}

// id returns a peer's ID as a member.
func (p *Port) id(peer chord.PeerID) uint64 {
	m := p.dir.mesh
	return members.ID(m.Ring.ID.String(), p.config.Namespace, m.FormatID(peer))
}

// Log implements members.Cluster.
func (p *Port) Log(ctx context.Context) members.Log {
	led := !p.isLost()
	if led {
		_ = p.findShard(ctx) // the caller learns of an error by its own read
	}
	id := p.shard.Load()
	if id == nil {
		return members.Log{}
	}
	at := p.dir.logs.Progress(ctx, *id, led)
	log := members.Log{Term: at.Term, Index: at.Index, Applied: at.Applied, LeaderChanges: at.LeaderChanges}
	if at.Leader != "" {
		log.Leader = p.id(at.Leader)
	}
	return log
}

// Replica implements members.Cluster.
func (p *Port) Replica() (mvcc.Status, bool) {
	if id := p.shard.Load(); id != nil {
		return p.dir.logs.OwnStatus(*id, p.config.Namespace)
	}
	return mvcc.Status{}, false
}

// Full implements members.Cluster.
func (p *Port) Full(ctx context.Context) bool {
	if !p.isLost() {
		_ = p.findShard(ctx) // the caller learns of an error by its own read
	}
	id := p.shard.Load()
	return id != nil && p.dir.logs.Full(ctx, *id)
}
