package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// GatherTries is how often a page is read again if its keys change in the meantime.
	GatherTries = 10
	// gatherKeys is the number of records that are fetched at a time. If all have the largest size they
	// take 16 MiB.
	gatherKeys = 32
)

// GatherPage makes a page of a shard from the list of keys of a quorum, and from the records of single
// voters. It works with earlier releases, which do not know MethodExport, and if no voter has everything.
// It takes several times as long as an export.
func (bk *Backups) GatherPage(ctx context.Context, id store.ShardID, prefix, after string) (wire.ExportReply, error) {
	return bk.gather(ctx, id, store.ScanRequest{Prefix: prefix, After: after, Limit: kv.DefaultPage})
}

// GatherKey returns a page with the record of one full key. The page is empty if the key is gone.
func (bk *Backups) GatherKey(ctx context.Context, id store.ShardID, full string) (wire.ExportReply, error) {
	r, err := bk.gather(ctx, id, store.ScanRequest{Prefix: full, Limit: 1})
	// If the first key with this prefix is a longer one, the key is gone.
	if r.After != full {
		r.Records = nil
	}
	r.More = false // there may be longer keys, which were not asked for
	return r, err
}

// gather repeats tryGather while keys change.
func (bk *Backups) gather(ctx context.Context, id store.ShardID, req store.ScanRequest) (r wire.ExportReply, err error) {
	for range GatherTries {
		if r, err = bk.tryGather(ctx, id, req); !errors.Is(err, errPartial) {
			return r, err
		}
		if !mesh.Sleep(ctx, repair.SettleFor) { // a write is under way, or a voter restarts
			return r, ctx.Err()
		}
	}
	return r, mesh.QuorumLost("backup", fmt.Sprintf("shard %d", id), "no voter that answers has the newest records that others list")
}

// tryGather makes one page. It returns errPartial if no voter has the newest version of some key.
func (bk *Backups) tryGather(ctx context.Context, id store.ShardID, req store.ScanRequest) (r wire.ExportReply, err error) {
	entries, more, err := bk.kv.ScanShard(ctx, id, store.LevelQuorum, req)
	if err != nil {
		return r, err
	}
	r.After, r.More, r.Config = req.After, more, bk.replica.Shards.Config(id)
	now := time.Now()
	for some := range slices.Chunk(entries, gatherKeys) {
		if len(r.Records) >= exportBytes {
			r.More = true
			break
		}
		r.After = some[len(some)-1].Key
		wanted := slices.DeleteFunc(slices.Clone(some), func(e store.Entry) bool {
			return e.Deleted || e.Expires != 0 && e.Expires <= now.UnixMilli() || strings.HasPrefix(e.Key, replica.ChunkNamespace+"/")
		})
		records, err := bk.newest(ctx, id, r.Config, wanted)
		if err != nil {
			return r, err
		}
		for _, e := range wanted {
			if v := records[e.Key]; exported(req.Prefix, e.Key, v, now) {
				r.Records = backupfmt.AppendItem(r.Records, v.Raw())
			}
		}
	}
	return r, nil
}

// newest returns the records of some entries by their full keys. Each comes from the nearest voter that has
// this version or a newer one.
func (bk *Backups) newest(ctx context.Context, id store.ShardID, c store.Config, entries []store.Entry) (map[string]store.View, error) {
	found := make(map[string]store.View, len(entries))
	members := slices.Clone(c.Members())
	slices.SortStableFunc(members, func(a, b store.Voter) int { return bk.mesh.RankByRTT(a) - bk.mesh.RankByRTT(b) })
	for _, from := range members {
		wanted := make(map[string]store.Version)
		var keys []string
		for _, e := range entries {
			if _, has := found[e.Key]; !has {
				wanted[e.Key] = e.Version
				keys = append(keys, e.Key)
			}
		}
		// A voter answers with as many records as a message holds. Then it is asked for the rest.
		for len(keys) > 0 {
			r, err := bk.fetchFrom(ctx, from, id, replica.CallOptions{Config: c, Push: true}, keys)
			if err != nil || r.Status != store.StatusOK || r.Done < 1 || r.Done > len(keys) {
				break
			}
			for _, raw := range r.Records {
				v, err := store.OpenRecord(raw)
				if err != nil || v.Verify() != nil || bk.replica.Verifier.Check(v) != nil {
					continue
				}
				full := store.JoinKey(string(v.Namespace()), string(v.Key()))
				// The voter may have an older version than the one that the quorum listed.
				if least, asked := wanted[full]; asked && !v.Version().Less(least) {
					found[full] = v
				}
			}
			keys = keys[r.Done:]
		}
	}
	if len(found) < len(entries) {
		return nil, errPartial
	}
	return found, nil
}

// fetchFrom gets records from a voter. The voter may be this peer.
func (bk *Backups) fetchFrom(ctx context.Context, from store.Voter, id store.ShardID, by replica.CallOptions, keys []string) (store.FetchReply, error) {
	if from == bk.mesh.Self {
		return bk.replica.Server.Fetch(ctx, id, by.Config.Epoch, store.FetchRequest{Target: by.Target(from), Keys: keys})
	}
	return bk.replica.AskFetch(ctx, from, id, by, store.FetchRequest{Keys: keys})
}
