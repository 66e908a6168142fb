package ordered

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/mvcc"
)

// This file restores keys with mvcc.Restore, which keeps their metadata. restore.go uses plain puts, for shards with members of
// an older release.

// restoreRoom is how many bytes a restore command may exceed maxEntry, since it adds metadata to the same value.
const restoreRoom = 64

// CanRestore returns an error with client.CodeNotAvailable if a member of the namespace's shard does not know mvcc.Restore.
// Members that are away are not asked. If one of those runs an older release, it stops at the entry until it is upgraded or
// gets a snapshot.
func (lg *Logs) CanRestore(ctx context.Context, ns string) error {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return err
	}
	if _, err := lg.Status(ctx, ns); err != nil { // this also fetches the newest configuration
		return err
	}
	c, err := lg.kv.ConfigOf(ctx, id)
	if err != nil {
		return err
	}
	members := c.Members()
	return lg.mesh.Each(ctx, len(members), func(ctx context.Context, i int) error {
		v := members[i]
		for try := 1; lg.mesh.Present(v); try++ {
			r, err := lg.askOne(ctx, maxTryTime, v, id, c, &wire.LogRequest{Op: wire.LogRestores, Body: appendName(nil, ns)})
			switch {
			case err == nil && r.Status == wire.LogOK:
				return nil
			case err == nil:
				return &client.Error{Code: client.CodeNotAvailable, Message: fmt.Sprintf("peer %s is of an older release", lg.mesh.DisplayName(v.Peer))}
			case try == restoreAsks || !mesh.Sleep(ctx, time.Second):
				return mesh.QuorumLost("restore", ns, fmt.Sprintf("peer %s does not say of which release it is: %s", lg.mesh.DisplayName(v.Peer), mesh.Reason(err)))
			}
		}
		return nil
	})
}

// restoreAsks is how often CanRestore asks a silent member. By then a dead one has dropped out of the ring.
const restoreAsks = 10

// Vacant reports whether a namespace has no guards and no keys, and the revision at which it looked. If leftovers is not empty,
// keys with that prefix are ignored.
func (lg *Logs) Vacant(ctx context.Context, ns, leftovers string) (vacant bool, revision int64, err error) {
	all, err := lg.Range(ctx, ns, mvcc.Range{Key: []byte{0}, End: []byte{0}, CountOnly: true}, false)
	var left mvcc.RangeResult
	if err == nil && all.Count > 0 && leftovers != "" {
		left, err = lg.Range(ctx, ns, mvcc.Range{Key: []byte(leftovers), End: prefixEnd(leftovers), Revision: all.Revision, CountOnly: true}, false)
	}
	if err != nil || all.Count > left.Count {
		return false, all.Revision, err
	}
	guards, _, err := lg.Guards(ctx, ns, nil)
	return len(guards) == 0, all.Revision, err
}

// BeginRestore prepares a namespace for RestoreKeys. now is its current revision, and was is that of the backup. If now is
// lower, the revision jumps far above was, so that none is used for two changes. With a stage other than 0 the keys stay hidden
// until Publish.
func (lg *Logs) BeginRestore(ctx context.Context, ns string, stage uint64, now, was int64) error {
	r := mvcc.Restore{Step: mvcc.RestoreBegin, Stage: stage}
	if now < was {
		r.Revision = was + restoreJump
	} else if stage == 0 {
		return nil
	}
	_, err := lg.restoreStep(ctx, ns, r)
	return err
}

// RestoreKeys puts the keys that the namespace or its stage lacks, and counts the outcomes.
func (lg *Logs) RestoreKeys(ctx context.Context, ns string, stage uint64, keys []backupfmt.Key) (client.Restored, error) {
	return restoreKeysBy(keys, func(r mvcc.Restore) (mvcc.Result, error) {
		r.Stage = stage
		return lg.restoreStep(ctx, ns, r)
	})
}

