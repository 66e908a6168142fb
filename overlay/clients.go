package overlay

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/directory"
	"github.com/chorus-net/chorus/overlay/internal/serve/etcd"
	"github.com/chorus-net/chorus/overlay/internal/serve/zookeeper"
)

// ClientsConfig says what clients of another system are served, see Node.ServeEtcd and Node.ServeZooKeeper.
//
// A client that is served may change all keys of the namespace, or for ZooKeeper what the access lists allow.
// With Token or ClientCAs, every client has to show one of the
// two. With neither, only clients that come over loopback are served, and those whose certificate the configuration in TLS
// verifies itself. Clients in TrustedNetworks are served in each case. Refused clients are named in the log.
type ClientsConfig struct {
	Namespace string      // an ordered namespace; they see its keys without its name
	TLS       *tls.Config // nil: connections are not encrypted
	// Token is what clients must know, 16 bytes or more. Those of etcd send it as the password of any user, or as
	// "Authorization: Bearer TOKEN", and those of ZooKeeper as "addauth digest USER:TOKEN".
	Token string
	// ClientCAs are the authorities whose certificates let clients in without the token. They need TLS.
	ClientCAs *x509.CertPool
	// TrustedNetworks are networks and addresses whose clients need neither token nor certificate, with commas between them:
	// "10.0.0.0/8,fd00::/8,192.0.2.7".
	TrustedNetworks string
	// SuperToken is a password, 16 bytes or more, that exempts a client of ZooKeeper from all access lists. Empty: there is none.
	// ServeEtcd refuses it, since no list applies to the clients of etcd.
	SuperToken string
	// Advertise has the addresses at which the member list names this port, with commas between them: "db1.example.com:2379".
	// An address without a port gets that of the listener. If it is empty, each client is told the address of this machine that
	// it most likely reaches. Set it behind a NAT or a proxy.
	Advertise string
	// ProgressInterval is how often an idle watch of an etcd client gets a progress notification, if it has asked for them. It
	// is at least 100 ms; 0: 10 minutes. ZooKeeper has none.
	ProgressInterval time.Duration
}

// ServeEtcd serves an ordered namespace to clients of etcd on l: the v3 API over gRPC and JSON. It goes on until the
// returned server or the node is closed, and closes l then. If l can be reached from other machines, it needs a token, TLS or
// trusted networks; ClientsConfig says who is served.
//
// Open l in Config.Serve, or after Join. Clients that connect earlier would wait for this node, while others could serve them.
func (n *Node) ServeEtcd(l net.Listener, c ClientsConfig) (io.Closer, error) {
	cluster, err := n.newPort("etcd", l, c)
	if err != nil {
		return nil, err
	}
	if c.SuperToken != "" {
		return nil, &client.Error{Code: client.CodeUsage, Message: "clients of etcd have no access lists, and so no super token", Fix: "leave ClientsConfig.SuperToken empty"}
	}
	if c.ProgressInterval != 0 && c.ProgressInterval < etcd.MinNotices {
		return nil, mesh.Usage("a progress interval of %v is too short: want %v or more", c.ProgressInterval, etcd.MinNotices)
	}
	n.report.Meter.ClientMemory(n.clientMemory)
	l, keys := n.report.Meter.Clients("etcd", l, n.ordered)
	server, err := etcd.Serve(l, etcd.Config{
		Service: keys, Cluster: cluster, Namespace: c.Namespace, Ring: n.mesh.Ring.ID.String(), Peer: n.ID(), Name: n.Name(),
		TLS: c.TLS, ClientCAs: c.ClientCAs, Token: c.Token, Log: n.mesh.Log, Panics: n.mesh.Panics,
		TrustedNetworks: c.TrustedNetworks, Budget: n.clientMemory,

		Exporter: n.ordered, Hasher: n.ordered, Notices: c.ProgressInterval,
		Began: func(ctx context.Context) error { return n.kv.KeepHistory(ctx, c.Namespace) },
	})
	if err != nil {
		return nil, err
	}
	cluster.Start(server.Done())
	n.mesh.CloseWith(server, server.Done())
	return server, nil
}

// ServeZooKeeper is ServeEtcd for clients of ZooKeeper. A session goes on at another peer that serves the namespace.
func (n *Node) ServeZooKeeper(l net.Listener, c ClientsConfig) (io.Closer, error) {
	cluster, err := n.newPort("zookeeper", l, c)
	if err != nil {
		return nil, err
	}
	n.report.Meter.ClientMemory(n.clientMemory)
	l, keys := n.report.Meter.Clients("zookeeper", l, n.ordered)
	server, err := zookeeper.Serve(l, zookeeper.Config{
		SuperToken: c.SuperToken, Older: n.withoutAccessLists,
		Service: keys, Cluster: cluster, Namespace: c.Namespace, TLS: c.TLS, ClientCAs: c.ClientCAs, Token: c.Token, Log: n.mesh.Log, Panics: n.mesh.Panics,
		TrustedNetworks: c.TrustedNetworks, Budget: n.clientMemory, Ranges: n.ordered.Ranges, Advertised: c.Advertise != "",
	})
	if err != nil {
		return nil, err
	}
	cluster.Start(server.Done())
	n.mesh.CloseWith(server, server.Done())
	return server, nil
}

// withoutAccessLists returns the names of the peers whose release does not enforce ZooKeeper's access lists. One that
// is down counts while it is expected back.
func (n *Node) withoutAccessLists() (names []string) {
	for p := range n.mesh.View().All() {
		if p.Level < wire.LevelClients {
			names = append(names, n.mesh.DisplayName(p.ID))
		}
	}
	for _, id := range n.report.Expected(n.mesh.AwayBelow(wire.LevelClients)) {
		names = append(names, n.mesh.DisplayName(id))
	}
	return names
}

// newPort returns the entry of a listener in the directory, or the reason why this node cannot serve it.
func (n *Node) newPort(what string, l net.Listener, c ClientsConfig) (*directory.Port, error) {
	if n.access.IsGuest() {
		return nil, &client.Error{
			Code: client.CodeRefused, Message: "a guest does not serve clients of other systems",
			Fix: fmt.Sprintf("let a member do it: peer run --%s %s=ADDR", what, c.Namespace),
		}
	}
	if !n.Alive() {
		return nil, client.ErrClosed
	}
	closed := c.Token == "" && c.ClientCAs == nil && c.TrustedNetworks == "" && (c.TLS == nil || c.TLS.ClientAuth == tls.NoClientCert && c.TLS.GetConfigForClient == nil)
	return n.directory.NewPort(directory.Config{Protocol: what, Namespace: c.Namespace, Addr: l.Addr(), TLS: c.TLS, LoopbackOnly: closed, Advertise: c.Advertise})
}
