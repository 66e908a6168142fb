package replica

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// FenceNamespace is the system namespace of fences. The record "_fence/NS" in a shard of bank 0
// says that the shard refuses all keys of namespace NS: its keys are kept in another bank, or soon
// will be.
const FenceNamespace = "_fence"

// ErrFenced refuses a key whose namespace is fenced off. The caller looks up the namespace's
// settings, and finds the key in another bank.
var ErrFenced = &rpc.Error{Code: "elsewhere", Message: "the keys of this namespace are kept in other shards"}

// ErrHasKeys refuses to fence off a namespace that has keys in the shard.
var ErrHasKeys = &rpc.Error{Code: string(client.CodeReplicasFixed), Message: "the namespace has keys"}

// Fences knows which namespaces are fenced off, for all shards of this peer. It holds in memory
// what the disk has, since each request looks it up. Its methods may be called from any goroutine.
//
// A namespace has a fence in each shard of bank 0, all at the version of the attempt that made them. So a
// namespace takes one entry and a bit for each shard here.
type Fences struct {
	count atomic.Int64 // the lengths of list and pending: most rings have no fences, and need no lock to see it
	disk  *disk.Store  // tells which fences are in doubt; nil: none is

	mu      sync.RWMutex
	list    map[string]*fences // by namespace; each has a fence in force
	inShard map[store.ShardID]int
	pending map[fenceID]int // requests that are about to write a fence: the namespace is refused meanwhile
}

// fenceID names a fence: a namespace in a shard.
type fenceID struct {
	shard store.ShardID
	ns    string
}

// fences are those in force against one namespace.
type fences struct {
	version store.Version                   // of the records of shards
	shards  []uint64                        // a bit for each shard, as far as it is needed
	count   int                             // of the bits that are set
	others  map[store.ShardID]store.Version // fences of another version, as after a second attempt
}

// in returns the version of the fence in a shard, if there is one.
func (f *fences) in(shard store.ShardID) (store.Version, bool) {
	if at := int(shard / 64); at < len(f.shards) && f.shards[at]&(1<<(shard%64)) != 0 {
		return f.version, true
	}
	v, found := f.others[shard]
	return v, found
}

// add adds the fence of a shard that has none.
func (f *fences) add(shard store.ShardID, v store.Version) {
	if f.count == 0 {
		f.version = v
	}
	if f.version != v {
		if f.others == nil {
			f.others = make(map[store.ShardID]store.Version)
		}
		f.others[shard] = v
		return
	}
	for int(shard/64) >= len(f.shards) {
		f.shards = append(f.shards, 0)
	}
	f.shards[shard/64] |= 1 << (shard % 64)
	f.count++
}

// remove removes the fence of a shard that has one.
func (f *fences) remove(shard store.ShardID) {
	if _, other := f.others[shard]; other {
		delete(f.others, shard)
		return
	}
	f.shards[shard/64] &^= 1 << (shard % 64)
	f.count--
}

// newFences returns an empty list.
func newFences() *Fences {
	return &Fences{list: make(map[string]*fences), inShard: make(map[store.ShardID]int), pending: make(map[fenceID]int)}
}

