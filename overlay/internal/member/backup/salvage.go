package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Salvage carries out one step of client.Client.Salvage.
func (bk *Backups) Salvage(ctx context.Context, in wire.ControlSalvage, body []byte) (out wire.ControlSalvaged, err error) {
	switch {
	case in.RingID != "" && in.RingID != bk.mesh.Ring.ID.String():
		return out, &client.Error{
			Code: client.CodeWrongRing, Message: fmt.Sprintf("salvage: the folder lies in a home of another ring than %s", bk.mesh.Ring.Name),
			Fix: "the same command at a peer of that ring; or with --out FILE, and then peer restore",
		}
	case len(in.Scopes) > 0:
		out.Keys, err = bk.keysOfScopes(ctx, in.Scopes[:min(len(in.Scopes), wire.MaxSalvageScopes)])
		return out, err
	case in.ChunkOf != "":
		has, err := bk.hasChunk(ctx, in.ChunkOf, sha256.Sum256(body))
		if has || err != nil {
			return out, err
		}
		out.Outcomes = append(out.Outcomes, wire.SalvagedChunk)
		return out, bk.RestoreChunk(ctx, backupfmt.Chunk{Key: []byte(in.ChunkOf), Data: body}, true)
	}
	var records []store.View
	for raw, err := range backupfmt.Items(body) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		if err == nil {
			err = v.Verify()
		}
		if err != nil || len(records) == len(in.InDoubt) {
			return out, mesh.Usage("salvage: record %d cannot be used: %v", len(records), err)
		}
		records = append(records, v)
	}
	out.Outcomes = make([]wire.SalvageOutcome, len(records))
	return out, bk.mesh.Each(ctx, len(records), func(ctx context.Context, i int) (err error) {
		out.Outcomes[i], err = bk.salvageRecord(ctx, records[i], in.InDoubt[i], in.Undelete)
		if errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
			out.Outcomes[i], err = wire.SalvageRefused, nil
		}
		return err
	})
}

// salvageRecord gives the ring a record, unless that has a version of its key that is as new.
func (bk *Backups) salvageRecord(ctx context.Context, v store.View, inDoubt, undelete bool) (wire.SalvageOutcome, error) {
	ctx, cancel := rpc.WithPatience(ctx, restoreTime)
	defer cancel()
	rec := v.Record()
	full, live := store.JoinKey(rec.Namespace, rec.Key), v.Live(time.Now())
	p, err := bk.kv.Locate(ctx, "salvage", replica.PlacementNamespace(rec.Namespace, rec.Key), full, rec.Position)
	if err != nil {
		return 0, err
	}
	if p.Shard.HasLog(bk.mesh.Ring.Shards) {
		return wire.SalvageRefused, nil
	}
	held, err := bk.heldOf(ctx, p, full)
	switch isNew := held.Version.IsZero(); {
	case err != nil:
		return 0, err
	case !held.Version.Less(rec.Version) && live:
		return wire.SalvageKept, nil
	case !held.Version.Less(rec.Version):
		return wire.SalvageNeedless, nil
	case isNew && live && inDoubt && !undelete:
		return wire.SalvageUnsure, nil
	case rec.Namespace == store.RegisterNamespace:
		return wire.SalvagedRegister, bk.salvageRegister(ctx, p, v)
	case live && v.Large():
		// If the shard is settled beyond the record, the write would tell. But by then the chunks would be there.
		if isNew && !undelete && rec.Version.Clock <= p.Config.Horizon {
			return wire.SalvageUnsure, nil
		}
		if whole, err := bk.hasChunks(ctx, full, rec.Value); err != nil || !whole {
			return wire.SalvageIncomplete, err
		}
	}
	// A delete of a key that has no value is written too, since another folder may have an older value.
	r := Restoring{N: bk, keepDeletes: true, undelete: undelete && live}
	err = r.Write(ctx, rec)
	switch {
	case !live && !alive(held):
		return wire.SalvageNeedless, err
	case r.unsure:
		return wire.SalvageUnsure, err
	case r.Done.Refused > 0:
		return wire.SalvageRefused, err
	case r.Done.Kept > 0:
		return wire.SalvageKept, err
	case live:
		return wire.SalvagedKey, err
	}
	return wire.SalvagedDelete, err
}

