package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// scanTime is how long a peer scans for one answer. It leaves the remaining shards to the next request, so that the
	// caller can tell a slow disk from a silent peer.
	scanTime = 500 * time.Millisecond
	// scanOverhead is more than a key or a configuration takes in a page beside its name or members, in bytes.
	scanOverhead = 40
	// spareKeys is how many keys a page has beyond five quarters of this peer's even share of those that the caller wants.
	spareKeys = 32
)

// ScanShards returns the first keys of a range, from all of the named shards of which this peer is a member. They are
// merged, so the size of the answer follows what the caller wants, and not the number of shards.
//
// Each shard is admitted as by Scan, under this peer's own configuration, which the caller is told if it is newer. A shard is
// left out if the caller's is newer, if this peer is still saving its own, or if records are damaged.
func (r *Server) ScanShards(ctx context.Context, _ store.ShardID, _ uint64, req wire.ShardsScan) (wire.ShardsPage, error) {
	if r.disk.IsChecking() {
		return wire.ShardsPage{}, errChecking
	}
	self, began := r.shards.self, time.Now()
	most, err := r.shareOf(&req)
	if err != nil {
		return wire.ShardsPage{}, err
	}
	page, first := wire.ShardsPage{Incarnation: self.Incarnation}, firstKeys{most: most}
	told, toldBytes := make(map[string]bool), 0
	for i, id := range slices.Collect(req.Shards.All()) {
		if id < req.From {
			continue
		}
		if id > req.From && (toldBytes >= store.MaxPageBytes || time.Since(began) > scanTime) {
			page.Next = id
			break
		}
		epoch := max(req.Epochs[i], r.shards.Config(id).Epoch)
		status, c, saved := r.shards.tryAdmit(id, epoch, store.Target{Incarnation: self.Incarnation})
		// A former member tells where the shard has gone.
		if saved && c.Epoch > req.Epochs[i] && r.shards.WasMember(id) {
			page.Newer = append(page.Newer, store.ShardInfo{Shard: id, Config: c})
			toldBytes += scanOverhead
			if members := wire.EncodeMembers(c); !told[string(members)] {
				told[string(members)], toldBytes = true, toldBytes+len(members)
			}
		}
		if !saved || status != store.StatusOK {
			continue
		}
		keys, more, whole, err := r.keysUpto(id, &req.KeyRange, first.upto)
		if err != nil {
			return wire.ShardsPage{}, err
		}
		if err := ctx.Err(); err != nil {
			return wire.ShardsPage{}, err
		}
		if whole {
			page.Shards.Add(id)
			first.add(keys, more)
		}
	}
	first.trim()
	page.Keys, page.More = first.keys, first.upto != ""
	return page, nil
}

// shareOf returns how many keys the answer to a request has at most.
func (r *Server) shareOf(req *wire.ShardsScan) (int, error) {
	mine := 0
	for id := range req.Shards.All() {
		if !r.shards.Valid(id) {
			return 0, ErrNoShard
		}
		if r.shards.Config(id).IsMember(r.shards.self) {
			mine++
		}
	}
	if req.Want == 0 || mine == 0 {
		return store.MaxPageBytes / scanOverhead, nil
	}
	return req.Want*mine/len(req.Epochs)*5/4 + spareKeys, nil
}