// loadFences reads the fences of all shards from the disk.
func loadFences(d *disk.Store, shards *Shards) (*Fences, error) {
	f := newFences()
	f.disk = d
	for id := range shards.All() {
		if err := f.load(d, id); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// load reads the fences of one shard from the disk.
func (f *Fences) load(d *disk.Store, id store.ShardID) error {
	if d.Counts(id).Live == 0 {
		return nil
	}
	for page, err := range d.Pages(id, disk.Query{Prefix: FenceNamespace + "/"}) {
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			_, ns := store.SplitKey(e.Key)
			f.note(fenceID{id, ns}, e.Version, !e.Deleted)
		}
	}
	return nil
}

// reload reads the fences of a shard again, after records of it were dropped: fences may have been
// among them.
func (f *Fences) reload(d *disk.Store, id store.ShardID) error {
	if f.count.Load() == 0 {
		return nil
	}
	f.mu.Lock()
	for ns := range f.list {
		f.remove(fenceID{id, ns})
	}
	f.mu.Unlock()
	return f.load(d, id)
}

// Changed takes in a record of a system namespace that was written.
func (f *Fences) Changed(shard store.ShardID, v store.View) {
	if string(v.Namespace()) == FenceNamespace {
		f.note(fenceID{shard, string(v.Key())}, v.Version(), !v.Tombstone())
	}
}

// note takes in the record of a fence, unless a newer one is in force. held is false if it is a delete.
func (f *Fences) note(of fenceID, version store.Version, held bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	has := f.list[of.ns]
	if has != nil {
		if have, found := has.in(of.shard); found && !have.Less(version) {
			return
		}
	}
	f.remove(of)
	if !held {
		return
	}
	if has = f.list[of.ns]; has == nil {
		has = new(fences)
		f.list[of.ns] = has
		f.count.Add(1)
	}
	has.add(of.shard, version)
	f.inShard[of.shard]++
}

// remove removes a fence, if it is in force. The caller holds the lock.
func (f *Fences) remove(of fenceID) {
	has := f.list[of.ns]
	if has == nil {
		return
	}
	if _, found := has.in(of.shard); !found {
		return
	}
	has.remove(of.shard)
	f.inShard[of.shard]--
	if has.count == 0 && len(has.others) == 0 {
		delete(f.list, of.ns)
		f.count.Add(-1)
	}
}

// announce has a namespace refused while a fence is being written. The caller calls done when the
// fence is written, or will not be.
func (f *Fences) announce(of fenceID) (done func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending[of]++
	f.count.Add(1)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.pending[of]--; f.pending[of] == 0 {
			delete(f.pending, of)
		}
		f.count.Add(-1)
	}
}

// IsFenced reports whether a shard refuses a key, since its namespace is fenced off.
func (f *Fences) IsFenced(shard store.ShardID, ns, name string) bool {
	if f.count.Load() == 0 {
		return false
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	ns = PlacementNamespace(ns, name)
	if has := f.list[ns]; has != nil {
		if _, found := has.in(shard); found || f.mayLack(shard, ns) {
			return true
		}
	}
	return f.pending[fenceID{shard, ns}] > 0
}

// mayLack reports whether a shard may have lost the fence that others have of a namespace.
func (f *Fences) mayLack(shard store.ShardID, ns string) bool {
	return f.disk != nil && shard.Bank(f.disk.Shards()) == 0 && f.disk.InDoubt(shard, disk.Records, FenceNamespace+"/"+ns)
}

// Has reports whether a fence of a namespace is in force in some shard of this peer. If so, the namespace was set to have shards of
// its own.
func (f *Fences) Has(ns string) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.list[ns] != nil
}

// Count returns how many fences are in force in each shard. They are records, and so count among
// its keys.
func (f *Fences) Count() map[store.ShardID]int {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return maps.Clone(f.inShard)
}

// isFencedRecord is IsFenced for the key of a record.
func (f *Fences) isFencedRecord(shard store.ShardID, v store.View) bool {
	return f.count.Load() > 0 && f.IsFenced(shard, string(v.Namespace()), string(v.Key()))
}

// Fence fences a namespace off in one shard, see Fences.
func (r *Server) Fence(ctx context.Context, shard store.ShardID, epoch uint64, req store.WriteRequest) (store.WriteReply, error) {
	result := r.Fences(ctx, []wire.Write{{Shard: shard, Epoch: epoch, Request: req}})[0]
	return result.Reply, result.Err
}

