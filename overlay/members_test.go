package overlay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/directory"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
)

// portAt announces a port of a node for the namespace "bank", without a server. Its host is the node's name.
func portAt(t *testing.T, n *Node, protocol string, done <-chan struct{}) *directory.Port {
	t.Helper()
	p, err := n.newPort(protocol, addrListener{}, ClientsConfig{Namespace: "bank", Advertise: n.Name()})
	wait.NoError(t, err)
	p.Start(done)
	return p
}

type addrListener struct{ net.Listener }

func (addrListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 1} }

// lists returns an error unless a port lists the peers in want, by name. Those that are away stand in brackets.
func lists(p *directory.Port, want ...string) error {
	var got []string
	for _, m := range p.Members(nil) {
		name := strings.TrimSuffix(m.Addrs[0], ":1")
		if m.Away {
			name = "(" + name + ")"
		}
		got = append(got, name)
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("members %q, want %q", got, want)
	}
	return nil
}

// bankOnSites returns a ring of one peer on each site, with the ordered namespace "bank", whose replicas all vote.
func bankOnSites(t *testing.T, line memnet.Line, peers int) *sites {
	s := ringOnSites(t, line, func(c *Config) { c.Memory = NewMemory() }, slices.Repeat([]int{1}, peers)...)
	wait.Until(t, "an ordered namespace", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := s.all[0].ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class")
		if err == nil {
			_, err = s.all[0].Put(ctx, "bank/k", nil)
		}
		return err
	})
	time.Sleep(30 * time.Second) // round trips are measured
	return s
}

// Who is in the member list, as peers stop, come back, close their ports and leave.
func TestMemberListFollowsPeers(t *testing.T) { virtual(t, testMemberListFollowsPeers) }

func testMemberListFollowsPeers(t *testing.T) {
	s := bankOnSites(t, memnet.Line{}, 3)
	a, b, c := s.all[0], s.all[1], s.all[2]
	expect := func(p *directory.Port, want ...string) {
		t.Helper()
		wait.Until(t, "the member list", func() error { return lists(p, want...) })
	}
	restart := func(n *Node) *Node {
		cfg := n.cfg
		cfg.Peers = nil
		n, err := tryJoin(t, cfg)
		wait.NoError(t, err)
		return n
	}
	closed := make(chan struct{})
	pa, pb := portAt(t, a, "etcd", nil), portAt(t, b, "etcd", nil)
	portAt(t, c, "zookeeper", nil)
	expect(pa, "a1", "b1")
	changed := pa.Changed()
	portAt(t, c, "etcd", closed)
	wait.Receive(t, "word of the change", changed)
	expect(pa, "a1", "b1", "c1")
	expect(pb, "a1", "b1", "c1")
	for i, m := range pa.Members(nil) {
		if other := pb.Members(nil)[i]; m.ID != other.ID || m.Name != other.Name || m.Self != (m.Name == "a1") {
			t.Errorf("member %d is %+v at one peer, and %+v at another", i, m, other)
		}
	}
	close(closed)
	expect(pa, "a1", "b1")
	portAt(t, c, "etcd", nil)
	expect(pa, "a1", "b1", "c1")

	// Replicas stay however long they are down, also at a peer that starts without them.
	c.Kill()
	time.Sleep(11 * time.Minute)
	wait.NoError(t, lists(pa, "a1", "b1", "(c1)"))
	a.Kill()
	b.Kill()
	a = restart(a)
	pa = portAt(t, a, "etcd", nil)
	wait.NoError(t, lists(pa, "a1", "(b1)", "(c1)"))
	if _, _, err := pa.RequireLeader(t.Context()); !errors.Is(err, members.ErrNoLeader) {
		t.Errorf("a peer that starts alone: %v", err)
	}

	// A peer that comes back has some time to open its port. One that announces none, as an older one, goes then.
	b, c = restart(b), restart(c)
	portAt(t, b, "etcd", nil)
	expect(pa, "a1", "b1", "(c1)")
	time.Sleep(time.Minute)
	expect(pa, "a1", "b1")

	portAt(t, c, "etcd", nil)
	expect(pa, "a1", "b1", "c1")
	wait.Until(t, "the peer has left", func() error { return c.Leave(t.Context()) })
	expect(pa, "a1", "b1")
}

// A peer without a replica stays in the list for a while when it is down, and then goes.
func TestMemberListDropsAbsent(t *testing.T) { virtual(t, testMemberListDropsAbsent) }

func testMemberListDropsAbsent(t *testing.T) {
	s := bankOnSites(t, memnet.Line{}, 4)
	id, err := s.all[0].kv.OrderedShard(t.Context(), "bank")
	wait.NoError(t, err)
	spare := -1
	wait.For(t, "a peer without a replica", func() bool {
		c := s.all[0].replica.Shards.Config(id)
		spare = slices.IndexFunc(s.all, func(n *Node) bool { return !c.IsMember(n.mesh.Self) })
		return c.Stable() && len(c.Voters) == 3
	})
	gone, stays := s.all[spare], s.all[(spare+1)%4]
	portAt(t, gone, "etcd", nil)
	p := portAt(t, stays, "etcd", nil)
	wait.Until(t, "both members", func() error { return lists(p, stays.Name(), gone.Name()) })
	gone.Kill()
	time.Sleep(9 * time.Minute)
	wait.NoError(t, lists(p, stays.Name(), "("+gone.Name()+")"))
	time.Sleep(time.Minute)
	wait.Within(time.Hour).Until(t, "one member", func() error { return lists(p, stays.Name()) })
}

