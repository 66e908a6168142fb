package ordered

import (
	"fmt"
	"time"

	"github.com/chorus-net/chorus/store"
)

// refusalCounts is how long a peer reports a snapshot that did not fit. It outlasts the move, since the operator asks afterwards.
const refusalCounts = 5 * time.Minute

// MisfitError is a snapshot for which this peer has no room.
type MisfitError struct {
	Quota      bool  // the quota is too small; otherwise the disk is
	Need, Left int64 // bytes, as the quota or the disk counts them
}

func (m *MisfitError) Error() string {
	limit := "disk"
	if m.Quota {
		limit = "quota"
	}
	return fmt.Sprintf("a copy of ordered namespaces needs %.1f MiB, and the %s has %.1f MiB left", float64(m.Need)/(1<<20), limit, float64(m.Left)/(1<<20))
}

// refusal is a snapshot that this peer could not copy before it became a member.
type refusal struct {
	shard      store.ShardID
	size, kept int64
	at         time.Time
}

// misfit returns nil if there is room for a snapshot of size bytes, of which kept count against the quota.
func (r room) misfit(size, kept int64) *MisfitError {
	switch {
	case size > r.Disk && (size > smallState || !r.writes):
		return &MisfitError{Need: size, Left: r.Disk}
	case kept > r.Quota:
		return &MisfitError{Quota: true, Need: kept, Left: r.Quota}
	}
	return nil
}

// checkRoomForCopy returns an error if a snapshot does not fit. A member may exceed its quota, since it must keep up with the
// log.
func (g *group) checkRoomForCopy(size, kept int64) error {
	lg, member := g.logs, g.isMember()
	if member {
		kept = 0
	}
	m := lg.measureRoom().misfit(size, kept)
	if m == nil {
		if last := lg.refused.Load(); last != nil && last.shard == g.id {
			lg.refused.CompareAndSwap(last, nil)
		}
		return nil
	}
	if !member {
		if last := lg.refused.Swap(&refusal{g.id, size, kept, time.Now()}); last == nil || time.Since(last.at) > refusalCounts {
			lg.mesh.Log.Warn("a shard cannot move to this peer", "shard", g.id, "reason", m, "fix", "peer doctor")
		}
	}
	return m
}

// Misfit returns the snapshot that has lately kept a shard from moving to this peer, if it still does not fit. Otherwise it returns nil.
func (lg *Logs) Misfit() *MisfitError {
	r := lg.refused.Load()
	if r == nil || time.Since(r.at) > refusalCounts || lg.replica.Shards.Config(r.shard).IsMember(lg.mesh.Self) {
		return nil
	}
	return lg.measureRoom().misfit(r.size, r.kept)
}
