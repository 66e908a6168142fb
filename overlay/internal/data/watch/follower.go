package watch

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// pageSize is how many changes or keys are requested at once.
	pageSize = 512
	// pollWait is how long a voter waits for changes before it answers that there are none.
	pollWait = 10 * time.Second
)

// follower follows one voter for a watch. Its goroutine owns what is not under the lock.
type follower struct {
	w     *Watcher
	voter store.Voter

	// This is the position in the voter's log up to which its changes were sent to the reader. It is valid
	// if known is set.
	known  bool
	logRun uint64 // tells the logs of two starts of the voter apart, see replica.ChangeLog
	at     uint64
	// when is a time: each write that was acknowledged before it, by whichever voters, lies before the position.
	when time.Time

	changed  bool      // keys have changed, or shards were added, since the voter was asked for checksums
	summedAt time.Time // when that was

	mu      sync.Mutex
	shards  wire.ShardSet      // that are followed
	added   []shard            // that the goroutine is to begin with
	removed wire.ShardSet      // that it is to give back
	wake    chan struct{}      // holds a token when there is something new for the goroutine
	stop    context.CancelFunc // ends the poll under way; nil: there is none

	failed time.Time // when the voter last failed; guarded by the watch's lock
}

// newFollower returns a follower, which run has yet to start. It goes on from a position if that is not
// nil.
func newFollower(w *Watcher, v store.Voter, from *position) *follower {
	f := &follower{w: w, voter: v, wake: make(chan struct{}, 1)}
	if from != nil {
		f.known, f.logRun, f.at, f.when = true, from.run, from.at, from.when
	}
	return f
}

// add has the follower follow more shards.
func (f *follower) add(s ...shard) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.added = append(f.added, s...)
	f.interrupt()
}

// remove has the follower give a shard back, for another voter.
func (f *follower) remove(id store.ShardID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed.Add(id)
	f.interrupt()
}

// interrupt has the goroutine look at what was added and removed. The lock is held.
func (f *follower) interrupt() {
	if f.stop != nil {
		f.stop()
	}
	mesh.Signal(f.wake)
}

// following returns the shards that are followed.
func (f *follower) following() wire.ShardSet {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.shards)
}

// run follows the voter until the watch ends.
func (f *follower) run() {
	for f.w.ctx.Err() == nil {
		f.mu.Lock()
		added, removed := f.added, f.removed
		f.added, f.removed = nil, nil
		f.mu.Unlock()
		f.giveBack(removed)
		if len(added) > 0 && !f.begin(added) {
			continue
		}
		if f.following().Empty() {
			select {
			case <-f.wake:
			case <-f.w.ctx.Done():
			}
			continue
		}
		f.poll()
	}
}

// begin follows shards from here on. It reports whether the voter did not fail. Shards are scanned only
// after the position is known from which changes will come: a change in between would be lost.
func (f *follower) begin(added []shard) bool {
	if !f.known {
		// A request that names no run of the log is answered with the position at which the log ends now.
		asked := time.Now()
		r, err := f.ask(f.w.ctx, wire.WatchRequest{Limit: 1})
		if err != nil || f.w.spec.Registers && !r.Registers {
			f.fail(added)
			return false
		}
		f.known, f.logRun, f.at, f.when = true, r.Run, r.Position, asked
	}
	for _, s := range added {
		if !s.since.IsZero() && s.since.Before(f.when) {
			f.when = s.since // the voter may have missed changes since then, which it will tell of later
		}
	}
	f.changed = true // the cursor lacks the checksums of these shards, or has old ones
	same := f.unchanged(added)
	first, err := f.firstPages(added, same)
	if err != nil {
		f.fail(added)
		return false
	}
	for i, s := range added {
		if s.scan && !same.Has(s.id) {
			if err := f.scan(s, first[s.id]); err != nil {
				f.w.watches.mesh.Log.Debug("watch: scan shard", "shard", s.id, "peer", f.w.watches.mesh.FormatID(f.voter.Peer), "err", err)
				f.fail(added[i:])
				return false
			}
		}
		f.mu.Lock()
		f.shards.Add(s.id)
		f.mu.Unlock()
		var add wire.ShardSet
		add.Add(s.id)
		f.moveCursor(move{add: add})
		f.w.setBegun(s.id)
	}
	return true
}

