package guest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// memberTimeout is how long a call waits for a member that can carry it out.
	memberTimeout = 10 * time.Second
	// retryPause is the pause before a call tries its contacts again, once all have failed.
	retryPause = 100 * time.Millisecond
)

// ErrPartsGone says that a member does not have the other parts of a large message any more.
var ErrPartsGone = &rpc.Error{Code: rpc.CodeUnavailable, Message: "the parts of the message are not here any more"}

// Call makes a call of the control socket as its row in package wire says: it refuses the call, or sends it to a
// member. The methods of the embedded client end here, and so do the calls that a guest's socket does not answer itself.
func (g *Guest) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	reply, _, err := g.send(ctx, h, payload)
	return reply, err
}

// anyMember is a client's connection to whichever member answers.
type anyMember struct{ g *Guest }

var _ client.Conn = anyMember{}

// Call implements client.Conn.
func (a anyMember) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	return a.g.Call(ctx, h, payload)
}

// Done implements client.Conn.
func (a anyMember) Done() <-chan struct{} { return a.g.mesh.Ctx.Done() }

// Close implements client.Conn. The connections belong to the peer, so there is nothing to do.
func (anyMember) Close() error { return nil }

// oneMember is a client's connection to one member.
type oneMember struct {
	anyMember
	c       *contact
	movable bool // the caller goes on at another member if this one falls silent
}

// Call implements client.Conn.
func (o oneMember) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	reply, err := o.g.callAt(ctx, o.c, o.movable, h, payload)
	return reply, o.g.explain(err)
}

// at returns a client of one member, which need not be a contact. movable is as for callAt.
func (g *Guest) at(id chord.PeerID, movable bool) *client.Client {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	for _, c := range g.contacts {
		if c.id == id {
			return client.New(oneMember{anyMember{g}, c, movable})
		}
	}
	return client.New(oneMember{anyMember{g}, &contact{id: id, ctx: g.mesh.Ctx}, false})
}

// send makes a call at a contact, and returns which one answered. If the call failed before it
// began, or is repeatable, send tries other contacts.
func (g *Guest) send(ctx context.Context, h rpc.Header, payload []byte) ([]byte, chord.PeerID, error) {
	call := wire.CallOf(h.Method)
	if call.Guest == wire.GuestRefuses || call.Role == rpc.RoleControl {
		return nil, "", g.refuse(call)
	}
	var tried []chord.PeerID
	var last error
	seek, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	for {
		c, err := g.pick(seek, tried)
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return nil, "", ctx.Err()
		case errors.Is(err, client.ErrClosed):
			return nil, "", rpc.ErrClosed
		case last != nil:
			return nil, "", g.explain(last)
		default:
			return nil, "", &rpc.Error{
				Code: string(client.CodeNoAnswer), Message: fmt.Sprintf("no member of ring %q answers this guest", g.mesh.Ring.Name),
				Detail: []byte("peer doctor (tells why), then start the members that are down"),
			}
		}
		reply, err := g.callAt(ctx, c, call.Repeatable, h, payload)
		if err == nil {
			return reply, c.id, nil
		}
		// The call may have been carried out, unless the error says that it was not begun.
		if ctx.Err() != nil || !retryable(call, err) {
			return nil, "", g.explain(err)
		}
		last = err
		// After a pause one of them may be back, or have room. When the time is over they stay tried, and pick fails.
		if tried = append(tried, c.id); g.hasOnly(tried) && mesh.Sleep(seek, retryPause) {
			tried = nil
		}
	}
}

// advice says what to do instead of a call that a guest refuses, where there is more to say than "use a member".
var advice = map[rpc.Method]string{
	wire.MethodCtlPeers:  "peer ring (who the members are), or peer peers at a member",
	wire.MethodCtlHealth: "ask a member; stop this peer whenever you like: it keeps nothing for others",
}

// refuse returns the refusal of a call that needs a member, in the form in which a member's errors arrive.
func (g *Guest) refuse(call wire.Call) error {
	e := client.AsError(g.Refusal(call.Name, cmp.Or(advice[call.Method], "run the same command at a member of the ring")))
	return &rpc.Error{Code: string(e.Code), Message: e.Message, Detail: []byte(e.Fix)}
}

// hasOnly reports whether a list has all contacts.
func (g *Guest) hasOnly(ids []chord.PeerID) bool {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	return !slices.ContainsFunc(g.contacts, func(c *contact) bool { return !slices.Contains(ids, c.id) })
}

// errMemberLost ends the calls at a member that does not answer any more.
var errMemberLost = &rpc.Error{Code: rpc.CodeConnLost, Message: "the member answers no more"}

