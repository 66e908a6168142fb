package ordered

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// A hold protects what a backup has yet to read: past revisions, and the plain keys to which ordered keys refer. All members of
// all logs keep it in memory. So it needs no disk space, survives a change of leader, and expires by itself.

const (
	// HoldTime is how long a hold lasts after it was renewed.
	HoldTime = time.Minute
	// maxHolds bounds the holds that a peer keeps.
	maxHolds = 64
	// holdTimeout is how long a member may take to confirm a hold.
	holdTimeout = 3 * time.Second
)

// holds has the holds of running backups, by the backup's number.
type holds struct {
	mu   sync.Mutex
	list map[uint64]hold
}

type hold struct {
	until     time.Time
	revisions map[string]int64 // protected from compaction, by namespace
}

// Hold creates or renews a backup's hold at the members of shards. revisions replaces those of the previous call. A member that
// does not answer, or runs an older release, holds nothing. The backup detects that by checking what it has read.
func (lg *Logs) Hold(ctx context.Context, backup uint64, shards []store.ShardID, revisions map[string]int64) {
	body := appendNumbers(nil, int64(backup), 1)
	for _, ns := range slices.Sorted(maps.Keys(revisions)) {
		body = appendNumbers(appendName(body, ns), revisions[ns])
	}
	lg.tellMembers(ctx, shards, body)
}

// Release ends the hold of a backup.
func (lg *Logs) Release(ctx context.Context, backup uint64, shards []store.ShardID) {
	lg.tellMembers(ctx, shards, appendNumbers(nil, int64(backup), 0))
}

// tellMembers sends a request of wire.LogHold once to each peer that is a member of one of the shards.
func (lg *Logs) tellMembers(ctx context.Context, shards []store.ShardID, body []byte) {
	told := make(map[chord.PeerID]bool)
	var all sync.WaitGroup
	for _, id := range shards {
		c, err := lg.kv.ConfigOf(ctx, id)
		if err != nil {
			continue
		}
		for _, v := range c.Members() {
			if !told[v.Peer] && lg.mesh.Present(v) {
				told[v.Peer] = true
				all.Go(func() { _, _ = lg.askOne(ctx, holdTimeout, v, id, c, &wire.LogRequest{Op: wire.LogHold, Body: body}) })
			}
		}
	}
	all.Wait()
}

// BackedUp reports whether a backup may still need plain keys to which the namespace once referred. To delete such keys, first
// remove the reference, then call BackedUp. If it returns false, no running backup has seen the reference.
func (lg *Logs) BackedUp(ctx context.Context, ns string) (bool, error) {
	if lg.holds.any(time.Now()) {
		return true, nil
	}
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return false, err
	}
	out, _, err := lg.ask(ctx, "look for backups of", ns, id, wire.LogHeld, appendName(nil, ns)) // an older leader refuses
	return len(out) > 0, err
}

// serveBackup answers the requests about backups that need no leader.
func (lg *Logs) serveBackup(req *wire.LogRequest) wire.LogReply {
	if req.Op == wire.LogRestores {
		return wire.LogReply{}
	}
	return lg.holds.serve(req.Body, time.Now())
}

// serve answers wire.LogHold.
func (h *holds) serve(body []byte, now time.Time) wire.LogReply {
	var backup, lasts int64
	body, err := cutNumbers(body, &backup, &lasts)
	one := hold{until: now.Add(HoldTime), revisions: make(map[string]int64)}
	for err == nil && len(body) > 0 {
		var ns string
		var revision int64
		if ns, body, err = cutName(body); err == nil {
			body, err = cutNumbers(body, &revision)
			one.revisions[ns] = revision
		}
	}
	if err != nil {
		return refused(mvcc.ErrBadCommand)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lapse(now)
	if delete(h.list, uint64(backup)); lasts != 0 && len(h.list) < maxHolds {
		if h.list == nil {
			h.list = make(map[uint64]hold)
		}
		h.list[uint64(backup)] = one
	}
	return wire.LogReply{}
}

// lapse drops expired holds. The caller holds the lock.
func (h *holds) lapse(now time.Time) {
	maps.DeleteFunc(h.list, func(_ uint64, one hold) bool { return now.After(one.until) })
}

func (h *holds) any(now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lapse(now)
	return len(h.list) > 0
}

// tell answers wire.LogHeld: with one byte if there is a hold, and with none otherwise.
func (h *holds) tell(now time.Time) wire.LogReply {
	if h.any(now) {
		return wire.LogReply{Body: []byte{1}}
	}
	return wire.LogReply{}
}

// oldest returns the oldest held revision of a namespace, or math.MaxInt64.
func (h *holds) oldest(ns string, now time.Time) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lapse(now)
	oldest := int64(math.MaxInt64)
	for _, one := range h.list {
		if revision, has := one.revisions[ns]; has {
			oldest = min(oldest, revision)
		}
	}
	return oldest
}
