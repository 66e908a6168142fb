package control

import (
	"context"
	"errors"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// Handlers carry out the calls of those who use a peer: of its owner, over the control socket, and
// of guests of a closed ring. Both sides of a peer have one of their own, since each has its own
// watches and uploads.
type Handlers struct {
	server  *Server
	watches watches
	uploads uploads
	runs    runs
	ran     func(by chord.PeerID, job string) // is told of each job that a guest's MapReduce ran; nil: nobody is
	program func(*rpc.Conn) string            // names the program at the other end of a connection; nil: nobody can
	closing context.Context                   //nolint:containedctx // handlers end with it
}

// NewHandlers returns handlers that do their work with the parts of server. All that are under way
// end when the context closing does.
func NewHandlers(closing context.Context, server *Server) *Handlers {
	return &Handlers{server: server, watches: watches{list: make(map[string]*clientWatch)}, runs: runs{list: make(map[string]*clientRun)}, closing: closing}
}

// Watches returns how many watches of clients are under way.
func (d *Handlers) Watches() int {
	d.watches.mu.Lock()
	defer d.watches.mu.Unlock()
	return len(d.watches.list)
}

// method is the handler of a call. The row of the call in package wire has all else.
type method struct {
	id     rpc.Method
	handle rpc.Handler
}

// byMethod returns the handler of each call. At a guest only the calls that it answers reach their handlers. The
// others go to package guest, which forwards or refuses them.
func (d *Handlers) byMethod() map[rpc.Method]rpc.Handler {
	handlers := make(map[rpc.Method]rpc.Handler)
	for _, m := range d.methods() {
		handlers[m.id] = m.handle
		if d.server.mesh.AsGuest && wire.CallOf(m.id).Guest != wire.GuestAnswers {
			handlers[m.id] = d.relay
		}
	}
	return handlers
}

// relay has the guest forward or refuse a call.
func (d *Handlers) relay(ctx context.Context, req *rpc.Request) ([]byte, error) {
	req.Park()
	return d.server.guest.Call(ctx, rpc.Header{Method: req.Method}, req.Payload)
}

// operation does what a request asks for. It gets the document and the body of the request, and
// returns those of the answer.
type operation[In any] func(ctx context.Context, in In, body []byte) (doc any, out []byte, err error)

// answers makes a method of an operation: it decodes the request and encodes the answer. The
// operation's context ends with the call, or with the handlers.
func answers[In any](d *Handlers, id rpc.Method, op operation[In]) method {
	return method{id, func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(d.closing, cancel)()
		var in In
		body, err := wire.ParseControl(req.Payload, &in)
		if err != nil {
			return nil, &rpc.Error{Code: string(client.CodeUsage), Message: err.Error()}
		}
		doc, out, err := op(ctx, in, body)
		if err != nil {
			return nil, d.rpcError(err)
		}
		return wire.AppendControl(nil, doc, out)
	}}
}

// forward makes an operation of a function that needs no more than the request's document, and whose
// result is the document of the answer. Neither has a body.
func forward[In, Out any](call func(context.Context, In) (Out, error)) operation[In] {
	return func(ctx context.Context, in In, _ []byte) (any, []byte, error) {
		out, err := call(ctx, in)
		return out, nil, err
	}
}

// empty is the document of a request that says nothing.
type empty struct{}

// noInput lets forward take a function without arguments.
func noInput[Out any](call func(context.Context) (Out, error)) func(context.Context, empty) (Out, error) {
	return func(ctx context.Context, _ empty) (Out, error) { return call(ctx) }
}

// answerTime is set aside for the answer's way back to the client.
const answerTime = 100 * time.Millisecond

// inTime has an operation end shortly before its caller gives up. Its error says which peers did not
// answer, and would come too late otherwise. A tenth of the caller's time is set aside for that, and
// answerTime at most.
func inTime[In any](op operation[In]) operation[In] {
	return func(ctx context.Context, in In, body []byte) (any, []byte, error) {
		if end, ok := rpc.Deadline(ctx); ok {
			limit := context.WithTimeout
			if last, _ := ctx.Deadline(); last.After(end) {
				limit = rpc.WithPatience
			}
			left := time.Until(end)
			early, cancel := limit(ctx, left-min(left/10, answerTime))
			defer cancel()
			ctx = early
		}
		return op(ctx, in, body)
	}
}

// rpcError returns an error in the form in which it is sent to a client.
func (d *Handlers) rpcError(err error) *rpc.Error {
	if d.closing.Err() != nil && errors.Is(err, context.Canceled) {
		err = client.ErrClosed // the peer cancelled the call, not its caller
	}
	e := client.AsError(err)
	return &rpc.Error{Code: string(e.Code), Message: e.Message, Detail: []byte(e.Fix), Late: errors.Is(err, context.DeadlineExceeded)}
}
