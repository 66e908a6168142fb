package port

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// MinToken is the least length of a token, in bytes.
const MinToken = 16

// Config says how a port is protected.
type Config struct {
	Protocol  string         // "etcd" or "zookeeper", as in the names of the flags
	TLS       *tls.Config    // nil: connections are not encrypted
	ClientCAs *x509.CertPool // the authorities whose certificates let clients in; nil: none
	Token     string         // lets clients in; empty: there is none
	Log       *slog.Logger
	// TrustedNetworks are those whose callers need neither token nor certificate, see ParseNetworks.
	TrustedNetworks string
}

// Guard decides about the connections of one listener.
type Guard struct {
	config   Config
	loopback bool // the listener can be reached from this machine only
	trusted  Networks
	warnings warnings
}

// Caller is what a connection has shown before its first request. If it is neither trusted nor refused, it has to
// send the token.
type Caller struct {
	Trusted     bool              // it is let in
	Refusal     error             // it may do nothing; the text tells it what is needed
	Loopback    bool              // it comes from this machine
	IP          netip.Addr        // where it comes from; not valid for a Unix socket
	Certificate *x509.Certificate // its own, if that was verified; else nil
}

// NewGuard returns the guard of a listener. It returns an error for an address beyond loopback without TLS, token or
// trusted networks. It logs a warning if callers from other machines have no way in, or if the server's certificate is not valid now.
func NewGuard(addr net.Addr, c Config) (*Guard, error) {
	g := &Guard{config: c, loopback: IsLoopback(addr)}
	g.warnings.log = c.Log.With("protocol", c.Protocol, "port", addr.String())
	if err := g.trust(c.TrustedNetworks); err != nil {
		return nil, fmt.Errorf("trusted networks for %s clients: %w", c.Protocol, err)
	}
	closed := !g.loopback && c.Token == "" && len(g.trusted) == 0 // only a certificate could let other machines in
	switch {
	case c.ClientCAs != nil && c.TLS == nil:
		return nil, fmt.Errorf("%s clients at %s: client certificates need TLS: give the server a certificate too", c.Protocol, addr)
	case c.TLS == nil && closed:
		return nil, fmt.Errorf("%s clients at %s: whoever reaches that address could change all keys: give a token or TLS with client certificates, name trusted networks, or listen on loopback", c.Protocol, addr)
	case c.Token != "" && len(c.Token) < MinToken:
		return nil, fmt.Errorf("token for %s clients has %d bytes, want at least %d", c.Protocol, len(c.Token), MinToken)
	case c.TLS == nil:
		return g, nil
	}
	g.config.TLS = c.TLS.Clone()
	if c.ClientCAs != nil && c.TLS.ClientAuth == tls.NoClientCert {
		// The request names no authorities. If it did, clients would hold back a certificate of another one, and the log
		// could not name it.
		g.config.TLS.ClientAuth = tls.RequestClientCert
	}
	if closed && g.config.TLS.ClientAuth == tls.NoClientCert {
		g.warnings.log.Warn("port serves only callers that come over loopback", "fix", g.openUp())
	}
	g.checkOwnCertificate()
	return g, nil
}

// trust reads the trusted networks, and names them in the log.
func (g *Guard) trust(networks string) (err error) {
	if g.trusted, err = ParseNetworks(networks); len(g.trusted) == 0 {
		return err
	}
	g.warnings.log.Info("port serves trusted networks without token or certificate", "networks", networks)
	if slices.ContainsFunc(g.trusted, func(network netip.Prefix) bool { return network.Bits() == 0 }) {
		g.warnings.log.Warn("port trusts every address", "fix", "keep strangers out with a firewall, or name smaller networks in "+g.flag("trusted-networks"))
	}
	return nil
}

// TLS returns the configuration for tls.Server, or nil if connections are not encrypted.
func (g *Guard) TLS() *tls.Config { return g.config.TLS }

// Admit makes the handshake if conn is a *tls.Conn, and returns what the caller has shown. After an error the
// connection is of no use. Admit logs refusals and failed handshakes.
func (g *Guard) Admit(ctx context.Context, conn net.Conn) (Caller, error) {
	from := conn.RemoteAddr()
	caller := Caller{Loopback: g.loopback || IsLoopback(from), IP: ipOf(from)}
	var state tls.ConnectionState
	if secure, ok := conn.(*tls.Conn); ok {
		if err := secure.HandshakeContext(ctx); err != nil {
			g.handshakeFailed(from, err)
			return Caller{}, err
		}
		state = secure.ConnectionState()
	}
	var why *refusal
	verified := g.verifiedByProgram(state)
	if g.config.ClientCAs != nil {
		why = g.verify(state.PeerCertificates)
		verified = why == nil
	}
	if verified {
		caller.Certificate = state.PeerCertificates[0]
	}
	switch c := g.config; {
	case g.trusted.Contains(caller.IP):
		if why != nil && len(state.PeerCertificates) > 0 {
			g.warnings.warn("certificate of a client in a trusted network does not count", from, why)
		}
		caller.Trusted, why = true, nil
	case c.ClientCAs != nil:
		caller.Trusted = verified
	case c.Token != "":
	case caller.Loopback || verified:
		caller.Trusted = true
	case len(g.trusted) > 0:
		why = &refusal{fmt.Sprintf("%s is in no trusted network", caller.IP), "add its network to " + g.flag("trusted-networks") + " and restart the peer"}
	default:
		why = &refusal{"this port serves only callers that come over loopback", g.openUp()}
	}
	// With a token, a caller without a certificate has done nothing wrong yet.
	if why != nil && (g.config.Token == "" || len(state.PeerCertificates) > 0) {
		g.warnings.warn("client is not let in", from, why)
	}
	if why != nil && g.config.Token == "" {
		caller.Refusal = why
	}
	return caller, nil
}

