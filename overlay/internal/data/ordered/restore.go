package ordered

import (
	"context"
	"errors"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// restoreJump is how many revisions a restored namespace is ahead of its backup. The original may have advanced since, by
// forceJump for each forced recovery.
const restoreJump = 1 << 40

// jumps returns the commands that raise the revision from from to above+restoreJump.
func jumps(from, above int64) (list []mvcc.Command) {
	const most = 1 << 42 // the largest jump of one command
	for left := above - from + restoreJump; left > 0; left -= most {
		list = append(list, mvcc.Command{Jump: min(left, most)})
	}
	return list
}

// GoAbove makes sure that a namespace is not below a revision that its original had. If it is, the revisions of its whole shard
// jump forward, so that none is used for two changes.
func (lg *Logs) GoAbove(ctx context.Context, ns string, revision int64) error {
	s, err := lg.Status(ctx, ns)
	if err != nil || s.Revision >= revision {
		return err
	}
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return err
	}
	for _, c := range jumps(s.Revision, revision) {
		r, err := lg.doAt(ctx, id, ns, c)
		if err = errors.Join(err, r.Err); err != nil {
			return err
		}
	}
	return nil
}

const (
	// restoreKeys is how many keys a transaction restores. Each takes two of its operations.
	restoreKeys = mvcc.MaxOps / 2
	// restoreBytes bounds the keys and values of one such transaction, approximately.
	restoreBytes = 256 << 10
)

// Restore puts the keys of a backup that a namespace lacks, and counts the outcomes. An existing key is kept: revisions only
// rise, so it is at least as new as the backup's.
func (lg *Logs) Restore(ctx context.Context, ns string, entries []backupfmt.Entry) (done client.Restored, err error) {
	for len(entries) > 0 && err == nil {
		count, size := 0, 0
		for count < min(len(entries), restoreKeys) && (count == 0 || size < restoreBytes) {
			size += len(entries[count].Key) + len(entries[count].Value)
			count++
		}
		err = lg.restore(ctx, ns, entries[:count], &done)
		entries = entries[count:]
	}
	return done, err
}

// restore restores keys in one transaction. If a lock guards one of them, it retries each key alone.
func (lg *Logs) restore(ctx context.Context, ns string, entries []backupfmt.Entry, done *client.Restored) error {
	t := mvcc.Txn{Then: make([]mvcc.Op, len(entries))}
	for i, e := range entries {
		t.Then[i].Txn = restoreKey(e)
	}
	r, err := lg.Do(ctx, mvcc.Command{Namespace: ns, Txn: &t})
	switch {
	case err != nil:
		return err
	case errors.Is(r.Err, mvcc.ErrGuarded) && len(entries) == 1:
		done.Guarded++
		return nil
	case errors.Is(r.Err, mvcc.ErrGuarded):
		for i := range entries {
			if err := lg.restore(ctx, ns, entries[i:i+1], done); err != nil {
				return err
			}
		}
		return nil
	case errors.Is(r.Err, mvcc.ErrTooLarge) && len(entries) == 1:
		return lg.restoreLarge(ctx, ns, entries[0], done)
	case r.Err != nil:
		return clientError("restore", ns+"/"+string(entries[0].Key), r.Err)
	}
	for i := range r.Responses {
		one := r.Responses[i].Txn
		if one.Succeeded || len(one.Responses) == 1 && one.Responses[0].Range != nil && len(one.Responses[0].Range.KVs) > 0 {
			done.Keys++
		} else {
			done.Kept++
		}
	}
	return nil
}

// restoreLarge restores a key whose value leaves no room for a comparison in the same entry.
func (lg *Logs) restoreLarge(ctx context.Context, ns string, e backupfmt.Entry, done *client.Restored) error {
	page, err := lg.Range(ctx, ns, mvcc.Range{Key: e.Key, KeysOnly: true}, false)
	if err != nil {
		return err
	}
	if len(page.KVs) > 0 {
		done.Kept++
		return nil
	}
	r, err := lg.Do(ctx, mvcc.Command{Namespace: ns, Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: e.Key, Value: e.Value}}}}})
	if err = errors.Join(err, r.Err); err != nil {
		return clientError("restore", ns+"/"+string(e.Key), err)
	}
	done.Keys++
	return nil
}

// restoreKey returns a transaction that puts a key unless it exists. Otherwise it reads the key only if it is still at the
// backup's revision. Such a key has the same value, and counts as restored.
func restoreKey(e backupfmt.Entry) *mvcc.Txn {
	return &mvcc.Txn{
		If:   []mvcc.Compare{{Key: e.Key, Target: mvcc.TargetCreate, Relation: mvcc.Equal}},
		Then: []mvcc.Op{{Put: &mvcc.Put{Key: e.Key, Value: e.Value}}},
		Else: []mvcc.Op{{Range: &mvcc.Range{Key: e.Key, KeysOnly: true, MinMod: e.Mod, MaxMod: e.Mod}}},
	}
}

// RestoreGuards restores the guards of a backup. A prefix that has a guard now keeps it.
func (lg *Logs) RestoreGuards(ctx context.Context, ns string, entries []backupfmt.Entry) error {
	has := make(map[string]bool)
	for after, more := []byte(nil), true; more; {
		var page []mvcc.Guard
		var err error
		if page, more, err = lg.Guards(ctx, ns, after); err != nil {
			return err
		}
		for _, guard := range page {
			has[string(guard.Prefix)], after = true, guard.Prefix
		}
	}
	for _, e := range entries {
		if has[string(e.Key)] {
			continue
		}
		r, err := lg.Do(ctx, mvcc.Command{Namespace: ns, Guard: &mvcc.Guard{Prefix: e.Key, Lock: e.Value}})
		if err = errors.Join(err, r.Err); err != nil {
			return clientError("restore", ns+"/"+string(e.Key), err)
		}
	}
	return nil
}
