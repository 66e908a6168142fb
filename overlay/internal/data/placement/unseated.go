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
// it is Config.ReplaceAfter. It reports whether there is nothing to drop soon.
func (n *Placement) dropUnseated(id store.ShardID, c store.Config) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	counts := n.replica.Disk.Counts(id)
	if counts.Live+counts.Tombstones == 0 || !c.Stable() || c.Epoch == 0 {
		delete(n.unseatedSince, id)
		return true
	}
	since, ok := n.unseatedSince[id]
	if !ok {
		n.unseatedSince[id] = time.Now()
	}
	switch age := time.Since(since); {
	case !ok, age < n.replica.Policy.ReplaceAfter:
		return false
	case age < replica.KeepTrials*n.replica.Policy.SeatAfter && !n.diskScarce():
		return true
	}
	delete(n.unseatedSince, id)
	n.mesh.Group.Start(func() { n.dropRecords(id) })
	return false
}

// diskScarce reports whether half of this peer's quota is used, or its disk is filling up.
func (n *Placement) diskScarce() bool {
	held := n.replica.Disk.Totals().Bytes
	if n.replica.Policy.Quota > 0 && held > n.replica.Policy.Quota/2 {
		return true
	}
	free, known := n.replica.Disk.Free()
	return known && free < max(held, minFreeDisk)
}

// dropRecords drops a shard's records, unless this peer has a seat in it again. The shard's
// configuration cannot change meanwhile. Otherwise the peer could get a seat half-way, and drop what
// it was just handed.
func (n *Placement) dropRecords(id store.ShardID) {
	err := n.replica.Shards.Freeze(n.mesh.Ctx, id, func(st store.State) {
		if st.Config.IsMember(n.mesh.Self) {
			return
		}
		if err := n.replica.Disk.DropShard(n.mesh.Ctx, id); err != nil {
			n.mesh.Log.Warn("drop shard", "shard", id, "err", err)
		}
		n.replica.RecordsDropped(id)
	})
	if err != nil {
		n.mesh.Log.Debug("drop shard", "shard", id, "err", err)
	}
}
