package watch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// firstPages asks the voter by one call for the first keys of all shards that are to be scanned. It has no page for those that
// the voter leaves out, and none at all from an older peer. It returns an error only if the voter is silent.
func (f *follower) firstPages(added []shard, same wire.ShardSet) (map[store.ShardID]*firstPage, error) {
	ws, spec := f.w.watches, f.w.spec
	var set wire.ShardSet
	for _, s := range added {
		if s.scan && !same.Has(s.id) {
			set.Add(s.id)
		}
	}
	if set.Len() < 2 {
		return nil, nil
	}
	in := wire.KeyRange{Prefix: spec.Prefix, Hide: "_", Page: pageSize}
	if spec.Registers {
		in.Hide = replica.RegisterPrefix + "_"
	}
	pages := make(map[store.ShardID]*firstPage)
	ctx, stop := ws.mesh.UntilSilent(f.w.ctx, f.voter.Peer)
	defer stop()
	for req, more := ws.replica.NewShardsScan(set, in), true; more; {
		p, err := ws.replica.AskScanShards(ctx, f.voter.Peer, req)
		if mesh.TimedOut(err) || err != nil && ctx.Err() != nil {
			return nil, err
		}
		if err != nil || p.Incarnation != f.voter.Incarnation {
			break // the scans of single shards meet the same error
		}
		for _, info := range p.Newer {
			ws.kv.LearnConfig(info.Shard, info.Config, info.Config) // mayMissDeletes needs the voter's horizon
		}
		for id := range p.Shards.All() {
			pages[id] = &firstPage{upto: p.Upto()}
		}
		for _, k := range p.Keys {
			pages[k.Shard].entries = append(pages[k.Shard].entries, k.Entry)
		}
		// With many keys each shard needs calls of its own anyway, and further pages would only take memory.
		req.From, more = p.Next, p.Next != 0 && !p.More
	}
	return pages, nil
}

// firstPage has the first keys of a shard.
type firstPage struct {
	entries []store.Entry
	upto    string // the last key that it covers; "": the shard has no others
}

// nextPage asks the voter for the keys of a shard that come after a key.
func (f *follower) nextPage(id store.ShardID, after string) (entries []store.Entry, more bool, err error) {
	ws, prefix := f.w.watches, f.w.spec.Prefix
	ctx, cancel := context.WithTimeout(f.w.ctx, mesh.OpTimeout)
	defer cancel()
	ctx, stop := ws.mesh.UntilSilent(ctx, f.voter.Peer)
	defer stop()
	by := replica.CallOptions{Config: ws.replica.Shards.Config(id), Push: true}
	r, err := ws.replica.AskScan(ctx, f.voter, id, by, store.ScanRequest{Prefix: prefix, After: after, Limit: pageSize})
	if err != nil {
		return nil, false, err
	}
	if r.Status == store.StatusReferral {
		ws.kv.LearnConfig(id, ws.replica.Shards.Config(id), r.Config)
	}
	if r.Status != store.StatusOK || r.More && len(r.Entries) == 0 {
		return nil, false, errors.New("voter answered " + r.Status.String())
	}
	return r.Entries, r.More, checkPage(prefix, after, r.Entries)
}

// scan sends all that the voter holds of a shard to the reader. first may be nil. If deletes may have been missed, it
// ends the watch.
func (f *follower) scan(s shard, first *firstPage) (err error) {
	ws, spec := f.w.watches, f.w.spec
	if !s.quiet && !f.w.send(item{event: client.Event{Kind: client.EventResync}}) {
		return f.w.ctx.Err()
	}
	for after, more := "", true; more; first = nil {
		var entries []store.Entry
		if first != nil {
			entries, after, more = first.entries, first.upto, first.upto != ""
		} else if entries, more, err = f.nextPage(s.id, after); err != nil {
			return err
		}
		for _, e := range entries {
			after = max(after, e.Key)
			key := e.Key
			if spec.Registers {
				key = replica.TrimRegisterPrefix(e.Key)
			}
			ns, _ := store.SplitKey(key)
			switch {
			case replica.IsSystemKey(key): // people do not see these: the scan goes on behind their namespace
				after = max(after, replica.PastNamespace(e.Key[:len(e.Key)-len(key)]+ns))
			case f.w.isStray(s.id, e.Key), !spec.Registers && s.wasSent(e, ws.replica.Policy.ReclaimAfter):
			case !f.send(e, s.quiet):
				return f.w.ctx.Err()
			}
		}
	}
	if c := ws.replica.Shards.Config(s.id); !spec.Registers && s.mayMissDeletes(c.Horizon) {
		f.w.cancel(lapsed(spec.Prefix, s.since))
		return f.w.ctx.Err()
	}
	return nil
}

// checkPage returns an error if a page does not have keys that begin with prefix and come after the key after, in order.
// A voter could have the scan go round in circles by it, or show the reader keys that it did not ask for.
func checkPage(prefix, after string, page []store.Entry) error {
	for _, e := range page {
		if e.Key <= after || !strings.HasPrefix(e.Key, prefix) {
			return fmt.Errorf("key %.40q after %.40q: %w", e.Key, after, store.ErrBadPeer)
		}
		after = e.Key
	}
	return nil
}

// wasSent reports whether an entry was written so long before the shard was last followed that it was
// sent then. Clocks may differ by store.DefaultSkew. A write may also have reached the voter late:
// each of two peers may have kept it for as long as kept.
func (s shard) wasSent(e store.Entry, kept time.Duration) bool {
	return !s.since.IsZero() && e.Version.Clock < store.ClockAt(s.since.Add(-2*kept-store.DefaultSkew-mesh.OpTimeout))
}

// mayMissDeletes reports whether a key may have been deleted since the shard was last followed, without
// a trace. Tombstones up to the horizon of a shard are gone.
func (s shard) mayMissDeletes(horizon uint64) bool {
	return !s.since.IsZero() && horizon >= store.ClockAt(s.since.Add(-store.DefaultSkew))
}

// lapsed returns the error of a watch that may have missed deletes.
func lapsed(prefix string, since time.Time) error {
	return &client.Error{
		Code:    client.CodeLapsed,
		Message: fmt.Sprintf("watch %q: some keys were last followed at %s, and deletes since then may be forgotten", replica.TrimRegisterPrefix(prefix), since.Format(time.DateTime)),
		Fix:     "peer watch --existing, without the cursor (and drop what you have of keys that it does not show)",
	}
}
