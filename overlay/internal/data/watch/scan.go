package watch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// scan sends all that the voter holds of a shard to the reader. If deletes may have been missed, it ends
// the watch.
func (f *follower) scan(s shard) error {
	ws, spec := f.w.watches, f.w.spec
	if !s.quiet && !f.w.send(item{event: client.Event{Kind: client.EventResync}}) {
		return f.w.ctx.Err()
	}
	for after, more := "", true; more; {
		ctx, cancel := context.WithTimeout(f.w.ctx, mesh.OpTimeout)
		by := replica.CallOptions{Config: ws.replica.Shards.Config(s.id), Push: true}
		r, err := ws.replica.AskScan(ctx, f.voter, s.id, by, store.ScanRequest{Prefix: spec.Prefix, After: after, Limit: pageSize})
		cancel()
		if err != nil {
			return err
		}
		if r.Status == store.StatusReferral {
			ws.kv.LearnConfig(s.id, ws.replica.Shards.Config(s.id), r.Config)
		}
		// Records that are damaged there show in the log once repair has restored them.
		if r.Status != store.StatusOK && r.Status != store.StatusDamaged || r.More && len(r.Entries) == 0 {
			return errors.New("voter answered " + r.Status.String())
		}
		if err := checkPage(spec.Prefix, after, r.Entries); err != nil {
			return err
		}
		for _, e := range r.Entries {
			after = max(after, e.Key)
			key := e.Key
			if spec.Registers {
				key = replica.TrimRegisterPrefix(e.Key)
			}
			ns, _ := store.SplitKey(key)
			switch {
			case replica.IsSystemKey(key): // people do not see these: the scan goes on behind their namespace
				after = max(after, kv.PastNamespace(e.Key[:len(e.Key)-len(key)]+ns))
			case f.w.isStray(s.id, e.Key), !spec.Registers && s.wasSent(e, ws.replica.Policy.ReclaimAfter):
			case !f.send(e, s.quiet):
				return f.w.ctx.Err()
			}
		}
		more = r.More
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