// Warn logs why a request of a client was refused, and what to do. It shares the limits of the guard's own warnings.
func (g *Guard) Warn(message string, from net.Addr, reason, fix string) {
	g.warnings.warn(message, from, &refusal{reason, fix})
}

// verifiedByProgram reports whether the TLS configuration of a Go program has checked the client's certificate itself.
func (g *Guard) verifiedByProgram(state tls.ConnectionState) bool {
	if len(state.PeerCertificates) == 0 {
		return false
	}
	c := g.config.TLS
	return len(state.VerifiedChains) > 0 ||
		c != nil && c.ClientAuth == tls.RequireAnyClientCert && (c.VerifyPeerCertificate != nil || c.VerifyConnection != nil)
}

// verify returns nil if a client's chain of certificates leads to one of the authorities.
func (g *Guard) verify(chain []*x509.Certificate) *refusal {
	if len(chain) == 0 {
		return &refusal{"the client showed no certificate", "give the client a certificate of an authority in " + g.flag("client-ca")}
	}
	options := x509.VerifyOptions{Roots: g.config.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return g.explain(chain[0], err)
	}
	return nil
}

// explain says why a client's certificate was not accepted, and what to do.
func (g *Guard) explain(c *x509.Certificate, err error) *refusal {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	if isInvalid && invalid.Reason == x509.Expired {
		if late := checkDates(invalid.Cert, time.Now()); late != nil {
			return &refusal{late.Error(), "renew that certificate, or correct the clock of this machine"}
		}
	}
	if isInvalid && invalid.Reason == x509.IncompatibleUsage {
		return &refusal{fmt.Sprintf("certificate %.200q is not meant for clients", c.Subject), "issue one with the extended key usage clientAuth"}
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return &refusal{
			fmt.Sprintf("certificate %.200q is of an unknown authority, %.200q", c.Subject, c.Issuer),
			"give the client a certificate of an authority in " + g.flag("client-ca") + ", or add its authority to that file and restart the peer",
		}
	}
	return &refusal{fmt.Sprintf("certificate %.200q: %.300v", c.Subject, err), "give the client a new certificate"}
}

// handshakeFailed logs the failures that an operator can mend. A caller that only connects and goes is not logged.
func (g *Guard) handshakeFailed(from net.Addr, err error) {
	g.checkOwnCertificate()
	var why *refusal
	if bad, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(bad.UnverifiedCertificates) > 0 {
		why = g.explain(bad.UnverifiedCertificates[0], bad.Err)
	} else if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		why = &refusal{"the client does not speak TLS", "turn TLS on in the client"}
	} else if strings.Contains(err.Error(), "tls: ") { // alerts have no exported type
		why = &refusal{fmt.Sprintf("%.300v", err), "check that the client trusts the authority of " + g.flag("cert") + ", and uses a host name that is in it"}
	}
	if why != nil {
		g.warnings.warn("TLS handshake with a client failed", from, why)
	}
}

// checkOwnCertificate logs a warning if clients will refuse the server's certificate for its dates.
func (g *Guard) checkOwnCertificate() {
	if err := CheckDates(g.config.TLS); err != nil {
		g.warnings.warn("clients will refuse the server's certificate", nil, &refusal{err.Error(), "renew " + g.flag("cert") + " and restart the peer"})
	}
}

// openUp says how to let callers from other machines in.
func (g *Guard) openUp() string {
	return fmt.Sprintf("start the peer with %s FILE and give clients a certificate of that authority, with %s FILE, or with %s NETWORK",
		g.flag("client-ca"), g.flag("token"), g.flag("trusted-networks"))
}

func (g *Guard) flag(name string) string { return "--" + g.config.Protocol + "-" + name }

// refusal is why a caller is not let in, and what to do about it.
type refusal struct{ reason, fix string }

func (r *refusal) Error() string { return r.reason + ": " + r.fix }

// IsLoopback reports whether an address belongs to this machine only. A Unix socket does: its file's mode says who may connect.
func IsLoopback(a net.Addr) bool {
	switch a := a.(type) {
	case *net.TCPAddr:
		return a.IP.IsLoopback()
	case *net.UnixAddr:
		return true
	case interface{ Unwrap() net.Addr }:
		return IsLoopback(a.Unwrap())
	}
	return false
}
