package blob

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// tiePatience is how long an upload waits for further members if those that have answered are enough for a write, and
// disagree about a chunk. Then it stores the chunk again.
const tiePatience = 200 * time.Millisecond

// chunkHeld returns the version of a chunk that an upload may rely on: as many voters hold it as a write of the level takes,
// and it is not older than ChunkTimes.Reuse. Otherwise it returns the zero version.
//
// It returns as soon as the answers so far decide that. So a member that is silent holds up no upload, and counts as one that
// has no chunk.
func (bl *Blobs) chunkHeld(ctx context.Context, key string, h chunk.Hash, level store.Level) store.Version {
	ctx, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	p, err := bl.locateChunk(ctx, "put", key, ChunkName(key, h))
	if err != nil {
		return store.Version{}
	}
	type answer struct {
		member  int
		version store.Version
	}
	members, listed := p.Config.Members(), bl.inventories.next(key, time.Now())
	answers := make(chan answer, len(members))
	for i, member := range members {
		if !bl.mesh.Group.Start(func() { answers <- answer{i, bl.versionAt(ctx, member, p, key, h, listed)} }) {
			return store.Version{}
		}
	}
	tally, versions := store.NewTally(p.Config, level), make([]store.Version, len(members))
	var answered store.Set
	var tie <-chan time.Time
	for {
		select {
		case a := <-answers:
			versions[a.member], answered = a.version, answered|1<<a.member
		case <-tie:
			return store.Version{}
		case <-ctx.Done():
			return store.Version{}
		}
		newest, holders := newestOf(versions)
		switch {
		case tally.Reached(holders) && time.Since(newest.Time()) <= bl.ChunkTimes.Reuse:
			return newest
		case tally.Reached(holders) || tally.Impossible(answered&^holders):
			return store.Version{}
		case tie == nil && tally.Reached(answered):
			tie = time.After(tiePatience)
		}
	}
}

// newestOf returns the newest of the members' versions of a chunk, and who holds it. Only these count, since the collector
// judges each version by itself. The zero version has no holders.
func newestOf(versions []store.Version) (newest store.Version, holders store.Set) {
	newest = slices.MaxFunc(versions, store.Version.Compare)
	for i, v := range versions {
		if v == newest && !v.IsZero() {
			holders |= 1 << i
		}
	}
	return newest, holders
}

// versionAt returns the version of a chunk that a member of its shard holds, or the zero version. It takes that from the
// member's list in the inventory, if there is one that covers the shard. Otherwise it asks for this chunk alone.
func (bl *Blobs) versionAt(ctx context.Context, member store.Voter, p *kv.Location, key string, h chunk.Hash, in *inventory) store.Version {
	if in != nil {
		l := bl.listOf(in, member, p.Shard.Bank(bl.mesh.Ring.Shards))
		select {
		case <-l.done:
		case <-ctx.Done():
			return store.Version{}
		}
		// Under another epoch the member may not be one of those that count.
		if l.epochs[p.Shard] == p.Config.Epoch {
			return l.versions[h]
		}
	}
	full := store.JoinKey(replica.ChunkNamespace, ChunkName(key, h))
	by := replica.CallOptions{Config: p.Config, Until: time.Now().Add(mesh.OpTimeout)}
	r, err := bl.replica.AskScan(ctx, member, p.Shard, by, store.ScanRequest{Prefix: full, Limit: 1})
	if err != nil || r.Status != store.StatusOK || len(r.Entries) != 1 || r.Entries[0].Key != full || r.Entries[0].Deleted {
		return store.Version{}
	}
	return r.Entries[0].Version
}
