package mesh

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

// ContactsExcept returns the contacts without this peer itself.
func ContactsExcept(contacts []bootstrap.Contact, self chord.PeerID) []bootstrap.Contact {
	return slices.DeleteFunc(slices.Clone(contacts), func(c bootstrap.Contact) bool { return c.ID == self })
}

const (
	// BookEvery is the pause between two times that the book of peers is saved.
	BookEvery = 5 * time.Second
	// shortBookEvery is the pause while the ring has fewer peers than shortBook.
	shortBookEvery = 200 * time.Millisecond
	// shortBook is the number of peers below which the book counts as short.
	shortBook = 16
	// MaxFormer bounds the peers that are remembered after they dropped out of the view.
	MaxFormer = 512
	// PingTimeout is how long a joining peer waits for the first contact to answer.
	PingTimeout = time.Second
)

// SyncKademlia makes Kademlia's routing table follow the ring: found peers enter it, and peers that left
// the ring leave it.
func (m *Peer) SyncKademlia(v *chord.View, found []chord.PeerID) {
	m.Host.OfferKad(found...)
	if v.Complete() {
		m.Host.PruneKad(func(id chord.PeerID) bool { _, ok := v.Peer(id); return ok })
	}
}

// keepBook saves the home's book of peers after each change, until the context ends. A short book is
// saved almost at once: in a young ring, a peer that is killed and has forgotten one other may have
// forgotten the only one whose address still holds.
func (m *Peer) keepBook(ctx context.Context) {
	if m.Home == nil {
		return
	}
	book := m.Home.Book()
	var last error // a full disk is logged once, and not every BookEvery
	Paced(ctx, m.Seen.Dirty, func() time.Duration {
		pause, err := m.saveBook(book)
		if err != nil && last == nil {
			m.Log.Warn("save known peers", "err", err)
		}
		last = err
		return pause
	})
}

// saveBook adds the peers in the view to the book and saves it. It returns the pause before the next
// time, which also comes after an error.
func (m *Peer) saveBook(book *bootstrap.Book) (pause time.Duration, err error) {
	m.Seen.Mu.Lock()
	peers := slices.Collect(maps.Values(m.Seen.Present))
	m.Seen.Mu.Unlock()
	now := time.Now()
	for _, p := range peers {
		if len(p.Addrs) > 0 {
			book.Seen(bootstrap.Contact{ID: p.ID, Addrs: p.Addrs}, now)
		}
	}
	if err := m.Home.SaveBook(book); err != nil {
		Signal(m.Seen.Dirty)
		return BookEvery, err
	}
	if len(peers) < shortBook {
		return shortBookEvery, nil
	}
	return BookEvery, nil
}

// IntroduceContacts gives the addresses of contacts to the host, and returns the contacts' IDs.
func (m *Peer) IntroduceContacts(contacts []bootstrap.Contact) []chord.PeerID {
	var ids []chord.PeerID
	for _, c := range contacts {
		if c.ID != m.Self.Peer {
			m.Host.AddPeer(c.ID, c.Addrs)
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// ResponsiveFirst returns the IDs with the first peer that answers in front, so that joining need not try
// dead ones in turn. It waits for one answer, or for PingTimeout.
func (m *Peer) ResponsiveFirst(ctx context.Context, ids []chord.PeerID) []chord.PeerID {
	ctx, cancel := context.WithTimeout(ctx, PingTimeout)
	defer cancel()
	answers := make(chan chord.PeerID, len(ids))
	for _, id := range ids {
		m.Group.Start(func() {
			if _, err := m.Host.Call(ctx, id, rpc.Header{Method: wire.MethodPing}, nil); err != nil {
				id = "" // it did not answer
			}
			answers <- id
		})
	}
	for range ids {
		select {
		case id := <-answers:
			if id != "" {
				return append([]chord.PeerID{id}, slices.DeleteFunc(ids, func(other chord.PeerID) bool { return other == id })...)
			}
		case <-ctx.Done():
			return ids
		}
	}
	return ids
}
