package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
)

// etcdCluster is three members of etcd, and clients of their leader: a get is
// linearizable, a put is on the disks of two.
type etcdCluster struct {
	members []*embed.Etcd
	etcdClients
}

// etcdClients are connections to one server, which the callers share.
type etcdClients struct {
	clients []*clientv3.Client
	next    atomic.Uint64
}

const clientsEach = 4

func (c *etcdClients) connect(addr string) error {
	for range clientsEach {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}})
		if err != nil {
			return err
		}
		c.clients = append(c.clients, client)
	}
	return nil
}

func startEtcd(ctx context.Context, dir string) (system, error) {
	const members = 3
	ports, err := freePorts(2 * members)
	if err != nil {
		return nil, err
	}
	local := func(port int) url.URL { return url.URL{Scheme: "http", Host: fmt.Sprintf("127.0.0.1:%d", port)} }
	all := ""
	for i := range members {
		u := local(ports[i])
		all += fmt.Sprintf(",n%d=%s", i, u.String())
	}
	c := new(etcdCluster)
	for i := range members {
		cfg := embed.NewConfig()
		cfg.Name = fmt.Sprintf("n%d", i)
		cfg.Dir = filepath.Join(dir, cfg.Name)
		cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = []url.URL{local(ports[i])}, []url.URL{local(ports[i])}
		cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{local(ports[members+i])}, []url.URL{local(ports[members+i])}
		cfg.InitialCluster = all[1:]
		cfg.QuotaBackendBytes = 8 << 30 // the most that etcd suggests
		cfg.LogLevel, cfg.LogOutputs = "panic", []string{"/dev/null"}
		member, err := embed.StartEtcd(cfg)
		if err != nil {
			return nil, err
		}
		c.members = append(c.members, member)
	}
	leader := 0
	for i, m := range c.members {
		select {
		case <-m.Server.ReadyNotify():
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if m.Server.Leader() == m.Server.MemberID() {
			leader = i
		}
	}
	u := local(ports[members+leader])
	return c, c.connect(u.Host)
}

// freePorts returns ports of loopback that were free a moment ago.
func freePorts(n int) ([]int, error) {
	var ports []int
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

func (c *etcdClients) client() *clientv3.Client { return c.clients[c.next.Add(1)%clientsEach] }

func (c *etcdClients) put(ctx context.Context, key string, value []byte) error {
	_, err := c.client().Put(ctx, key, string(value))
	return err
}

func (c *etcdClients) get(ctx context.Context, key string) error {
	r, err := c.client().Get(ctx, key)
	if err == nil && len(r.Kvs) != 1 {
		err = errors.New("not found")
	}
	return err
}

func (c *etcdClients) load(ctx context.Context, keys []string, values [][]byte) error {
	var puts []clientv3.Op
	for i, key := range keys {
		puts = append(puts, clientv3.OpPut(key, string(values[i])))
	}
	_, err := c.client().Txn(ctx).Then(puts...).Commit()
	return err
}

func (c *etcdClients) scan(ctx context.Context, from, end string, limit int) (int, error) {
	r, err := c.client().Get(ctx, from+"\x00", clientv3.WithRange(end), clientv3.WithLimit(int64(limit)))
	if err != nil {
		return 0, err
	}
	return len(r.Kvs), nil
}

func (c *etcdCluster) calls(context.Context) (uint64, error) { return 0, nil }

func (c *etcdClients) close() error {
	var errs []error
	for _, client := range c.clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}

func (c *etcdCluster) close() error {
	err := c.etcdClients.close()
	for _, m := range c.members {
		m.Close()
	}
	return err
}
