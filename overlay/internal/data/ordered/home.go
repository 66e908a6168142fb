package ordered

import (
	"context"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// Home restores a shard's state from a backup, on the disk of a stopped peer.
type Home struct {
	storage storage
	machine *mvcc.Machine
	term    uint64
	config  store.Config
}

// NewHome starts an empty shard that will run under configuration c. revision is the highest of the shard's namespaces in the
// backup. All restored keys get later revisions.
func NewHome(d *disk.Store, id store.ShardID, c store.Config, revision int64) (*Home, error) {
	h := &Home{storage: storage{disk: d, shard: id}, term: uint64(c.Forces()) << 32, config: c}
	var err error
	if h.machine, err = mvcc.Open(machineStorage{d, id, h.storage.gen}); err != nil {
		return nil, err
	}
	for _, j := range jumps(0, revision) {
		if err := h.do(j); err != nil {
			return nil, err
		}
	}
	return h, nil
}

// apply applies a command as the next entry. No log is written.
func (h *Home) apply(c mvcc.Command) (mvcc.Result, error) {
	command := c.AppendTo(nil)
	if len(command) > maxCommand(&c) {
		c.Large = true
		command = c.AppendTo(nil)
	}
	r, err := h.machine.Apply(h.machine.Applied()+1, max(h.term, 1), command)
	if err == nil && !c.Large && needsLarge(r.Err) {
		c.Large = true
		return h.apply(c)
	}
	if err = errors.Join(err, r.Err); err != nil {
		return r, fmt.Errorf("restore %q: %w", c.Namespace, err)
	}
	return r, nil
}

// do is apply without the result.
func (h *Home) do(c mvcc.Command) error {
	_, err := h.apply(c)
	return err
}

// Put restores keys of a namespace, and counts what became of them.
func (h *Home) Put(ctx context.Context, ns string, keys []backupfmt.Key) (client.Restored, error) {
	done, err := restoreKeysBy(keys, func(r mvcc.Restore) (mvcc.Result, error) { return h.apply(mvcc.Command{Namespace: ns, Restore: &r}) })
	if err != nil || h.machine.UnsavedBytes() < 4*saveBytes {
		return done, err
	}
	return done, h.save(ctx, nil)
}

// Guard restores guards of a namespace.
func (h *Home) Guard(ns string, guards []backupfmt.Key) error {
	for _, e := range guards {
		if err := h.do(mvcc.Command{Namespace: ns, Guard: &mvcc.Guard{Prefix: e.Key, Lock: e.Value}}); err != nil {
			return err
		}
	}
	return nil
}

// Close writes the head of an empty log that starts after the restored state.
func (h *Home) Close(ctx context.Context) error {
	if err := h.do(mvcc.Command{Marker: h.config.Epoch}); err != nil {
		return err
	}
	index, term := h.machine.Applied(), max(h.term, 1)
	return h.save(ctx, &raftlog.Head{
		Term: term, Commit: index, StartIndex: index, StartTerm: term, Last: index, Forces: uint64(h.config.Forces()),
	})
}

// save writes the state machine's changes, and the head if it is not nil.
func (h *Home) save(ctx context.Context, head *raftlog.Head) error {
	batch := h.machine.Unsaved()
	writes := make([]disk.Write, 0, len(batch.Changes)+1)
	for _, c := range batch.Changes {
		writes = append(writes, stateWrite(h.storage.gen, c))
	}
	if head != nil {
		writes = append(writes, h.storage.encodeHead(head))
	}
	if err := h.storage.write(ctx, writes); err != nil {
		return err
	}
	h.machine.Saved(batch)
	return nil
}
