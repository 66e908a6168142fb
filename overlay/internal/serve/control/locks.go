package control

import (
	"context"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

// lockMethods returns the calls about locks. The program that takes a lock renews its lease. So when the
// program dies, the lock is released, whatever happens to this peer. A call that waits for a lock occupies no
// worker.
func (d *Handlers) lockMethods() []method {
	locks := d.server.ordered
	list := []method{
		answers(d, wire.MethodCtlLock, inTime(func(ctx context.Context, in wire.ControlLock, body []byte) (any, []byte, error) {
			return three(locks.Lock(ctx, in, body))
		})),
		answers(d, wire.MethodCtlLeader, inTime(func(ctx context.Context, in wire.ControlLeader, _ []byte) (any, []byte, error) {
			return three(locks.Leader(ctx, in))
		})),
		answers(d, wire.MethodCtlGuard, inTime(forward(func(ctx context.Context, in wire.ControlGuard) (any, error) {
			if in.Lock != "" {
				if err := d.server.tables.CheckGuard(ctx, in.Prefix); err != nil {
					return nil, err
				}
			}
			return nil, locks.Guard(ctx, in)
		}))),
		answers(d, wire.MethodCtlGuards, inTime(forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return locks.GuardList(ctx, in.ID)
		}))),
		answers(d, wire.MethodCtlLocks, inTime(forward(func(ctx context.Context, in wire.ControlLocks) (any, error) {
			return locks.Locks(ctx, in.Namespace, in.After)
		}))),
		answers(d, wire.MethodCtlBackedUp, byName(locks.BackedUp)),
	}
	for i := range list {
		handle := list[i].handle
		list[i].handle = func(ctx context.Context, req *rpc.Request) ([]byte, error) {
			req.Park()
			return handle(ctx, req)
		}
	}
	return list
}

// three makes the results of a call fit an operation.
func three[T any](doc T, body []byte, err error) (any, []byte, error) { return doc, body, err }
