package port

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/port/porttest"
)

func TestParseNetworks(t *testing.T) {
	for text, want := range map[string]string{
		"":                          "[]",
		"10.0.0.0/8, fd00::/8,::1":  "[10.0.0.0/8 fd00::/8 ::1/128]",
		"192.0.2.7":                 "[192.0.2.7/32]",
		"::ffff:10.0.0.0/104":       "[10.0.0.0/8]",
		"::ffff:192.0.2.7":          "[192.0.2.7/32]",
		"10.1.2.3/8":                "write 10.0.0.0/8 for the network, or 10.1.2.3 for that host",
		"10.0.0.0/33":               "is no network",
		"10.0.0.0/8,":               `"" is no network`,
		"db.example":                "without host name",
		"192.0.2.7:2379":            "is no network",
		"fe80::1%eth0":              "is no network",
		"10.0.0.0/8 192.168.0.0/16": "is no network",
	} {
		networks, err := ParseNetworks(text)
		if got := fmt.Sprint(networks, err); !strings.Contains(got, want) || (err == nil) != (want[0] == '[') {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestTrustedNetworks(t *testing.T) {
	ca := porttest.NewAuthority(t, "ours")
	server := ca.Config(ca.Issue(t, "server", time.Hour))
	const networks, outside = "192.0.2.0/25,2001:db8::/32", "192.0.2.128"
	alone := Config{TLS: server, TrustedNetworks: networks}
	withToken, withCerts := alone, alone
	withToken.Token, withCerts.ClientCAs = token, ca.Pool()
	for _, test := range []struct {
		config             Config
		from, want, logged string
	}{
		{alone, far, "trusted", networks},
		{alone, "::ffff:" + far, "trusted", ""},
		{alone, "2001:db8::7", "trusted", ""},
		{alone, near, "trusted", ""},
		{alone, outside, "refused", "add its network to --etcd-trusted-networks"},
		{alone, "2001:db9::7", "refused", "2001:db9::7 is in no trusted network"},
		{withToken, far, "trusted", ""},
		{withToken, near, "needs the token", ""},
		{withToken, outside, "needs the token", ""},
		{withCerts, far, "trusted", ""},
		{withCerts, outside, "refused", "showed no certificate"},
		{Config{TLS: server, TrustedNetworks: "0.0.0.0/0"}, outside, "trusted", "port trusts every address"},
		{Config{TLS: server, TrustedNetworks: "::/0"}, outside, "refused", "port trusts every address"},
	} {
		got, logged := admit(t, test.config, test.from, ca.Config())
		if got != test.want || !strings.Contains(logged, test.logged) || got != "refused" && strings.Contains(logged, "not let in") {
			t.Errorf("%s: %s, want %s; the log should have %q:\n%s", test.from, got, test.want, test.logged, logged)
		}
	}
	// The certificate is not needed to get in, but access lists may ask for it.
	got, logged := admit(t, withCerts, far, ca.Config(ca.Issue(t, "old", -time.Hour)))
	if got != "trusted" || !strings.Contains(logged, "renew that certificate") {
		t.Errorf("expired certificate in a trusted network: %s\n%s", got, logged)
	}
	if ip := ipOf(&net.TCPAddr{IP: net.ParseIP("fe80::1"), Zone: "eth0"}); ip.String() != "fe80::1" {
		t.Errorf("address with a zone: %v", ip)
	}
	_, err := NewGuard(&net.TCPAddr{}, Config{TrustedNetworks: "all", Log: slog.Default()})
	if err == nil || !strings.Contains(err.Error(), `"all" is no network`) {
		t.Errorf("got %v", err)
	}
}