// salvageRegister hands the record of a register to its voters, as repair does. Each merges it with what it has, by their ballots.
// A deleted register keeps its record for good, so none comes back.
func (bk *Backups) salvageRegister(ctx context.Context, p *kv.Location, v store.View) error {
	for try := 1; ; try++ {
		c, err := bk.kv.ConfigOf(ctx, p.Shard)
		if err != nil {
			return err
		}
		var acks store.Set
		for i, to := range c.Members() {
			w := store.WriteRequest{Target: replica.CallOptions{Config: c, Push: true}.Target(to), Record: v.Raw(), Repair: true}
			results, err := bk.kv.SendWrites(to.Peer, []wire.Write{{Shard: p.Shard, Epoch: c.Epoch, Request: w}})
			if err != nil || results[0].Err != nil {
				continue
			}
			if reply := results[0].Reply; reply.Status == store.StatusOK || reply.Status == store.StatusSuperseded {
				acks |= 1 << i
			} else {
				bk.kv.LearnConfig(p.Shard, c, reply.Config)
			}
		}
		if store.NewTally(c, store.LevelQuorum).Reached(acks) {
			return nil
		}
		if try == GatherTries || !mesh.Sleep(ctx, time.Second/2) {
			return mesh.QuorumLost("salvage", string(v.Key()), "too few replicas have stored the register")
		}
	}
}

// hasChunks reports whether the ring has all chunks of a manifest. If not, it notes that the key may get chunks, so that
// keysOfScopes finds it.
func (bk *Backups) hasChunks(ctx context.Context, key string, manifest []byte) (bool, error) {
	m, err := chunk.ParseManifest(manifest)
	if err != nil {
		return false, fmt.Errorf("salvage %q: %w", key, err)
	}
	for _, h := range m.Hashes {
		has, err := bk.hasChunk(ctx, key, h)
		if err != nil {
			return false, err
		}
		if !has {
			return false, bk.noteLarge(ctx, key)
		}
	}
	return true, bk.noteLarge(ctx, key)
}

// hasChunk reports whether the ring has a chunk of the value under key.
func (bk *Backups) hasChunk(ctx context.Context, key string, h chunk.Hash) (bool, error) {
	ns, _ := store.SplitKey(key)
	name := blob.ChunkName(key, h)
	p, err := bk.kv.Locate(ctx, "salvage", ns, key, store.Route(replica.ChunkNamespace, name))
	if err != nil {
		return false, err
	}
	held, err := bk.heldOf(ctx, p, store.JoinKey(replica.ChunkNamespace, name))
	return alive(held), err
}

// keysOfScopes returns the keys that may have chunks of some scopes, by their scopes.
func (bk *Backups) keysOfScopes(ctx context.Context, scopes []string) (map[string]string, error) {
	shards, err := bk.ShardsOfBanks(ctx, 0, store.MaxN)
	if err != nil {
		return nil, err
	}
	slices.Sort(scopes)
	var mu sync.Mutex
	keys := make(map[string]string)
	return keys, bk.mesh.Each(ctx, len(shards), func(ctx context.Context, i int) error {
		const notes = replica.LargeNamespace + "/"
		for req, more := (store.ScanRequest{Prefix: notes, Limit: kv.DefaultPage}), true; more; {
			page, goesOn, err := bk.kv.ScanShard(ctx, shards[i], store.LevelQuorum, req)
			if err != nil {
				return err
			}
			more = goesOn && len(page) > 0
			mu.Lock()
			for _, e := range page {
				key := strings.TrimPrefix(e.Key, notes)
				scope, _, _ := strings.Cut(blob.ChunkName(key, chunk.Hash{}), "/")
				if _, asked := slices.BinarySearch(scopes, scope); asked && alive(e) {
					keys[scope] = key
				}
				req.After = e.Key
			}
			mu.Unlock()
		}
		return nil
	})
}
