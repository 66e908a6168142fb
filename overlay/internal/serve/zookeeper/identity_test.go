package zookeeper

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/port/porttest"
)

func (r *raw) wantIdentities(want string) {
	r.t.Helper()
	d, err := r.call(opWhoAmI, nil)
	check(r.t, err)
	var ids []string
	for range d.int() {
		ids = append(ids, d.string()+":"+d.string())
	}
	if got := strings.Join(ids, " "); got != want {
		r.t.Errorf("identities %q, want %q", got, want)
	}
}

// The token is a password like others, and comes first. The super token is exempt from the lists.
func TestTokensAndIdentities(t *testing.T) {
	const token, super = "a token of 20 bytes.", "the operator's own token"
	addr := start(t, 1, Config{Token: token, SuperToken: super})[0]
	session := func() *raw {
		r := dial(t, addr)
		r.hello(0, 0, nil)
		return r
	}
	r := session()
	id := r.login("me", token)
	check(t, r.createWith("/mine", 0, creator))
	r.wantList("/mine", entry{allPermissions, id})
	r.login("also", "any password")
	r.wantIdentities("digest:me digest:also ip:127.0.0.1")

	own := session()
	own.login("me", token+":a secret")
	refused(t, own.read(opGetData, "/mine", false), codeNoAuth)
	check(t, own.createWith("/own", 0, creator))
	refused(t, r.read(opGetData, "/own", false), codeNoAuth)
	for _, first := range []string{"me", "me:", "me:other", "me:" + token[1:], "me:" + token + "x", "me:" + super + ":x"} {
		refused(t, session().auth(schemeDigest, first), codeAuthFailed)
	}
	refused(t, session().auth(schemeIP, ""), codeAuthFailed)

	check(t, r.setList("/mine", entry{0, anyone}))
	refused(t, r.setList("/mine"), codeNoAuth)
	operator := session()
	operator.login("anybody", super)
	check(t, operator.setList("/mine"))
	check(t, r.do(opSetData, setBody("/mine", "back")))
	operator.wantIdentities("digest:anybody ip:127.0.0.1 super:")

	for _, c := range []Config{{SuperToken: "short"}, {Token: token, SuperToken: token}} {
		if _, err := Serve(elsewhere{}, c); !strings.Contains(fmt.Sprint(err), "super token") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The protocol has no room for the reason of a refusal, so the log names it, without any password.
func TestRefusalsAreLogged(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	t.Cleanup(func() { file.Close() })
	addr := start(t, 1, Config{Log: slog.New(slog.NewTextHandler(file, nil))})[0]
	for want, call := range map[string]func(r *raw) error{
		`scheme \"kerberos\" is not`: func(r *raw) error { return r.auth("kerberos", "hunter2") },
		"no valid certificate":       func(r *raw) error { return r.auth(schemeX509, "") },
		"SASL is not supported":      func(r *raw) error { return r.do(opSASL, pathBody("")) },
		"shorter user names":         func(r *raw) error { return r.auth(schemeDigest, strings.Repeat("u", maxIdentity)+":hunter2") },
		"must be USER:HASH": func(r *raw) error {
			refused(t, r.createWith("/a", 0, entry{mayRead, identity{schemeDigest, "hunter2"}}), codeInvalidACL)
			return r.auth("", "")
		},
	} {
		r, _ := user(t, addr, "user")
		refused(t, call(r), codeAuthFailed)
		r.ended()
		if log, _ := os.ReadFile(file.Name()); !strings.Contains(string(log), want) || strings.Contains(string(log), "hunter2") {
			t.Errorf("the log should have %q:\n%s", want, log)
		}
	}
}

// Only a certificate that was verified gives an identity.
func TestCertificateIdentity(t *testing.T) {
	ca, other := porttest.NewAuthority(t, "ours"), porttest.NewAuthority(t, "theirs")
	addr := start(t, 1, Config{TLS: ca.Config(ca.Issue(t, "server", time.Hour)), ClientCAs: ca.Pool(), TrustedNetworks: "127.0.0.1"})[0]
	session := func(shown tls.Certificate) *raw {
		r := dial(t, addr)
		r.net = tls.Client(r.net, ca.Config(shown))
		r.in = bufio.NewReader(r.net)
		r.hello(0, 0, nil)
		return r
	}
	r := session(ca.Issue(t, "app", time.Hour))
	check(t, r.auth(schemeX509, ""))
	check(t, r.createWith("/a", 0, creator))
	r.wantList("/a", entry{allPermissions, identity{schemeX509, "CN=app"}})
	r.wantIdentities("x509:CN=app ip:127.0.0.1")
	check(t, session(ca.Issue(t, "app", 2*time.Hour)).read(opGetData, "/a", false))
	for _, shown := range []tls.Certificate{ca.Issue(t, "other", time.Hour), ca.Issue(t, "app", -time.Hour), other.Issue(t, "app", time.Hour)} {
		refused(t, session(shown).read(opGetData, "/a", false), codeNoAuth)
	}
}

// The expected name is what Java's X500Principal.getName returns for these bytes.
func TestSubject(t *testing.T) {
	set := func(value string, oid ...int) pkix.RelativeDistinguishedNameSET {
		return pkix.RelativeDistinguishedNameSET{{Type: oid, Value: value}}
	}
	raw, err := asn1.Marshal(pkix.RDNSequence{
		set("org", 0, 9, 2342, 19200300, 100, 1, 25), set(" Müller, Inc. ", 2, 5, 4, 10), set("7", 2, 5, 4, 5),
		append(set("a=b", 2, 5, 4, 3), set("x#y+z", 2, 5, 4, 11)...),
	})
	check(t, err)
	got := subject(&x509.Certificate{RawSubject: raw})
	if want := `CN=a\=b+OU=x\#y\+z,2.5.4.5=#130137,O=\ Müller\, Inc.\ ,DC=org`; got != want || (identity{schemeX509, got}).fault() != "" {
		t.Errorf("%x is %s, want %s", raw, got, want)
	}
}
