package access

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Finder asks other peers which ring they belong to, and whether they let this one in.
type Finder struct {
	access   *Access
	places   bootstrap.Places    // in the configuration
	contacts []bootstrap.Contact // these and those that the home remembers, in the order to try them
	book     *bootstrap.Book     // the peers that the home remembers
	rng      *rand.Rand          // chooses whom to ask
	failures dialFailures
}

// NewAsker returns a Finder that can only Ask. It needs no peer, only a key to prove who asks.
func NewAsker(key crypto.PrivKey, network p2p.Network, rng *rand.Rand) Finder {
	return Finder{access: New(&mesh.Peer{Key: key}, nil, Config{Network: network}), rng: rng}
}

// checkTime bounds how long a restarting peer waits for others, which may be down too.
const checkTime = 2 * time.Second

// checkRing checks a peer whose home belongs to a ring. It fails if the configuration leads to another ring, or if no peer
// accepts the pass. Silent peers are not an error.
func (f *Finder) checkRing(ctx context.Context) error {
	for _, t := range f.places.Tokens {
		if !isOf(t, f.access.mesh.Ring) {
			return &bootstrap.Error{
				Code: bootstrap.CodeWrongRing, Message: "the token is of another ring than home " + f.access.mesh.Home.Dir(),
				Fix: "join from another home (--home DIR), or start this one without --join",
			}
		}
	}
	if !f.access.mesh.Ring.Open {
		return f.checkPass(ctx)
	}
	if len(f.places.Contacts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	f.failures.giveUpOn(f.places.Contacts, cancel)
	ring, err := f.askRing(ctx, f.places.Contacts)
	var e *bootstrap.Error
	switch {
	case err == nil:
		return f.access.mesh.Home.Join(ring)
	case errors.As(err, &e) && e.Code == bootstrap.CodeNotInvited:
		return err
	}
	f.access.mesh.Log.Info("the peers in --join do not answer", "err", err)
	return nil
}

// isOf reports whether a token is one of ring r.
func isOf(t passes.Token, r bootstrap.Ring) bool {
	return string(t.Ring[:]) == string(r.ID[:len(t.Ring)])
}

// checkPass opens the Gate of the home's ring. It returns an error if all peers that answer refuse
// this peer's pass.
func (f *Finder) checkPass(ctx context.Context) (err error) {
	if f.access.Gate, err = f.access.openGate(f.access.mesh.Ring); err != nil {
		return err
	}
	if err := f.access.Gate.CheckSelf(); err != nil {
		return err
	}
	if len(f.contacts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	f.failures.giveUpOn(f.contacts, cancel)
	refusal, err := f.showPass(ctx, f.contacts)
	if refusal == nil && err != nil {
		f.access.mesh.Log.Info("peers of the ring do not answer", "err", err)
		return nil
	}
	return refusal
}

// showPass shows this peer's pass to contacts, and learns the ring's keys from the first one that
// accepts it. If all that answer refuse it, refusal is what one of them says. If none answers, only
// err is set.
func (f *Finder) showPass(ctx context.Context, contacts []bootstrap.Contact) (refusal, err error) {
	refused := make(chan error, 1)
	a, err := f.askIn(ctx, contacts, bootstrap.AdmissionRequest{Pass: f.access.Gate.Pass()}, func(_ bootstrap.Contact, refusal error) {
		select {
		case refused <- refusal:
		default:
		}
	})
	if err != nil {
		select {
		case refusal = <-refused:
		default:
		}
		return refusal, err
	}
	fresh, err := f.access.Gate.Learn(ctx, a.Decrees)
	if f.access.Gossip != nil {
		f.access.Gossip.Spread(fresh)
	}
	return nil, err
}

// joinRing binds the home to the open ring of the contacts.
func (f *Finder) joinRing(ctx context.Context) error {
	ring, err := f.askRing(ctx, f.contacts)
	if err != nil {
		return err
	}
	if err := f.access.checkName(ring); err != nil {
		return err // the home stays free to join another one
	}
	return f.enter(ring)
}

// redeem exchanges the first accepted token for a pass, and binds the home to the token's ring.
func (f *Finder) redeem(ctx context.Context) error {
	var errs []error
	for _, t := range f.places.Tokens {
		a, err := f.redeemToken(ctx, t)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if err := f.access.checkName(a.Ring); err != nil {
			return err
		}
		g, err := f.access.newGate(a.Ring)
		if err != nil {
			return err
		}
		// The inviter may be faulty, or have another time. So nothing is saved until the pass is verified here.
		g.Chain = a.Pass
		if err := g.CheckSelf(); err != nil {
			return err
		}
		if f.access.mesh.Home != nil {
			// An earlier attempt to join may have left the revocations of another ring.
			if err := f.access.mesh.Home.DropDecrees(); err != nil {
				return err
			}
		}
		if _, err := g.Learn(ctx, a.Decrees); err != nil {
			return err
		}
		f.access.Gate = g
		if f.access.mesh.Home != nil {
			if err := f.access.mesh.Home.SavePass(a.Pass); err != nil {
				return err
			}
		}
		return f.enter(a.Ring)
	}
	return errors.Join(errs...)
}

// redeemToken redeems a token. A guest also sends its name. An inviter of an earlier release refuses that, so the guest then
// retries without it.
func (f *Finder) redeemToken(ctx context.Context, t passes.Token) (bootstrap.Admission, error) {
	if err := t.CheckClock(f.access.mesh.Now()); err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	if t.Bound && t.For.PeerID() != f.access.mesh.Self.Peer {
		return bootstrap.Admission{}, &bootstrap.Error{
			Code: bootstrap.CodeRefused, Message: fmt.Sprintf("the token is made out to another peer, %s; the ID of this one is %s", f.access.mesh.FormatID(t.For.PeerID()), f.access.mesh.ID()),
			Fix: fmt.Sprintf("peer invite --for %s (at the peer that made the token)", f.access.mesh.ID()), Err: passes.ErrSubject,
		}
	}
	r := bootstrap.AdmissionRequest{Token: t.String()}
	if t.Right.Role < passes.Member && f.access.Config.Name != "" {
		r.Name = f.access.Config.Name
		a, err := f.present(ctx, t, r)
		var e *bootstrap.Error
		if !errors.As(err, &e) || e.Code != bootstrap.CodeRefused {
			return a, err
		}
		r.Name = "" // an inviter of an earlier version refuses names
	}
	return f.present(ctx, t, r)
}

// present sends a request with token t to the inviter that made it, and to other inviters if they may redeem it. A refusal by
// its maker is final.
func (f *Finder) present(ctx context.Context, t passes.Token, r bootstrap.AdmissionRequest) (bootstrap.Admission, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	inviter := t.Inviter.Key.PeerID()
	refused := make(chan error, 1)
	var contacts []bootstrap.Contact
	// The inviter that made the token may redeem it. Others may too, if the token says so.
	for _, c := range f.places.Contacts {
		if c.ID == inviter || !t.AtInviter() {
			contacts = append(contacts, c)
		}
	}
	a, err := f.askIn(ctx, contacts, r, func(c bootstrap.Contact, refusal error) {
		if c.ID != inviter {
			return
		}
		select {
		case refused <- refusal:
			cancel() // the others need not answer any more
		default:
		}
	})
	select {
	case refusal := <-refused:
		return bootstrap.Admission{}, refusal
	default:
	}
	if err == nil && (len(a.Pass.Links) == 0 || !isOf(t, a.Ring)) {
		err = &bootstrap.Error{Code: bootstrap.CodeRefused, Message: "the token was answered with another ring than its own"}
	}
	return a, err
}

// enter binds the home to a ring. It saves the contacts first: after a crash in between, a home with a ring and no contacts
// would take itself for the ring's first peer.
func (f *Finder) enter(ring bootstrap.Ring) error {
	f.access.mesh.Ring = ring
	if f.access.mesh.Home == nil {
		return nil
	}
	for _, c := range slices.Concat(f.places.Contacts, f.places.Relays) {
		f.book.Seen(c, time.Now())
	}
	if err := f.access.mesh.Home.SaveBook(f.book); err != nil {
		return err
	}
	return f.access.mesh.Home.Join(ring)
}

// askRing asks contacts for the description of their open ring, until one answers. A peer of a
// closed ring refuses, and says that the ring is closed.
func (f *Finder) askRing(ctx context.Context, contacts []bootstrap.Contact) (bootstrap.Ring, error) {
	return bootstrap.Find(ctx, contacts, f.rng, func(ctx context.Context, c bootstrap.Contact) (bootstrap.Ring, error) {
		var errs []error
		for _, addr := range c.Multiaddrs() {
			text, err := p2p.AskRing(ctx, f.access.Config.Host, f.access.Config.Network, addr)
			if err == nil {
				return bootstrap.ParseRing(text)
			}
			// Peers of closed rings do not answer AskRing. A request for admission shows whether this is one.
			if _, refusal := f.Ask(ctx, addr, []byte(`{"format":1}`)); IsRefusal(refusal) {
				return bootstrap.Ring{}, refusal
			}
			errs = append(errs, f.failures.note(ctx, f.access, addr, err))
		}
		return bootstrap.Ring{}, errors.Join(errs...)
	})
}

// askIn sends the same request to all addresses of contacts in a closed ring, until one accepts it.
// It calls refused for each contact that refuses.
func (f *Finder) askIn(ctx context.Context, contacts []bootstrap.Contact, r bootstrap.AdmissionRequest, refused func(bootstrap.Contact, error)) (bootstrap.Admission, error) {
	request, err := r.Marshal()
	if err != nil {
		return bootstrap.Admission{}, err
	}
	var each []bootstrap.Contact
	// Each address counts as a contact, so that a dead one does not hold up the others.
	for _, c := range contacts {
		for _, a := range c.Addrs {
			each = append(each, bootstrap.Contact{ID: c.ID, Addrs: []string{a}})
		}
	}
	if f.failures.giveUp != nil { // few are asked at a time, and silent QUIC addresses would hold up the others
		tcp := func(c bootstrap.Contact) bool { return isTCP(c.Addrs[0]) }
		others := slices.DeleteFunc(slices.Clone(each), tcp)
		each = append(slices.DeleteFunc(each, func(c bootstrap.Contact) bool { return !tcp(c) }), others...)
	}
	return bootstrap.Find(ctx, each, f.rng, func(ctx context.Context, c bootstrap.Contact) (bootstrap.Admission, error) {
		a, err := f.Ask(ctx, c.Multiaddrs()[0], request)
		if IsRefusal(err) {
			refused(c, err)
		}
		return a, f.failures.note(ctx, f.access, c.Multiaddrs()[0], err)
	})
}

// Ask sends a request for admission to one address (bootstrap.AdmissionRequest), and returns the answer.
func (f *Finder) Ask(ctx context.Context, addr string, request []byte) (bootstrap.Admission, error) {
	b, err := p2p.AskAdmissionOver(ctx, f.access.Config.Network, f.access.mesh.Key, addr, request)
	if errors.Is(err, p2p.ErrNoAdmission) {
		return bootstrap.Admission{}, &bootstrap.Error{
			Code: bootstrap.CodeWrongRing, Message: addr + " does not belong to a closed ring", Err: err,
			Fix: "peer run --join MULTIADDR, if its ring is an open one",
		}
	}
	if errors.Is(err, p2p.ErrClock) {
		return bootstrap.Admission{}, &bootstrap.Error{
			Code: bootstrap.CodeBadClock, Message: fmt.Sprintf("%s refuses the time in this peer's certificate: its clock is behind this machine's, where it is %s, by an hour or more", addr, time.Now().UTC().Format(time.RFC3339)), Err: err,
			Fix: "set the clock of this machine (date -u shows it), or that of the other if it is the wrong one",
		}
	}
	if err != nil {
		return bootstrap.Admission{}, err
	}
	a, err := bootstrap.ParseAdmission(b)
	if err == nil && a.Refusal != nil {
		err = a.Refusal
	}
	return a, err
}
