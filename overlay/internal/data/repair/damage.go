package repair

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/store"
)

// maxDamagedKeys is how many keys are remembered for a damaged shard.
const maxDamagedKeys = 4096

// restoreMin is how long a shard waits after it was restored, before it is restored again. The time doubles
// with each attempt, up to restoreMax.
const (
	restoreMin = time.Second
	restoreMax = time.Minute
)

// damage has the records of one shard that could not be read. Each report of damage gets a number. So those that
// arrive while the shard is being restored can be told from those before.
type damage struct {
	found uint64            // the number of the last report
	keys  map[string]uint64 // full keys, with the number of the last report that named them
	more  uint64            // the last report with a key that did not fit into keys; 0: there was none
	pass  *pass             // over the shard, to restore it; nil: none has begun. Only RestoreDamaged uses it
}

// pass is one walk over all keys of a damaged shard at the other voters. In a large shard it takes several
// attempts, each of which goes on where the one before was cut off.
type pass struct {
	found uint64                 // the number of the last report when the pass began: it restores what was known then
	asked map[store.Voter]bool   // voters of which everything is here
	upTo  map[store.Voter]string // of other voters: the full key up to which everything is here
}

// restoreBackoff says when a shard may be restored next. A record that no voter can read stays damaged, and is
// reported anew with each list of keys. Without a pause this peer would pull the whole shard over and over.
type restoreBackoff struct {
	next  time.Time
	pause time.Duration // the last one
}

// afterAttempt returns the backoff after another attempt, which ended now.
func (r restoreBackoff) afterAttempt(now time.Time) restoreBackoff {
	pause := min(max(2*r.pause, restoreMin), restoreMax)
	return restoreBackoff{next: now.Add(pause), pause: pause}
}

// restored forgets the keys whose last report is not newer than the number found. All other voters
// have been asked for them since.
func (d *damage) restored(found uint64) {
	maps.DeleteFunc(d.keys, func(_ string, at uint64) bool { return at <= found })
	if d.more <= found {
		d.more = 0
	}
}

// Open takes in which shards the disk has found to lack records. Their keys are reported when they are read or compared.
func (p *Repairer) Open() {
	shards, _ := p.replica.Disk.Missing()
	for _, id := range shards {
		p.Damage(id)
	}
}

// Damage takes in that records of a shard cannot be read. They are fetched from other voters: at
// once, or after a pause if that was tried a short time ago.
func (p *Repairer) Damage(id store.ShardID, keys ...string) {
	p.mu.Lock()
	pause := time.Until(p.restoreAfter[id].next)
	d := p.damaged[id]
	if d == nil {
		d = &damage{keys: make(map[string]uint64)}
		p.damaged[id] = d
		p.damagedCount.Add(1)
		if pause < -restoreMax { // nothing was damaged for a while: the pauses begin anew
			delete(p.restoreAfter, id)
		}
	}
	d.found++
	for _, key := range keys {
		if _, known := d.keys[key]; known || len(d.keys) < maxDamagedKeys {
			d.keys[key] = d.found
		} else {
			d.more = d.found
		}
	}
	p.mu.Unlock()
	if pause <= 0 {
		p.Kick()
	}
}

// IsDamaged reports whether a shard has records that could not be read, and that were not fetched
// since.
func (p *Repairer) IsDamaged(id store.ShardID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.damaged[id] != nil
}

// IsRestoring reports whether this replica must not answer for a key: its record was damaged, and
// too few other voters have been asked for theirs yet, see restore. The first copy that
// arrives may be older than the record that was lost.
func (p *Repairer) IsRestoring(id store.ShardID, ns, name string) bool {
	if p.damagedCount.Load() == 0 {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.damaged[id]
	return d != nil && (d.more > 0 || d.keys[store.JoinKey(ns, name)] > 0)
}

// dueToRestore returns the damaged shards whose pause is over, with the number of the last report
// of each.
func (p *Repairer) dueToRestore() map[store.ShardID]uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, due := time.Now(), make(map[store.ShardID]uint64)
	for id, d := range p.damaged {
		if !p.restoreAfter[id].next.After(now) {
			due[id] = d.found
		}
	}
	return due
}

// RestoreDamaged fetches the records that cannot be read, for all shards that are due.
//
// It compares every key with every other voter, even if the fingerprints agree: a fingerprint is
// kept in memory, and still counts the damaged records. A shard is whole again when all other
// voters have been asked for all keys, which may take several calls.
func (p *Repairer) RestoreDamaged(ctx context.Context) {
	damaged := p.dueToRestore()
	p.logDamage()
	defer p.logDamage()
	for _, id := range slices.Sorted(maps.Keys(damaged)) {
		p.mu.Lock()
		d := p.damaged[id]
		p.mu.Unlock()
		if d.pass == nil {
			d.pass = &pass{found: damaged[id], asked: make(map[store.Voter]bool), upTo: make(map[store.Voter]string)}
		}
		now := d.pass
		asked, err := p.restore(ctx, id, now)
		if err != nil {
			p.mesh.Log.Warn("restore damaged shard", "shard", id, "err", err)
		}
		if asked {
			d.pass = nil // the next one asks all voters again, with those that are away now
		}
		p.mu.Lock()
		p.restoreAfter[id] = p.restoreAfter[id].afterAttempt(time.Now())
		if asked {
			d.restored(now.found)
		}
		if err == nil && d.found == now.found { // no damage was reported since the pass began
			delete(p.damaged, id)
			p.damagedCount.Add(-1)
		}
		p.mu.Unlock()
	}
}

// logDamage logs that shards are damaged, at most once in restoreMax, and then that none is any more.
func (p *Repairer) logDamage() {
	p.mu.Lock()
	shards := len(p.damaged)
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

// restore goes on with a pass: it pulls what the other voters hold of a shard, for compareTimeout at the
// most. asked reports whether all that can be reached have answered for all keys, and are so many that one of
// them has each write that a majority acknowledged. The error is about any voter, so that the shard stays damaged
// as long as one is away.
func (p *Repairer) restore(ctx context.Context, id store.ShardID, now *pass) (asked bool, err error) {
	c := p.replica.Shards.Config(id)
	if !c.IsMember(p.mesh.Self) {
		return true, nil // this peer keeps the shard no longer: its records will be dropped
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	asked = true
	for _, v := range c.Voters {
		if v == p.mesh.Self || now.asked[v] {
			continue
		}
		upTo, bad := p.Pull(ctx, NewSource(id, c, v), now.upTo[v], true)
		if now.upTo[v], now.asked[v] = upTo, bad == nil; bad != nil {
			err = errors.Join(err, fmt.Errorf("pull from %s: %w", p.mesh.FormatID(v.Peer), bad))
			// A voter that is out of the ring, or suspected to be down, cannot be asked. The key may be
			// served without it, if enough others answer.
			asked = asked && (!p.mesh.Present(v) || p.mesh.View().Suspect(v.Peer))
		}
	}
	// A lost record may have been here and at only len(c.Voters)/2 others. Fewer than that may be left out.
	unasked := 0
	for _, v := range c.Voters {
		if v != p.mesh.Self && !now.asked[v] {
			unasked++
		}
	}
	return asked && (unasked == 0 || unasked < len(c.Voters)/2), err
}
