package placement

import (
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// minFreeDisk is how many bytes should be free on the disk. With fewer, records that this peer need
// not keep go early.
const minFreeDisk = 4 << 30

// dropUnseated drops the records of a shard in which this peer has had no seat for a while. Normally
// that is a day: the peer may get its seat back, and then has little to fetch. Where space is scarce
// it is Config.ReplaceAfter, and a peer that is short of room does not wait. It reports whether there
// is nothing to drop soon.
func (pl *Placement) dropUnseated(id store.ShardID, c store.Config) bool {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	counts := pl.replica.Disk.Counts(id)
	if counts.Live+counts.Tombstones == 0 || !c.Stable() || c.Epoch == 0 {
		delete(pl.unseatedSince, id)
		return true
	}
	since, ok := pl.unseatedSince[id]
	if !ok {
		pl.unseatedSince[id] = time.Now()
	}
	switch age := time.Since(since); {
	case pl.replica.Shards.SavedConfig(id).IsMember(pl.mesh.Self):
		return false // after a restart it would answer as a voter, without the records
	case pl.replica.Short.Load():
	case !ok, age < pl.replica.Policy.ReplaceAfter:
		return false
	case age < replica.KeepTrials*pl.replica.Policy.SeatAfter && !pl.diskScarce():
		return true
	}
	delete(pl.unseatedSince, id)
	pl.mesh.Group.Start(func() { pl.dropRecords(id) })
	return false
}

// diskScarce reports whether half of this peer's quota is used, or its disk is filling up.
func (pl *Placement) diskScarce() bool {
	held := pl.replica.Disk.Totals().Bytes
	if pl.replica.Policy.Quota > 0 && held > pl.replica.Policy.Quota/2 {
		return true
	}
	free, known := pl.replica.Disk.Free()
	return known && free < max(held, minFreeDisk)
}

// dropRecords drops a shard's records, unless this peer has a seat in it again. The shard's
// configuration cannot change meanwhile. Otherwise the peer could get a seat half-way, and drop what
// it was just handed.
func (pl *Placement) dropRecords(id store.ShardID) {
	err := pl.replica.Shards.Freeze(pl.mesh.Ctx, id, func(st store.State) {
		if st.Config.IsMember(pl.mesh.Self) {
			return
		}
		if err := pl.replica.Disk.DropShard(pl.mesh.Ctx, id); err != nil {
			pl.mesh.Log.Warn("drop shard", "shard", id, "err", err)
		}
		pl.replica.RecordsDropped(id)
	})
	if err != nil {
		pl.mesh.Log.Debug("drop shard", "shard", id, "err", err)
	}
}
