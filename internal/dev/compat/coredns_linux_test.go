package compat

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// CoreDNS reads its records for each query. While a server is dead, each answer shows the write or the delete before it.
func testCoreDNS(t *testing.T) {
	r := startRing(t, "etcd")
	config := filepath.Join(t.TempDir(), "Corefile")
	writeFile(t, config, "example.test {\n bind 127.0.0.1\n errors\n etcd {\n  "+setting(t, "endpoint ")+"\n }\n}\n")
	coredns := start(t, "coredns", "-conf", config)
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:53")
	}}
	// resolves checks the addresses of a name, as soon as there is an answer.
	resolves := func(want ...string) {
		t.Helper()
		var got []string
		until(t, "CoreDNS answers", func() (err error) {
			got, err = resolver.LookupHost(t.Context(), "web.example.test.")
			if dns := new(net.DNSError); errors.As(err, &dns) && dns.IsNotFound {
				return nil
			}
			return err
		}, coredns)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("the name has the addresses %s, want %s", strings.Join(got, " "), strings.Join(want, " "))
		}
	}
	resolves()
	r.killEach(func(i int) {
		var addrs []string
		key := func(n int) string { return fmt.Sprint("/skydns/test/example/web/x", n) }
		for n := range 5 {
			addrs = append(addrs, fmt.Sprintf("10.1.%d.%d", i, n))
			r.put(key(n), fmt.Sprintf(`{"host":%q}`, addrs[n]))
			resolves(addrs...)
		}
		for n := range addrs {
			r.remove(key(n))
			resolves(addrs[n+1:]...)
		}
	})
}
