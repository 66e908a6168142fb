package replica

import (
	"context"

	"github.com/chorus-net/chorus/store"
)

// Horizon takes one of the two steps by which the voters of a shard raise its horizon: the time up
// to which everything is settled, so that tombstones may go.
//
// First each voter closes the shard: it refuses writes that are older than the new horizon, and
// waits for those it admitted before. Then the leader has collected all that the voters hold, and
// each voter confirms that it has pulled this from the leader (req.From). Only after that no old
// copy of a deleted key is left that could come back.
func (r *Server) Horizon(ctx context.Context, shard store.ShardID, epoch uint64, req store.HorizonRequest) (reply store.HorizonReply, err error) {
	if err := r.Learn(ctx, shard, req.Push); err != nil {
		return store.HorizonReply{}, err
	}
	if req.Confirm && req.From != r.shards.self {
		c := r.shards.Config(shard)
		if c.Epoch != epoch || !c.IsVoter(req.From) {
			return store.HorizonReply{Status: store.StatusNotMember}, nil
		}
		damage := r.disk.Damage()
		if err := r.Syncer.PullFrom(ctx, shard, c, req.From); err != nil {
			return store.HorizonReply{}, err
		}
		if r.disk.Damage() != damage {
			// A record that cannot be read may have been a delete. Whoever confirmed without it would let an
			// older value live.
			return store.HorizonReply{}, ErrDamaged
		}
	}
	if r.Syncer.IsDamaged(shard) {
		return store.HorizonReply{}, ErrDamaged
	}
	state, err := r.shards.Update(ctx, shard, func(st *store.State) (changed bool, err error) {
		if req.Confirm {
			reply.Status, changed = st.Confirm(r.shards.self, epoch, req.Horizon)
		} else {
			reply.Status, changed = st.Close(r.shards.self, epoch, req.Horizon, r.now())
		}
		return changed, nil
	})
	if err != nil {
		return store.HorizonReply{}, err
	}
	reply.Config = Referral(reply.Status, state.Config)
	return reply, r.shards.drain(ctx, shard)
}
