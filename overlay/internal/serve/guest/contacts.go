package guest

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// MaxContacts is how many members a guest is connected to.
	MaxContacts = 3

	// checkEvery is how often the contacts are pinged.
	checkEvery = time.Second
	// pingTimeout is how long an answer may take.
	pingTimeout = 5 * time.Second
	// silentAfter is how much longer than the last one an answer may take before calls avoid the contact.
	silentAfter = 1500 * time.Millisecond
	// maxMisses is how many pings in a row a contact may miss before it is dropped.
	maxMisses = 2
	// minDials is how many members are tried at the same time, at least.
	minDials = 4
	// membersEvery is how often a guest asks who is in the ring.
	membersEvery = 10 * time.Second
	// returnTimeout is how long a guest that was in the ring before waits for a contact when it starts.
	// After that it starts without one.
	returnTimeout = 5 * time.Second
)

// contact is a member that answers.
type contact struct {
	id     chord.PeerID
	ctx    context.Context //nolint:containedctx // ends when the member is lost, and with it the calls there
	cancel context.CancelFunc
	misses int           // pings in a row without an answer; belongs to maintain
	trip   time.Duration // of the last ping; belongs to maintain

	// Guest.Mu guards these.
	silent bool            // a ping is overdue
	usable context.Context //nolint:containedctx // like ctx, but has also ended while this contact is silent and another is not
	avoid  context.CancelFunc
}

// maintain drops the contacts that do not answer, looks for others if there are too few, and
// fetches the list of members now and then.
func (g *Guest) maintain(ctx context.Context) {
	g.Mu.Lock()
	contacts := slices.Clone(g.contacts)
	g.Mu.Unlock()
	var wg sync.WaitGroup
	for _, c := range contacts {
		wg.Go(func() { g.check(ctx, c) })
	}
	wg.Wait()
	// Now that the dead ones are gone, fill their places.
	if n := len(g.Contacts()); n < MaxContacts {
		g.addContacts(ctx, MaxContacts-n)
	}
	if ids := g.Contacts(); len(ids) > 0 && (g.mesh.View().Len() == 0 || time.Since(g.updatedAt) > membersEvery) {
		g.learnMembers(ctx, ids[rand.IntN(len(ids))])
	}
}

// check pings a contact. Calls avoid it as soon as the answer is overdue. It is dropped much later, since that also ends the
// calls that no other member can take over.
func (g *Guest) check(ctx context.Context, c *contact) {
	began, overdue := time.Now(), make(chan struct{})
	timer := time.AfterFunc(silentAfter+c.trip, func() {
		defer close(overdue)
		// On a slow line the answer may wait behind others.
		if g.mesh.Host.Heard(c.id).Before(began.Add(silentAfter/2)) && g.setSilent(c, true) {
			g.addContacts(ctx, 1)
		}
	})
	took, err := g.mesh.RoundTrip(ctx, c.id, pingTimeout)
	if !timer.Stop() {
		<-overdue
	}
	switch {
	case err == nil:
		c.misses, c.trip = 0, min(took, time.Second)
		g.setSilent(c, false)
	case ctx.Err() != nil:
	case errors.Is(err, context.DeadlineExceeded) && c.misses+1 < maxMisses:
		c.misses++ // it may be busy
	default:
		g.Disconnected(c.id)
	}
}

// setSilent records whether a contact's ping is overdue, and reports whether all contacts are silent now.
func (g *Guest) setSilent(c *contact, silent bool) (all bool) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	if c.silent != silent {
		c.silent = silent
		g.notify()
	}
	return g.allSilent()
}

// allSilent reports whether no contact answers in time. The caller holds the lock.
func (g *Guest) allSilent() bool {
	return !slices.ContainsFunc(g.contacts, func(c *contact) bool { return !c.silent })
}