// A failover ends nothing that requires a leader, also on a far line. Being cut off does, until the link is back.
func TestLeaderRequired(t *testing.T) {
	for _, trip := range []time.Duration{0, 400 * time.Millisecond} {
		t.Run(trip.String(), func(t *testing.T) { virtual(t, func(t *testing.T) { testLeaderRequired(t, trip) }) })
	}
}

func testLeaderRequired(t *testing.T, trip time.Duration) {
	s := bankOnSites(t, memnet.Line{Delay: trip / 2}, 3)
	var ports []*directory.Port
	var streams []context.Context
	for _, n := range s.all {
		p := portAt(t, n, "etcd", nil)
		led, done, err := p.RequireLeader(t.Context())
		wait.NoError(t, err)
		defer done()
		ports, streams = append(ports, p), append(streams, led)
	}
	leader := -1
	wait.For(t, "a leader that knows it", func() bool {
		leader = slices.IndexFunc(ports, func(p *directory.Port) bool {
			log := p.Log(t.Context())
			return log.Term > 0 && log.Index > 0 && slices.ContainsFunc(p.Members(nil), func(m members.Member) bool { return m.Self && m.ID == log.Leader })
		})
		return leader >= 0
	})
	s.cutOff(s.all[leader])
	began := time.Now()
	wait.Receive(t, "the end of the stream", streams[leader].Done())
	t.Logf("the stream ended after %v", time.Since(began))
	if cause := context.Cause(streams[leader]); !errors.Is(cause, members.ErrNoLeader) || time.Since(began) > 30*time.Second+20*trip {
		t.Errorf("the stream ended after %v: %v", time.Since(began), cause)
	}
	time.Sleep(time.Minute)
	for i, p := range ports {
		began := time.Now()
		_, done, err := p.RequireLeader(t.Context())
		if i == leader {
			if !errors.Is(err, members.ErrNoLeader) || time.Since(began) > 0 {
				t.Errorf("a call at the peer that is cut off, after %v: %v", time.Since(began), err)
			}
			continue
		}
		wait.NoError(t, errors.Join(err, context.Cause(streams[i])))
		done()
	}
	s.Heal()
	wait.Within(5*time.Minute).Until(t, "a leader again", func() error {
		_, done, err := ports[leader].RequireLeader(t.Context())
		if err == nil {
			done()
		}
		return err
	})
}

// A client of etcd that was given one address learns the others. It outlives that peer, and hears when the majority is gone.
func TestEtcdFollowsMembers(t *testing.T) { virtual(t, testEtcdFollowsMembers) }

func testEtcdFollowsMembers(t *testing.T) {
	nodes := orderedRing(t, 3)
	var endpoints []string
	for _, n := range nodes {
		endpoints = append(endpoints, "http://"+serveEtcd(t, n, "bank"))
	}
	c, err := etcdClient(t, endpoints[:1]...)
	wait.NoError(t, err)
	defer c.Close()
	synced := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := c.Sync(ctx); err != nil || !slices.Equal(slices.Sorted(slices.Values(c.Endpoints())), slices.Sorted(slices.Values(endpoints))) {
			return fmt.Errorf("endpoints %q, want %q: %v", c.Endpoints(), endpoints, err)
		}
		return nil
	}
	put := func() error {
		ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(t.Context()), 10*time.Second)
		defer cancel()
		_, err := c.Put(ctx, "k", "v")
		return err
	}
	wait.Until(t, "a put", put)
	for _, at := range slices.Backward(endpoints) { // each peer must know the others before one dies
		wait.Until(t, "all endpoints at "+at, func() error {
			one, err := etcdClient(t, at)
			wait.NoError(t, err)
			defer one.Close()
			if list, err := one.MemberList(t.Context()); err != nil || len(list.Members) != 3 {
				return fmt.Errorf("%v, %v", list, err)
			}
			return nil
		})
	}
	wait.Until(t, "all endpoints", synced)
	mayStop(t, nodes[0])
	nodes[0].Kill()
	wait.Until(t, "a put at another peer", put)
	nodes[1].Kill()
	wait.Until(t, "no leader", func() error {
		if err := put(); !errors.Is(err, rpctypes.ErrNoLeader) {
			return fmt.Errorf("put: %v", err)
		}
		return nil
	})
	wait.Until(t, "all endpoints without a majority", synced)
}

// Join calls Config.Serve when the node can serve clients, and fails with its error.
func TestConfigServe(t *testing.T) { virtual(t, testConfigServe) }

func testConfigServe(t *testing.T) {
	_, err := inClosed(t, nil, func(c *Config) {
		c.Serve = func(n *Node) error {
			_, err := n.ServeEtcd(addrListener{}, ClientsConfig{Namespace: "bank", Advertise: "0.0.0.0"})
			return err
		}
	})
	if codeOf(err) != string(client.CodeUsage) || !strings.Contains(err.Error(), "clients cannot connect") {
		t.Errorf("join: %v", err)
	}
}
