package placement

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// raiseTimeout bounds the raise of one shard's horizon.
const raiseTimeout = time.Minute

// ErrClockBehind says that a voter's clock has not reached the new horizon yet.
var ErrClockBehind = errors.New("its clock is behind")

// claimToRaise claims a shard to raise its horizon, if that is this peer's turn, and returns the
// shard's state. The caller releases the claim.
//
// No horizon rises while newcomers hold copies without a vote. The shard takes the copies back from
// them first, and they fetch everything anew afterwards. worth says whether there is enough to drop
// for that.
func (pl *Placement) claimToRaise(ctx context.Context, id store.ShardID, worth bool) (state store.State, ok bool) {
	state = pl.replica.Shards.Snapshot(id)
	s := pl.situation(pl.mesh.View(), id, state)
	value, pause := s.Pause()
	if pause && !worth || !pause && !s.MayRaise() || !pl.claim(id) {
		return state, false
	}
	defer func() {
		if !ok {
			pl.release(id)
			if pause {
				pl.tellMembers(id)
			}
			pl.Touch(id)
		}
	}()
	if pause && !pl.decide(ctx, id, state.Config, value) {
		return state, false
	}
	// The decision takes effect here at once. The other voters have yet to hear of it, which may take two attempts.
	for range 3 {
		state = pl.replica.Shards.Snapshot(id)
		s = pl.situation(pl.mesh.View(), id, state)
		if s.MayRaise() {
			return state, true
		}
		if plan := s.Next(); plan.Action == store.Await {
			pl.sendConfig(ctx, id, state.Config, plan.Await, make(map[store.Voter][]store.Voter), make(map[store.Voter]bool))
		}
	}
	return state, false
}

// RaiseHorizon raises a shard's horizon (store.Raise): all voters refuse writes below it, this peer
// pulls what each of them holds, they confirm that they hold all of that, and a vote settles it. The
// error names the voters that refuse.
//
// Nothing is settled if a damaged record turns up meanwhile. The Merkle trees by which replicas
// compare count such a record as held, and it may have been replaced by an older copy. So this peer
// may have collected less than it seemed.
func (pl *Placement) RaiseHorizon(ctx context.Context, id store.ShardID, raise *store.Raise) error {
	c, damage := raise.Base(), pl.replica.Disk.Damage()
	for {
		// Each phase has to succeed at all voters before the next one begins.
		phase, left := raise.Next()
		if phase == store.RaisePropose {
			break
		}
		errs := make([]error, len(left))
		var wg sync.WaitGroup
		for i, v := range left {
			wg.Go(func() {
				if phase == store.RaiseCollect { // pull all that the voter holds
					errs[i] = pl.repair.PullFrom(ctx, id, c, v)
				} else {
					errs[i] = pl.askHorizon(ctx, id, c, v, raise.Request())
				}
			})
		}
		wg.Wait()
		var refused refusals
		for i, v := range left {
			if errs[i] != nil {
				refused = append(refused, refusal{v.Peer, errs[i]})
			}
		}
		if refused != nil {
			return refused
		}
		for _, v := range left {
			raise.Done(v)
		}
	}
	if pl.replica.Disk.Damage() != damage || pl.repair.IsDamaged(id) {
		return refusals{{pl.mesh.Self.Peer, replica.ErrDamaged}}
	}
	if !pl.decide(ctx, id, c, raise.Value()) {
		return errNotDecided
	}
	pl.tellMembers(id)
	pl.Touch(id)
	return nil
}

// askHorizon asks a voter to refuse writes below a horizon, or to confirm that it holds everything
// there.
func (pl *Placement) askHorizon(ctx context.Context, id store.ShardID, c store.Config, v store.Voter, req store.HorizonRequest) error {
	reply, err := pl.replica.AskHorizon(ctx, v, id, replica.CallOptions{Config: c, Push: true}, req)
	if err != nil {
		return err
	}
	if reply.Status == store.StatusSkewed {
		return ErrClockBehind
	}
	return pl.repair.StatusError(ctx, id, reply.Status, reply.Config)
}
