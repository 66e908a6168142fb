package overlay

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/memnet"
)

// virtual runs a test in virtual time, beside others. The peers that it starts with joinTest or inClosed are connected in memory.
func virtual(t *testing.T, test func(*testing.T)) { bubble.Parallel(t, test) }

// withDelay makes each message of a virtual test take time. The clock then goes on while callers call without a pause.
func withDelay(t *testing.T, oneWay time.Duration) {
	bubble.NetworkOf(t).Link(0, 0, memnet.Line{Delay: oneWay})
}

// listening returns cfg for a peer at a new address. That is a host of the test's network in memory if it has one, and else
// a TCP port of loopback and the given multiaddrs.
func listening(t testing.TB, cfg Config, more ...string) Config {
	cfg.Listen = append([]string{"/ip4/127.0.0.1/tcp/0"}, more...)
	if network := bubble.NetworkOf(t); network != nil {
		host := network.NewHost()
		cfg.Network, cfg.Listen = host, []string{"/ip4/" + host.IP().String() + "/tcp/4747"}
	}
	return cfg
}

// loopback returns the network of 127.0.0.1: in memory for a virtual test, and else the system's.
func loopback(t *testing.T) Network {
	if network := bubble.NetworkOf(t); network != nil {
		return network.Loopback()
	}
	return systemNetwork{}
}

type systemNetwork struct{}

func (systemNetwork) Listen(network, addr string) (net.Listener, error) {
	return net.Listen(network, addr)
}

func (systemNetwork) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// clientPort returns a listener on the test's loopback.
func clientPort(t *testing.T) net.Listener {
	return valueOf(loopback(t).Listen("tcp", "127.0.0.1:0"))(t)
}

// toClientPort makes a client of gRPC connect to a clientPort.
func toClientPort(t *testing.T) grpc.DialOption {
	host := loopback(t)
	return grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return host.Dial(ctx, "tcp", addr) })
}

// etcdClient returns a client of etcd for the addresses of clientPorts.
func etcdClient(t *testing.T, addrs ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: addrs, Context: t.Context(), DialOptions: []grpc.DialOption{toClientPort(t)}})
}

// zooKeeperClient is etcdClient for ZooKeeper.
func zooKeeperClient(t *testing.T, addrs []string, session time.Duration) (*zk.Conn, <-chan zk.Event, error) {
	host := loopback(t)
	return zk.Connect(addrs, session, zk.WithLogger(silent{}), zk.WithDialer(func(network, addr string, _ time.Duration) (net.Conn, error) {
		return host.Dial(context.Background(), network, addr)
	}))
}
