package wire

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

const (
	portsFormat = 1
	// MaxPorts bounds the encoding of Ports, in bytes. It is a part of a peer's record, which all peers keep.
	MaxPorts = 8 << 10
	maxHost  = 253
)

// Ports says where a peer serves the clients of etcd and ZooKeeper. chord.Peer.Ports has its encoding.
type Ports struct {
	Machine uint64 // equal for peers that share a loopback interface
	List    []Port
}

// Port is where a peer serves one namespace in one protocol.
type Port struct {
	Protocol  string // "etcd" or "zookeeper"
	Namespace string
	TLS       bool
	// Given says that the operator has named Addrs, so every client gets all of them. Otherwise they are alternatives, the best
	// one first, and a client gets the one that it can reach.
	Given bool
	Addrs []string // host:port
}

// AppendPorts appends the encoding of p, which is never empty.
func AppendPorts(b []byte, p Ports) []byte {
	m := &pb.Ports{Format: portsFormat, Machine: p.Machine}
	for _, one := range p.List {
		m.Ports = append(m.Ports, &pb.Port{Protocol: one.Protocol, Namespace: one.Namespace, Tls: one.TLS, Given: one.Given, Addrs: one.Addrs})
	}
	return appendMessage(b, m)
}

// ParsePorts reads Ports. All addresses in the result have passed CheckHostPort.
func ParsePorts(b []byte) (Ports, error) {
	var m pb.Ports
	if len(b) > MaxPorts {
		return Ports{}, malformed("ports", fmt.Errorf("%d bytes", len(b)))
	}
	if err := m.UnmarshalVTUnsafe(bytes.Clone(b)); err != nil { // the strings refer to it
		return Ports{}, malformed("ports", err)
	}
	if m.Format != portsFormat {
		return Ports{}, malformed("ports", fmt.Errorf("format %d, this version knows format %d", m.Format, portsFormat))
	}
	p := Ports{Machine: m.Machine}
	for _, one := range m.Ports {
		for _, addr := range one.Addrs {
			if err := CheckHostPort(addr); err != nil {
				return Ports{}, malformed("ports", err)
			}
		}
		p.List = append(p.List, Port{Protocol: one.Protocol, Namespace: one.Namespace, TLS: one.Tls, Given: one.Given, Addrs: one.Addrs})
	}
	return p, nil
}

// CheckHostPort refuses an address that no client can dial, or that would mean something else in a URL or in a list of servers.
func CheckHostPort(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || net.JoinHostPort(host, port) != addr {
		return fmt.Errorf("address %.300q: want HOST:PORT", addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("address %.300q: want a port from 1 to 65535", addr)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.IsUnspecified() || ip.Zone() != "" {
			return fmt.Errorf("address %.300q: clients cannot connect to that host", addr)
		}
		return nil
	}
	odd := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(".-_", r)
	}
	if host == "" || len(host) > maxHost || strings.ContainsFunc(host, odd) {
		return fmt.Errorf("address %.300q: the host is neither a name nor an IP address", addr)
	}
	return nil
}
