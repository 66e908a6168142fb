package kv

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// expireRegisters removes expired registers, until the context ends. A register expires when somebody
// reads it after its time, and some are never read again; their room is given back here.
func (kv *Store) expireRegisters(ctx context.Context) {
	for mesh.Sleep(ctx, kv.replica.Policy.ReclaimAfter) {
		for id := range kv.replica.Shards.All() {
			if err := kv.expireIn(ctx, id); err != nil && ctx.Err() == nil {
				kv.mesh.Log.Debug("expire registers", "shard", id, "err", err)
			}
		}
	}
}

// maxExpireErrors is how many registers of a shard may fail to be removed before the rest of them wait for the next
// round. A few that cannot be read hold up no others, and a shard without a majority costs a few time limits, not one a register.
const maxExpireErrors = 3

// expireIn reads the registers of a shard whose time is long over, which removes them. Normally the first
// voter does it. Each of the others waits longer than the one before.
func (kv *Store) expireIn(ctx context.Context, id store.ShardID) error {
	seat := slices.Index(kv.replica.Shards.Config(id).Voters, kv.mesh.Self)
	if seat < 0 {
		return nil
	}
	var failed []error
	before := time.Now().Add(-time.Duration(seat+1) * kv.replica.Policy.ReclaimAfter).UnixMilli()
	for page, err := range kv.replica.Disk.Pages(id, disk.Query{Prefix: replica.RegisterPrefix}) {
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			ns, key := store.SplitKey(e.Key)
			expired := false
			_, err := kv.replica.Disk.View(id, ns, key, func(v store.View) error {
				reg, err := store.RegisterOf(v)
				at := reg.State.Expires()
				expired = err == nil && at > 0 && at <= before
				return err
			})
			if err != nil || !expired {
				continue // the repair of damaged records is elsewhere
			}
			call, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
			_, _, err = kv.CAS(call, "expire", key, store.Change{Read: true})
			cancel()
			if err == nil {
				continue
			}
			if failed = append(failed, err); len(failed) == maxExpireErrors {
				return errors.Join(failed...)
			}
		}
	}
	return errors.Join(failed...)
}
