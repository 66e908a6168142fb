package access

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// seekTimeout bounds the search for a peer of the ring, if the caller's context has no deadline.
const seekTimeout = time.Minute

// WithSearchTimeout returns a context that bounds the search for peers of the ring. It is ctx
// itself if that has a deadline.
func WithSearchTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, seekTimeout)
}

// FindRing decides which ring this peer belongs to: the home's, the one that the configuration leads to, or a new one. It sets
// mesh.Peer.Ring, and makes the Gate of a closed ring. It returns the contacts from the configuration and from the home.
func (a *Access) FindRing(ctx context.Context) ([]bootstrap.Contact, error) {
	places, err := bootstrap.ParsePlaces(a.Config.Peers)
	if err != nil {
		return nil, HomeError(err)
	}
	book := &bootstrap.Book{}
	if a.mesh.Home != nil {
		book = a.mesh.Home.Book()
	}
	have, noRing := a.homeRing()
	if places, err = a.withoutSelf(places, noRing != nil); err != nil {
		return nil, HomeError(err)
	}
	f := Finder{access: a, places: places, book: book, rng: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))}
	named := slices.Concat(places.Contacts, places.Relays)
	for _, c := range named {
		a.mesh.Given = append(a.mesh.Given, c.Addrs...)
	}
	f.contacts = bootstrap.Order(named, book.Contacts(), f.rng)
	err = noRing
	switch {
	case err == nil && a.mesh.Home.Left() && len(named) == 0:
		err = &bootstrap.Error{
			Code: bootstrap.CodeNoRing, Message: fmt.Sprintf("home %s belongs to no ring any more: its peer has left ring %q", a.mesh.Home.Dir(), have.Name),
			Fix: "peer run --join MULTIADDR (of a peer of that ring; peer status there shows it), to join it again",
		}
	case err == nil: // the home belongs to a ring: the peer stays in it, wherever the configuration leads
		a.mesh.Ring, a.mesh.Returning = have, !a.mesh.Home.Left()
		err = f.checkRing(ctx)
	case !errors.Is(err, bootstrap.ErrNoRing): // the home cannot be read
	case len(places.Tokens) > 0:
		ctx, cancel := WithSearchTimeout(ctx)
		defer cancel()
		err = f.redeem(ctx)
	case len(places.Contacts) > 0:
		ctx, cancel := WithSearchTimeout(ctx)
		defer cancel()
		err = f.joinRing(ctx)
	case a.Config.Create:
		f.contacts = nil // those that the home remembers are of another ring
		err = a.createRing()
	default:
		err = a.explainNoRing(err)
	}
	if err != nil {
		return nil, HomeError(err)
	}
	return f.contacts, a.checkName(a.mesh.Ring)
}

// withoutSelf removes this peer from the places to join, where it appears if all peers share one configuration. It fails if the
// peer must join a ring and no other place is left.
func (a *Access) withoutSelf(p bootstrap.Places, joins bool) (bootstrap.Places, error) {
	rest := mesh.ContactsExcept(p.Contacts, a.mesh.Self.Peer)
	if len(rest) == len(p.Contacts) {
		return p, nil
	}
	if joins && len(rest) == 0 {
		return p, &bootstrap.Error{
			Code: bootstrap.CodeBadAddress, Message: fmt.Sprintf("the address to join names this peer itself, %s: use that of another peer", a.mesh.ID()),
			Fix: "peer status (at a peer of the ring, for its address), or peer init (here, to make a new ring)",
		}
	}
	a.mesh.Log.Info("an address in --join is this peer's own: ignoring it")
	p.Contacts = rest
	return p, nil
}

// explainNoRing adds this peer's ID to the error of a home without a ring. Whoever invites the peer
// may need it.
func (a *Access) explainNoRing(err error) error {
	var e *bootstrap.Error
	if a.mesh.Home == nil || !errors.As(err, &e) {
		return err
	}
	return &bootstrap.Error{Code: e.Code, Message: fmt.Sprintf("%s; the ID of its peer is %s", e.Message, a.mesh.ID()), Fix: e.Fix, Err: err}
}

// checkName returns an error if the ring has another name than the configuration asks for.
func (a *Access) checkName(r bootstrap.Ring) error {
	if a.Config.Ring == "" || a.Config.Ring == r.Name || a.Config.Create {
		return nil
	}
	return &client.Error{
		Code:    client.CodeWrongRing,
		Message: fmt.Sprintf("the ring is called %q, not %q", r.Name, a.Config.Ring),
		Fix:     "leave the ring's name out, or use the address of a peer of the other ring",
	}
}

// homeRing returns the ring to which the home belongs, or bootstrap.ErrNoRing.
func (a *Access) homeRing() (bootstrap.Ring, error) {
	if a.mesh.Home == nil {
		return bootstrap.Ring{}, bootstrap.ErrNoRing
	}
	return a.mesh.Home.Ring()
}

// createRing creates a new ring, and binds the home to it.
func (a *Access) createRing() error {
	if a.Config.Open {
		ring, err := bootstrap.NewRing(a.Config.Ring, passes.Key{}, a.Config.Shards, a.Config.Replicas, a.Config.Successors, time.Now())
		if err != nil {
			return mesh.Usage("create ring: %w", err)
		}
		a.mesh.Ring = ring
		if a.mesh.Home == nil {
			return nil
		}
		return a.mesh.Home.Create(ring)
	}
	ring, ringKey, err := bootstrap.NewClosedRing(a.Config.Ring, a.Config.Shards, a.Config.Replicas, a.Config.Successors, a.mesh.Now())
	if err != nil {
		return mesh.Usage("create ring: %w", err)
	}
	a.mesh.Ring = ring
	if a.mesh.Home != nil {
		if err := a.mesh.Home.CreateClosed(ring, ringKey, a.mesh.Now()); err != nil {
			return err
		}
		a.Gate, err = a.openGate(ring)
		return err
	}
	if a.Gate, err = a.newGate(ring); err != nil {
		return err
	}
	a.Gate.ringKey = ringKey
	a.Gate.Chain, err = bootstrap.NewPass(ring, ringKey, a.mesh.Key, a.mesh.Now())
	return err
}
