package main

import (
	"context"
	"errors"
	"net"

	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// chorus is a ring of peers with disks; the first takes the operations.
type chorus struct {
	ring *cluster.Cluster
	node *overlay.Node
}

func startChorus(peers int) func(context.Context, string) (system, error) {
	return func(ctx context.Context, dir string) (system, error) {
		ring, err := cluster.Start(ctx, cluster.Settings{Peers: peers, Dir: dir})
		if err != nil {
			return nil, err
		}
		return &chorus{ring: ring, node: ring.Nodes()[0]}, ring.Settle(ctx)
	}
}

// ordered is such a ring whose keys are in an ordered namespace.
type ordered struct{ *chorus }

func startOrdered(ctx context.Context, dir string) (system, error) {
	s, err := startChorus(3)(ctx, dir)
	if err != nil {
		return nil, err
	}
	c := s.(*chorus) // startChorus returns no other
	_, err = c.node.ChangeNamespace(ctx, overlay.Namespace{Name: "ordered", Class: client.ClassOrdered}, "class")
	return ordered{c}, err
}

func (o ordered) put(ctx context.Context, key string, value []byte) error {
	return o.chorus.put(ctx, "ordered/"+key, value)
}

func (o ordered) get(ctx context.Context, key string) error { return o.chorus.get(ctx, "ordered/"+key) }

func (c *chorus) put(ctx context.Context, key string, value []byte) error {
	_, err := c.node.Put(ctx, key, value)
	return err
}

func (c *chorus) get(ctx context.Context, key string) error {
	_, err := c.node.Get(ctx, key)
	return err
}

func (c *chorus) calls(ctx context.Context) (uint64, error) { return c.ring.Calls(ctx) }

func (c *chorus) close() error { return c.ring.Close() }

// serving is an ordered namespace that clients of etcd use, at a peer that does not lead it.
type serving struct {
	*chorus
	etcdClients
}

func startServing(ctx context.Context, dir string) (system, error) {
	s, err := startOrdered(ctx, dir)
	if err != nil {
		return nil, err
	}
	c := s.(ordered).chorus // startOrdered returns no other
	receipt, err := c.node.Put(ctx, "ordered/first", nil)
	if err != nil {
		return nil, err
	}
	follower := c.ring.Nodes()[0]
	if follower.ID() == receipt.Acks[0].Peer {
		follower = c.ring.Nodes()[1]
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	if _, err := follower.ServeEtcd(l, overlay.ClientsConfig{Namespace: "ordered"}); err != nil { // ends with the node
		return nil, err
	}
	v := &serving{chorus: c}
	return v, v.connect(l.Addr().String())
}

func (s *serving) put(ctx context.Context, key string, value []byte) error {
	return s.etcdClients.put(ctx, key, value)
}

func (s *serving) get(ctx context.Context, key string) error { return s.etcdClients.get(ctx, key) }

func (s *serving) close() error { return errors.Join(s.etcdClients.close(), s.chorus.close()) }
