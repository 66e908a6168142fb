package ordered

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A write needs a majority of voters with free space. The leader checks that before it proposes the write. Every replica
// applies what is committed, even beyond its quota, so replicas never diverge.

// shortage names the voters that lack room for a write.
type shortage struct {
	away        []store.Voter // voters that are missing from the ring
	disk, quota []store.Voter
	refuses     bool // the others are no majority
}

// shortage returns the voters that lack toDisk bytes on disk, or toQuota bytes of quota. It uses cached reports, and refreshes
// old ones in the background.
func (lg *Logs) shortage(voters []store.Voter, toDisk, toQuota int64) (s shortage) {
	able := 0
	for _, v := range voters {
		switch r, _ := lg.roomOf(v, roomEvery); {
		case v != lg.mesh.Self && !lg.mesh.Present(v):
			s.away = append(s.away, v)
		case !r.writes || toDisk > max(r.Disk, 0):
			s.disk = append(s.disk, v)
		case toQuota > max(r.Quota, 0):
			s.quota = append(s.quota, v)
		default:
			able++
		}
	}
	s.refuses = s.any() && able < store.Majority(len(voters))
	return s
}

func (s shortage) any() bool { return len(s.disk)+len(s.quota) > 0 }

// Full reports whether the leader of a shard would refuse a put of the largest size for lack of room. The last bytes of a quota
// are seldom filled, so smaller puts may still fit. Full asks the voters, so all peers come to the same answer.
func (lg *Logs) Full(ctx context.Context, id store.ShardID) bool {
	const largest = mvcc.MaxValue + mvcc.MaxKey + mvcc.KeyOverhead
	voters := lg.replica.Shards.Config(id).Voters
	lg.refreshRooms(ctx, voters, roomFresh)
	return lg.shortage(voters, largest, largest).refuses
}

// admit decides whether the leader may propose a command. It returns mvcc.ErrNoSpace if too few voters have room, and
// raftlog.ErrBusy if this member is transferring the lead to one with more free space.
func (g *group) admit(ctx context.Context, c *mvcc.Command) error {
	lg, adds := g.logs, growth(c, nil)
	own := lg.ownRoom()
	if adds == 0 && own.Disk > 0 {
		return nil
	}
	voters := lg.replica.Shards.Config(g.id).Voters
	s := lg.shortage(voters, adds, adds)
	if s.any() || own.Disk <= 0 {
		lg.refreshRooms(ctx, voters, 2*roomEvery)
		if own.Disk <= 0 && g.yields(ctx) {
			return raftlog.ErrBusy
		}
		s = lg.shortage(voters, adds, adds)
	}
	if s.refuses {
		lg.refreshRooms(ctx, voters, roomFresh)
		s = lg.shortage(voters, adds, g.netGrowth(c))
	}
	if !own.writes || s.refuses && !g.isRepeated(ctx, c.ID) {
		lg.replica.Shortage.Note(disk.ErrFull) // for the health of the ring
		return mvcc.ErrNoSpace
	}
	lg.rooms.spend(voters, adds)
	return nil
}

// netGrowth is growth minus the values that the command replaces.
func (g *group) netGrowth(c *mvcc.Command) int64 {
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil {
		return growth(c, nil)
	}
	return growth(c, func(key []byte) int64 {
		page, err := g.machine.Range(c.Namespace, mvcc.Range{Key: key})
		if err != nil || len(page.KVs) == 0 {
			return 0
		}
		return keySize(key, page.KVs[0].Value)
	})
}

// isRepeated reports whether a command was applied before. Its first attempt may have used the last space, and the retry must
// get that result, not a refusal. The attempt may still be unapplied, so isRepeated waits up to roomWait for the entries in the
// log.
func (g *group) isRepeated(ctx context.Context, id mvcc.RequestID) bool {
	ctx, cancel := context.WithTimeout(ctx, roomWait)
	defer cancel()
	end := make(chan uint64, 1)
	g.do(func() {
		last := uint64(0)
		if g.log != nil {
			_, last = g.log.Span()
		}
		end <- last + uint64(len(g.proposed))
	})
	var last uint64
	select {
	case last = <-end:
	case <-ctx.Done():
	}
	for {
		g.state.RLock()
		known := g.machine != nil && g.machine.HasAnswered(id)
		done := g.machine == nil || g.machine.Applied() >= last
		g.state.RUnlock()
		if known || done || !mesh.Sleep(ctx, time.Millisecond) {
			return known
		}
	}
}

