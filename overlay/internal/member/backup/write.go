package backup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// sent says what became of a record that was sent to the voters of its shard.
type sent struct {
	config store.Config
	acks   store.Set // the voters that have stored it
	newer  bool      // a voter holds a newer version
}

// WriteAll writes all records with the versions that they have. Each peer gets them in a few calls. Records
// that did not reach a quorum that way are restored one by one.
func (r *Restoring) WriteAll(ctx context.Context) error {
	state := make([]sent, len(r.Records)) // by the index of the record
	// First sort the records by the peers that are to get them. A line has those of one peer, in parcels that
	// fit into a call.
	type line struct {
		parcels [][]wire.Write
		at      [][]int // for each write of each parcel: the index of the record, and of the voter
		bytes   int
	}
	lines := make(map[chord.PeerID]*line)
	shardOf := r.N.kv.ShardLookup(ctx)
	for i, v := range r.Records {
		ns := string(v.Namespace())
		id := shardOf(replica.PlacementNamespace(ns, string(v.Key())), v.Position())
		c, err := r.N.kv.ConfigOf(ctx, id)
		if err != nil {
			return err
		}
		state[i].config = c
		if r.N.replica.Verifier.Check(v) != nil {
			continue // its signature does not count in this ring, so Write signs it again
		}
		for m, to := range c.Members() {
			l := lines[to.Peer]
			if l == nil {
				l = new(line)
				lines[to.Peer] = l
			}
			if last := len(l.parcels) - 1; last < 0 || len(l.parcels[last]) == kv.MaxBatch || l.bytes+len(v.Raw()) > kv.MaxBatchBytes {
				l.parcels, l.at, l.bytes = append(l.parcels, nil), append(l.at, nil), 0
			}
			last := len(l.parcels) - 1
			l.bytes += len(v.Raw())
			// A shard has fewer than 256 members, so both indexes fit into one number.
			l.at[last] = append(l.at[last], i<<8|m)
			l.parcels[last] = append(l.parcels[last], wire.Write{
				Shard: id, Epoch: c.Epoch, Request: store.WriteRequest{Target: replica.CallOptions{Config: c}.Target(to), Record: v.Raw()},
			})
		}
	}
	// Then send each peer its parcels, to all peers at the same time.
	var mu sync.Mutex // guards state
	var wg sync.WaitGroup
	for peer, l := range lines {
		wg.Go(func() {
			for p, parcel := range l.parcels {
				results, err := r.N.kv.SendWrites(peer, parcel)
				if err != nil {
					return // the other voters may be enough
				}
				mu.Lock()
				for w, at := range l.at[p] {
					s := &state[at>>8]
					switch reply := results[w]; {
					case reply.Err != nil:
					case reply.Reply.Status == store.StatusOK:
						s.acks |= 1 << (at & 255)
					case reply.Reply.Status == store.StatusSuperseded:
						s.newer = true
					default:
					}
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	// What no quorum has taken, or where a voter holds another version, is restored by itself.
	var left []int
	for i := range state {
		if s := &state[i]; s.newer || !store.NewTally(s.config, store.LevelQuorum).Reached(s.acks) {
			left = append(left, i)
		}
	}
	r.count(client.Restored{Keys: int64(len(state) - len(left))})
	return r.N.mesh.Each(ctx, len(left), func(ctx context.Context, i int) error { return r.Write(ctx, r.Records[left[i]].Record()) })
}

// Write restores one record, unless the ring has a value of its key that is as new.
//
// If the key was deleted since the backup, or its shard is settled beyond the record's version, the record
// gets the next higher version. A value that somebody writes at the same time is newer, and stays.
func (r *Restoring) Write(ctx context.Context, rec store.Record) error {
	bk, full, was := r.N, store.JoinKey(rec.Namespace, rec.Key), rec.Version
	ctx, cancel := rpc.WithPatience(ctx, restoreTime)
	defer cancel()
	p, err := bk.kv.Locate(ctx, "restore", replica.PlacementNamespace(rec.Namespace, rec.Key), full, rec.Position)
	if err != nil {
		return err
	}
	signed := bk.replica.Verifier.Check(encodedView(&rec)) == nil // or it needs no signature
	// Each turn looks at what a quorum holds, and writes the record at a version above that. settled is the clock up
	// to which the shard refuses writes, once a refusal has told it.
	for settled, tries := (store.Version{}), 0; ; {
		held, err := bk.heldOf(ctx, p, full)
		if err != nil {
			return err
		}
		there := alive(held) && held.Version == was
		switch {
		case there && !settled.IsZero(): // the second write has made sure that a quorum has it
			r.count(client.Restored{Keys: 1})
			return nil
		case (alive(held) || r.keepDeletes) && was.Less(held.Version) || tries == GatherTries:
			r.count(client.Restored{Kept: 1})
			return nil
		case r.keepDeletes && !r.undelete && held.Version.IsZero() && !settled.IsZero():
			r.unsure = true
			return nil
		}
		before := held.Version
		if there { // maybe only one voter has it, so it is written once more with the same version
			before = store.Version{}
		}
		if before.Less(settled) {
			before = settled
		}
		if rec.Version = was; !before.Less(was) {
			rec.Version = store.Version{Clock: before.Clock + 1, Writer: bk.mesh.Self.Incarnation}
		}
		if rec.Version != was || !signed {
			if err := bk.kv.Owned.Sign(ctx, &rec); err != nil {
				r.count(client.Restored{Refused: 1})
				return nil
			}
		}
		if err := rec.Check(); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
		newest, err := bk.kv.WriteAt(ctx, p, rec.AppendTo(nil), rec.Version)
		switch {
		case err == nil:
			r.count(client.Restored{Keys: 1})
			return nil
		case !errors.Is(err, kv.ErrOvertaken):
			return err
		case newest.Writer == 0: // no write has such a version: it is the one up to which the shard is settled
			settled = newest
		default: // somebody is writing the key, or has begun to and stopped
			tries++
			mesh.Sleep(ctx, repair.SettleFor)
		}
	}
}

// alive reports whether an entry has a value, which is neither deleted nor expired.
func alive(e store.Entry) bool {
	return !e.Version.IsZero() && !e.Deleted && (e.Expires == 0 || e.Expires > time.Now().UnixMilli())
}

// restoreTime bounds the restore of one record, including the time to wait for replicas.
const restoreTime = time.Minute

// encodedView returns the view of a record.
func encodedView(rec *store.Record) store.View {
	v, _ := store.OpenRecord(rec.AppendTo(nil)) // it is one that was read
	return v
}

// heldOf returns what a quorum has of a key. That may be a tombstone or an expired record. It is the zero
// Entry if there is nothing.
func (bk *Backups) heldOf(ctx context.Context, p *kv.Location, full string) (store.Entry, error) {
	page, _, err := bk.kv.ScanShard(ctx, p.Shard, store.LevelQuorum, store.ScanRequest{Prefix: full, Limit: 1})
	if err != nil || len(page) == 0 || page[0].Key != full {
		return store.Entry{}, err
	}
	return page[0], nil
}
