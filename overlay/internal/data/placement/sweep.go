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
func (n *Placement) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.checkWanted:
			if !mesh.Sleep(ctx, debounceConfigs) {
				return
			}
			n.checkChanged(ctx)
			continue
		case <-n.sweepWanted:
			if !mesh.Sleep(ctx, n.debounce()) {
				return
			}
			n.backoffs.endPauses()
		case <-timer.C:
		}
		// The next sweep comes early if an absent voter may be replaced by then.
		pause := sweepIdle
		if !n.sweep(ctx) {
			pause = sweepBusy
		}
		timer.Reset(min(pause, n.untilNextGone()))
	}
}

// debounce returns how long a sweep waits for more changes of the ring. Each move costs more than the
// wait, except while this peer has no records, as in a ring that has just begun.
func (n *Placement) debounce() time.Duration {
	if n.replica.Disk.Totals().Bytes == 0 {
		return debounceConfigs
	}
	return debounceViews
}

// checkChanged looks at the shards whose configurations changed.
func (n *Placement) checkChanged(ctx context.Context) {
	n.mu.Lock()
	changed := n.changed
	n.changed = make(map[store.ShardID]bool)
	n.mu.Unlock()
	view := n.mesh.View()
	for id := range changed {
		n.reconcile(ctx, view, id)
	}
	n.handBack()
}

// sweep looks at all shards, and reports whether all are in place.
func (n *Placement) sweep(ctx context.Context) (inPlace bool) {
	view := n.mesh.View()
	if view.Len() == 0 {
		return false
	}
	n.noteAbsent(view)
	n.askRoom()
	inPlace = true
	for id := range n.replica.Shards.All() {
		inPlace = n.reconcile(ctx, view, id) && inPlace
	}
	return n.handBack() && inPlace
}

// reconcile looks at one shard, and starts to move it if this peer has a step to take for it. It
// reports whether the shard is in place.
func (n *Placement) reconcile(ctx context.Context, view *chord.View, id store.ShardID) (inPlace bool) {
	// Peers that never had a seat in the shard leave it to those who have one.
	if view.Len() == 0 || !n.replica.Shards.WasMember(id) && !n.mayReopen(view, id) {
		return true
	}
	state := n.replica.Shards.Snapshot(id)
	// An open configuration is in place too: newcomers keep copies, and wait for their votes.
	inPlace = !state.Pending() && (state.Config.Stable() || replica.IsGrowing(state.Config))
	if !state.Config.IsMember(n.mesh.Self) && !n.owesRecords(id, state.Config) {
		inPlace = n.dropUnseated(id, state.Config) && inPlace
	}
	// A new voter copies the shard by itself, whoever leads the move.
	n.repair.CatchUp(id, state.Config)
	if n.situation(view, id, state).Next().Action == store.Rest {
		return inPlace
	}
	// There is a step to take. It may wait for other peers, so a goroutine takes it, one for each shard.
	stuck, due := n.backoffs.due(id, state.Config.Epoch, time.Now())
	if !due || !n.claim(id) {
		return false
	}
	slots := n.acquireSlot(ctx, stuck)
	if slots == nil {
		n.release(id)
		return false
	}
	if !n.mesh.Group.Start(func() {
		defer func() { <-slots }()
		defer n.release(id)
		epoch, advanced := n.move(ctx, id)
		n.backoffs.note(id, epoch, advanced, time.Now())
		if stuck && advanced {
			n.Kick() // a peer that answers again may answer for other shards, too
		}
	}) {
		<-slots
		n.release(id)
	}
	return false
}

// acquireSlot takes one of the places for moves, and returns the channel to which the caller gives it
// back. A shard whose last move got nowhere takes one of the places for retries. It does not wait for
// one: nil means that none is free.
func (n *Placement) acquireSlot(ctx context.Context, stuck bool) chan struct{} {
	if stuck {
		select {
		case n.retries <- struct{}{}:
			return n.retries
		default:
			return nil
		}
	}
	select {
	case n.moves <- struct{}{}:
		return n.moves
	case <-ctx.Done():
		return nil
	}
}

// claim gives a shard to the calling goroutine alone. It reports false if another one has it.
func (n *Placement) claim(id store.ShardID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.moving[id] {
		return false
	}
	n.moving[id] = true
	return true
}

// release ends a claim.
func (n *Placement) release(id store.ShardID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.moving, id)
}