// retryable reports whether a call that failed may be made again at another member.
func retryable(call wire.Call, err error) bool {
	var e *rpc.Error
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return call.Repeatable
	case !errors.As(err, &e):
		return false
	}
	switch e.Code {
	case rpc.CodeUnreachable, rpc.CodeBusy: // it was not begun
		return true
	case rpc.CodeConnLost, rpc.CodeUnavailable, string(client.CodeClosed):
		return call.Repeatable
	}
	return false
}

// callAt makes a call at one member. It ends when the contact is lost. A movable call, which another
// member can take over, ends as soon as the contact is silent. If the caller has time for that, some is
// left to try another member.
func (g *Guest) callAt(ctx context.Context, c *contact, movable bool, h rpc.Header, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	life := c.ctx
	if movable {
		g.Mu.Lock()
		life = c.usable
		g.Mu.Unlock()
	}
	defer context.AfterFunc(life, func() { cancel(errMemberLost) })()
	patience := wire.CallOf(h.Method).Limit.Guest + rpc.TravelTime(len(payload))
	if end, ok := rpc.Deadline(ctx); ok {
		patience = max(patience, time.Until(end)-patience) // and time for another member
	}
	patient, stop := rpc.WithPatience(ctx, patience)
	defer stop()
	reply, err := g.exchange(patient, c.id, h, payload)
	if errors.Is(context.Cause(ctx), errMemberLost) {
		err = errMemberLost
	}
	return reply, err
}

// exchange sends a message to a member and returns the answer. Messages of more than wire.MaxParcel
// bytes travel in parts: the last part of the request is the call itself. Its answer has
// the first part of the reply, and the length of the whole in At.
func (g *Guest) exchange(ctx context.Context, to chord.PeerID, h rpc.Header, payload []byte) ([]byte, error) {
	p := wire.Parcel{Part: payload}
	if len(payload) > wire.MaxParcel {
		rand.Read(p.ID[:]) // it does not fail
	}
	// All parts but the last go ahead of the call.
	for len(payload)-int(p.At) > wire.MaxParcel {
		p.Part = payload[p.At:][:wire.MaxParcel]
		if _, err := g.Caller.Call(ctx, to, rpc.Header{Method: wire.MethodParcel}, wire.AppendParcel(nil, p)); err != nil {
			return nil, err
		}
		p.At += uint32(len(p.Part))
	}
	p.Part = payload[p.At:]
	first, err := g.callParcel(ctx, to, h, p)
	if err != nil || first.ID == ([16]byte{}) {
		return first.Part, err
	}
	reply := first.Part
	// The answer is a large one. Its other parts are fetched one by one.
	for len(reply) < int(first.At) {
		ask := wire.Parcel{ID: first.ID, At: uint32(len(reply))}
		more, err := g.callParcel(ctx, to, rpc.Header{Method: wire.MethodRest}, ask)
		if err != nil {
			return nil, err
		}
		if len(more.Part) == 0 {
			return nil, ErrPartsGone
		}
		reply = append(reply, more.Part...)
	}
	return reply, nil
}

// callParcel makes a call whose request and answer are parcels.
func (g *Guest) callParcel(ctx context.Context, to chord.PeerID, h rpc.Header, p wire.Parcel) (wire.Parcel, error) {
	reply, err := g.Caller.Call(ctx, to, h, wire.AppendParcel(nil, p))
	if err != nil {
		return wire.Parcel{}, err
	}
	return wire.ParseParcel(reply)
}

// explain returns the error of a call as the client is to read it. Where the member was lost,
// nobody knows whether it did what it was asked for.
func (g *Guest) explain(err error) error {
	var e *rpc.Error
	if !errors.As(err, &e) {
		return err
	}
	switch e.Code {
	case rpc.CodeRefused:
		if len(e.Detail) > 0 {
			return e
		}
		role := "member"
		if strings.Contains(e.Message, "needs role submit") {
			role = "submit"
		}
		return &rpc.Error{
			Code: string(client.CodeRefused), Message: fmt.Sprintf("%s: this peer is a guest of ring %q", e.Message, g.mesh.Ring.Name),
			Detail: []byte("peer invite --role " + role + " (at an inviter), then peer run --join TOKEN in another home (--home DIR)"),
		}
	case rpc.CodeConnLost, rpc.CodeUnavailable, rpc.CodeUnreachable, string(client.CodeClosed):
		if g.mesh.Ctx.Err() != nil {
			return rpc.ErrClosed
		}
		return &rpc.Error{
			Code: string(client.CodeNoAnswer), Message: "the member that was asked was lost before it answered; whether it did what it was asked for is not known",
			Detail: []byte("look (peer get, peer job ls), and repeat the command if it was not done"),
		}
	}
	return e
}