// Fences fences namespaces off, each in a shard, unless this replica holds one of their keys there. It answers each
// by itself. The fences share one sync of the disk.
//
// The steps have to come in this order. First the namespaces are refused. Then the writes that were
// admitted before are waited for. Only then the shards are searched for keys. A write that came
// between the search and the fence would be lost, since nobody looks for the key here any more.
func (r *Server) Fences(ctx context.Context, fences []wire.Write) []wire.WriteResult {
	results := make([]wire.WriteResult, len(fences))
	names := make([]string, len(fences))
	for i, w := range fences {
		if names[i], results[i].Err = r.checkFence(w); results[i].Err == nil {
			defer r.fences.announce(fenceID{w.Shard, names[i]})()
		}
	}
	var writes []wire.Write
	var at []int // writes[j] is fences[at[j]]
	drained := make(map[store.ShardID]bool)
	for i, w := range fences {
		if results[i].Err != nil {
			continue
		}
		var write bool
		if write, results[i] = r.readyFence(ctx, w, names[i], drained); write {
			writes, at = append(writes, w), append(at, i)
		}
	}
	for j, result := range r.Writes(ctx, writes) {
		results[at[j]] = result
	}
	return results
}

// checkFence returns the namespace that a request wants fenced off.
func (r *Server) checkFence(w wire.Write) (ns string, err error) {
	if !r.shards.Valid(w.Shard) || w.Shard.Bank(r.shards.perBank) != 0 {
		return "", ErrNoShard
	}
	v, err := store.OpenRecord(w.Request.Record)
	if err != nil {
		return "", fmt.Errorf("fence: %w", err)
	}
	if string(v.Namespace()) != FenceNamespace || v.Tombstone() {
		return "", fmt.Errorf("fence: %w", store.ErrBadPeer)
	}
	return string(v.Key()), nil
}

// readyFence reports whether a fence that was announced may be written. Else it returns the answer. drained has the
// shards whose earlier writes were waited for since all fences were announced.
func (r *Server) readyFence(ctx context.Context, w wire.Write, ns string, drained map[store.ShardID]bool) (ready bool, _ wire.WriteResult) {
	status, c, err := r.admit(ctx, w.Shard, w.Epoch, w.Request.Target)
	if err != nil || status != store.StatusOK {
		return false, wire.WriteResult{Reply: store.WriteReply{Status: status, Config: Referral(status, c)}, Err: err}
	}
	if !drained[w.Shard] {
		if err := r.shards.DrainAll(ctx, w.Shard); err != nil {
			return false, wire.WriteResult{Err: err}
		}
		drained[w.Shard] = true
	}
	if !r.residents.may(r.disk, ns) && !r.Syncer.IsDamaged(w.Shard) {
		return true, wire.WriteResult{}
	}
	for _, space := range []string{"", store.RegisterNamespace + "/", LargeNamespace + "/"} {
		if holds, err := r.holds(w.Shard, space+ns+"/"); err != nil {
			return false, wire.WriteResult{Err: err}
		} else if holds {
			return false, wire.WriteResult{Err: ErrHasKeys}
		}
	}
	return true, wire.WriteResult{}
}

// holds reports whether the shard has a live key that begins with a prefix. A damaged record counts
// as one: it may be a live key, and other replicas may need it.
func (r *Server) holds(shard store.ShardID, prefix string) (bool, error) {
	now := time.Now().UnixMilli()
	for after, more := "", true; more; {
		page, further, whole, err := r.Page(shard, disk.Query{Prefix: prefix, After: after})
		if err != nil || !whole {
			return err == nil, err
		}
		more = further
		for _, e := range page {
			if after = e.Key; !e.Deleted && (e.Expires == 0 || e.Expires > now) {
				return true, nil
			}
		}
	}
	return false, nil
}

// RecordsDropped takes in that records of a shard were dropped.
func (l *Local) RecordsDropped(id store.ShardID) {
	if err := l.Fences.reload(l.Disk, id); err != nil {
		l.mesh.Log.Warn("look for fences", "shard", id, "err", err)
	}
}
