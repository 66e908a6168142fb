package port

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/port/porttest"
)

const (
	token     = "correct horse battery"
	far, near = "192.0.2.7", "127.0.0.1"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// admit has one client connect, and returns the outcome in a word, and the log.
func admit(t *testing.T, c Config, from string, client *tls.Config) (outcome, logged string) {
	t.Helper()
	var log strings.Builder
	c.Protocol, c.Log = "etcd", slog.New(slog.NewTextHandler(&log, nil))
	l, addr := porttest.Listen(t, from)
	g, err := NewGuard(l.Addr(), c)
	check(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if conn, err := tls.Dial("tcp", addr, client); err == nil {
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	conn, err := l.Accept()
	check(t, err)
	caller, err := g.Admit(t.Context(), tls.Server(conn, g.TLS()))
	conn.Close()
	<-done
	switch {
	case err != nil:
		return "no handshake", log.String()
	case caller.Trusted:
		return "trusted", log.String()
	case caller.Refusal != nil:
		return "refused", log.String()
	}
	return "needs the token", log.String()
}

func TestWhoIsServed(t *testing.T) {
	ca, other := porttest.NewAuthority(t, "ours"), porttest.NewAuthority(t, "theirs")
	server := ca.Config(ca.Issue(t, "server", time.Hour))
	nobody, good := ca.Config(), ca.Config(ca.Issue(t, "app", time.Hour))
	expired, foreign := ca.Config(ca.Issue(t, "old", -time.Hour)), ca.Config(other.Issue(t, "app", time.Hour))
	own := func(auth tls.ClientAuthType, verify func(tls.ConnectionState) error) *tls.Config {
		c := server.Clone()
		c.ClientAuth, c.VerifyConnection = auth, verify
		if auth >= tls.VerifyClientCertIfGiven {
			c.ClientCAs = ca.Pool()
		}
		return c
	}
	plain, certs, both := Config{TLS: server}, Config{TLS: server, ClientCAs: ca.Pool()}, Config{TLS: server, ClientCAs: ca.Pool(), Token: token}
	for _, test := range []struct {
		name         string
		config       Config
		from         string
		client       *tls.Config
		want, logged string
	}{
		{"certificate alone, far", plain, far, nobody, "refused", "--etcd-client-ca FILE"},
		{"certificate alone, far with one of its own", plain, far, good, "refused", "client=192.0.2.7"},
		{"certificate alone, near", plain, near, nobody, "trusted", "only callers that come over loopback"},
		{"token, near", Config{TLS: server, Token: token}, near, good, "needs the token", ""},
		{"good", certs, far, good, "trusted", ""},
		{"none", certs, far, nobody, "refused", "showed no certificate"},
		{"none, near", certs, near, nobody, "refused", "showed no certificate"},
		{"expired", certs, far, expired, "refused", `CN=old\" expired at`},
		{"foreign", certs, far, foreign, "refused", `unknown authority, \"CN=theirs`},
		{"both, good", both, far, good, "trusted", ""},
		{"both, none", both, far, nobody, "needs the token", ""},
		{"both, expired", both, far, expired, "needs the token", "renew that certificate"},
		{"program verifies", Config{TLS: own(tls.RequireAndVerifyClientCert, nil)}, far, good, "trusted", ""},
		{"program verifies, expired", Config{TLS: own(tls.RequireAndVerifyClientCert, nil)}, far, expired, "no handshake", "expired at"},
		{"program verifies, and has a token", Config{TLS: own(tls.RequireAndVerifyClientCert, nil), Token: token}, far, good, "needs the token", ""},
		{"program verifies if given", Config{TLS: own(tls.VerifyClientCertIfGiven, nil)}, far, nobody, "refused", "loopback"},
		{"program has its own check", Config{TLS: own(tls.RequireAnyClientCert, func(tls.ConnectionState) error { return nil })}, far, foreign, "trusted", ""},
		{"program checks nothing", Config{TLS: own(tls.RequireAnyClientCert, nil)}, far, foreign, "refused", "loopback"},
		{"server expired", Config{TLS: expired, Token: token}, far, nobody, "no handshake", "renew --etcd-cert"},
		{"client trusts another", certs, far, other.Config(), "no handshake", "trusts the authority of --etcd-cert"},
	} {
		got, logged := admit(t, test.config, test.from, test.client)
		if got != test.want || !strings.Contains(logged, test.logged) || test.logged == "" && logged != "" {
			t.Errorf("%s: %s, want %s; the log should have %q:\n%s", test.name, got, test.want, test.logged, logged)
		}
	}
}

func TestAuthoritiesNeedTLS(t *testing.T) {
	_, err := NewGuard(&net.TCPAddr{IP: net.ParseIP(near)}, Config{ClientCAs: x509.NewCertPool(), Log: slog.Default()})
	if err == nil || !strings.Contains(err.Error(), "need TLS") {
		t.Errorf("got %v", err)
	}
}

func TestWarningsAreNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		w := warnings{log: slog.New(slog.NewTextHandler(&log, nil))}
		call := func(host, port int) {
			w.warn("no", &net.TCPAddr{IP: net.ParseIP(fmt.Sprint("192.0.2.", host)), Port: port}, &refusal{"why", "fix"})
		}
		lines := func(want int) {
			t.Helper()
			if got := strings.Count(log.String(), "\n"); got != want {
				t.Fatalf("%d lines, want %d", got, want)
			}
		}
		for port := range 100 {
			call(0, port)
		}
		lines(1)
		for host := range 100 {
			call(host, 1)
		}
		lines(maxWarnings)
		time.Sleep(warnPeriod)
		call(0, 1)
		lines(maxWarnings + 1)
		if !strings.HasSuffix(log.String(), "not_logged=80\n") {
			t.Errorf("the last line does not count those left out:\n%s", log.String())
		}
	})
}

func TestFiles(t *testing.T) {
	a, b := porttest.NewAuthority(t, "a"), porttest.NewAuthority(t, "b")
	certA, keyA := porttest.PEM(t, a.Certificate)
	certB, keyB := porttest.PEM(t, b.Certificate)
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "f.pem")
		check(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	windows := func(s string) string { return "\uFEFF" + strings.ReplaceAll(s, "\n", "\r\n") }

	want := a.Pool()
	want.AddCert(b.Leaf)
	for _, text := range []string{windows(certA) + windows(certB), "M\xfcller\n" + certA + keyA + certB} {
		if pool, err := LoadAuthorities(file(text)); err != nil || !pool.Equal(want) {
			t.Errorf("%v, or not both authorities in:\n%s", err, text)
		}
	}
	for text, want := range map[string]string{
		"": "no certificate", keyA: "no certificate", string(a.Leaf.Raw): "no certificate", certA + certB[:100]: "1 of its 2",
	} {
		if _, err := LoadAuthorities(file(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	_, err := LoadServer(file(windows(certA)), file(windows(keyA)))
	check(t, err)
	if _, err := LoadServer(file(certA), file(keyB)); err == nil {
		t.Error("took the key of another certificate")
	}
}
