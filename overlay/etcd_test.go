package overlay

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

func serveEtcd(t *testing.T, n *Node, namespace string) string {
	t.Helper()
	l := clientPort(t)
	if _, err := n.ServeEtcd(l, ClientsConfig{Namespace: namespace}); err != nil {
		t.Fatal(err)
	}
	return l.Addr().String()
}

// Clients of etcd go on while a peer dies and another joins: no acknowledged put is lost, a watch tells each change once and
// in order, and a lock has one holder.
func TestEtcdClients(t *testing.T) {
	tier.Real(t) // a watch of etcd's client waits on a global channel, which stops a virtual clock
	t.Parallel()
	nodes := ringOf(t, 4, Config{}) // orderedRing would wait 30 s, until peers have dropped the shards that they gave away
	makeOrdered(t, nodes[0], "bank")
	wait.Until(t, "all shards have their replicas", func() error { return seated(nodes, 3) })
	var endpoints []string
	for _, n := range nodes[1:] {
		endpoints = append(endpoints, serveEtcd(t, n, "bank"))
	}
	mayStop(t, nodes[1])
	c, err := etcdClient(t, endpoints...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	watch := c.Watch(t.Context(), "", clientv3.WithPrefix(), clientv3.WithRev(1))

	var callers sync.WaitGroup
	var acknowledged sync.Map
	var done atomic.Int64
	var inside atomic.Int32
	const each = 60
	for i := range 4 {
		callers.Go(func() {
			for j := range each {
				// A put whose connection ends may have been done, and the client does not repeat it.
				key := fmt.Sprintf("put/%d/%03d", i, j)
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				if _, err := c.Put(ctx, key, ""); err == nil {
					acknowledged.Store(key, true)
				}
				cancel()
				done.Add(1)
			}
		})
	}
	for range 2 {
		callers.Go(func() {
			for range 15 {
				session, err := concurrency.NewSession(c, concurrency.WithTTL(10))
				if err != nil {
					continue // the peer that was asked has died
				}
				m := concurrency.NewMutex(session, "lock")
				if m.Lock(t.Context()) == nil {
					if inside.Add(1) != 1 {
						t.Error("two callers have the lock")
					}
					inside.Add(-1)
				}
				session.Close()
			}
		})
	}
	wait.For(t, "a quarter of the puts", func() bool { return done.Load() >= each })
	nodes[1].Kill()
	wait.For(t, "half of the puts", func() bool { return done.Load() >= 2*each })
	joinTest(t, nodes[0], Config{Home: t.TempDir()})
	callers.Wait()

	last, err := c.Put(t.Context(), "last", "")
	if err != nil {
		t.Fatal(err)
	}
	told, revision := map[string]bool{}, int64(0)
	for !told["last"] {
		res := <-watch
		if err := res.Err(); err != nil {
			t.Fatal(err)
		}
		for _, e := range res.Events {
			if e.Kv.ModRevision < revision || e.IsCreate() && told[string(e.Kv.Key)] {
				t.Fatalf("%s at revision %d was told again, after %d", e.Kv.Key, e.Kv.ModRevision, revision)
			}
			revision = e.Kv.ModRevision
			told[string(e.Kv.Key)] = e.Type == clientv3.EventTypePut
		}
	}
	if revision != last.Header.Revision {
		t.Errorf("the last change came at revision %d, want %d", revision, last.Header.Revision)
	}
	count := 0
	acknowledged.Range(func(key, _ any) bool {
		if count++; !told[key.(string)] {
			t.Errorf("%s was acknowledged, and no watch tells it", key)
		}
		return true
	})
	if count < 3*each {
		t.Errorf("%d of %d puts were acknowledged", count, 4*each)
	}
}
