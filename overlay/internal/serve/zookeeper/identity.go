package zookeeper

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/port"
)

// maxIdentities bounds the identities of a connection, and maxIdentity the length of one, in bytes.
const (
	maxIdentities = 256
	maxIdentity   = 4 << 10
)

// principal is what a connection has proved about its client. As in ZooKeeper, it does not belong to the session: a client
// that reconnects proves it again. It changes only while the connection has no write under way.
type principal struct {
	from  net.Addr
	ip    netip.Addr // not valid for a Unix socket
	ids   []identity // of the schemes digest and x509
	super bool       // no list applies to it
}

func newPrincipal(from net.Addr, caller port.Caller) principal {
	who := principal{from: from, ip: caller.IP}
	if caller.Certificate != nil {
		who.ids = []identity{{schemeX509, subject(caller.Certificate)}}
	}
	return who
}

// may reports whether a list gives the client a permission.
func (who *principal) may(list accessList, wanted permission) bool {
	return list == nil || who.super || slices.ContainsFunc(list, func(e entry) bool {
		switch {
		case e.permission&wanted == 0:
			return false
		case e.scheme == schemeIP:
			network, err := port.ParseNetwork(e.id)
			return err == nil && network.Contains(who.ip)
		default:
			return e.identity == anyone || slices.Contains(who.ids, e.identity)
		}
	})
}

// resolve returns the list to store for one that the client has sent: without repeated entries, and with the client's identities
// in place of the scheme auth. If the list is not valid, it says why.
func (who *principal) resolve(sent accessList) (list accessList, fault string) {
	seen, size := map[entry]bool{}, 0
	for _, e := range sent {
		if seen[e] {
			continue
		}
		seen[e] = true
		ids := who.ids
		if e.scheme != schemeAuth {
			ids, fault = []identity{e.identity}, e.fault()
		} else if len(ids) == 0 {
			fault = "the scheme auth needs a client that has sent addauth digest, or has a certificate"
		}
		if fault != "" {
			return nil, fault
		}
		for _, id := range ids {
			list, size = append(list, entry{e.permission, id}), size+entryHead+len(id.scheme)+len(id.id)
		}
		if size > maxFrame {
			return nil, fmt.Sprintf("the list has more than %d bytes with the client's identities in place of auth", maxFrame)
		}
	}
	if slices.Equal(list, openList) {
		return nil, ""
	}
	return list, ""
}

// authenticate answers addauth. As in ZooKeeper, every password is taken, and gives the identity that is made of it. But a client
// that needs the token has to show that first.
func (c *conn) authenticate(d *decoder) error {
	d.int()
	scheme, shown := d.string(), d.string()
	if d.err != nil {
		return d.err
	}
	s, who := c.server, &c.who
	fail := func(reason, fix string) error {
		s.guard.Warn("authentication of a client failed", who.from, reason, fix)
		return codeAuthFailed
	}
	user, password, _ := strings.Cut(shown, ":")
	super := scheme == schemeDigest && s.SuperToken != "" && same(password, s.SuperToken)
	switch {
	case !c.allowed && !super && (scheme != schemeDigest || !beginsWith(password, s.Token)):
		return fail("its first password is not the token", "have the client send addauth digest USER:TOKEN first")
	case scheme == schemeIP, scheme == schemeX509 && len(who.ids) > 0 && who.ids[0].scheme == schemeX509:
		return nil // the connection has had these identities from its start
	case scheme == schemeX509:
		return fail("it has no valid certificate", "give the client a certificate of an authority in --zookeeper-client-ca")
	case scheme != schemeDigest:
		return fail(fmt.Sprintf("the scheme %.40q is not supported", scheme), "use digest, ip or x509")
	}
	hash := sha1.Sum([]byte(shown))
	if id := (identity{schemeDigest, user + ":" + base64.StdEncoding.EncodeToString(hash[:])}); !slices.Contains(who.ids, id) {
		if len(who.ids) >= maxIdentities || len(id.id) > maxIdentity {
			return fail(fmt.Sprintf("a connection can have %d identities of %d bytes each", maxIdentities, maxIdentity), "use fewer or shorter user names")
		}
		who.ids = append(who.ids, id)
	}
	if super {
		s.guard.Warn("client is exempt from all access lists", who.from, "it has sent the super token", "if that was not you, change --zookeeper-super-token")
	}
	c.allowed, who.super = true, who.super || super
	c.known()
	return nil
}

// beginsWith reports whether a password is the token, or the token followed by a colon and a secret of the user's own.
func beginsWith(password, token string) bool {
	return token != "" && same((password + ":")[:min(len(password), len(token))+1], token+":")
}

// whoAmI answers with the client's identities, without the hashes of passwords.
func (who *principal) whoAmI(e *encoder) {
	ids := slices.Clone(who.ids)
	if who.ip.IsValid() {
		ids = append(ids, identity{schemeIP, who.ip.String()})
	}
	if who.super {
		ids = append(ids, identity{"super", ""})
	}
	e.int(int32(len(ids)))
	for _, one := range ids {
		if one.scheme == schemeDigest {
			one.id, _, _ = strings.Cut(one.id, ":")
		}
		e.string(one.scheme)
		e.string(one.id)
	}
}

// refuseSASL answers as a ZooKeeper at which SASL has failed, and returns the error that ends the connection. Java's client reads a
// token from the answer even then.
func (c *conn) refuseSASL(xid int32) error {
	c.server.guard.Warn("authentication of a client failed", c.who.from, "SASL is not supported",
		"turn it off in the client (-Dzookeeper.sasl.client=false), and use digest or a client certificate")
	var e encoder
	e.int(xid)
	e.long(c.seen)
	e.int(int32(codeAuthFailed))
	e.buffer(nil)
	return firstOf(c.send(e.b), codeAuthFailed)
}
