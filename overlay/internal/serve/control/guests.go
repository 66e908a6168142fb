package control

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
)

// What guests may use of one member.
const (
	// maxGuestCalls bounds the calls of all guests that are under way. It is half of the member's
	// workers, so that the other half is left to members.
	maxGuestCalls = 128
	// maxGuestCallsEach bounds the calls of one guest that are under way.
	maxGuestCallsEach = 32
	// maxGuestWatches bounds the watches of one guest.
	maxGuestWatches = 16
	// MaxGuestJobs bounds the jobs of all guests whose submitters a member remembers, whether they have
	// ended or not.
	MaxGuestJobs = 4096
	// MaxGuestJobsEach bounds the jobs of one guest that have not ended.
	MaxGuestJobsEach = 1024
	// MaxGuestTasks bounds the tasks of one guest that have not ended, of all its jobs.
	MaxGuestTasks = 1 << 14
)

// GuestServer is the member's side of a guest's calls: it carries them out on behalf of the guest. The
// registry (package internal/rpc) compares the role in the caller's pass with that of the method, before
// a handler runs.
//
// A guest sees the jobs that it submitted, and no others.
type GuestServer struct {
	server   *Server
	handlers *Handlers
	parts    reassembly // of large messages

	mu      sync.Mutex
	calls   int                  // of all guests that are under way
	callsBy map[chord.PeerID]int // the same by guest

	Submitters map[compute.ID]chord.PeerID // the guest that submitted each job
	Ended      map[compute.ID]time.Time    // when jobs of Submitters ended, as far as that was noticed
	reserved   map[chord.PeerID]int        // by guest, tasks of jobs that are being submitted
}

// NewGuestServer returns a GuestServer that does its work with the parts of s.
func NewGuestServer(s *Server) *GuestServer {
	g := &GuestServer{server: s, handlers: NewHandlers(s.mesh.Ctx, s), callsBy: make(map[chord.PeerID]int), Submitters: make(map[compute.ID]chord.PeerID), Ended: make(map[compute.ID]time.Time), reserved: make(map[chord.PeerID]int)}
	g.handlers.ran = g.own
	return g
}

// Register adds the calls of other peers that this part serves: those of guests, which only a closed ring has.
func (s *Server) Register(add rpc.Add) {
	if s.access.IsClosed() {
		NewGuestServer(s).Register(add)
	}
}

// Register adds the methods that guests may call, each with the role that it needs.
//
// Methods that only a member may call are registered, too. So a guest is refused for its role, and is
// told which role it needs. A member has that role, but makes such calls by itself: if another peer made
// them, it would write or sign in that peer's name.
func (g *GuestServer) Register(add rpc.Add) {
	d := g.handlers
	handlers := d.byMethod()
	// A guest sees only its own jobs.
	for _, m := range []method{
		answers(d, wire.MethodCtlSubmit, g.submit),
		answers(d, wire.MethodCtlSubmitNeeds, g.submit),
		answers(d, wire.MethodCtlStartList, g.startList),
		answers(d, wire.MethodCtlJob, ownJob(g, queried, forward(d.job))),
		answers(d, wire.MethodCtlJobs, forward(noInput(g.list))),
		answers(d, wire.MethodCtlWait, ownJob(g, queried, forward(d.wait))),
		answers(d, wire.MethodCtlResults, ownJob(g, asked, forward(d.results))),
		answers(d, wire.MethodCtlLogs, ownJob(g, func(in client.LogQuery) string { return in.ID }, forward(g.server.calls.LogsPart))),
		answers(d, wire.MethodCtlCancel, ownJob(g, named, forward(d.cancelJob))),
	} {
		handlers[m.id] = m.handle
	}
	for _, call := range wire.Calls() {
		if call.Role == rpc.RoleControl {
			continue
		}
		handle := handlers[call.Method]
		if call.Role == rpc.RoleMember {
			handle = notByProxy
		}
		add(call.Method, rpc.Spec{Name: "guest." + call.Name, Role: call.Role, MaxBytes: min(call.MaxBytes, wire.MaxParcel) + 64}, g.answer(handle, call.MaxBytes))
	}
	add(wire.MethodParcel, rpc.Spec{Name: "guest.parcel", Role: rpc.RoleSubmit, MaxBytes: wire.MaxParcel + 64}, g.bounded(g.parcel))
	add(wire.MethodRest, rpc.Spec{Name: "guest.rest", Role: rpc.RoleRead}, g.bounded(g.rest))
}

