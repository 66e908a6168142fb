package proctest

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// Config describes a ring. The zero value is a closed ring on loopback, with the default settings.
type Config struct {
	Binary string   // the program peer; empty: programs.Peer
	Dir    string   // the folder of the homes; empty: a temporary one
	Names  []string // of the first peers; the others are peer0, peer1 and so on, by their place in the ring's Peers
	Init   []string // flags of `peer init`
	Flags  []string // flags of `peer run`, for all peers
	Invite []string // flags of `peer invite`
	// Serve is etcd or zookeeper. Each peer then serves the ordered namespace Namespace to such clients, at its ClientAddr.
	Serve string
	// Setup may change the fields of a peer before its first start.
	Setup func(*Peer)
	// Call, if set, starts each command of a peer by [Call], and no process runs. Peers then choose their ports themselves.
	Call func(p *Peer, args ...string) *Process
}

// Namespace is the ordered namespace of Config.Serve.
const Namespace = "app"

// Ring is a ring of processes on this machine.
type Ring struct {
	Peers []*Peer // all that were added, whether they run or not

	t      testing.TB
	config Config
}

// Start starts a ring of n peers, and returns when all are members. See Settle for when one may stop.
func Start(t testing.TB, n int, c Config) *Ring {
	t.Helper()
	if c.Dir == "" {
		c.Dir = t.TempDir()
	}
	if c.Call == nil {
		tier.Require(t)
		c.Binary = cmp.Or(c.Binary, programs.Peer(t))
	}
	r := &Ring{t: t, config: c}
	for range n {
		_, err := r.Add()
		wait.NoError(t, err)
	}
	if c.Serve != "" {
		r.Peers[0].Must("ns", "set", Namespace, "--class", "ordered")
	}
	return r
}

// Add starts another peer, and returns when it is a member. The first peer creates the ring.
func (r *Ring) Add() (*Peer, error) {
	p := r.Prepare()
	return p, r.Join(p)
}

// Prepare adds a peer to Peers without starting it, so that its addresses are known before it joins.
func (r *Ring) Prepare() *Peer {
	c := r.config
	p := &Peer{Name: fmt.Sprint("peer", len(r.Peers)), Binary: c.Binary, Flags: slices.Clone(c.Flags), t: r.t, call: c.Call}
	if len(r.Peers) < len(c.Names) {
		p.Name = c.Names[len(r.Peers)]
	}
	p.Home = filepath.Join(c.Dir, p.Name)
	if p.Listen = "/ip4/127.0.0.1/tcp/0"; c.Call == nil {
		p.Listen = "/ip4/" + strings.Replace(FreeAddr(r.t), ":", "/tcp/", 1)
	}
	if c.Serve != "" {
		p.ClientAddr = FreeAddr(r.t)
		p.Flags = append(p.Flags, "--"+c.Serve, Namespace+"="+p.ClientAddr)
	}
	if c.Setup != nil {
		c.Setup(p)
	}
	r.Peers = append(r.Peers, p)
	return p
}

// Join starts a peer of Prepare. It joins by the first peer that runs, which in a closed ring must be allowed to invite.
func (r *Ring) Join(p *Peer) error {
	running := r.Running()
	switch {
	case len(running) == 0:
		if _, err := p.Run(append([]string{"init"}, r.config.Init...)...); err != nil {
			return err
		}
		return p.Start()
	case slices.Contains(r.config.Init, "--open"):
		return p.Start("--join", running[0].Addr)
	}
	invite := append([]string{"invite", "-q"}, r.config.Invite...)
	if running[0] == r.Peers[0] {
		invite = append(invite, "--inviter") // so that the ring can grow after its first peer has gone
	}
	token, err := running[0].Run(invite...)
	if err != nil {
		return err
	}
	return p.Start("--join", strings.TrimSpace(token))
}

// Running returns the peers that run.
func (r *Ring) Running() []*Peer {
	return slices.DeleteFunc(slices.Clone(r.Peers), func(p *Peer) bool { return p.Process == nil || !p.Running() })
}

// Settle waits until the ring is healthy and can do without its first running peer. That needs three peers or more.
func (r *Ring) Settle() {
	r.t.Helper()
	_, err := r.Running()[0].Run("wait", "--timeout", "5m")
	wait.NoError(r.t, err)
}

// ClientAddrs returns the ClientAddr of all peers.
func (r *Ring) ClientAddrs() (addrs []string) {
	for _, p := range r.Peers {
		addrs = append(addrs, p.ClientAddr)
	}
	return addrs
}

// Kill kills all peers at once, as a power cut does. Their homes stay.
func (r *Ring) Kill() {
	running := r.Running()
	for _, p := range running {
		_ = p.Signal(os.Kill) // it may have ended
	}
	for _, p := range running {
		<-p.Ended()
	}
}
