package kv

import (
	"context"
	"errors"
	"fmt"
	"time"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Bounds of grants, by which the owner of a namespace lets other peers write there.
const (
	grantFor    = 7 * 24 * time.Hour // if the owner does not say how long
	maxGrantFor = 10 * 365 * 24 * time.Hour
	// maxGrants bounds the grants that a peer keeps in memory.
	maxGrants = 1024
	// GrantMaxAge is how long a peer relies on a grant before it looks whether the owner has revoked it.
	GrantMaxAge = time.Minute
)

// owned signs what this peer writes in owned namespaces. Namespace "@ID" belongs to the peer of that ID,
// which can grant others the right to write there.
type owned struct {
	store *Store
	Key   store.PublicKey // this peer's own
	keyed bool            // Key is set: this peer can own a namespace

	Grants mesh.Cache[string, cachedGrant] // given to this peer, by namespace
}

// cachedGrant is a grant, and when it was read.
type cachedGrant struct {
	store.Grant
	ReadAt time.Time
}

// newOwned returns the signer of this peer's records. A peer whose key is not of type Ed25519 can own no
// namespace.
func newOwned(kv *Store) *owned {
	o := &owned{store: kv}
	if key, err := passes.KeyOf(kv.mesh.Self.Peer); err == nil {
		o.Key, o.keyed = store.PublicKey(key), true
	}
	return o
}

// Sign signs a record that is about to be written, if its namespace is an owned one.
func (o *owned) Sign(ctx context.Context, rec *store.Record) error {
	if !store.IsOwned(rec.Namespace) {
		return nil
	}
	g, err := o.authority(ctx, rec.Namespace)
	if err != nil {
		return err
	}
	return store.SignOwned(o.store.mesh.Ring.ID, rec, g, o.store.mesh.Key.Sign)
}

// MayWrite returns nil if this peer may write in a namespace, or else the reason why not.
func (o *owned) MayWrite(ctx context.Context, ns string) error {
	if !store.IsOwned(ns) {
		return nil
	}
	_, err := o.authority(ctx, ns)
	return err
}

// authority returns the grant by which this peer may write in an owned namespace. It is nil if the
// namespace is its own. A peer never signs for others: a guest's call fails here.
func (o *owned) authority(ctx context.Context, ns string) (*store.Grant, error) {
	owner, err := store.OwnerOf(ns)
	if err != nil {
		return nil, err
	}
	if mesh.CallerOf(ctx).ID != "" {
		return nil, &client.Error{Code: client.CodeRefused, Message: "a peer signs nothing on behalf of others"}
	}
	if o.keyed && owner == o.Key {
		return nil, nil
	}
	g, err := o.grant(ctx, ns, owner)
	return &g, err
}

// grant returns the grant that the owner of a namespace has given this peer.
func (o *owned) grant(ctx context.Context, ns string, owner store.PublicKey) (store.Grant, error) {
	held, have := o.Grants.Get(ns)
	g, now := held.Grant, time.Now()
	if have = have && now.UnixMilli() < g.Expires; have && now.Sub(held.ReadAt) < GrantMaxAge {
		return g, nil
	}
	rec, err := o.store.LookUp(ctx, ns, grantKey(o.store.mesh.Self.Peer, o.store), store.LevelQuorum)
	if err == nil {
		if g, err = store.DecodeGrant(rec.Value); err == nil {
			err = g.Check(o.store.mesh.Ring.ID, owner)
		}
	}
	switch {
	case errors.Is(err, client.ErrNotFound), err == nil && (g.Writer != o.Key || g.Expires <= now.UnixMilli()):
		return g, &client.Error{
			Code: client.CodeNotOwner, Message: fmt.Sprintf("namespace %s belongs to the peer of that ID, and this one has no grant from it", ns),
			Fix: "peer grant " + o.store.mesh.ID() + " (at the owner)",
		}
	case err != nil:
		return g, fmt.Errorf("look for a grant: %w", err)
	}
	o.Grants.Put(ns, cachedGrant{g, now}, maxGrants)
	return g, nil
}

// grantKey returns the key of the record, in the owner's namespace, that holds the grant of a writer.
func grantKey(writer chord.PeerID, kv *Store) string {
	return store.GrantsPrefix + kv.mesh.FormatID(writer)
}

// Grant does the work of Node.Grant, where it is documented.
func (kv *Store) Grant(ctx context.Context, spec client.GrantSpec) (client.Grant, error) {
	if spec.Expires == 0 {
		spec.Expires = grantFor
	}
	if spec.Expires < 0 || spec.Expires > maxGrantFor {
		return client.Grant{}, mesh.Usage("grant: for %v: want more than 0 and at most ten years", spec.Expires)
	}
	id, err := kv.mesh.FindPeer(spec.Peer)
	if err != nil {
		return client.Grant{}, err
	}
	writer, err := passes.KeyOf(id)
	if err != nil || !kv.Owned.keyed {
		return client.Grant{}, mesh.Usage("grant: both peers need Ed25519 keys")
	}
	out := client.Grant{Peer: kv.mesh.FormatID(id), Namespace: store.OwnedPrefix + kv.mesh.ID(), Revoked: spec.Revoke}
	key := store.JoinKey(out.Namespace, grantKey(id, kv))
	if spec.Revoke {
		_, err := kv.Delete(ctx, key)
		return out, err
	}
	out.Expires = time.Now().Add(spec.Expires)
	g, err := store.NewGrant(kv.mesh.Ring.ID, kv.Owned.Key, store.PublicKey(writer), out.Expires, kv.mesh.Key.Sign)
	if err != nil {
		return client.Grant{}, err
	}
	_, err = kv.Put(ctx, key, g.AppendTo(nil), client.WithTTL(spec.Expires))
	return out, err
}
