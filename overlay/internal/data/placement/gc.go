package placement

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// horizonPoll is how often the collector looks for shards whose horizon another peer has raised.
	horizonPoll = 5 * time.Second
	// collectWorkers is how many shards are collected at a time. They share disk syncs, and wait for
	// other peers together.
	collectWorkers = 8
	// maxCandidates bounds the records of one shard that are remembered while its horizon is raised.
	// They need not be searched for again afterwards.
	maxCandidates = 16 << 10
)

// Collect drops dead records until the context ends: tombstones and expired keys that a horizon
// settled. It goes through all shards twice in Config.ReclaimAfter, and every horizonPoll through
// those whose horizon has risen.
func (pl *Placement) Collect(ctx context.Context) {
	every := pl.replica.Policy.ReclaimAfter / 2
	for last := time.Now(); mesh.Sleep(ctx, min(every, horizonPoll)); {
		all := time.Since(last) >= every
		if all {
			last = time.Now()
		}
		pl.collectPass(ctx, all)
	}
}

// collectPass goes through all shards, or only through those whose horizon has risen since the last
// time.
func (pl *Placement) collectPass(ctx context.Context, all bool) {
	due := make(chan store.ShardID)
	var workers sync.WaitGroup
	for range collectWorkers {
		workers.Go(func() {
			for id := range due {
				if err := pl.CollectShard(ctx, id); err != nil && ctx.Err() == nil {
					pl.mesh.Log.Debug("collect garbage", "shard", id, "err", err)
				}
			}
		})
	}
	for id := range pl.replica.Shards.All() {
		// A shard that fails now gets its next try when all shards are due.
		if risen := pl.noteCollected(id, pl.replica.Shards.Config(id).Horizon); all || risen {
			due <- id
		}
	}
	close(due)
	workers.Wait()
}

// noteCollected remembers that a shard's dead records are dropped up to a horizon. It reports whether
// that is a higher one than the last.
func (pl *Placement) noteCollected(id store.ShardID, horizon uint64) (risen bool) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	risen = horizon > pl.collected[id]
	pl.collected[id] = max(horizon, pl.collected[id])
	return risen
}

// CollectShard drops the dead records of one shard up to its horizon. If newer ones are old enough to
// go as well, and this peer leads the shard, it raises the horizon and drops them too.
func (pl *Placement) CollectShard(ctx context.Context, id store.ShardID) error {
	// First drop what the present horizon covers. That needs no other peer.
	counts := pl.replica.Disk.Counts(id)
	if counts.Tombstones+counts.Expiring == 0 {
		pl.gcBlockers.noteExpired(id, 0)
		return nil
	}
	found, c, err := pl.dropSettled(ctx, id)
	if err != nil {
		return err
	}
	pl.gcBlockers.noteExpired(id, found.expired)
	if !found.whole && len(c.Voters) > 1 {
		// A damaged record may be a delete that another voter missed. Repair has to bring it back first.
		err := refusals{{pl.mesh.Self.Peer, replica.ErrDamaged}}
		pl.gcBlockers.noteRaise(id, c.Epoch, err)
		return err
	}
	if found.target == 0 {
		return nil
	}
	// More could go under a higher horizon, which takes all voters. One peer raises it for all: the leader.
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	dead := int(counts.Tombstones) + found.expired
	state, mine := pl.claimToRaise(ctx, id, dead > int(counts.Live)-found.expired)
	if !mine {
		return nil
	}
	defer pl.release(id)
	raise, err := store.NewRaise(pl.mesh.Self, state.Config, found.target)
	if err != nil {
		return err
	}
	err = pl.RaiseHorizon(ctx, id, raise)
	pl.gcBlockers.noteRaise(id, state.Config.Epoch, err)
	if err != nil {
		return fmt.Errorf("raise horizon: %w", err)
	}
	if err = pl.dropCandidates(ctx, id, &found); err == nil {
		pl.gcBlockers.noteExpired(id, found.expired)
	}
	return err
}