// notByProxy refuses a member that has another one make a call that members make by themselves.
func notByProxy(context.Context, *rpc.Request) ([]byte, error) {
	return nil, &rpc.Error{Code: rpc.CodeUnavailable, Message: "a member makes this call by itself"}
}

// errGuestsBusy is the answer to a guest when there is no room for its call.
var errGuestsBusy = &rpc.Error{Code: rpc.CodeBusy, Message: "too many calls of guests are under way"}

// bounded refuses a call if its guest, or all guests together, have too many under way. So there are
// always workers for the calls of members.
func (g *GuestServer) bounded(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		g.mu.Lock()
		full := g.calls >= maxGuestCalls || g.callsBy[req.From] >= maxGuestCallsEach
		if !full {
			g.calls++
			g.callsBy[req.From]++
		}
		g.mu.Unlock()
		if full {
			return nil, errGuestsBusy
		}
		defer func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.calls--
			if g.callsBy[req.From]--; g.callsBy[req.From] == 0 {
				delete(g.callsBy, req.From)
			}
		}()
		return h(ctx, req)
	}
}

// answer makes the handler of a guest's call from a handler h of whole messages. The request comes
// in a parcel: a small message as a whole, a large one as its last part, whose other parts are in
// g.parts. The message has at most most bytes. The caller's ID and role go into the context, where
// package kv looks for them before it signs.
func (g *GuestServer) answer(h rpc.Handler, most int) rpc.Handler {
	return g.bounded(func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		p, err := wire.ParseParcel(req.Payload)
		if err != nil {
			return nil, err
		}
		message := p.Part
		if p.ID != ([16]byte{}) {
			// The other parts came before, under the same ID. At says how many bytes they have together.
			first, ok := g.parts.take(messageKey{req.From, p.ID})
			if !ok || len(first) != int(p.At) {
				return nil, guest.ErrPartsGone
			}
			message = append(first, p.Part...)
		}
		if len(message) > most {
			return nil, rpc.ErrTooLarge
		}
		req.Park() // it may wait for other peers, and counts against the bound of guests instead of the workers
		whole := rpc.Request{From: req.From, Header: req.Header, Payload: message}
		reply, err := h(mesh.WithCaller(ctx, req.From, req.Role), &whole)
		if err != nil {
			return nil, err
		}
		return g.wrap(req.From, reply)
	})
}

// wrap puts an answer into a parcel. Of a large answer it is the first part, and the guest fetches the
// others by MethodRest.
func (g *GuestServer) wrap(to chord.PeerID, reply []byte) ([]byte, error) {
	p := wire.Parcel{Part: reply}
	if len(reply) > wire.MaxParcel {
		rand.Read(p.ID[:]) // it does not fail
		if err := g.parts.add(messageKey{to, p.ID}, 0, reply); err != nil {
			return nil, err
		}
		p.At, p.Part = uint32(len(reply)), reply[:wire.MaxParcel]
	}
	return wire.AppendParcel(make([]byte, 0, len(p.Part)+32), p), nil
}

// parcel stores a part of a request, all but the last.
func (g *GuestServer) parcel(_ context.Context, req *rpc.Request) ([]byte, error) {
	p, err := wire.ParseParcel(req.Payload)
	if err != nil {
		return nil, err
	}
	if p.ID == ([16]byte{}) || len(p.Part) == 0 {
		return nil, guest.ErrPartsGone
	}
	return nil, g.parts.add(messageKey{req.From, p.ID}, p.At, p.Part)
}

// rest returns a further part of an answer.
func (g *GuestServer) rest(_ context.Context, req *rpc.Request) ([]byte, error) {
	p, err := wire.ParseParcel(req.Payload)
	if err != nil {
		return nil, err
	}
	part, err := g.parts.part(messageKey{req.From, p.ID}, p.At, wire.MaxParcel)
	if err != nil {
		return nil, err
	}
	return wire.AppendParcel(nil, wire.Parcel{Part: part}), nil
}
