package p2p

import (
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Profile says which addresses a host announces, and which addresses of others it dials. Addresses of
// private ranges (RFC 1918, loopback, link-local and the like) mean something in one network only. Beyond
// that they are useless, and a member that lies could use them to make others connect to machines in their
// own networks.
type Profile string

// The profiles.
const (
	// ProfileAuto behaves like ProfileWAN if the host has a public address, or if most of the peers that it
	// asked see it at one. Otherwise it behaves like ProfileLAN. The empty Profile means the same.
	ProfileAuto Profile = "auto"
	// ProfileLAN announces and dials all addresses.
	ProfileLAN Profile = "lan"
	// ProfileWAN announces and dials only public addresses. It also dials those that the operator has
	// configured.
	ProfileWAN Profile = "wan"
)

// validate reports a profile that does not exist.
func (p Profile) validate() error {
	switch p {
	case "", ProfileAuto, ProfileLAN, ProfileWAN:
		return nil
	default:
		return fmt.Errorf("config: Profile %q is none of auto, lan and wan", string(p))
	}
}

// ranges decides which addresses are announced and which may be dialled. This depends on the profile, and
// on what reach finds out.
type ranges struct {
	profile Profile
	fixed   []ma.Multiaddr // of Config.Announce

	mu     sync.Mutex
	given  map[string]struct{} // addresses that the operator has configured, and those to which the names among them lead
	public bool                // the host has a public address of its own
	seen   bool                // most of the peers that were asked see the host at a public address
	// hidden says that nobody can connect to the host's own addresses, as several peers have found.
	hidden  bool
	open    []ma.Multiaddr // addresses at which others have reached the host
	relayed []ma.Multiaddr // addresses of the host at relays
}

// newRanges returns the rules for a profile. given are the addresses that the operator has configured.
func newRanges(p Profile, given []string) *ranges {
	r := &ranges{profile: p, given: make(map[string]struct{})}
	for _, s := range given {
		if a, err := ma.NewMultiaddr(s); err == nil {
			r.given[givenKey(a)] = struct{}{}
		}
	}
	return r
}

// givenKey returns the key of an address in ranges.given. The peer at its end is left out, since it is not
// part of the address that is dialled.
func givenKey(a ma.Multiaddr) string {
	at, _ := peer.SplitAddr(a)
	return string(at.Bytes())
}

// maxGiven bounds the addresses that are remembered, as names may lead to many.
const maxGiven = 1024

// resolved notes the addresses to which a name leads, if the operator has configured that name.
func (r *ranges) resolved(name ma.Multiaddr, found []ma.Multiaddr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.given[givenKey(name)]; !ok {
		return
	}
	for _, a := range found {
		if len(r.given) < maxGiven {
			r.given[givenKey(a)] = struct{}{}
		}
	}
}

// wan reports whether addresses of private ranges are neither announced nor dialled. The caller holds the
// lock.
func (r *ranges) wan() bool {
	return r.profile == ProfileWAN || r.profile != ProfileLAN && (r.public || r.seen)
}

// announced returns the addresses that others are told. local are all those on which the host listens. libp2p
// calls it as its AddrsFactory, every few seconds and when something has changed.
func (r *ranges) announced(local []ma.Multiaddr) []ma.Multiaddr {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.public = slices.ContainsFunc(local, manet.IsPublicAddr) // a machine that has moved may have none any more
	var out []ma.Multiaddr
	// The host's own addresses are of no use if nobody can reach them and there are relays.
	if !r.hidden || len(r.relayed) == 0 || !r.wan() {
		out = slices.Clone(local)
	}
	out = append(out, r.open...)
	out = append(out, r.relayed...)
	if r.wan() {
		out = slices.DeleteFunc(out, func(a ma.Multiaddr) bool { return !manet.IsPublicAddr(a) })
	}
	return ma.Unique(append(out, r.fixed...))
}

// mayDial reports whether the host may dial an address. If the address had a name, that was already
// resolved.
func (r *ranges) mayDial(a ma.Multiaddr) bool {
	if manet.IsPublicAddr(a) {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_, given := r.given[givenKey(a)]
	return given || !r.wan()
}

// found notes what reach has found out, and reports whether other addresses are announced now. seen says
// that the host is seen at a public address.
func (r *ranges) found(hidden, seen bool, open, relayed []ma.Multiaddr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	same := r.hidden == hidden && r.seen == seen && slices.EqualFunc(r.open, open, ma.Multiaddr.Equal) && slices.EqualFunc(r.relayed, relayed, ma.Multiaddr.Equal)
	r.hidden, r.seen, r.open, r.relayed = hidden, seen, open, relayed
	return !same
}

// isWAN reports whether addresses of private ranges are neither announced nor dialled.
func (r *ranges) isWAN() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.wan()
}
