package ordered

import (
	"context"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// ReadReplica calls read with this peer's replica of a namespace, which may be stale. read must not change or keep the machine. It
// is not called, and found is false, if this peer has no replica, or that is amid a long deletion.
//
// ReadReplica asks nobody. A peer that starts without a majority cannot read the namespace's settings, so it looks in the
// shards of all numbers of replicas.
func (lg *Logs) ReadReplica(ctx context.Context, ns string, read func(*mvcc.Machine) error) (found bool, err error) {
	for bank := store.OrderedBank; bank <= store.MaxBank && !found; bank++ {
		if store.CheckBank(bank, lg.mesh.Ring.Shards) != nil {
			continue
		}
		g := lg.ownGroup(store.OrderedShard(store.Route("", ns), bank, lg.mesh.Ring.Shards))
		if g == nil {
			continue
		}
		if err := g.opened(ctx); err != nil {
			return false, err
		}
		found, err = g.readReplica(ns, read)
	}
	return found, err
}

func (g *group) readReplica(ns string, read func(*mvcc.Machine) error) (found bool, err error) {
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil || g.machine.Busy(ns) || g.differs() {
		return false, nil
	}
	if _, found = g.machine.Status(ns); found {
		err = read(g.machine)
	}
	return found, err
}

// opened waits until a group that may have just started has read its state.
func (g *group) opened(ctx context.Context) error {
	open := make(chan struct{})
	g.do(func() { close(open) })
	select {
	case <-open:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
