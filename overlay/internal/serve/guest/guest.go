package guest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Guest is the part of a peer whose pass has a role below member. It is in no ring: it has no
// positions and no keys, runs no tasks and serves no calls. It keeps connections to a few members,
// and has them carry out its calls. They decide what its role allows.
type Guest struct {
	*client.Client // makes calls at any member
	mesh           *mesh.Peer
	access         *access.Access
	report         *report.Reporter
	// Caller makes calls to members. It is the peer's host; tests may set another one.
	Caller interface {
		Call(ctx context.Context, to chord.PeerID, h rpc.Header, payload []byte) ([]byte, error)
	}

	role      passes.Role
	initial   []chord.PeerID // the peers to try first, from the configuration and the home
	updatedAt time.Time      // when the list of members was fetched last
	wake      chan struct{}  // holds a token while a contact is missing

	Mu       sync.Mutex
	contacts []*contact
	changed  chan struct{} // closed, and made anew, when contacts change
	// Holders says which member has a job that this guest submitted. A job that is not durable is
	// known there alone.
	Holders map[compute.ID]chord.PeerID
	durable map[compute.ID]bool // those of Holders that any member can answer for
}

// New returns a guest, for which Connect has yet to be called.
func New(mesh *mesh.Peer, access *access.Access, report *report.Reporter) *Guest {
	g := &Guest{mesh: mesh, access: access, report: report, wake: make(chan struct{}, 1), changed: make(chan struct{}), Holders: make(map[compute.ID]chord.PeerID)}
	g.durable = make(map[compute.ID]bool)
	g.Client = client.New(anyMember{g})
	return g
}

// Connect finds members to make calls at, and returns when one answers. The contacts are peers of
// the ring with their addresses.
func (g *Guest) Connect(ctx context.Context, contacts []bootstrap.Contact) error {
	g.Caller, g.role, g.initial = g.mesh.Host, g.access.Role(), g.mesh.IntroduceContacts(contacts)
	g.mesh.Up.Store(true)
	seek, cancel := access.WithSearchTimeout(ctx)
	defer cancel()
	return g.waitForContact(seek, contacts)
}

// waitForContact returns when a member answers. A guest that was in the ring before starts without
// one after returnTimeout, and goes on looking.
func (g *Guest) waitForContact(ctx context.Context, contacts []bootstrap.Contact) error {
	end := time.Now().Add(returnTimeout)
	for {
		g.maintain(ctx)
		if len(g.Contacts()) > 0 || g.mesh.Returning && time.Now().After(end) {
			return nil
		}
		if !mesh.Sleep(ctx, mesh.PingTimeout/4) {
			return access.NoAnswer(contacts, ctx.Err())
		}
	}
}

// Run keeps the contacts alive until ctx ends.
func (g *Guest) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-g.wake:
		case <-time.After(checkEvery):
		case <-ctx.Done():
			return
		}
		g.maintain(ctx)
	}
}

// Refusal returns the error of a command that takes a member, with the advice fix.
func (g *Guest) Refusal(verb, fix string) error {
	return &client.Error{
		Code: client.CodeRefused, Fix: fix,
		Message: fmt.Sprintf("%s: this peer is a guest of ring %q, with role %s, and no member", verb, g.mesh.Ring.Name, g.role),
	}
}
