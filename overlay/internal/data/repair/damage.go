package repair

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// restoreMin is how long a shard waits after an attempt that has left doubts. The time doubles with each attempt, up to
// restoreMax.
const (
	restoreMin = time.Second
	restoreMax = time.Minute
)

// damage is what this peer knows of a damaged shard beside the doubts on its disk. A restart finds all of it out again.
type damage struct {
	// Repairer.mu guards these.
	unread  bool // further records may be unreadable, and nobody has looked yet
	backoff restoreBackoff
	tried   []disk.Doubt  // the doubts with which the last attempt began; others do not wait for the backoff
	lost    []wire.Loss   // by the last attempt, in order
	waits   []store.Voter // that did not answer in it
	unlike  bool          // see wire.DoubtsReply

	// Whoever holds Repairer.restoring uses these.
	outdated map[disk.Doubt]bool // the shard has had a new epoch since these were found
	lacks    lackingRecord
	pass     *pass // an attempt that was cut off; nil: none
}

// restoreBackoff says when a shard may be restored next. Without a pause a peer whose doubts remain would ask the others over
// and over.
type restoreBackoff struct {
	next  time.Time
	pause time.Duration // the last one
}

// afterAttempt returns the backoff after another attempt, which ended now.
func (r restoreBackoff) afterAttempt(now time.Time) restoreBackoff {
	pause := min(max(2*r.pause, restoreMin), restoreMax)
	return restoreBackoff{next: now.Add(pause), pause: pause}
}

// Open takes in which shards the disk has found to lack records.
func (p *Repairer) Open() {
	shards, _ := p.replica.Disk.Missing()
	for _, id := range shards {
		p.Damage(id)
	}
}

// Damage takes in that records of a shard cannot be read. Their keys are in doubt from now on, and the shard is searched for
// more of them. It does not wait.
func (p *Repairer) Damage(id store.ShardID, keys ...string) {
	if !p.suspect(id, keys) && len(keys) > 0 {
		return
	}
	p.mu.Lock()
	p.damageOf(id).unread = true
	p.mu.Unlock()
	mesh.Signal(p.restoreWanted)
}

// suspect puts keys in doubt, and reports whether one was not yet. It does not wait for the disk, which saves the doubts ahead of
// all later writes.
func (p *Repairer) suspect(id store.ShardID, keys []string) (added bool) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	for _, key := range keys {
		if !p.replica.Disk.InDoubt(id, disk.Records, key) {
			_ = p.replica.Disk.Suspect(ended, disk.DoubtOf(id, disk.Records, key)) // it counts even if it is not saved
			added = true
		}
	}
	return added
}

// damageOf returns what is known of a shard, which counts as damaged from now on. The caller holds the lock.
func (p *Repairer) damageOf(id store.ShardID) *damage {
	if p.damaged[id] == nil {
		p.damaged[id] = new(damage)
	}
	return p.damaged[id]
}

// doubts returns the doubts of a shard that are this package's. Those about the values of a log are package ordered's.
func (p *Repairer) doubts(id store.ShardID) []disk.Doubt {
	return slices.DeleteFunc(p.replica.Disk.DoubtsOf(id), func(d disk.Doubt) bool {
		return d.Space == disk.Values && id.HasLog(p.mesh.Ring.Shards)
	})
}

