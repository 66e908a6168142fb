package overlay

import (
	"context"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
)

// registry holds what other peers may call, each with the role that it needs. Every part adds the calls that it serves.
func (n *Node) registry() *rpc.Registry {
	r := rpc.NewRegistry()
	if n.mesh.AsGuest {
		return r // it serves nobody
	}
	add := func(m rpc.Method, s rpc.Spec, h rpc.Handler) {
		if s.Role == rpc.RoleNone {
			s.Role = rpc.RoleMember
		}
		r.Handle(m, s, n.whenUp(s.Name, h))
	}
	for _, part := range []interface{ Register(rpc.Add) }{
		n.replica, n.ring, n.repair, n.kv, n.ordered, n.placement, n.watch, n.tables, n.job, n.blocks, n.access, n.rollback, n.scrub, n.report, n.backup, n.control,
	} {
		part.Register(add)
	}
	return r
}

// whenUp keeps calls away from parts that are not there yet, or not any more. It also catches their panics.
func (n *Node) whenUp(name string, h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, req *rpc.Request) (_ []byte, err error) {
		defer n.mesh.Panics.Catch(name, &err)
		if !n.mesh.Up.Load() {
			return nil, replica.ErrStarting
		}
		return h(ctx, req)
	}
}
