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

// A backup holds what it has yet to read: some past revisions, and the plain keys to which ordered keys refer. The hold is in
// the memory of all members of all logs. So it needs no room on a disk, it outlasts a change of leader, and it lapses by itself.

const (
	// HoldTime is how long a hold lasts after it was renewed.
	HoldTime = time.Minute
	// maxHolds bounds the backups of which a peer keeps holds.
	maxHolds = 64
	// holdTimeout is how long a member may take to confirm a hold.
	holdTimeout = 3 * time.Second
)

// holds are those of the backups that are running, by their numbers.
type holds struct {
	mu   sync.Mutex
	list map[uint64]hold
}

type hold struct {
	until     time.Time
	revisions map[string]int64 // that are spared from compaction, by namespace
}

// Hold begins or renews the hold of a backup at the members of some shards. revisions replaces what it has spared before. A
// member that does not answer, or is of an older release, holds nothing: the backup finds out by checking what it has read.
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

// BackedUp reports whether a backup may still need plain keys to which the namespace referred earlier. Whoever deletes such keys
// first takes the reference away, and then asks. If the answer is false, no backup can have seen the reference.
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

// serveBackup answers the requests about backups that any peer answers.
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

// lapse forgets the holds that were not renewed in time. The caller has the lock.
func (h *holds) lapse(now time.Time) {
	maps.DeleteFunc(h.list, func(_ uint64, one hold) bool { return now.After(one.until) })
}

// any reports whether there is a hold.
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

// oldest returns the oldest revision of a namespace that is held, or the highest number if none is.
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