// IsDamaged reports whether records or promises of a shard are in doubt, or may be.
func (p *Repairer) IsDamaged(id store.ShardID) bool {
	if len(p.doubts(id)) > 0 {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.damaged[id] != nil && p.damaged[id].unread
}

// IsRestoring reports whether this replica does not answer for a key, because it is in doubt or lost.
func (p *Repairer) IsRestoring(id store.ShardID, ns, name string) bool {
	return p.CheckKey(id, ns, name) != nil
}

// CheckKey implements replica.Syncer.
func (p *Repairer) CheckKey(id store.ShardID, ns, name string) error {
	doubts := p.replica.Disk.DoubtsOf(id)
	if len(doubts) == 0 {
		return nil
	}
	key := store.JoinKey(ns, name)
	err := p.check(id, doubts, wire.SpanOf(key))
	if err == nil && ns == store.RegisterNamespace && p.replica.Disk.InDoubt(id, disk.Promises, key) {
		return replica.ErrDamaged
	}
	return err
}

// CheckRange implements replica.Syncer.
func (p *Repairer) CheckRange(id store.ShardID, keys wire.Span) error {
	return p.check(id, p.replica.Disk.DoubtsOf(id), keys)
}

// check is CheckRange with the shard's doubts.
func (p *Repairer) check(id store.ShardID, doubts []disk.Doubt, keys wire.Span) error {
	if !slices.ContainsFunc(doubts, func(d disk.Doubt) bool { return d.Space == disk.Records && keys.Overlaps(spanOf(d)) }) {
		return nil
	}
	for _, l := range p.lostOf(id) {
		switch {
		case !l.Overlaps(keys):
		case keys.IsKey() && p.isRewritten(id, doubts, keys.From):
			return nil
		case l.IsKey() && p.isRewritten(id, doubts, l.From):
			p.hurry(id, 0)
		default:
			return replica.Lost(l)
		}
	}
	return replica.ErrDamaged
}

// isRewritten reports whether this replica has a record of a key that was written after the damage was found. If no replica has
// what was there before, nothing can be newer. The version of a register tells no time.
func (p *Repairer) isRewritten(id store.ShardID, doubts []disk.Doubt, key string) (rewritten bool) {
	ns, name := store.SplitKey(key)
	_, err := p.replica.Disk.TryView(id, ns, name, func(v store.View) error {
		rewritten = ns != store.RegisterNamespace && v.Version().Clock > store.ClockAt(lastFound(doubts, key))
		return nil
	})
	return rewritten && err == nil
}

// lastFound returns when the record of a key last came into doubt.
func lastFound(doubts []disk.Doubt, key string) (last time.Time) {
	for _, d := range doubts {
		if d.Space == disk.Records && d.Has(key) && d.Found.After(last) {
			last = d.Found
		}
	}
	return last
}

// hurry has a damaged shard restored as soon as a pause has passed since its last attempt.
func (p *Repairer) hurry(id store.ShardID, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.damaged[id]; d != nil && d.backoff.pause > pause {
		d.backoff = restoreBackoff{d.backoff.next.Add(pause - d.backoff.pause), pause}
		mesh.Signal(p.restoreWanted)
	}
}

// keepRestoring restores damaged shards until the context ends. It does not wait for rounds, which may take minutes.
func (p *Repairer) keepRestoring(ctx context.Context) {
	for {
		changed := p.replica.Disk.DoubtsChanged()
		p.RestoreDamaged(ctx)
		var again <-chan time.Time
		if _, damaged := p.dueToRestore(); damaged > 0 {
			again = time.After(restoreMin - SettleFor)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-p.restoreWanted:
		case <-again:
		}
		if !mesh.Sleep(ctx, SettleFor) { // damage seldom comes alone
			return
		}
	}
}

// dueToRestore returns the damaged shards that need not wait, and how many are damaged.
func (p *Repairer) dueToRestore() (due []store.ShardID, damaged int) {
	doubts := make(map[store.ShardID][]disk.Doubt)
	for id := range p.replica.Shards.All() {
		if list := p.doubts(id); len(list) > 0 {
			doubts[id] = list
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for id := range doubts {
		p.damageOf(id)
	}
	maps.DeleteFunc(p.damaged, func(id store.ShardID, d *damage) bool { return !d.unread && doubts[id] == nil })
	for id, d := range p.damaged {
		if !d.backoff.next.After(time.Now()) || !slices.Equal(d.tried, doubts[id]) {
			due = append(due, id)
		}
	}
	slices.Sort(due)
	return due, len(p.damaged)
}

// RestoreDamaged makes an attempt to end the doubts of each shard that is due.
func (p *Repairer) RestoreDamaged(ctx context.Context) {
	p.alone(ctx, func() {
		due, _ := p.dueToRestore()
		p.logDamage()
		defer p.logDamage()
		_ = p.mesh.EachAbreast(ctx, len(due), repairing, func(ctx context.Context, i int) error {
			p.attempt(ctx, due[i])
			return nil
		})
	})
}

// Restore makes an attempt to end the doubts of one shard now, if it has any.
func (p *Repairer) Restore(ctx context.Context, id store.ShardID) {
	if p.IsDamaged(id) {
		p.alone(ctx, func() { p.attempt(ctx, id) })
	}
}

// alone calls fn when nobody else restores shards, unless the context ends first.
func (p *Repairer) alone(ctx context.Context, fn func()) {
	select {
	case p.restoring <- struct{}{}:
		defer func() { <-p.restoring }()
		fn()
	case <-ctx.Done():
	}
}

// attempt restores a shard for compareTimeout at the most, and sets the pause before the next attempt.
func (p *Repairer) attempt(ctx context.Context, id store.ShardID) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	p.mu.Lock()
	d := p.damageOf(id)
	p.mu.Unlock()
	err := p.restore(ctx, id, d)
	for range 3 { // other damaged voters begin new epochs too
		if errors.Is(err, errNewEpoch) {
			err = p.restore(ctx, id, d)
		}
	}
	if err != nil {
		p.mesh.Log.Debug("restore damaged shard", "shard", id, "err", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if d.backoff = d.backoff.afterAttempt(time.Now()); d.pass != nil {
		d.backoff = restoreBackoff{} // it was cut off, and goes on at once
	}
}

// logDamage logs that shards are damaged, at most once in restoreMax, and then that none is any more.
func (p *Repairer) logDamage() {
	_, shards := p.dueToRestore()
	p.mu.Lock()
	begins, ends := shards > 0 && !p.warned && time.Since(p.warnedAt) > restoreMax, shards == 0 && p.warned
	if begins {
		p.warned, p.warnedAt = true, time.Now()
	} else if ends {
		p.warned = false
	}
	p.mu.Unlock()
	if begins {
		p.mesh.Log.Warn("records are damaged on disk: fetching them from other replicas", "shards", shards)
	} else if ends {
		p.mesh.Log.Info("damaged shards have all that their other replicas hold")
	}
}
