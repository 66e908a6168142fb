package watch

import (
	"container/heap"
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/store"
)

const (
	// maxSeen bounds the registers that a watch remembers. If there are more, some show again, and their
	// expiry may not show.
	maxSeen = 1 << 16
	// expiryRetry is the least time until a watch looks at a register that is to expire. By the clocks
	// of its replicas, the register may be there for longer than by this peer's.
	expiryRetry = 500 * time.Millisecond
	// maxEventBytes bounds the values in an answer to a client, but for the last one.
	maxEventBytes = 4 << 20
)

// registersSeen is what a watch remembers of the registers that its reader has seen. The log of a voter
// tells that the voter accepted a new state of a register. That state may never be decided. So the watch
// reads the register, and shows what is decided. The zero value is ready.
type registersSeen struct {
	versions map[string]uint64 // that were shown last, by key
	expiries expiries
}

// expiry is when a register expires, as of a version of it.
type expiry struct {
	at      time.Time
	key     string
	version uint64
}

// expiries is a heap. Its root is the first to expire.
type expiries []expiry

// Len implements heap.Interface.
func (x expiries) Len() int { return len(x) }

// Less implements heap.Interface.
func (x expiries) Less(i, j int) bool { return x[i].at.Before(x[j].at) }

// Swap implements heap.Interface.
func (x expiries) Swap(i, j int) { x[i], x[j] = x[j], x[i] }

// Push implements heap.Interface.
func (x *expiries) Push(e any) { *x = append(*x, e.(expiry)) }

// Pop implements heap.Interface.
func (x *expiries) Pop() any {
	old := *x
	last := old[len(old)-1]
	*x = old[:len(old)-1]
	return last
}

// nextExpiry returns a channel that receives when the next register expires; nil if none does.
func (r *registersSeen) nextExpiry() <-chan time.Time {
	for len(r.expiries) > 0 && r.versions[r.expiries[0].key] != r.expiries[0].version {
		heap.Pop(&r.expiries) // the register has changed since
	}
	if len(r.expiries) == 0 {
		return nil
	}
	return time.After(time.Until(r.expiries[0].at))
}

// popExpired returns the register whose time has come, as an item to look at.
func (r *registersSeen) popExpired() item {
	e := heap.Pop(&r.expiries).(expiry)
	return item{event: client.Event{Key: e.key}}
}

// note remembers the state of a register, and reports whether it is news. A register without a value is
// no news if a scan found it.
func (r *registersSeen) note(key string, s store.CASState, scanned bool) bool {
	last, known := r.versions[key]
	// A full table is dropped as a whole: no order says which registers to keep.
	if r.versions == nil || len(r.versions) >= maxSeen && !known {
		r.versions, r.expiries = make(map[string]uint64), nil
	}
	r.versions[key] = s.Version
	if at := s.Expires(); at > 0 && len(r.expiries) < 2*maxSeen {
		soonest := time.Now().Add(expiryRetry)
		if when := time.UnixMilli(at); when.After(soonest) {
			soonest = when
		}
		heap.Push(&r.expiries, expiry{soonest, key, s.Version})
	}
	return last != s.Version && (known || !scanned || !s.Gone())
}

// eventOf returns the event of an item, and whether it is news. For a register it reads the value. If
// the context ends first, the item stays the next one. If the shard does not answer, the event comes later.
func (w *Watcher) eventOf(ctx context.Context, it item) (e client.Event, news bool, err error) {
	if !w.spec.Registers || it.event.Kind == client.EventResync {
		return it.event, true, nil
	}
	key := it.event.Key
	seen := it.version > 0 && w.registers.versions[key] >= it.version // this state, or a newer one
	if !seen && it.state == nil {
		id := w.shardOf(key)
		if len(w.late.shards[id]) > 0 {
			w.postpone(id, it)
			return e, false, nil
		}
		call, cancel := context.WithTimeout(ctx, readPatience)
		state, err := w.watches.read(call, key)
		cancel()
		switch {
		case err == nil:
			it.state = &state
		case w.ctx.Err() != nil:
			return e, false, w.watches.mesh.OrClosed(context.Cause(w.ctx))
		case ctx.Err() != nil:
			w.early = slices.Insert(w.early, 0, it)
			return e, false, ctx.Err()
		default:
			w.postpone(id, it)
			return e, false, nil
		}
	}
	if it.late {
		w.late.count--
	}
	if seen {
		return e, false, nil
	}
	reg := kv.RegisterOf(key, *it.state)
	e = client.Event{Kind: client.EventPut, Key: key, Register: &reg}
	if it.state.Gone() {
		e.Kind = client.EventDelete
	}
	return e, w.registers.note(key, *it.state, it.scanned), nil
}

// eventSize returns about how many bytes the value in an event takes.
func eventSize(e client.Event) int {
	if e.Register == nil {
		return 0
	}
	return len(e.Register.Value)
}
