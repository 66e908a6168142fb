package replica

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// keptChanges is how many changes a peer remembers. A watch that was cut off for longer starts anew.
	keptChanges = 32 << 10
	// maxPolls bounds the requests that wait for a change at one peer at a time. Further ones are answered at
	// once, and their callers ask again after a pause.
	maxPolls = 64
	maxPoll  = 10 * time.Second // a request waits for a change no longer than this
)

// ChangeLog is the list of the last changes of this peer's records, in the order in which the disk took
// them. Watches read it from a position on. Positions count up from 1.
//
// The log is in memory, so that a restart begins a new one. Run tells the two apart: a reader with a
// position of another run learns that it has missed changes.
type ChangeLog struct {
	Run uint64 // drawn at random when the peer starts; never 0
	// System, if set, is called with each record of a system namespace that was written. It runs on the goroutine
	// that writes, and must not block.
	System func(store.ShardID, store.View)

	residents residents

	mu    sync.Mutex
	list  []changeEntry // a circular buffer: the change at position p is list[p%keptChanges]
	next  uint64        // the position that the next change gets
	first uint64        // the position of the oldest change that is kept
	wake  chan struct{} // closed at the next change; nil while nobody waits
	polls int           // requests that wait
}

// changeEntry is one change, and the shard that it belongs to.
type changeEntry struct {
	shard store.ShardID
	entry store.Entry
}

var _ disk.Listener = (*ChangeLog)(nil)

// newChangeLog returns an empty log of a new run.
func newChangeLog() *ChangeLog {
	return &ChangeLog{Run: 1 + rand.Uint64N(1<<63), next: 1, first: 1}
}

// Changed adds a record that was written. Records in system namespaces cannot be watched, except
// the registers of users.
func (l *ChangeLog) Changed(shard store.ShardID, v store.View) {
	l.residents.note(v)
	ns := v.Namespace()
	if len(ns) > 0 && ns[0] == '_' {
		if l.System != nil {
			l.System(shard, v)
		}
		if string(ns) != store.RegisterNamespace || IsSystemKey(string(v.Key())) {
			return
		}
	}
	e := store.Entry{Key: store.JoinKey(string(ns), string(v.Key())), Version: v.Version(), Expires: v.Expires(), Deleted: v.Tombstone()}
	if v.Class() == store.ClassPaxos {
		reg, err := store.RegisterOf(v)
		if err != nil || reg.State.Version == 0 {
			return // only a promise, so that the value is as before; or damage, which the disk reports
		}
		e.Version = store.Version{Clock: reg.State.Version} // not its ballot, which changes with each read
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.list) < keptChanges {
		// The list grows until it has its full length, and is overwritten from then on.
		if at := int(l.next % keptChanges); at >= len(l.list) {
			l.list = append(l.list, make([]changeEntry, at+1-len(l.list))...)
		}
	}
	l.list[l.next%keptChanges] = changeEntry{shard, e}
	l.next++
	l.first = max(l.first, l.next-min(l.next, keptChanges))
	l.wakeWaiting()
}

// Doubt takes in that a commit failed, some of which may be on disk all the same. Nobody can know
// what changed, so readers from before have to start anew.
func (l *ChangeLog) Doubt() {
	l.residents.doubt()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next++
	l.first = l.next
	l.wakeWaiting()
}

// wakeWaiting wakes all requests that wait. The caller holds the lock.
func (l *ChangeLog) wakeWaiting() {
	if l.wake != nil {
		close(l.wake)
		l.wake = nil
	}
}

// read returns the changes from a position on that concern some shards and a prefix, up to a limit,
// and the position to go on from. If there are none, wake is closed at the next change. If changes
// were missed, the reply has Gap set and the present position: its run is another one, or it is not
// kept any more.
func (l *ChangeLog) read(req wire.WatchRequest) (r wire.WatchReply, wake <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.Run, r.Position, r.Registers = l.Run, l.next, true
	if req.Run != l.Run || req.Position < l.first || req.Position > l.next {
		r.Gap = true
		return r, nil
	}
	for p := req.Position; p < l.next; p++ {
		c := &l.list[p%keptChanges]
		// The last condition leaves registers out, unless the prefix asks for them.
		if !req.Shards.Has(c.shard) || !strings.HasPrefix(c.entry.Key, req.Prefix) ||
			strings.HasPrefix(c.entry.Key, RegisterPrefix) != strings.HasPrefix(req.Prefix, RegisterPrefix) {
			continue
		}
		if len(r.Changes) == req.Limit {
			r.Position = p
			return r, nil
		}
		r.Changes = append(r.Changes, wire.Change{Shard: c.shard, Entry: c.entry})
	}
	if len(r.Changes) > 0 {
		return r, nil
	}
	if l.wake == nil {
		l.wake = make(chan struct{})
	}
	return r, l.wake
}

// Poll is read, but waits for a while if there is nothing to tell (long polling).
func (l *ChangeLog) Poll(ctx context.Context, req wire.WatchRequest) wire.WatchReply {
	l.mu.Lock()
	waits := l.polls < maxPolls
	if waits {
		l.polls++
	}
	l.mu.Unlock()
	if !waits {
		r, _ := l.read(req)
		return r
	}
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.polls--
	}()
	end := time.NewTimer(min(req.Wait, maxPoll))
	defer end.Stop()
	for {
		r, wake := l.read(req)
		if wake == nil {
			return r
		}
		req.Position = r.Position // these changes concern others
		select {
		case <-wake:
		case <-end.C:
			return r
		case <-ctx.Done():
			return r
		}
	}
}
