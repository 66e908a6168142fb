package ipfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	"github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

// NewRouting returns the ring as libp2p's routing. Without a validator (nil) it stores any value.
func (f *Facade) NewRouting(v validator) routing.Routing {
	return &ringRouting{facade: f, validator: v}
}

// routingNamespace is the namespace of the ring that holds the values of routing keys.
const routingNamespace = "routing"

// RoutingKey does the work of overlay.RoutingKey, where it is documented.
func RoutingKey(key string) string {
	const hex = "0123456789ABCDEF"
	var b strings.Builder
	b.WriteString(routingNamespace + "/")
	for _, c := range []byte(key) {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("/-._~:@", c) >= 0 {
			b.WriteByte(c)
			continue
		}
		b.Write([]byte{'%', hex[c>>4], hex[c&15]})
	}
	return b.String()
}

// validator says which values of a routing key are valid, and which one is the best. It is
// overlay.Validator, where it is documented.
type validator interface {
	Validate(key string, value []byte) error
	Select(key string, values [][]byte) (int, error)
}

// ringRouting is the ring as libp2p's routing.
type ringRouting struct {
	facade    *Facade
	validator validator // nil: every value is good
}

var _ routing.Routing = (*ringRouting)(nil)

// checkAlive refuses a call whose context has ended, or whose node is closed.
func (r *ringRouting) checkAlive(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if !r.facade.mesh.Alive() {
		return client.ErrClosed
	}
	return nil
}

// PutValue implements routing.ValueStore.
func (r *ringRouting) PutValue(ctx context.Context, key string, value []byte, opts ...routing.Option) error {
	if _, err := r.level(ctx, key, opts); err != nil {
		return err
	}
	if r.validator != nil {
		if err := r.mayReplace(ctx, key, value); err != nil {
			return err
		}
	}
	_, err := r.facade.keys.Put(ctx, RoutingKey(key), value)
	return err
}

// mayReplace refuses a value that the validator calls bad, or worse than the present one. Two values
// that are put at the same time may both pass. Then the last one wins.
func (r *ringRouting) mayReplace(ctx context.Context, key string, value []byte) error {
	if err := r.validator.Validate(key, value); err != nil {
		return fmt.Errorf("put value: %w", err)
	}
	old, err := r.read(ctx, key, client.LevelQuorum)
	switch {
	case errors.Is(err, routing.ErrNotFound):
		return nil
	case err != nil:
		return err
	case bytes.Equal(old, value):
		return nil
	}
	best, err := r.validator.Select(key, [][]byte{value, old})
	if err != nil {
		return fmt.Errorf("put value: %w", err)
	}
	if best != 0 {
		return &client.Error{Code: client.CodeUsage, Message: "put value: a newer value cannot be replaced with an older one"}
	}
	return nil
}

// GetValue implements routing.ValueStore.
func (r *ringRouting) GetValue(ctx context.Context, key string, opts ...routing.Option) ([]byte, error) {
	level, err := r.level(ctx, key, opts)
	if err != nil {
		return nil, err
	}
	value, err := r.read(ctx, key, level)
	if level == client.LevelOne && errors.Is(err, routing.ErrNotFound) {
		// The one replica that was asked may be behind the others.
		return r.read(ctx, key, client.LevelQuorum)
	}
	return value, err
}

// SearchValue implements routing.ValueStore. It yields one value, the one that GetValue returns.
func (r *ringRouting) SearchValue(ctx context.Context, key string, opts ...routing.Option) (<-chan []byte, error) {
	value, err := r.GetValue(ctx, key, opts...)
	found := make(chan []byte, 1)
	defer close(found)
	switch {
	case errors.Is(err, routing.ErrNotFound):
		return found, nil
	case err != nil:
		return nil, err
	}
	found <- value
	return found, nil
}

// read returns the value of a key. A value that the validator refuses counts as none: it may have
// expired.
func (r *ringRouting) read(ctx context.Context, key string, level client.Level) ([]byte, error) {
	rec, err := r.facade.keys.Get(ctx, RoutingKey(key), client.WithR(level))
	switch {
	case errors.Is(err, client.ErrNotFound):
		return nil, routing.ErrNotFound
	case err != nil:
		return nil, err
	case r.validator != nil && r.validator.Validate(key, rec.Value) != nil:
		return nil, routing.ErrNotFound
	}
	return rec.Value, nil
}

