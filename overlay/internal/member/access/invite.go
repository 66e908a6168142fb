package access

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// defaultInvite is how long a token is valid if its maker does not say.
	defaultInvite = 24 * time.Hour
	// maxInvite is how long a token may be valid.
	maxInvite = 10 * 365 * 24 * time.Hour
	// maxTokenAddrs is how many addresses a token has. It is small because people pass tokens on by hand.
	maxTokenAddrs = 6
	// maxAddrsPerRelay is how many of them may lead through the same relay, as these are long.
	maxAddrsPerRelay = 2
)

// Invite does the work of Node.Invite, where it is documented.
func (a *Access) Invite(_ context.Context, spec client.InviteSpec) (client.Invitation, error) {
	if a.Gate == nil {
		return client.Invitation{}, &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("ring %q is open: peers join it by address, without a token", a.mesh.Ring.Name),
			Fix: "peer status (for the addresses), then peer run --join MULTIADDR (at the newcomer)",
		}
	}
	if spec.Expires == 0 {
		spec.Expires = defaultInvite
	}
	t, err := tokenOf(spec)
	var e *client.Error
	switch {
	case errors.As(err, &e):
		return client.Invitation{}, err
	case err != nil:
		return client.Invitation{}, mesh.Usage("invite: %w", err)
	}
	if spec.Inviter {
		if err := a.lookForRingKey(); err != nil {
			return client.Invitation{}, HomeError(err)
		}
	}
	t.Expires = a.Gate.Now().Add(spec.Expires)
	t.Addrs = tokenAddrs(a.mesh.Host.Addrs())
	if t, err = a.Gate.invite(t); err != nil {
		return client.Invitation{}, HomeError(err)
	}
	if len(t.Addrs) == 0 {
		return client.Invitation{}, &client.Error{
			Code: client.CodeNotAvailable, Message: "nobody can reach this peer, neither by itself nor through another one",
			Fix: "peer doctor (says how to be reached), or peer invite --inviter (makes an inviter of a peer that can be)",
		}
	}
	return client.Invitation{
		Token: t.String(), Ring: a.mesh.Ring.Name, Role: t.Right.Role.String(), Inviter: t.Right.Invite, Server: t.Server,
		Once: t.Once, For: spec.For, Expires: t.Expires,
	}, nil
}

// tokenOf returns the token that spec describes, without its expiry, addresses and signature.
func tokenOf(spec client.InviteSpec) (passes.Token, error) {
	t := passes.Token{Once: spec.Once, Server: spec.Server, Right: passes.Right{Role: passes.Member, Invite: spec.Inviter}}
	var err error
	if spec.Role != "" {
		if t.Right.Role, err = passes.ParseRole(spec.Role); err != nil {
			return t, err
		}
	}
	if t.Right.Invite && t.Right.Role != passes.Member {
		return t, fmt.Errorf("an inviter has the role member, not %s", t.Right.Role)
	}
	if t.Server && t.Right.Role != passes.Member {
		return t, fmt.Errorf("a server has the role member, not %s", t.Right.Role)
	}
	if spec.Expires <= 0 || spec.Expires > maxInvite {
		return t, fmt.Errorf("a token that expires after %v: want more than 0 and at most ten years", spec.Expires)
	}
	if spec.For != "" {
		id, err := p2p.ParsePeerID(spec.For)
		if err != nil {
			return t, err
		}
		if t.For, err = passes.KeyOf(id); err != nil {
			return t, err
		}
		t.Bound = true
	}
	_, err = rand.Read(t.Nonce[:])
	return t, err
}

// invite adds the link of this inviter to a token, and signs it.
func (g *Gate) invite(t passes.Token) (passes.Token, error) {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	if !g.Chain.Right().Invite {
		return passes.Token{}, &bootstrap.Error{
			Code: bootstrap.CodeRefused, Message: "this peer may not invite: it was not made an inviter",
			Fix: "peer invite (at the peer that made the ring); peer promote --inviter NAME there makes an inviter of this one",
		}
	}
	if t.Right.Invite && g.ringKey == nil {
		return passes.Token{}, &bootstrap.Error{
			Code: bootstrap.CodeRefused, Message: "this peer does not have the ring's key, which makes inviters",
			Fix: "leave out --inviter, which gives a token for a peer that cannot invite; or run the command at the peer that made the ring; or copy " +
				bootstrap.RingKeyFile + " from that peer's home or backup into this home, and repeat the command",
		}
	}
	// A revocation voids the tokens that were made before it. Known says which one the maker of this token knew last.
	t.Inviter, t.Known = g.Chain.Links[0], g.Authority.LastRevoked(g.Now())
	return t.Sign(g.ring.ID, g.Sign)
}

// tokenAddrs returns the first of a host's addresses that are of use to other hosts, in their
// order. Link-local ones are left out, and loopback ones if there is any other. The loopback ones
// have to be the last, as in p2p.Host.Addrs.
func tokenAddrs(addrs []string) [][]byte {
	var out [][]byte
	relayed := make(map[string]int) // addresses by relay
	for _, s := range addrs {
		a, err := multiaddr.NewMultiaddr(s)
		if err != nil || manet.IsIP6LinkLocal(a) {
			continue
		}
		if len(out) == maxTokenAddrs || len(out) > 0 && manet.IsIPLoopback(a) && !onLoopback(out[0]) {
			break
		}
		if mesh.IsRelayed(a) {
			id, _ := a.ValueForProtocol(multiaddr.P_P2P)
			if relayed[id]++; relayed[id] > maxAddrsPerRelay {
				continue
			}
		}
		out = append(out, a.Bytes())
	}
	return out
}

// onLoopback reports whether an encoded multiaddr is one of the loopback interface.
func onLoopback(addr []byte) bool {
	a, err := multiaddr.NewMultiaddrBytes(addr)
	return err == nil && manet.IsIPLoopback(a)
}
