package zookeeper

import (
	"bufio"
	"crypto/tls"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/port/porttest"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

// A caller from another machine needs a client certificate or the token, for requests and for four-letter words.
func TestClientCertificates(t *testing.T) {
	ca, other := porttest.NewAuthority(t, "ours"), porttest.NewAuthority(t, "theirs")
	server, good := ca.Config(ca.Issue(t, "server", time.Hour)), ca.Config(ca.Issue(t, "app", time.Hour))
	const far, near, token = "192.0.2.7", "127.0.0.1", "a token of 20 bytes."
	for name, test := range map[string]struct {
		config     Config
		from       string
		client     *tls.Config
		create     error
		ruok, mntr string
	}{
		"no way in":         {Config{}, far, ca.Config(), codeNoAuth, "--zookeeper-client-ca", "refused"},
		"loopback":          {Config{}, near, ca.Config(), nil, "imok", "zk_znode_count"},
		"good":              {Config{ClientCAs: ca.Pool()}, far, good, nil, "imok", "zk_znode_count"},
		"foreign":           {Config{ClientCAs: ca.Pool()}, far, ca.Config(other.Issue(t, "app", time.Hour)), codeNoAuth, "unknown authority", "refused"},
		"expired":           {Config{ClientCAs: ca.Pool()}, far, ca.Config(ca.Issue(t, "app", -time.Hour)), codeNoAuth, "expired", "refused"},
		"in place of token": {Config{ClientCAs: ca.Pool(), Token: token}, far, good, nil, "imok", "zk_znode_count"},
		"no token":          {Config{Token: token}, far, ca.Config(), codeNoAuth, "imok", "refused"},
		"no token, near":    {Config{Token: token}, near, ca.Config(), codeNoAuth, "imok", "zk_znode_count"},
	} {
		t.Run(name, func(t *testing.T) {
			local := mvcctest.New()
			defer func() { _ = local.Close() }()
			before, err := local.Status(t.Context(), "app")
			check(t, err)
			l, addr := porttest.Listen(t, test.from)
			test.config.Service, test.config.Namespace, test.config.TLS = local, "app", server
			s, err := Serve(l, test.config)
			check(t, err)
			defer s.Close()
			secure := func() *raw {
				r := dial(t, addr)
				r.net = tls.Client(r.net, test.client)
				r.in = bufio.NewReader(r.net)
				return r
			}
			r := secure()
			r.hello(0, 0, nil)
			_, err = r.call(opCreate, createBody("/a", 0))
			refused(t, err, test.create)
			for word, want := range map[string]string{"ruok": test.ruok, "mntr": test.mntr} {
				r := secure()
				_, err := io.WriteString(r.net, word)
				check(t, err)
				if got, err := io.ReadAll(r.in); err != nil || !strings.Contains(string(got), want) {
					t.Errorf("%s: %q, %v; want %q", word, got, err, want)
				}
			}
			after, err := local.Status(t.Context(), "app")
			check(t, err)
			if test.create != nil && test.config.Token == "" && after.Revision != before.Revision {
				t.Error("a refused client has written to the namespace")
			}
		})
	}
}

// A client in a trusted network needs no token. Others need it, or are refused if there is none.
func TestTrustedNetworks(t *testing.T) {
	local := mvcctest.New()
	defer func() { _ = local.Close() }()
	for _, token := range []string{"", "a token of 20 bytes."} {
		for from, want := range map[string]error{"192.0.2.7": nil, "2001:db8::7": nil, "198.51.100.7": codeNoAuth} {
			l, addr := porttest.Listen(t, from)
			s, err := Serve(l, Config{Service: local, Namespace: "app", Token: token, TrustedNetworks: "192.0.2.0/24,2001:db8::/32"})
			check(t, err)
			defer s.Close()
			r := dial(t, addr)
			r.hello(0, 0, nil)
			_, err = r.call(opCreate, createBody("/a", 2))
			refused(t, err, want)
		}
	}
}
