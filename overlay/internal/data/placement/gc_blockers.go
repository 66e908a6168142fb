package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// gcBlockers remembers, for the status, why the dead records of each shard are not collected yet. Its
// methods may be called from any goroutine.
type gcBlockers struct {
	mu      sync.Mutex
	expired map[store.ShardID]int          // records of expired keys that no horizon settled
	refused map[store.ShardID]refusedRaise // the last raise, if voters refused it
}

// refusedRaise is a raise of a shard's horizon that voters refused.
type refusedRaise struct {
	epoch uint64 // of the configuration that was to be raised
	by    refusals
}

// refusal is why a voter does not take part in a raise.
type refusal struct {
	peer chord.PeerID
	err  error
}

// refusals is the error of a raise that voters refused.
type refusals []refusal

// Error lists the voters with their reasons.
func (r refusals) Error() string {
	parts := make([]string, len(r))
	for i, one := range r {
		parts[i] = fmt.Sprintf("%s: %v", one.peer, one.err)
	}
	return strings.Join(parts, "; ")
}

// newGCBlockers returns an empty record.
func newGCBlockers() *gcBlockers {
	return &gcBlockers{expired: make(map[store.ShardID]int), refused: make(map[store.ShardID]refusedRaise)}
}

// noteExpired takes in how many records of expired keys a shard has that no horizon settled.
func (b *gcBlockers) noteExpired(id store.ShardID, expired int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.expired[id] = expired; expired == 0 {
		delete(b.expired, id)
	}
}

// noteRaise takes in how the raise of a shard's horizon ended.
func (b *gcBlockers) noteRaise(id store.ShardID, epoch uint64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if by := refusals(nil); errors.As(err, &by) {
		b.refused[id] = refusedRaise{epoch, by}
	} else {
		delete(b.refused, id)
	}
}

// get returns what is known of a shard. Refusals count only for the epoch in which they were made.
func (b *gcBlockers) get(id store.ShardID, epoch uint64) (expired int, by refusals) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if last := b.refused[id]; last.epoch == epoch {
		by = last.by
	}
	return b.expired[id], by
}

// GCBlockers counts the records of deleted and expired keys on this peer that no horizon settled, and
// says for whom they wait. That is each voter that is not live and, in the shards that this peer
// leads, each that refused the last raise.
func (pl *Placement) GCBlockers() (waiting int, blockers []client.Blocker) {
	by, view := make(map[chord.PeerID]*client.Blocker), pl.mesh.View()
	for id := range pl.replica.Shards.All() {
		state := pl.replica.Shards.Snapshot(id)
		expired, refused := pl.gcBlockers.get(id, state.Config.Epoch)
		keys := int(pl.replica.Disk.Counts(id).Tombstones) + expired
		if keys == 0 {
			continue
		}
		waiting += keys
		blocker := func(p chord.PeerID) *client.Blocker {
			if by[p] == nil {
				by[p] = &client.Blocker{Peer: pl.mesh.FormatID(p)}
			}
			by[p].Keys += keys
			return by[p]
		}
		situation := pl.situation(view, id, state)
		for _, v := range situation.Blockers() {
			blocker(v.Peer)
		}
		if !situation.MayRaise() {
			continue
		}
		for _, r := range refused {
			blocker(r.peer).Why = r.err.Error()
		}
	}
	for _, b := range by {
		blockers = append(blockers, *b)
	}
	slices.SortFunc(blockers, func(a, b client.Blocker) int { return cmp.Compare(a.Peer, b.Peer) })
	return waiting, blockers
}
