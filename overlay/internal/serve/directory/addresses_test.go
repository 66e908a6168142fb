package directory

import (
	"crypto/x509"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
)

// numbered returns a machine with a bridge for containers, a network for clients, and one for the ring, which also has a NAT.
func numbered(n string) *machine {
	m := &machine{name: "db" + n, ring: []netip.Addr{netip.MustParseAddr("203.0.113.9"), netip.MustParseAddr("10.0.0." + n)}}
	for _, p := range []string{"172.17.0.1/16", "192.168.1." + n + "/24", "10.0.0." + n + "/24"} {
		m.networks = append(m.networks, netip.MustParsePrefix(p))
	}
	return m
}

func TestCandidates(t *testing.T) {
	names := func(list ...string) *x509.Certificate { return &x509.Certificate{DNSNames: list} }
	for _, c := range []struct {
		listens string
		closed  bool
		cert    *x509.Certificate
		want    string
		refused bool
	}{
		{listens: "[::]", want: "10.0.0.2:1 172.17.0.1:1 192.168.1.2:1 127.0.0.1:1"},
		{listens: "0.0.0.0", closed: true, want: "127.0.0.1:1"},
		{listens: "192.168.1.2", want: "192.168.1.2:1"},
		{listens: "[::1]", want: "[::1]:1"},
		{listens: "127.0.0.1", cert: names("localhost"), want: "localhost:1"},
		{listens: "0.0.0.0", cert: &x509.Certificate{IPAddresses: []net.IP{{192, 168, 1, 2}}}, want: "192.168.1.2:1"},
		{listens: "0.0.0.0", cert: names("db1.example", "db22.example", "db2.example", "localhost"), want: "db2.example:1 localhost:1"},
		{listens: "10.0.0.2", cert: names("*.example", "etcd.example"), want: "etcd.example:1"},
		{listens: "10.0.0.2", cert: names("a.example", "b.example"), want: "10.0.0.2:1", refused: true},
	} {
		got, verified := numbered("2").candidates(netip.MustParseAddrPort(c.listens+":1"), c.closed, c.cert)
		if strings.Join(got, " ") != c.want || verified == c.refused {
			t.Errorf("at %s: %q, verified %v; want %q", c.listens, got, verified, c.want)
		}
	}
}

func TestChoose(t *testing.T) {
	const all = "172.17.0.1:1 10.0.0.2:1 192.168.1.2:1 127.0.0.1:1"
	for _, c := range []struct {
		addrs       string
		given, here bool
		client      string // where it has reached machine 1
		want        string
	}{
		{addrs: all, client: "192.168.1.1", want: "192.168.1.2:1"},
		{addrs: all, client: "10.0.0.1", want: "10.0.0.2:1"},
		{addrs: all, client: "127.0.0.1", want: "10.0.0.2:1"},
		{addrs: all, client: "172.17.0.1", want: "10.0.0.2:1"},
		{addrs: all, here: true, client: "127.0.0.1", want: "127.0.0.1:1"},
		{addrs: all, here: true, client: "172.17.0.1", want: "172.17.0.1:1"},
		{addrs: "198.51.100.2:1 10.0.0.2:1", client: "192.168.1.1", want: "10.0.0.2:1"},
		{addrs: "db2.example:1 localhost:1", client: "127.0.0.1", want: "db2.example:1"},
		{addrs: "127.0.0.1:1", client: "127.0.0.1"},
		{addrs: "127.0.0.1:1", here: true, client: "10.0.0.1"},
		{addrs: "db2:1 localhost:1 198.51.100.2:1", given: true, client: "10.0.0.1", want: "db2:1 198.51.100.2:1"},
	} {
		got := numbered("1").choose(&wire.Port{Addrs: strings.Fields(c.addrs), Given: c.given}, c.here, netip.MustParseAddr(c.client))
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestSavedListGolden(t *testing.T) {
	const golden = `{"format":1,"peers":[{"id":"AAE=","name":"ada","ports":"CAE="}]}`
	want := map[chord.PeerID]other{"\x00\x01": {name: "ada", ports: string(wire.AppendPorts(nil, wire.Ports{}))}}
	if got := encodeList(want); got != golden {
		t.Errorf("got %s, want %s", got, golden)
	}
	if got, err := decodeList([]byte(golden)); err != nil || !cmp.Equal(got, want, cmp.AllowUnexported(other{})) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{golden[1:], strings.Replace(golden, ":1,", ":2,", 1), strings.Replace(golden, "CAE=", "CAI=", 1)} {
		if _, err := decodeList([]byte(bad)); err == nil {
			t.Errorf("%s is taken", bad)
		}
	}
}
