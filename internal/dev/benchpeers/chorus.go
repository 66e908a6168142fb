package main

import (
	"context"
	"errors"
	"net"

	"golang.org/x/sync/errgroup"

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

func (o ordered) load(ctx context.Context, keys []string, values [][]byte) error {
	var t client.Txn
	for i, key := range keys {
		t.Then = append(t.Then, client.Step{Do: "put", Key: "ordered/" + key, Value: values[i]})
	}
	_, err := o.node.Txn(ctx, t)
	return err
}

// scan takes two calls, since a list has no values.
func (o ordered) scan(ctx context.Context, from, _ string, limit int) (int, error) {
	keys, err := o.node.List(ctx, "ordered/"+recordPrefix, "ordered/"+from, limit)
	if err != nil {
		return 0, err
	}
	var t client.Txn
	for _, key := range keys {
		t.Then = append(t.Then, client.Step{Do: "get", Key: key})
	}
	r, err := o.node.Txn(ctx, t)
	return len(r.Records), err
}

// load puts all keys at the same time, so that they share calls and syncs.
func (c *chorus) load(ctx context.Context, keys []string, values [][]byte) error {
	var all errgroup.Group
	for i, key := range keys {
		all.Go(func() error { return c.put(ctx, key, values[i]) })
	}
	return all.Wait()
}

// scan lists the keys, which asks all shards, and gets each.
func (c *chorus) scan(ctx context.Context, from, _ string, limit int) (int, error) {
	keys, err := c.node.List(ctx, recordPrefix, from, limit)
	var all errgroup.Group
	for _, key := range keys {
		all.Go(func() error { return c.get(ctx, key) })
	}
	return len(keys), errors.Join(err, all.Wait())
}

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

// startKeeping is startServing with a history that stays until a client compacts it, as in etcd.
func startKeeping(ctx context.Context, dir string) (system, error) {
	s, err := startServing(ctx, dir)
	if err != nil {
		return nil, err
	}
	_, err = s.(*serving).node.ChangeNamespace(ctx, overlay.Namespace{Name: "ordered", History: client.HistoryManual}, "history")
	return s, err
}

func (s *serving) load(ctx context.Context, keys []string, values [][]byte) error {
	return s.etcdClients.load(ctx, keys, values)
}

func (s *serving) scan(ctx context.Context, from, end string, limit int) (int, error) {
	return s.etcdClients.scan(ctx, from, end, limit)
}

func (s *serving) put(ctx context.Context, key string, value []byte) error {
	return s.etcdClients.put(ctx, key, value)
}

func (s *serving) get(ctx context.Context, key string) error { return s.etcdClients.get(ctx, key) }

func (s *serving) close() error { return errors.Join(s.etcdClients.close(), s.chorus.close()) }