// yields runs yield in the loop, and reports whether this member has lost the lead or is transferring it.
func (g *group) yields(ctx context.Context) bool {
	handing := make(chan bool, 1)
	g.do(func() {
		if g.log != nil && g.log.Leads() {
			if err := g.yield(); err != nil {
				g.fail(err)
			}
		}
		handing <- g.log == nil || !g.log.Leads() || !g.transferring.IsZero()
	})
	select {
	case ok := <-handing:
		return ok
	case <-ctx.Done():
		return true
	}
}

// yield transfers the lead if this member's disk is full and another voter's ranks higher. A leader applies only what its own
// disk has, so the namespace would stop when this disk takes nothing more.
func (g *group) yield() error {
	if !g.transferring.IsZero() || g.logs.ownRoom().Disk > 0 {
		return nil
	}
	c := g.log.Config()
	for _, v := range g.log.Holds(g.applied()) {
		if c.IsVoter(v) && (c.Stable() || slices.Contains(c.Next, v)) && g.isReachable(v) && g.logs.compareDisk(v) > 0 {
			g.transferring = time.Now() // handOver aborts the transfer if it takes too long
			return g.log.Transfer(v)
		}
	}
	return nil
}

// compareDisk compares the diskRank of a voter with this peer's. The result is positive if the voter's is higher, and negative
// if it is lower or there is no recent report.
func (lg *Logs) compareDisk(v store.Voter) int {
	lg.roomOf(v, roomEvery) // refreshes the report before it is too old
	r, asking := lg.roomOf(v, 2*roomEvery)
	if asking != nil {
		return -1
	}
	return r.diskRank() - lg.ownRoom().diskRank()
}

// diskFix is the advice after an error that names peers with full disks.
const diskFix = "free some space on the disks of these peers (peer peers shows how much is free)"

// names joins the display names of voters.
func (lg *Logs) names(voters []store.Voter) string {
	all := make([]string, len(voters))
	for i, v := range voters {
		all[i] = lg.mesh.DisplayName(v.Peer)
	}
	return mesh.JoinNames(all)
}

// noRoom returns the user's error for a command that the leader refused for lack of space. It names the full peers, which the
// leader's reply does not.
func (lg *Logs) noRoom(ctx context.Context, id store.ShardID, c *mvcc.Command) error {
	return lg.noRoomFor(ctx, id, c.Namespace, growth(c, nil))
}

// noRoomFor is noRoom for a write that adds so many bytes.
func (lg *Logs) noRoomFor(ctx context.Context, id store.ShardID, ns string, adds int64) error {
	voters := lg.replica.Shards.Config(id).Voters
	lg.refreshRooms(ctx, voters, roomFresh)
	s := lg.shortage(voters, adds, adds)
	e := &client.Error{Code: client.CodeDiskFull, Fix: diskFix, Err: mvcc.ErrNoSpace}
	e.Message = fmt.Sprintf("write to namespace %q: %d of %d replicas need room", ns, store.Majority(len(voters)), len(voters))
	if len(s.disk) > 0 {
		e.Message += "; the disk is full at " + lg.names(s.disk)
	}
	if len(s.quota) > 0 {
		e.Message += "; the quota is used up at " + lg.names(s.quota)
	}
	if len(s.disk) == 0 && (len(s.quota) > 0 || lg.replica.Policy.Quota > 0 && lg.ownRoom().Disk > 0) {
		e.Code, e.Fix = client.CodeQuotaExceeded, "delete keys or tables, or give these peers a larger --quota"
	}
	if len(s.away) > 0 {
		e.Message += "; out of reach " + lg.names(s.away)
		if len(voters)-len(s.disk)-len(s.quota) >= store.Majority(len(voters)) && s.any() {
			e.Fix = "start " + lg.names(s.away) + ", or make room: " + e.Fix
		}
	}
	return e
}

// chargeCopy charges the quota for a snapshot that this peer copies before it is a member. The state machine's own size
// replaces the figure later.
func (g *group) chargeCopy(bytes int64) {
	if !g.isMember() {
		g.storage.disk.Charge(g.id, bytes)
	}
}

func (g *group) isMember() bool { return g.logs.replica.Shards.Config(g.id).IsMember(g.logs.mesh.Self) }

// chargeIdle charges the quota for a log that has no group yet. s must have read the head.
func (lg *Logs) chargeIdle(s *storage) error {
	size, err := mvcc.PeekSize(machineStorage{s.disk, s.shard, s.gen})
	lg.mu.Lock()
	defer lg.mu.Unlock()
	if lg.groups[s.shard] == nil && size > 0 {
		s.disk.Charge(s.shard, size)
	}
	return err
}
