package porttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"testing"
	"time"
)

// Authority issues certificates.
type Authority struct{ tls.Certificate }

// NewAuthority returns an authority with a new key.
func NewAuthority(t testing.TB, name string) Authority {
	return Authority{issue(t, &x509.Certificate{IsCA: true, BasicConstraintsValid: true}, name, time.Hour, nil)}
}

// Issue returns a certificate for a client, or for a server at 127.0.0.1. If left is negative, it has expired.
func (a Authority) Issue(t testing.TB, name string, left time.Duration) tls.Certificate {
	return issue(t, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}, name, left, &a.Certificate)
}

// Pool returns a pool that holds the authority alone.
func (a Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.Leaf)
	return pool
}

// Config returns the configuration of a client or server that trusts the authority and shows these certificates.
func (a Authority) Config(shown ...tls.Certificate) *tls.Config {
	return &tls.Config{RootCAs: a.Pool(), ServerName: "127.0.0.1", Certificates: shown}
}

func issue(t testing.TB, template *x509.Certificate, name string, left time.Duration, by *tls.Certificate) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template.Subject = pkix.Name{CommonName: name}
	template.NotBefore, template.NotAfter = time.Now().Add(-24*time.Hour), time.Now().Add(left)
	if by == nil {
		by = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.Leaf, key.Public(), by.PrivateKey)
	check(t, err)
	leaf, err := x509.ParseCertificate(der)
	check(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// PEM returns a certificate and its key as they stand in files.
func PEM(t testing.TB, c tls.Certificate) (cert, key string) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	check(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// Listen returns a listener on loopback, and the address to dial. The listener claims to listen on all interfaces,
// and that its callers come from the IP address from.
func Listen(t testing.TB, from string) (net.Listener, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return listener{l, &net.TCPAddr{IP: net.ParseIP(from), Port: 1}}, l.Addr().String()
}

type listener struct {
	net.Listener
	from net.Addr
}

func (listener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 1} }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return conn{c, l.from}, nil
}

type conn struct {
	net.Conn
	from net.Addr
}

func (c conn) RemoteAddr() net.Addr { return c.from }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
