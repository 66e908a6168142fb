package wire

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var somePorts = Ports{Machine: 0x0102030405060708, List: []Port{
	{Protocol: "etcd", Namespace: "app", TLS: true, Given: true, Addrs: []string{"db:1"}},
	{Protocol: "zookeeper", Namespace: "t", Addrs: []string{"[::1]:2"}},
}}

func TestPortsGolden(t *testing.T) {
	const want = "0801" + "110807060504030201" + "1a150a04657463641203617070180120012a0464623a31" + "1a170a097a6f6f6b65657065721201742a075b3a3a315d3a32"
	b := AppendPorts(nil, somePorts)
	if got := hex.EncodeToString(b); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	p := signedPeer(t, "peer-a", 1)
	p.Ports = string(b)
	record, err := SignPeer(p, nil, fakeSign)
	if err == nil {
		p, err = ParsePeer(record)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ParsePorts([]byte(p.Ports)); err != nil || !cmp.Equal(got, somePorts) {
		t.Errorf("a record has %+v, %v", got, err)
	}
}

func TestBadPorts(t *testing.T) {
	for _, addr := range []string{"", "db", ":1", "db:0", "db:65536", "0.0.0.0:1", "[::]:1", "[fe80::1%a]:1", "[db]:1", "a@b:1", "a\nserver.1=b:1", "a,b:1"} {
		if _, err := ParsePorts(AppendPorts(nil, Ports{List: []Port{{Addrs: []string{addr}}}})); err == nil {
			t.Errorf("address %q is taken", addr)
		}
	}
	for _, b := range [][]byte{nil, {8, 2}, AppendPorts(nil, Ports{List: []Port{{Namespace: strings.Repeat("n", MaxPorts)}}})} {
		if _, err := ParsePorts(b); err == nil {
			t.Errorf("%.10x is taken", b)
		}
	}
}

func FuzzParsePorts(f *testing.F) {
	f.Add(AppendPorts(nil, somePorts))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := ParsePorts(b)
		if err != nil {
			return
		}
		if again, err := ParsePorts(AppendPorts(nil, p)); err != nil || !cmp.Equal(again, p) {
			t.Errorf("%+v reads back as %+v, %v", p, again, err)
		}
	})
}
