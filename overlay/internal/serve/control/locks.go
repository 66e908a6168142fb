package control

import (
	"context"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxLockRequest bounds a request about a lock, in bytes: the value of a candidate, and its keys.
const maxLockRequest = 64 << 10

// lockMethods returns the calls about locks. The program that takes a lock renews its lease. So when the
// program dies, the lock passes on, whatever happens to this peer. A call that waits for a lock occupies no
// worker.
func (d *Handlers) lockMethods() []method {
	locks := d.server.Locks
	list := []method{
		answers(d, wire.MethodCtlLock, rpc.Spec{Name: "lock", Role: rpc.RoleMember, MaxBytes: maxLockRequest}, inTime(func(ctx context.Context, in wire.ControlLock, body []byte) (any, []byte, error) {
			return three(locks.Lock(ctx, in, body))
		})),
		answers(d, wire.MethodCtlLeader, rpc.Spec{Name: "leader", Role: rpc.RoleRead}, inTime(func(ctx context.Context, in wire.ControlLeader, _ []byte) (any, []byte, error) {
			return three(locks.Leader(ctx, in))
		})),
		answers(d, wire.MethodCtlGuard, rpc.Spec{Name: "guard", Role: rpc.RoleMember}, inTime(forward(func(ctx context.Context, in wire.ControlGuard) (any, error) {
			return nil, locks.Guard(ctx, in)
		}))),
		answers(d, wire.MethodCtlGuards, rpc.Spec{Name: "guards", Role: rpc.RoleRead}, inTime(forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return locks.GuardList(ctx, in.ID)
		}))),
		answers(d, wire.MethodCtlBackedUp, rpc.Spec{Name: "backedup", Role: rpc.RoleMember}, byName(func(ctx context.Context, ns string) (bool, error) {
			return locks.BackedUp(ctx, ns)
		})),
	}
	for i := range list {
		handle := list[i].handle
		if d.server.mesh.AsGuest {
			handle = d.server.guest.Relay
		}
		list[i].handle = func(ctx context.Context, req *rpc.Request) ([]byte, error) {
			req.Park()
			return handle(ctx, req)
		}
	}
	return list
}

// three makes the results of a call fit an operation.
func three[T any](doc T, body []byte, err error) (any, []byte, error) { return doc, body, err }

// local is a connection from a program that has the peer in its own process.
type local struct {
	d       *Handlers
	methods []method
}

// LockConn returns a connection to this peer for the calls about locks, and no others.
func (s *Server) LockConn() client.Conn {
	d := NewHandlers(s.mesh.Ctx, s)
	return local{d, d.lockMethods()}
}

// Call implements client.Conn.
func (l local) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	for _, m := range l.methods {
		if m.id == h.Method {
			return m.handle(ctx, &rpc.Request{Header: h, Payload: payload})
		}
	}
	return nil, &rpc.Error{Code: rpc.CodeUnknownMethod, Message: "the connection is not for this call"}
}

// Done implements client.Conn.
func (l local) Done() <-chan struct{} { return l.d.closing.Done() }

// Close implements client.Conn. There is nothing to close.
func (local) Close() error { return nil }
