package ordered

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/machine"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// maxCommand returns the most bytes that the encoding of c may have.
func maxCommand(c *mvcc.Command) int {
	switch {
	case c.Large:
		return mvcc.MaxLargeCommand
	case c.Restore != nil:
		return maxEntry + restoreRoom
	}
	return maxEntry
}

// needsLarge reports whether a refusal is about a limit that mvcc.Command.Large lifts.
func needsLarge(err error) bool {
	return errors.Is(err, mvcc.ErrTooLarge) || errors.Is(err, mvcc.ErrTooManyOps) || errors.Is(err, mvcc.ErrLeaseFull)
}

// workOf returns a generous estimate of the time that replicas need for a large command of size bytes. If its caller gave up
// earlier, it would send the command again, and suspect the leader.
func workOf(c *mvcc.Command, size int) time.Duration {
	if !c.Large {
		return 0
	}
	if c.Txn == nil {
		return timeFor(size, 0)
	}
	return timeFor(size, len(c.Txn.If)+len(c.Txn.Then)+len(c.Txn.Else))
}

// timeFor returns a generous estimate of the time for so many bytes in so many keys.
func timeFor(size, keys int) time.Duration {
	return time.Duration(size)*time.Second/(2<<20) + time.Duration(keys)*50*time.Microsecond
}

// older returns the members of a configuration that cannot apply large commands.
func (lg *Logs) older(c store.Config) []store.Voter {
	return slices.DeleteFunc(slices.Clone(c.Members()), func(v store.Voter) bool { return !lg.isOlder(v) })
}

// isOlder reports whether a peer's last record is that of an earlier release, also if that was seen before a restart. It
// returns false if this peer has never seen a record.
func (lg *Logs) isOlder(v store.Voter) bool {
	view := lg.mesh.View()
	p, present := view.Peer(v.Peer)
	if !present {
		p = lg.mesh.Seen.Lost(v.Peer, view).Peer
	}
	if p.Incarnation == 0 { // it has been down since this peer started
		return lg.mesh.LastKnown(v.Peer).Level < wire.LevelClients
	}
	return p.Incarnation == v.Incarnation && p.Level < wire.LevelClients
}

// refusedBy returns the error for what older peers cannot do. limit is the refusal of their release, or nil.
func (lg *Logs) refusedBy(older []store.Voter, ns, what string, limit error) error {
	who := "its leader"
	if len(older) > 0 {
		who = lg.names(older)
	}
	return &client.Error{
		Code: client.CodeNotAvailable, Fix: "upgrade " + who, Err: limit,
		Message: fmt.Sprintf("namespace %q: %s needs a newer release at %s", ns, what, who),
	}
}

// olderLeader returns the error for a list that the leader of a namespace has cut.
func (lg *Logs) olderLeader(ctx context.Context, ns, what string) error {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return err
	}
	return lg.refusedBy(lg.older(lg.replica.Shards.Config(id)), ns, "a list of "+what, nil)
}

// doLarge runs a large command, unless a member could not apply it. limit is why the command has to be large.
func (lg *Logs) doLarge(ctx context.Context, id store.ShardID, c mvcc.Command, limit error) (r mvcc.Result, err error) {
	config, err := lg.kv.ConfigOf(ctx, id)
	if err == nil && len(lg.older(config)) > 0 {
		_, err = lg.Status(ctx, c.Namespace) // this fetches the newest configuration, which may be without them
		config = lg.replica.Shards.Config(id)
	}
	if err != nil {
		return r, err
	}
	older := lg.older(config)
	if len(older) == 0 {
		r, err = lg.doAt(ctx, id, c.Namespace, c)
		if !errors.Is(r.Err, mvcc.ErrBadCommand) || r.Index != 0 {
			return r, err
		}
		// The leader has not proposed it. It knows of newer members, or of an older one that this peer has never seen.
		config = lg.replica.Shards.Config(id)
		if older = lg.older(config); len(older) == 0 {
			older = slices.DeleteFunc(slices.Clone(config.Members()), lg.mesh.Present)
		}
	}
	r.Err = lg.refusedBy(older, c.Namespace, "a request of this size", limit)
	return r, err
}

