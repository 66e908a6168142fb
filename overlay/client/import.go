package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Import is the state of another store with revisions, such as an etcd.
type Import struct {
	Namespace string
	Revision  int64 // of that store
	Leases    []mvcc.Lease
	// Events yields the last change of each key that exists, and the deletions of Revision, in the order of their revisions.
	// nil: there are none.
	Events iter.Seq2[mvcc.Event, error]
	// DryRun only checks that the namespace has no keys. If it is ordered already, it also checks that its replicas run a release
	// with imports, and have room for Bytes.
	DryRun bool
	// Bytes is what quotas will count: the keys, their values, and mvcc.KeyOverhead for each. 0: it is not known.
	Bytes int64
}

// importBytes is about how many bytes of keys and values one step of an import has.
const importBytes = 256 << 10

// Import fills a namespace that has no keys, and makes it ordered. The keys keep their revisions, versions and leases, and appear
// all at once, or not at all. The leases then begin their time to live. Unless the namespace's History was set, it becomes
// HistoryManual.
//
// It returns the revision at which the namespace continues. That is in.Revision, or a later one if the namespace had come so
// far by itself. Earlier revisions count as compacted.
func (c *Client) Import(ctx context.Context, in Import) (revision int64, err error) {
	keys, err := c.List(ctx, in.Namespace+"/", "", 1)
	if err == nil && len(keys) > 0 {
		err = &Error{
			Code: CodeConflict, Message: fmt.Sprintf("namespace %q has keys, such as %q", in.Namespace, keys[0]),
			Fix: "another namespace; or stop its clients, and delete its keys",
		}
	}
	if err == nil && in.DryRun {
		_, err = c.call(ctx, wire.MethodCtlImport, wire.ControlImport{Check: in.Namespace, Bytes: in.Bytes}, nil, nil)
		if errors.Is(err, &Error{Code: CodeWrongClass}) { // its replicas are not chosen yet
			return 0, nil
		}
	}
	if err != nil || in.DryRun {
		return 0, in.explain(err)
	}
	r := &restoreRun{c: c, slots: make(chan struct{}, restoreBlocks)}
	if r.run, r.ctx, err = c.beginRun(ctx, true, true); err != nil {
		return 0, err
	}
	out := wire.ControlImport{Run: r.run.id}
	count, err := r.stage(in)
	if err = cmp.Or(r.wait(), err); err == nil {
		_, err = c.call(r.ctx, wire.MethodCtlImport, out, in.step(mvcc.Restore{Step: mvcc.RestorePublishImport}), &out)
	}
	return out.Revision, in.explain(r.run.end(r.ctx, count, err))
}

// explain adds the size of the whole import to an error about room, which the peer has made for one step.
func (in *Import) explain(err error) error {
	var e *Error
	if in.Bytes == 0 || !errors.As(err, &e) || e.Code != CodeQuotaExceeded && e.Code != CodeDiskFull {
		return err
	}
	told := *e
	size := fmt.Sprintf("%d MiB", (in.Bytes-1)>>20+1)
	if told.Message = "the keys need " + size + " at each replica: " + e.Message; e.Code == CodeQuotaExceeded {
		told.Fix = "give these peers a --quota that leaves " + size + " free, then the same command"
	}
	return &told
}

// step encodes a step. The peer chooses the stage.
func (in *Import) step(r mvcc.Restore) []byte {
	r.Stage = 1
	c := mvcc.Command{Large: true, Namespace: in.Namespace, Restore: &r}
	return c.AppendTo(nil)
}

// stage sends all of an import but its last step, and returns the number of its keys.
func (r *restoreRun) stage(in Import) (count int64, err error) {
	send := func(step mvcc.Restore) {
		r.send(wire.MethodCtlImport, wire.ControlImport{Run: r.run.id}, in.step(step), &r.done)
	}
	send(mvcc.Restore{Step: mvcc.RestoreBegin, Revision: in.Revision})
	if err := r.wait(); err != nil {
		return 0, err
	}
	for leases := range slices.Chunk(in.Leases, mvcc.MaxRestoredKeys) {
		send(mvcc.Restore{Step: mvcc.RestoreImport, Leases: leases})
	}
	if err := r.wait(); err != nil {
		return 0, err
	}
	if in.Events == nil {
		return 0, nil
	}
	step, size := mvcc.Restore{Step: mvcc.RestoreImport}, 0
	var k mvcc.RestoredKey
	for e, err := range in.Events {
		if err = cmp.Or(err, context.Cause(r.ctx)); err != nil {
			return count, err
		}
		kv, sub := e.KV, uint32(0)
		if kv.Mod == k.Mod {
			sub = k.Sub + 1
		}
		if k = (mvcc.RestoredKey{Key: kv.Key, Mod: kv.Mod, Sub: sub}); !e.Deleted {
			k.Value, k.Create, k.Version, k.Lease.ID = kv.Value, kv.Create, kv.Version, kv.Lease
			count++
		}
		if len(step.Keys) == mvcc.MaxRestoredKeys || size > 0 && size+len(k.Key)+len(k.Value) > importBytes {
			send(step)
			step.Keys, size = step.Keys[:0], 0
		}
		step.Keys, size = append(step.Keys, k), size+len(k.Key)+len(k.Value)
	}
	send(step)
	return count, nil
}
