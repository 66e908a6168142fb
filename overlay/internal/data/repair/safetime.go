package repair

import (
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// SafeTimes remembers, for each other voter of a shard, up to when this peer holds all that the
// voter held. The oldest of these times is the shard's safe time: this peer holds every write that
// was acknowledged before it. For such a write is at a quorum of voters, and each voter was asked
// after the write.
//
// Its methods may be called from any goroutine.
type SafeTimes struct {
	mu sync.Mutex
	at map[store.ShardID][]safeTime
}

// safeTime is a voter, and the time up to which this peer holds all that the voter held.
type safeTime struct {
	voter store.Voter
	when  time.Time
}

// Note takes in that this peer holds all that another voter of c held at a time. Both must have
// gone by c then.
func (a *SafeTimes) Note(id store.ShardID, c store.Config, peer chord.PeerID, when time.Time) {
	i := slices.IndexFunc(c.Voters, func(v store.Voter) bool { return v.Peer == peer })
	if i < 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.at == nil {
		a.at = make(map[store.ShardID][]safeTime)
	}
	of := slices.DeleteFunc(a.at[id], func(o safeTime) bool { return o.voter == c.Voters[i] || !c.IsVoter(o.voter) })
	a.at[id] = append(of, safeTime{c.Voters[i], when})
}

// Since returns the safe time of a shard at the peer self. It is now if self is the only voter, and
// zero if the safe time is not known: self is no voter of c, or has not been compared with all
// others.
func (a *SafeTimes) Since(id store.ShardID, c store.Config, self store.Voter, now time.Time) time.Time {
	if !c.IsVoter(self) {
		return time.Time{}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, v := range c.Voters {
		if v == self {
			continue
		}
		i := slices.IndexFunc(a.at[id], func(o safeTime) bool { return o.voter == v })
		if i < 0 {
			return time.Time{}
		}
		if when := a.at[id][i].when; when.Before(now) {
			now = when
		}
	}
	return now
}

// SafeTimeLag returns how far the oldest safe time of some shards lies back, rounded up to
// milliseconds. It is 0 if one of the safe times is not known.
func (p *Repairer) SafeTimeLag(shards []store.ShardID) time.Duration {
	now := time.Now()
	oldest := now
	for _, id := range shards {
		when := p.SafeTimes.Since(id, p.replica.Shards.Config(id), p.mesh.Self, now)
		if when.IsZero() {
			return 0
		}
		if when.Before(oldest) {
			oldest = when
		}
	}
	return now.Sub(oldest).Truncate(time.Millisecond) + time.Millisecond
}

// IsBehind reports whether self may still lack writes that were acknowledged while it was away.
//
// It does not, once it has been compared with so many voters that each majority of the others has
// one of them. If no other voter is present, there is nothing to wait for.
func (a *SafeTimes) IsBehind(id store.ShardID, c store.Config, self store.Voter, present func(store.Voter) bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	compared, left := 0, 0
	for _, v := range c.Voters {
		switch {
		case v == self:
		case slices.ContainsFunc(a.at[id], func(o safeTime) bool { return o.voter == v }):
			compared++
		case present(v):
			left++
		}
	}
	return left > 0 && compared <= len(c.Voters)-1-store.Majority(len(c.Voters))
}

// IsBehind is SafeTimes.IsBehind for this peer, and the voters that are in the ring.
func (p *Repairer) IsBehind(id store.ShardID, c store.Config) bool {
	return p.SafeTimes.IsBehind(id, c, p.mesh.Self, p.mesh.Present)
}