// level checks a call that concerns a value, and returns from how many replicas to read.
func (r *ringRouting) level(ctx context.Context, key string, opts []routing.Option) (client.Level, error) {
	if err := r.checkAlive(ctx); err != nil {
		return "", err
	}
	if key == "" {
		return "", &client.Error{Code: client.CodeBadKey, Message: "routing key: it is empty"}
	}
	var o routing.Options
	if err := o.Apply(opts...); err != nil {
		return "", err
	}
	if o.Offline {
		return "", routing.ErrNotSupported
	}
	// kad-dht's Quorum is the number of answers that a reader waits for.
	switch need := p2p.RoutingQuorum(&o); {
	case need == 1:
		return client.LevelOne, nil
	case need > r.facade.mesh.Ring.Replicas/2+1:
		return client.LevelAll, nil
	default:
		return client.LevelQuorum, nil
	}
}

// FindPeer implements routing.PeerRouting. It looks in the ring first, and then asks Kademlia about
// peers outside of it.
func (r *ringRouting) FindPeer(ctx context.Context, id peer.ID) (peer.AddrInfo, error) {
	if err := r.checkAlive(ctx); err != nil {
		return peer.AddrInfo{}, err
	}
	if err := id.Validate(); err != nil {
		return peer.AddrInfo{}, err
	}
	f := r.facade
	if chord.PeerID(id) == f.mesh.Self.Peer {
		return addrInfo(id, f.mesh.Host.Addrs()), nil
	}
	if p, ok := f.mesh.View().Peer(chord.PeerID(id)); ok && len(p.Addrs) > 0 && !f.mesh.View().Suspect(p.ID) {
		return addrInfo(id, p.Addrs), nil
	}
	if f.mesh.AsGuest {
		return peer.AddrInfo{}, routing.ErrNotFound
	}
	info, err := f.mesh.Host.Kad().FindPeer(ctx, id)
	if p2p.IsAlone(err) {
		err = routing.ErrNotFound
	}
	return info, err
}

// addrInfo returns a peer in libp2p's terms. It leaves out addresses that are not valid, since they
// come from other peers.
func addrInfo(id peer.ID, addrs []string) peer.AddrInfo {
	info := peer.AddrInfo{ID: id}
	for _, s := range addrs {
		if a, err := multiaddr.NewMultiaddr(s); err == nil {
			info.Addrs = append(info.Addrs, a)
		}
	}
	return info
}

// Provide implements routing.ContentProviding. In a ring of one peer it succeeds: that peer knows, and
// there is nobody else to tell.
func (r *ringRouting) Provide(ctx context.Context, key cid.Cid, announce bool) error {
	if err := r.checkAlive(ctx); err != nil {
		return err
	}
	if r.facade.mesh.AsGuest {
		return routing.ErrNotSupported
	}
	err := r.facade.mesh.Host.Kad().Provide(ctx, key, announce)
	if p2p.IsAlone(err) && r.facade.mesh.View().Len() < 2 {
		return nil
	}
	return err
}

// FindProvidersAsync implements routing.ContentDiscovery.
func (r *ringRouting) FindProvidersAsync(ctx context.Context, key cid.Cid, limit int) <-chan peer.AddrInfo {
	if r.checkAlive(ctx) != nil || r.facade.mesh.AsGuest {
		none := make(chan peer.AddrInfo)
		close(none)
		return none
	}
	return r.facade.mesh.Host.Kad().FindProvidersAsync(ctx, key, limit)
}

// Bootstrap implements routing.Routing. It fills Kademlia's routing table with the peers of the ring.
// A node does that by itself, so nobody has to call it.
func (r *ringRouting) Bootstrap(ctx context.Context) error {
	if err := r.checkAlive(ctx); err != nil {
		return err
	}
	if r.facade.mesh.AsGuest {
		return nil
	}
	for _, p := range r.facade.mesh.View().Peers() {
		r.facade.mesh.Host.OfferKad(p.ID)
	}
	return r.facade.mesh.Host.Kad().Bootstrap(ctx)
}
