package placement

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// maxMoves is how many shards this peer moves at once.
	maxMoves = 24
	// maxRetries is how many shards it moves besides, whose last move got nowhere. They have places
	// of their own, so that peers that do not answer hold up no other shard.
	maxRetries = 8

	// sweepIdle is the time between two sweeps while every shard is in place, and sweepBusy while one is not.
	sweepIdle = 10 * time.Second
	sweepBusy = time.Second

	// Changes seldom come alone. debounceViews is how long a sweep waits for more changes of the ring,
	// and debounceConfigs how long a look at single shards waits for more of them.
	debounceViews   = 150 * time.Millisecond
	debounceConfigs = 20 * time.Millisecond
)

// run looks at the shards until the context ends. It looks at all of them when the ring changed and
// every sweepIdle, and at single ones when their configurations changed.
func (pl *Placement) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pl.checkWanted:
			if !mesh.Sleep(ctx, debounceConfigs) {
				return
			}
			pl.checkChanged(ctx)
			continue
		case <-pl.sweepWanted:
			if !mesh.Sleep(ctx, pl.debounce()) {
				return
			}
			pl.backoffs.endPauses()
		case <-timer.C:
		}
		// The next sweep comes early if an absent voter may be replaced by then.
		pause := sweepIdle
		if !pl.sweep(ctx) {
			pause = sweepBusy
		}
		timer.Reset(min(pause, pl.untilNextGone()))
	}
}

// debounce returns how long a sweep waits for more changes of the ring. Each move costs more than the
// wait, except while this peer has no records, as in a ring that has just begun.
func (pl *Placement) debounce() time.Duration {
	if pl.replica.Disk.Totals().Bytes == 0 {
		return debounceConfigs
	}
	return debounceViews
}

// checkChanged looks at the shards whose configurations changed.
func (pl *Placement) checkChanged(ctx context.Context) {
	pl.mu.Lock()
	changed := pl.changed
	pl.changed = make(map[store.ShardID]bool)
	pl.mu.Unlock()
	view := pl.mesh.View()
	for id := range changed {
		pl.reconcile(ctx, view, id)
	}
	pl.handBack()
}

// sweep looks at all shards, and reports whether all are in place.
func (pl *Placement) sweep(ctx context.Context) (inPlace bool) {
	view := pl.mesh.View()
	if view.Len() == 0 {
		return false
	}
	pl.noteAbsent(view)
	pl.askRoom()
	pl.askAgain(view)
	inPlace = true
	for id := range pl.replica.Shards.All() {
		inPlace = pl.reconcile(ctx, view, id) && inPlace
	}
	return pl.handBack() && inPlace
}

// reconcile looks at one shard, and starts to move it if this peer has a step to take for it. It
// reports whether the shard is in place.
func (pl *Placement) reconcile(ctx context.Context, view *chord.View, id store.ShardID) (inPlace bool) {
	// Peers that never had a seat in the shard leave it to those who have one.
	if view.Len() == 0 || !pl.replica.Shards.WasMember(id) && !pl.mayReopen(view, id) {
		return true
	}
	state := pl.replica.Shards.Snapshot(id)
	// An open configuration is in place too: newcomers keep copies, and wait for their votes.
	inPlace = !state.Pending() && (state.Config.Stable() || replica.IsGrowing(state.Config))
	if !state.Config.IsMember(pl.mesh.Self) && !pl.owesRecords(id, state.Config) {
		inPlace = pl.dropUnseated(id, state.Config) && inPlace
	}
	// A new voter copies the shard by itself, whoever leads the move.
	pl.repair.CatchUp(id, state.Config)
	s := pl.situation(view, id, state)
	plan := pl.plan(id, s)
	if pl.noteWait(id, s, plan); plan.Action == store.Rest {
		return inPlace
	}
	// There is a step to take. It may wait for other peers, so a goroutine takes it, one for each shard.
	stuck, due := pl.backoffs.due(id, state.Config.Epoch, time.Now())
	if !due || !pl.claim(id) {
		return false
	}
	slots := pl.acquireSlot(ctx, stuck)
	if slots == nil {
		pl.release(id)
		return false
	}
	if !pl.mesh.Group.Start(func() {
		defer func() { <-slots }()
		defer pl.release(id)
		epoch, advanced := pl.move(ctx, id)
		pl.backoffs.note(id, epoch, advanced, time.Now())
		if stuck && advanced {
			pl.Kick() // a peer that answers again may answer for other shards, too
		}
	}) {
		<-slots
		pl.release(id)
	}
	return false
}

// acquireSlot takes one of the places for moves, and returns the channel to which the caller gives it
// back. A shard whose last move got nowhere takes one of the places for retries. It does not wait for
// one: nil means that none is free.
func (pl *Placement) acquireSlot(ctx context.Context, stuck bool) chan struct{} {
	if stuck {
		select {
		case pl.retries <- struct{}{}:
			return pl.retries
		default:
			return nil
		}
	}
	select {
	case pl.moves <- struct{}{}:
		return pl.moves
	case <-ctx.Done():
		return nil
	}
}

// claim gives a shard to the calling goroutine alone. It reports false if another one has it.
func (pl *Placement) claim(id store.ShardID) bool {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if pl.moving[id] {
		return false
	}
	pl.moving[id] = true
	return true
}

// release ends a claim.
func (pl *Placement) release(id store.ShardID) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	delete(pl.moving, id)
}