// restoreKeysBy splits keys into commands, and runs each with do. It skips expired keys.
func restoreKeysBy(keys []backupfmt.Key, do func(mvcc.Restore) (mvcc.Result, error)) (done client.Restored, err error) {
	for len(keys) > 0 {
		r, now := mvcc.Restore{Step: mvcc.RestoreKeys}, time.Now().UnixMilli()
		for size := 0; len(keys) > 0 && len(r.Keys) < mvcc.MaxRestoredKeys; keys = keys[1:] {
			k := &keys[0]
			if size += len(k.Key) + len(k.Value); size > restoreBytes && len(r.Keys) > 0 {
				break
			}
			one := mvcc.RestoredKey{Key: k.Key, Value: k.Value, Create: k.Create, Version: k.Version}
			if k.Lease != 0 {
				if k.Expires <= now {
					done.Expired++
					continue
				}
				one.Lease = mvcc.Lease{ID: k.Lease, TTL: min((k.Expires-now-1)/1000+1, mvcc.MaxTTL)}
			}
			r.Keys = append(r.Keys, one)
		}
		res, err := do(r)
		if err != nil {
			return done, err
		}
		restored, kept, guarded := res.Restored()
		done.Add(client.Restored{Keys: restored, Kept: kept, Guarded: guarded})
	}
	return done, nil
}

// Publish makes all keys of a stage visible at once. It returns false if the namespace has changed since revision, which comes
// from Vacant.
func (lg *Logs) Publish(ctx context.Context, ns string, stage uint64, revision int64) (bool, error) {
	r, err := lg.restoreStep(ctx, ns, mvcc.Restore{Step: mvcc.RestorePublish, Stage: stage, Revision: revision})
	return r.Succeeded, err
}

// Abandon drops a stage.
func (lg *Logs) Abandon(ctx context.Context, ns string, stage uint64) error {
	_, err := lg.restoreStep(ctx, ns, mvcc.Restore{Step: mvcc.RestoreAbandon, Stage: stage})
	return err
}

func (lg *Logs) restoreStep(ctx context.Context, ns string, step mvcc.Restore) (mvcc.Result, error) {
	return lg.doRestore(ctx, mvcc.Command{Namespace: ns, Restore: &step})
}

// ImportStep runs one step of an import. A refusal is an error, which has client.CodeNotAvailable if a member of the namespace's
// shard runs an older release.
func (lg *Logs) ImportStep(ctx context.Context, ns string, step mvcc.Restore) (mvcc.Result, error) {
	return lg.doRestore(ctx, mvcc.Command{Large: true, Namespace: ns, Restore: &step})
}

// CanImport returns the error with which the replicas of a namespace would refuse an import that is charged so many bytes.
func (lg *Logs) CanImport(ctx context.Context, ns string, bytes int64) error {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return err
	}
	if _, err := lg.Status(ctx, ns); err != nil { // this also fetches the newest configuration
		return err
	}
	c, err := lg.kv.ConfigOf(ctx, id)
	if err != nil {
		return err
	}
	if older := lg.older(c); len(older) > 0 {
		return lg.refusedBy(older, ns, "a restore that keeps the revisions", nil)
	}
	lg.refreshRooms(ctx, c.Voters, roomFresh)
	if lg.shortage(c.Voters, bytes, bytes).refuses {
		return lg.noRoomFor(ctx, id, ns, bytes)
	}
	return nil
}

func (lg *Logs) doRestore(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	ns := c.Namespace
	r, err := lg.Do(ctx, c)
	if e := (*client.Error)(nil); c.Large && errors.As(r.Err, &e) && e.Code == client.CodeNotAvailable {
		return r, &client.Error{Code: e.Code, Message: fmt.Sprintf("restore %q: a replica runs an older release, which cannot keep the revisions", ns), Fix: e.Fix}
	}
	if errors.Is(r.Err, mvcc.ErrKeyNotFound) {
		return r, &client.Error{
			Code: client.CodeConflict, Message: fmt.Sprintf("restore %q: another restore of this namespace has begun", ns),
			Fix: "the same command with --merge, when that one has ended",
		}
	}
	return r, clientError("restore", ns, errors.Join(err, r.Err))
}