// poll waits for changes at the voter, and sends them to the reader.
func (f *follower) poll() {
	ctx, cancel := context.WithTimeout(f.w.ctx, pollWait+mesh.OpTimeout)
	defer cancel()
	f.mu.Lock()
	// Shards were added or removed since run looked. Nothing would end this poll early for them.
	if f.isInterrupted() {
		f.mu.Unlock()
		return
	}
	f.stop = cancel
	shards := slices.Clone(f.shards)
	f.mu.Unlock()
	asked := time.Now()
	wait, sums := f.whenToSum()
	r, err := f.ask(ctx, wire.WatchRequest{
		Run: f.logRun, Position: f.at, Shards: shards, Prefix: f.w.spec.Prefix, Limit: pageSize, Wait: wait, Sums: sums,
	})
	f.mu.Lock()
	f.stop = nil
	interrupted := f.isInterrupted()
	f.mu.Unlock()
	switch {
	case err != nil && interrupted:
		return
	case err != nil, f.w.spec.Registers && !r.Registers:
		f.fail(nil)
		return
	case r.Gap:
		f.w.watches.mesh.Log.Debug("watch: changes were missed", "peer", f.w.watches.mesh.FormatID(f.voter.Peer))
		if r.Run == f.logRun {
			f.dropSums() // the disk may be in doubt about what it holds
		}
		f.beginAgain()
		f.logRun, f.at = r.Run, r.Position
		return
	}
	for _, c := range r.Changes {
		if !shards.Has(c.Shard) || !strings.HasPrefix(c.Entry.Key, f.w.spec.Prefix) {
			f.fail(nil) // the voter tells what it was not asked for
			return
		}
		if !f.w.isStray(c.Shard, c.Entry.Key) && !f.send(c.Entry, false) {
			return
		}
	}
	f.at = r.Position
	// Abreast is how far the voter's safe time lies back; 0 if it is not known. A full page may lack
	// changes from before that time.
	if when := asked.Add(-r.Abreast); r.Abreast > 0 && len(r.Changes) < pageSize && when.After(f.when) {
		f.when = when
	}
	f.moveCursor(move{sums: f.takeSums(shards, &r, sums)})
	f.giveBack(r.Lost)
	if least := min(wait, RetryEvery); len(r.Changes) == 0 && time.Since(asked) < least {
		mesh.Sleep(f.w.ctx, least) // the voter answers at once, as too many wait there
	}
}

// isInterrupted reports whether shards were added or removed. The lock is held.
func (f *follower) isInterrupted() bool { return len(f.added) > 0 || !f.removed.Empty() }

// ask asks the voter, which may be this peer. It fails if the voter falls silent.
func (f *follower) ask(ctx context.Context, req wire.WatchRequest) (wire.WatchReply, error) {
	ws := f.w.watches
	req.Incarnation = f.voter.Incarnation
	if f.voter == ws.mesh.Self {
		r := ws.poll(ctx, req)
		return r, ctx.Err()
	}
	ctx, cancel := ws.mesh.UntilSilent(ctx, f.voter.Peer)
	defer cancel()
	h := rpc.Header{Method: wire.MethodWatch, Deadline: time.Now().Add(req.Wait + mesh.OpTimeout)}
	return mesh.Call(ctx, ws.mesh, f.voter.Peer, h, wire.AppendWatchRequest(nil, &req), wire.ParseWatchReply)
}

// beginAgain has the follower begin anew with all its shards, by a scan: the log does not tell what has
// changed in them.
func (f *follower) beginAgain() {
	f.mu.Lock()
	shards := f.shards
	f.shards = nil
	for id := range shards.All() {
		f.added = append(f.added, shard{id: id, scan: true, since: f.when})
	}
	f.mu.Unlock()
	f.moveCursor(move{remove: shards})
}

// fail gives all shards back, and those that were to begin: other voters are to be followed instead.
func (f *follower) fail(added []shard) {
	f.w.mu.Lock()
	f.failed = time.Now()
	f.w.mu.Unlock()
	f.known = false
	f.giveBack(f.following())
	f.w.unassign(added...)
}

// giveBack stops following those of some shards that are followed. They need another voter.
func (f *follower) giveBack(shards wire.ShardSet) {
	var back []shard
	var given wire.ShardSet // the shards of back
	f.mu.Lock()
	for id := range shards.All() {
		if f.shards.Has(id) {
			f.shards.Remove(id)
			given.Add(id)
			back = append(back, shard{id: id, scan: true, since: f.when})
		}
	}
	f.mu.Unlock()
	if len(back) > 0 {
		f.moveCursor(move{remove: given}) // another voter may be followed in the others
		f.w.unassign(back...)
	}
}

// moveCursor tells the reader how far the voter was followed, behind all events that were sent.
func (f *follower) moveCursor(m move) {
	m.voter, m.run, m.at, m.when = f.voter, f.logRun, f.at, f.when
	f.w.send(item{move: &m})
}

// send sends a change to the reader, and reports whether the watch goes on. scanned tells that the key
// was found by a scan that shows what is there, not what is new.
func (f *follower) send(e store.Entry, scanned bool) bool {
	if f.w.spec.Registers {
		it := item{event: client.Event{Key: replica.TrimRegisterPrefix(e.Key)}, scanned: scanned}
		if e.Version.Writer == 0 { // then the clock is the register's version; if not, this is a ballot
			it.version = e.Version.Clock
		}
		return f.w.send(it)
	}
	ev := client.Event{Kind: client.EventPut, Key: e.Key, Version: e.Version.String()}
	if e.Expires != 0 {
		ev.Expires = time.UnixMilli(e.Expires)
	}
	if e.Deleted || e.Expires != 0 && e.Expires <= time.Now().UnixMilli() { // an expired key counts as deleted
		ev.Kind = client.EventDelete
	}
	return f.w.send(item{event: ev})
}