// keysUpto returns a page of a shard's keys in a range, up to the key upto unless that is "". more reports that the page is
// full and further keys follow. whole is false if it covers keys in doubt. It reports damaged records to the Syncer.
func (r *Server) keysUpto(id store.ShardID, in *wire.KeyRange, upto string) (keys []wire.Change, more, whole bool, err error) {
	walk := r.disk.Walk
	if listsChunks(in.Prefix) {
		walk = r.disk.WalkHeads
	}
	var damaged []string
	doubts := r.disk.DoubtsOf(id) // they may end during the walk
	for after, again := in.After, true; again && err == nil; {
		again = false
		err = walk(id, in.Prefix, after, func(full string, v store.View, bad error) bool {
			ns, hidden := in.Hidden(full)
			switch {
			case upto != "" && full > upto:
			case hidden:
				after, again = max(full, PastNamespace(ns)), true
			case bad != nil:
				damaged = append(damaged, full)
			case len(keys) == in.Page:
				more = true
			default:
				keys = append(keys, wire.Change{Shard: id, Entry: store.Entry{Key: full, Version: v.Version(), Expires: v.Expires(), Deleted: v.Tombstone()}})
				return true
			}
			return false
		})
	}
	if len(damaged) > 0 {
		r.Syncer.Damage(id, damaged...)
	}
	if errors.Is(err, disk.ErrCorrupt) {
		return nil, false, false, nil
	}
	if more {
		upto = keys[len(keys)-1].Entry.Key
	}
	doubts = slices.DeleteFunc(append(doubts, r.disk.DoubtsOf(id)...), func(d disk.Doubt) bool {
		ns, hidden := in.Hidden(d.From)
		return hidden && strings.HasPrefix(d.To, ns+"/")
	})
	return keys, more, len(damaged) == 0 && !touches(doubts, scanned(in.Prefix, in.After, upto)), err
}

// firstKeys collects the first keys of several shards. It has all keys of these up to upto, and that one too.
type firstKeys struct {
	most int // keys that it keeps; store.MaxPageBytes bounds them too
	keys []wire.Change
	upto string // "": no key was left out
}

// add takes in the keys of one shard, none of which comes after upto. more says that the shard has further ones.
func (f *firstKeys) add(keys []wire.Change, more bool) {
	if f.keys = append(f.keys, keys...); more {
		f.upto = keys[len(keys)-1].Entry.Key
	}
	if len(f.keys) > 2*f.most {
		f.trim()
	}
}

// trim sorts the keys, and drops those after upto and those for which there is no room.
func (f *firstKeys) trim() {
	slices.SortFunc(f.keys, func(a, b wire.Change) int { return strings.Compare(a.Entry.Key, b.Entry.Key) })
	size := 0
	for i, k := range f.keys {
		// Several shards can have the same key, such as a fence. The page ends after all of these.
		if i > 0 && k.Entry.Key != f.keys[i-1].Entry.Key && (f.keys[i-1].Entry.Key == f.upto || i >= f.most || size >= store.MaxPageBytes) {
			f.keys, f.upto = f.keys[:i], f.keys[i-1].Entry.Key
			return
		}
		size += len(k.Entry.Key) + scanOverhead
	}
}

// NewShardsScan returns a request for some shards, with the epochs that this peer knows.
func (l *Local) NewShardsScan(shards wire.ShardSet, in wire.KeyRange) wire.ShardsScan {
	req := wire.ShardsScan{KeyRange: in, Shards: shards}
	for id := range shards.All() {
		req.Epochs = append(req.Epochs, l.Shards.Config(id).Epoch)
	}
	return req
}

// AskScanShards asks a peer for a page of ScanShards, and checks it. Peers below wire.LevelSites do not know the call.
func (l *Local) AskScanShards(ctx context.Context, to chord.PeerID, req wire.ShardsScan) (wire.ShardsPage, error) {
	if to == l.mesh.Self.Peer {
		return l.Server.ScanShards(ctx, 0, 0, req)
	}
	h := rpc.Header{Method: wire.MethodScanShards, Deadline: time.Now().Add(mesh.OpTimeout)}
	page, err := mesh.Call(ctx, l.mesh, to, h, wire.AppendShardsScan(nil, &req), wire.ParseShardsPage)
	if err == nil && !answers(&page, &req) {
		return wire.ShardsPage{}, fmt.Errorf("page of shards: %w", store.ErrBadPeer)
	}
	return page, err
}

// answers reports whether a page is one of those that a request asks for.
func answers(page *wire.ShardsPage, req *wire.ShardsScan) bool {
	counts, last := make(map[store.ShardID]int), req.After
	for _, k := range page.Keys {
		e := k.Entry
		if counts[k.Shard]++; counts[k.Shard] > req.Page || e.Key < last || e.Key == req.After || !strings.HasPrefix(e.Key, req.Prefix) || e.Version.IsZero() {
			return false
		}
		last = e.Key
	}
	for _, info := range page.Newer {
		if !req.Shards.Has(info.Shard) {
			return false
		}
	}
	return page.Next == 0 || page.Next > req.From
}