// admitLarge waits until the namespace of a command is not busy, and returns the encoding that the leader proposes. It refuses a
// large command beside an older member, as an older leader does. It makes a long deletion a large command if all peers of the ring
// know those, since it then runs in steps.
func (g *group) admitLarge(ctx context.Context, c *mvcc.Command, command []byte) ([]byte, error) {
	lg := g.logs
	if c.Large && len(lg.older(lg.replica.Shards.Config(g.id))) > 0 && !g.isRepeated(ctx, c.ID) {
		return nil, mvcc.ErrBadCommand
	}
	if !g.deleting.Load() && !mayBeLong(c) { // the common case takes no lock
		return command, nil
	}
	if err := g.lockIdle(ctx, c.Namespace); err != nil {
		return nil, err
	}
	long := !c.Large && g.machine.IsLong(c)
	g.state.RUnlock()
	older := func(p chord.Peer) bool { return p.Level < wire.LevelClients }
	if !long || slices.ContainsFunc(lg.mesh.View().Peers(), older) || len(lg.older(lg.replica.Shards.Config(g.id))) > 0 {
		return command, nil
	}
	c.Large = true
	return c.AppendTo(nil), nil
}

// mayBeLong reports whether a command may delete any number of keys.
func mayBeLong(c *mvcc.Command) bool {
	may := func(o mvcc.Op) bool { return o.Txn != nil || o.Delete != nil && len(o.Delete.End) > 0 }
	return c.Revoke != 0 || c.Txn != nil && (slices.ContainsFunc(c.Txn.Then, may) || slices.ContainsFunc(c.Txn.Else, may))
}

// checkNewMembers returns an error if the log has applied a large command, and one of the peers could not open its state. With such
// members the log might lose its majority.
func (g *group) checkNewMembers(ctx context.Context, peers []store.Voter) error {
	older := slices.DeleteFunc(slices.Clone(peers), func(v store.Voter) bool { return !g.logs.isOlder(v) })
	if len(older) == 0 {
		return nil
	}
	if err := g.opened(ctx); err != nil {
		return err
	}
	g.state.RLock()
	large := g.machine != nil && g.machine.Large()
	g.state.RUnlock()
	if !large {
		return nil
	}
	names := g.logs.names(older)
	if last := g.unfit.Swap(&names); last == nil || *last != names {
		g.logs.mesh.Log.Warn("an ordered namespace with large requests cannot move to peers of an older release: upgrade them", "shard", g.id, "peers", names)
	}
	return fmt.Errorf("the log needs a newer release at %s", names)
}

// maxAnswer returns how many bytes of keys and values complete reads at most. That is as much as a port allows for a list, and
// gRPC sends no more than 2 GiB.
func maxAnswer() int64 {
	memory, _ := machine.Usable()
	return min(memory/2, math.MaxInt32)
}

// complete reads what the result of a transaction omits.
func (lg *Logs) complete(ctx context.Context, c *mvcc.Command, r *mvcc.Result) error {
	size := int64(0)
	err := r.Complete(c.Txn, func(list []mvcc.Range) ([]mvcc.RangeResult, error) {
		pages, err := lg.Ranges(ctx, c.Namespace, 0, list)
		for _, page := range pages {
			for i := range page.KVs {
				size += keySize(page.KVs[i].Key, page.KVs[i].Value)
			}
		}
		if most := maxAnswer(); size > most {
			return nil, &client.Error{
				Code: client.CodeValueTooLarge, Fix: "read the keys in pages, delete without asking for the previous values, or raise --memory",
				Message: fmt.Sprintf("transaction in %q was carried out, but its answer exceeds the %d MiB that this peer can hold", c.Namespace, most>>20),
			}
		}
		return pages, err
	})
	if errors.Is(err, mvcc.ErrAnswerLost) || errors.Is(err, mvcc.ErrNewer) {
		r.Err, err = mvcc.ErrAnswerLost, nil
	}
	return err
}
