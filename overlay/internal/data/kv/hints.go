package kv

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// Bounds of what a peer keeps for others.
const (
	maxHints     = 16 << 10
	maxHintBytes = 64 << 20
	// deliverEvery is the pause between two attempts to deliver hints.
	deliverEvery = 5 * time.Second
	// deliverGather is the pause before an attempt after the ring has changed: changes come in groups.
	deliverGather = 100 * time.Millisecond
	// drainRetry is the pause between the attempts of a peer that leaves. It gives up after drainTimeout.
	drainRetry   = 500 * time.Millisecond
	drainTimeout = 10 * time.Second
	// HintPrefix begins the names of hints on disk.
	HintPrefix = disk.Hints
)

// hints keeps writes for voters that were out of reach (hinted handoff), for up to Config.ReclaimAfter.
// They are on disk beside the records, not among them: a hint is no replica, and no read sees it. A peer
// that leaves takes no more hints and passes on those that it has; see hints_drain.go.
type hints struct {
	store      *Store
	wake       chan struct{} // holds a token while a delivery is wanted
	delivering chan struct{} // holds a token while a delivery is under way

	delivered, Refused, Expired, transferred atomic.Uint64 // what became of them

	mu      sync.Mutex
	kept    map[string]*keptHint // by name
	bytes   int
	leaving bool // no more hints are taken
}

// keptHint is a hint that is on disk, or on its way there.
type keptHint struct {
	size    int           // in bytes
	written chan struct{} // closed when the write has ended
	err     error         // of the write; set before written is closed
	told    atomic.Bool   // a sender was told that the hint is kept
}

// loadHints finds the hints that are on disk.
func loadHints(kv *Store) (*hints, error) {
	h := &hints{store: kv, wake: make(chan struct{}, 1), delivering: make(chan struct{}, 1), kept: make(map[string]*keptHint)}
	names, err := kv.replica.Disk.ListMeta(HintPrefix)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		b, _, err := kv.replica.Disk.GetMeta(name)
		if err != nil {
			kv.mesh.Log.Warn("read hint", "err", err) // Open drops it if it is damaged
		}
		k := &keptHint{size: len(b), written: make(chan struct{})}
		close(k.written)
		k.told.Store(true) // most likely
		h.kept[name] = k
		h.count(len(b))
	}
	return h, nil
}

// Kick asks for an attempt to deliver hints soon, because a voter may be back.
func (h *hints) Kick() { mesh.Signal(h.wake) }

// Count returns the number of hints that are kept.
func (h *hints) Count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.kept)
}