// addContacts pings members that are no contacts, and adds up to n that answer.
func (g *Guest) addContacts(ctx context.Context, n int) {
	have := g.Contacts()
	var others []chord.PeerID
	for _, id := range append(g.members(), g.initial...) {
		if !slices.Contains(have, id) && !slices.Contains(others, id) {
			others = append(others, id)
		}
	}
	others = others[:min(len(others), max(n, minDials))]
	var wg sync.WaitGroup
	for _, id := range others {
		wg.Go(func() {
			if _, err := g.mesh.RoundTrip(ctx, id, pingTimeout); err == nil {
				g.add(id)
			}
		})
	}
	wg.Wait()
}

// members returns the members of the ring that this guest knows, in random order.
func (g *Guest) members() []chord.PeerID {
	ids := g.mesh.Others()
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// learnMembers asks a contact who is in the ring.
func (g *Guest) learnMembers(ctx context.Context, from chord.PeerID) {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	peers, err := mesh.Call(ctx, g.mesh, from, rpc.Header{Method: wire.MethodPeers}, nil, wire.ParsePeers)
	if peers = g.mesh.VerifiedPeers(peers); err != nil || len(peers) == 0 {
		g.mesh.Log.Debug("ask for peers", "peer", g.mesh.FormatID(from), "err", err)
		return
	}
	g.updatedAt = time.Now()
	for _, p := range peers {
		g.mesh.Host.AddPeer(p.ID, p.Addrs)
	}
	v := chord.NewView(g.mesh.Self.Peer, peers)
	g.mesh.Current.Store(v)
	g.mesh.Seen.Update(v)
}

// Contacts returns the members that the guest is connected to.
func (g *Guest) Contacts() []chord.PeerID {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	ids := make([]chord.PeerID, len(g.contacts))
	for i, c := range g.contacts {
		ids[i] = c.id
	}
	return ids
}

// add makes a member a contact, if there is room. If all contacts are silent, as when their site is lost, there is room
// for more.
func (g *Guest) add(id chord.PeerID) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	room := MaxContacts
	if g.allSilent() {
		room *= 2
	}
	if len(g.contacts) >= room || slices.ContainsFunc(g.contacts, func(c *contact) bool { return c.id == id }) {
		return
	}
	c := &contact{id: id}
	c.ctx, c.cancel = context.WithCancel(g.mesh.Ctx)
	c.usable, c.avoid = context.WithCancel(c.ctx)
	g.contacts = append(g.contacts, c)
	g.notify()
}

// Disconnected drops a contact, and ends the calls under way there.
func (g *Guest) Disconnected(id chord.PeerID) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	for i, c := range g.contacts {
		if c.id == id {
			c.cancel()
			g.contacts = slices.Delete(g.contacts, i, i+1)
			g.notify()
			mesh.Signal(g.wake)
			return
		}
	}
}

// notify follows each change of the contacts. It puts the silent ones last, ends the calls there that another contact can take
// over, and wakes those who wait for a contact. The caller holds the lock.
func (g *Guest) notify() {
	var answering, silent []*contact
	for _, c := range g.contacts {
		if c.silent && !g.allSilent() {
			silent = append(silent, c)
			c.avoid()
			continue
		}
		if answering = append(answering, c); c.usable.Err() != nil {
			c.usable, c.avoid = context.WithCancel(c.ctx)
		}
	}
	g.contacts = append(answering, silent...)
	close(g.changed)
	g.changed = make(chan struct{})
}

// pick returns a contact that was not tried. It waits for one until ctx ends.
func (g *Guest) pick(ctx context.Context, tried []chord.PeerID) (*contact, error) {
	for {
		g.Mu.Lock()
		// The channel is read under the same lock as the contacts, so that no change is missed.
		changed := g.changed
		for _, c := range g.contacts {
			if !slices.Contains(tried, c.id) {
				g.Mu.Unlock()
				return c, nil
			}
		}
		g.Mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-g.mesh.Ctx.Done():
			return nil, client.ErrClosed
		}
	}
}