// remaining is what the collector left of a shard's deleted and expired keys.
type remaining struct {
	candidates []store.Entry // records that a higher horizon could settle, since they are old enough
	more       bool          // there are more than maxCandidates, and candidates has some of them only
	expired    int           // how many of them are expired keys, not tombstones
	target     uint64        // the horizon that would settle them: the clock of the newest; 0 if there are none
	whole      bool          // all records of the shard could be read, and none is in doubt
}

// dropSettled drops a shard's dead records up to its horizon. It returns the configuration that has
// that horizon.
func (pl *Placement) dropSettled(ctx context.Context, id store.ShardID) (remaining, store.Config, error) {
	c, err := pl.syncedConfig(ctx, id)
	if err != nil {
		return remaining{}, c, err
	}
	pl.noteCollected(id, c.Horizon)
	left, err := pl.dropUntil(ctx, id, c.Horizon)
	return left, c, err
}

// syncedConfig returns the shard's configuration once every write is on disk that was accepted before
// the horizon was raised.
func (pl *Placement) syncedConfig(ctx context.Context, id store.ShardID) (store.Config, error) {
	status, c, err := pl.replica.Shards.AdmitSync(ctx, id, pl.mesh.Self.Incarnation, pl.replica.Shards.Config(id).Epoch)
	if err == nil && status != store.StatusOK {
		err = fmt.Errorf("this peer answers %s", status)
	}
	return c, err
}

// dropCandidates drops the remembered records that the horizon covers by now. If there were too many
// to remember, it goes through the shard again.
func (pl *Placement) dropCandidates(ctx context.Context, id store.ShardID, left *remaining) error {
	if left.more {
		var err error
		*left, _, err = pl.dropSettled(ctx, id)
		return err
	}
	c, err := pl.syncedConfig(ctx, id)
	if err != nil {
		return err
	}
	pl.noteCollected(id, c.Horizon)
	dead := slices.DeleteFunc(left.candidates, func(e store.Entry) bool { return e.Version.Clock > c.Horizon })
	if err := pl.remove(ctx, id, dead); err != nil {
		return err
	}
	for _, e := range dead {
		if !e.Deleted {
			left.expired--
		}
	}
	return nil
}

// dropUntil drops a shard's dead records up to a horizon, and returns what a higher one could settle.
func (pl *Placement) dropUntil(ctx context.Context, id store.ShardID, horizon uint64) (remaining, error) {
	now := time.Now()
	oldEnough := store.ClockAt(now.Add(-pl.replica.Policy.ReclaimAfter))
	left := remaining{whole: !pl.repair.IsDamaged(id)}
	for page, err := range pl.replica.Disk.Pages(id, disk.Query{}) {
		if err != nil {
			return remaining{}, err
		}
		if len(page.Corrupt) > 0 {
			left.whole = false
			pl.repair.Damage(id, page.Corrupt...)
		}
		var dead []store.Entry
		for _, e := range page.Entries {
			switch {
			case e.Dead(horizon, now):
				dead = append(dead, e)
			case e.Dead(oldEnough, now):
				left.target = max(left.target, e.Version.Clock)
				if !e.Deleted {
					left.expired++
				}
				if left.more = len(left.candidates) == maxCandidates; !left.more {
					left.candidates = append(left.candidates, e)
				}
			}
		}
		if err := pl.remove(ctx, id, dead); err != nil {
			return remaining{}, err
		}
	}
	return left, nil
}

// remove drops dead records, many with one sync. No order is needed among them: a record that comes
// back after a power failure is as dead as before.
func (pl *Placement) remove(ctx context.Context, id store.ShardID, dead []store.Entry) error {
	for len(dead) > 0 {
		some := dead
		// While clients wait for this disk, it gets small portions, with pauses.
		if pl.replica.Server.Throttle.Busy() {
			some = dead[:min(len(dead), replica.StepRecords)]
		}
		err := pl.replica.Server.Throttle.Step(ctx, func() error {
			removed, err := pl.replica.Disk.RemoveMany(ctx, id, some)
			pl.replica.Repairs.Reclaimed.Add(uint64(removed))
			return err
		})
		if err != nil {
			return err
		}
		dead = dead[len(some):]
	}
	return nil
}