// Keep stores a record for the voters of its shard, and returns when it is on disk. Another peer sent it,
// so all of it is checked. had reports that a sender was told before that this peer keeps the record.
func (h *hints) Keep(ctx context.Context, shard store.ShardID, record []byte) (had bool, err error) {
	v, err := store.OpenRecord(record)
	if err != nil {
		return false, fmt.Errorf("keep hint: %w", err)
	}
	if err := mesh.CheckKey(string(v.Namespace()), string(v.Key())); err != nil {
		return false, err
	}
	if err := h.store.replica.Verifier.Check(v); err != nil {
		return false, err
	}
	if store.Shard(v.Position(), h.store.mesh.Ring.Shards) != shard.Index(h.store.mesh.Ring.Shards) {
		return false, fmt.Errorf("keep hint: %w", replica.ErrNoShard)
	}
	hint, err := store.NewHint(record, time.Now(), h.store.replica.Policy.ReclaimAfter, store.DefaultSkew)
	if err != nil {
		return false, fmt.Errorf("keep hint: %w", err)
	}
	position := v.Position()
	name := HintPrefix + hex.EncodeToString(position[:]) + "/" + v.Version().String()
	b := hint.AppendTo(nil)
	k, isNew, err := h.reserve(name, len(b))
	if err != nil {
		return false, err
	}
	// The disk may take longer than the sender waits. The write goes on then, and a sender that asks again waits for the same one.
	if isNew && !h.store.mesh.Group.Start(func() { h.write(name, k, b) }) {
		h.forget(name)
		k.err = client.ErrClosed
		close(k.written)
	}
	select {
	case <-k.written:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if k.err != nil {
		return false, mesh.NoRoom(k.err)
	}
	return k.told.Swap(true), nil
}

// write puts a new hint on disk, and forgets it if that fails.
func (h *hints) write(name string, k *keptHint, b []byte) {
	if k.err = h.store.replica.Disk.PutMeta(h.store.mesh.Ctx, name, b); k.err != nil {
		h.forget(name)
	}
	close(k.written)
}

// Why a peer does not keep a hint.
var (
	errHintsFull = &rpc.Error{Code: rpc.CodeBusy, Message: "the peer keeps as many writes for others as it may"}
	errLeaving   = &rpc.Error{Code: rpc.CodeBusy, Message: "the peer is leaving"}
)

// reserve returns the hint of a name. If it is new, it is counted, and the caller has to write it. The number and the bytes of
// hints are bounded.
func (h *hints) reserve(name string, size int) (k *keptHint, isNew bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	k = h.kept[name]
	switch {
	case h.leaving:
		return nil, false, errLeaving
	case k != nil:
		return k, false, nil
	case len(h.kept) >= maxHints || h.bytes+size > maxHintBytes || int64(size) > h.store.replica.Disk.Room().Quota:
		return nil, false, errHintsFull
	}
	k = &keptHint{size: size, written: make(chan struct{})}
	h.kept[name] = k
	h.count(size)
	return k, true, nil
}

// count adds to the bytes of all hints, which are part of what this peer keeps. The caller holds the lock.
func (h *hints) count(bytes int) {
	h.bytes += bytes
	h.store.replica.Disk.ChargeMeta(int64(h.bytes))
}

// forget removes a hint from the counts.
func (h *hints) forget(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if k := h.kept[name]; k != nil {
		h.count(-k.size)
		delete(h.kept, name)
	}
}

// forgetMissing forgets a hint that is not on disk, unless it is on its way there. Who dropped it may have given up before the
// disk did it.
func (h *hints) forgetMissing(name string) {
	h.mu.Lock()
	k := h.kept[name]
	h.mu.Unlock()
	if k == nil {
		return
	}
	select {
	case <-k.written:
		h.forget(name)
	default:
	}
}

// Run delivers hints until the context ends: soon after the ring has changed, and every few seconds.
func (h *hints) Run(ctx context.Context) {
	for {
		h.deliverAll(ctx)
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
			if !mesh.Sleep(ctx, deliverGather) {
				return
			}
		case <-time.After(deliverEvery):
		}
	}
}

// deliverAll tries to deliver all hints. Several shards go side by side, so that one whose voters are
// silent does not hold up the others.
func (h *hints) deliverAll(ctx context.Context) {
	select {
	case h.delivering <- struct{}{}:
		defer func() { <-h.delivering }()
	case <-ctx.Done():
		return
	}
	shards := h.byShard()
	_ = h.store.mesh.Each(ctx, len(shards), func(ctx context.Context, i int) error {
		p := deliveryPass{shardOf: h.store.ShardLookup(ctx), short: make(map[store.ShardID]bool), fenced: make(map[string]bool)}
		for _, name := range shards[i] {
			if ctx.Err() != nil {
				break
			}
			if err := h.deliver(ctx, name, p); err != nil {
				h.store.mesh.Log.Debug("deliver hint", "err", err)
			}
		}
		return nil // the next one is for others
	})
}

// byShard returns the names of the hints, grouped by the shard of their keys. Older versions of a key
// come first.
func (h *hints) byShard() (shards [][]string) {
	last := -1
	for _, name := range h.Names() {
		var at chord.ID
		if _, err := hex.Decode(at[:], []byte(name[len(HintPrefix):min(len(name), len(HintPrefix)+2*len(at))])); err != nil {
			h.store.mesh.Log.Warn("read name of hint", "name", name, "err", err)
			continue
		}
		if index := int(store.Shard(at, h.store.mesh.Ring.Shards)); index != last {
			shards, last = append(shards, nil), index
		}
		shards[len(shards)-1] = append(shards[len(shards)-1], name)
	}
	return shards
}

