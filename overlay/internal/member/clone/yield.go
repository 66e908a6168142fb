package clone

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// yieldTimeout bounds the hand-over of a peer that stops for its clone.
	yieldTimeout = 30 * time.Second
	// clockSkew is how far the clock of a writer may have been behind this peer's. Records that are so much
	// older than this process may have been written after its start.
	clockSkew = time.Minute
)

// errYielding refuses writes while this peer stops.
var errYielding = &rpc.Error{Code: rpc.CodeBusy, Message: "the peer stops, since another process has its identity"}

// Accepts says why this peer must not store a record, or returns nil.
func (g *Guard) Accepts(v store.View) error {
	if g.yielding.Load() {
		return errYielding
	}
	return g.replica.Verifier.Check(v)
}

// Yield stops this peer for its clone.
//
// The other peers count this one and its clone as one replica, but each write reached only one of the
// two. So this peer first writes what it may have taken to the other replicas.
func (g *Guard) Yield(ctx context.Context, clone *p2p.Clone) {
	why := g.Refusal(clone)
	g.mesh.Log.Error("this peer stops: "+why.Message, "fix", why.Fix)
	// From now on no write comes in that the hand-over could miss.
	g.yielding.Store(true)
	bounded, cancel := context.WithTimeout(ctx, yieldTimeout)
	defer cancel()
	left := 0
	for id := range g.replica.Shards.All() {
		if c := g.replica.Shards.Config(id); c.IsMember(g.mesh.Self) {
			left += g.handOverShard(bounded, id, c)
		}
	}
	if left > 0 {
		g.mesh.Log.Error("no other peer accepted some of the latest writes: they are only in this home", "keys", left)
	}
	g.cause.Store(why)
	g.mesh.Halt()
}

// handOverShard writes the records of a shard that this peer may have taken since its start to the
// shard's other replicas. It returns how many records no other peer has taken.
func (g *Guard) handOverShard(ctx context.Context, id store.ShardID, c store.Config) (left int) {
	// Writes that were accepted before this peer began to refuse them have to be on disk first.
	if err := g.replica.Shards.DrainAll(ctx, id); err != nil {
		return 0
	}
	since := g.mesh.Started.Add(-clockSkew)
	for page, err := range g.replica.Disk.Pages(id, disk.Query{}) {
		if err != nil {
			g.mesh.Log.Warn("read shard", "shard", id, "err", err)
			return left
		}
		for _, e := range page.Entries {
			ns, key := store.SplitKey(e.Key)
			// The version of a register is its ballot, which does not tell when it was written.
			if ns != store.RegisterNamespace && e.Version.Time().Before(since) {
				continue
			}
			var record []byte
			_, err := g.replica.Disk.View(id, ns, key, func(v store.View) error {
				record = slices.Clone(v.Raw())
				return nil
			})
			if err == nil && record != nil && !g.handOverRecord(ctx, id, c, record) {
				left++
			}
		}
	}
	return left
}

// handOverRecord writes a record to the other members of its shard. If they are no majority, another
// peer keeps it as a hint, for them and for the clone. It reports whether any peer has taken it.
func (g *Guard) handOverRecord(ctx context.Context, id store.ShardID, c store.Config, record []byte) bool {
	stored := 0
	for _, v := range c.Members() {
		if v.Peer == g.mesh.Self.Peer {
			continue
		}
		if r, err := g.others.AskWrite(ctx, v, id, replica.CallOptions{Config: c, Push: true}, record, true); err == nil && r.Status == store.StatusOK {
			stored++
		}
	}
	// With a majority of the voters, the record is as safe as any write.
	if stored >= store.Majority(len(c.Voters)) {
		return true
	}
	for _, p := range g.mesh.View().Peers() {
		if p.ID == g.mesh.Self.Peer {
			continue
		}
		if _, err := g.kv.SendHint(ctx, p.ID, id, record); err == nil {
			return true
		}
	}
	return stored > 0
}