// Names returns the names of all hints, in the order of their keys' positions.
func (h *hints) Names() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.kept))
}

// deliveryPass is one attempt to deliver the hints of a shard, which may be in several banks. The first write that fails tells
// which other ones would fail in the same way. Their hints are left for the next pass.
type deliveryPass struct {
	shardOf ShardLookup
	short   map[store.ShardID]bool // shards that lack a quorum
	fenced  map[string]bool        // namespaces that the shard refuses, as replica.PlacementNamespace returns them
}

// deliver writes one hint to the voters of its shard, and drops it if a quorum stored it or does not need
// it any more.
func (h *hints) deliver(ctx context.Context, name string, p deliveryPass) error {
	v, shard, found, err := h.find(ctx, name, p.shardOf)
	if err != nil || !found {
		return err
	}
	placedBy := replica.PlacementNamespace(string(v.Namespace()), string(v.Key()))
	if p.short[shard] || p.fenced[placedBy] {
		return nil
	}
	stored, err := h.Write(ctx, shard, v.Raw(), v.Version())
	switch {
	case errors.Is(err, replica.ErrFenced):
		p.fenced[placedBy] = true
		return err
	case err != nil:
		p.short[shard] = true
		return err
	case stored:
		h.delivered.Add(1)
	default:
		h.Refused.Add(1)
	}
	return h.drop(ctx, name)
}

// find returns the record of a hint and the shard that it is for.
func (h *hints) find(ctx context.Context, name string, shardOf ShardLookup) (v store.View, id store.ShardID, found bool, err error) {
	record, err := h.Open(ctx, name)
	if err != nil || record == nil {
		return v, 0, false, err
	}
	if v, err = store.OpenRecord(record); err != nil {
		return v, 0, false, err
	}
	return v, shardOf(replica.PlacementNamespace(string(v.Namespace()), string(v.Key())), v.Position()), true, nil
}

// Open returns the record of a hint. It is nil if the hint is not on disk, or has expired. A damaged hint is dropped, since nobody
// can deliver it.
func (h *hints) Open(ctx context.Context, name string) ([]byte, error) {
	b, found, err := h.store.replica.Disk.GetMeta(name)
	if err == nil && !found {
		h.forgetMissing(name)
		return nil, nil
	}
	var hint store.Hint
	if err == nil {
		hint, err = store.DecodeHint(b)
	}
	if errors.Is(err, store.ErrCorrupt) {
		h.store.mesh.Log.Warn("a write that was kept for other peers is damaged and lost", "err", err)
		return nil, errors.Join(err, h.drop(ctx, name))
	}
	if err != nil {
		return nil, err
	}
	if !time.Now().Before(hint.Until) {
		h.Expired.Add(1)
		return nil, h.drop(ctx, name)
	}
	return hint.Record, nil
}

// drop deletes a hint.
func (h *hints) drop(ctx context.Context, name string) error {
	if err := h.store.replica.Disk.DropMeta(ctx, name); err != nil {
		return err
	}
	h.forget(name)
	return nil
}

// Write writes the record of a hint at the version that it has. stored reports that a quorum has it. If
// stored is false without an error, the record is of no use any more: a newer version is there, or the
// shard is settled beyond it.
func (h *hints) Write(ctx context.Context, shard store.ShardID, record []byte, v store.Version) (stored bool, err error) {
	ctx, cancel := rpc.WithPatience(ctx, mesh.OpTimeout)
	defer cancel()
	p, err := h.store.LocateIn(ctx, "deliver", "hint", shard)
	if err != nil {
		return false, err
	}
	p.Once = true // the next attempt comes in a while
	if _, err = h.store.WriteAt(ctx, p, record, v); errors.Is(err, ErrOvertaken) {
		return false, nil
	}
	return err == nil, err
}
