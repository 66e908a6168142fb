package repair

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// Lags remembers what other voters of this peer's shards lack, as far as comparisons told. The
// count of under-replicated keys goes by it. Its methods may be called from any goroutine.
type Lags struct {
	mu sync.Mutex
	of map[store.ShardID]map[store.Voter]Lag
}

// Lag is what a voter lacks of a shard.
type Lag struct {
	Items []store.Item // these versions of keys
	Any   bool         // perhaps others too: nobody knows how much
}

// newLags returns an empty Lags.
func newLags() *Lags { return &Lags{of: make(map[store.ShardID]map[store.Voter]Lag)} }

// Note remembers what a voter lacks of a shard now. The zero Lag says that it lacks nothing.
func (l *Lags) Note(id store.ShardID, v store.Voter, now Lag) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Any || len(now.Items) > 0 {
		if l.of[id] == nil {
			l.of[id] = make(map[store.Voter]Lag)
		}
		l.of[id][v] = now
		return
	}
	if delete(l.of[id], v); len(l.of[id]) == 0 {
		delete(l.of, id)
	}
}

// Lacking returns how many keys of a shard are missing at one voter or more. Only voters of c are
// looked at for which counts returns true. all is false if the number is not known, since one of
// them may lack any key.
func (l *Lags) Lacking(id store.ShardID, c store.Config, counts func(store.Voter) bool) (keys int, all bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var paths []uint64
	for v, of := range l.of[id] {
		switch {
		case !c.IsVoter(v):
			delete(l.of[id], v)
		case !counts(v):
		case of.Any:
			return 0, false
		default:
			for _, it := range of.Items {
				paths = append(paths, it.Path)
			}
		}
	}
	slices.Sort(paths)
	return len(slices.Compact(paths)), true
}

// Lacking is Lags.Lacking for the voters that are in the ring.
func (p *Repairer) Lacking(id store.ShardID, c store.Config) (keys int, all bool) {
	return p.Lags.Lacking(id, c, p.mesh.Present)
}

// Returned takes in that peers are back, so that they and this one may have missed writes of each other. Voters of
// this peer's shards count as lacking anything until they have been compared, which happens soon. With other peers
// there is nothing to compare. In a large ring somebody comes all the time, so they must not cause a round.
func (p *Repairer) Returned(peers []chord.PeerID) {
	compare := false
	for id := range p.replica.Shards.All() {
		c := p.replica.Shards.Config(id)
		if !slices.Contains(replica.Keepers(c), p.mesh.Self) {
			continue
		}
		for _, v := range c.Voters {
			if v == p.mesh.Self || !slices.Contains(peers, v.Peer) {
				continue
			}
			compare = true
			p.hurry(id, 0) // a damaged shard may have waited for this voter
			if c.IsVoter(p.mesh.Self) {
				p.Lags.Note(id, v, Lag{Any: true})
			}
		}
	}
	if compare {
		p.Kick()
	}
}

// recheck looks again at the live voters that lack something, so that those that have caught up are
// known soon.
func (p *Repairer) recheck(ctx context.Context) {
	for peer, of := range p.Lags.suspected(p) {
		ids := slices.Sorted(maps.Keys(of))
		differ, err := p.differing(ctx, peer, ids[:min(len(ids), store.MaxInfos)])
		for _, id := range differ {
			if s := of[id]; !s.Any { // to find out what else it lacks costs more, and is left to the next round
				err = errors.Join(err, p.confirmLag(ctx, s))
			}
		}
		if err != nil {
			p.mesh.Log.Debug("look at a replica that is behind", "peer", p.mesh.FormatID(peer), "err", err)
		}
	}
}

// suspected returns what live voters of this peer's shards lack, by their peer and shard.
func (l *Lags) suspected(n *Repairer) map[chord.PeerID]map[store.ShardID]suspectedLag {
	l.mu.Lock()
	defer l.mu.Unlock()
	by := make(map[chord.PeerID]map[store.ShardID]suspectedLag)
	for id, of := range l.of {
		c := n.replica.Shards.Config(id)
		for v, now := range of {
			if !c.IsVoter(n.mesh.Self) || !c.IsVoter(v) || !n.mesh.Present(v) {
				continue
			}
			if by[v.Peer] == nil {
				by[v.Peer] = make(map[store.ShardID]suspectedLag)
			}
			by[v.Peer][id] = suspectedLag{src: NewSource(id, c, v), Lag: now}
		}
	}
	return by
}

// suspectedLag is what a voter seemed to lack when it was compared. It is looked at once more
// before it counts, since writes may have been under way.
type suspectedLag struct {
	src Source
	Lag
}

// findLag returns what a voter seems to lack, after this peer has pulled from it. Where the voter
// had a newer version, this peer has that now, and the voter lacks nothing.
func (p *Repairer) findLag(ctx context.Context, src Source, d *store.Diff) (s suspectedLag, err error) {
	s.src = src
	items, all := d.Lacks()
	if s.Any = !all; len(items) == 0 {
		return s, nil
	}
	err = p.replica.Disk.Tree(ctx, src.id, func(mine *store.Tree) {
		s.Items = slices.DeleteFunc(items, func(it store.Item) bool { return !mine.Has(it) })
	})
	return s, err
}

// confirmLag compares a voter once more, and notes what it still lacks.
func (p *Repairer) confirmLag(ctx context.Context, s suspectedLag) error {
	var now Lag
	if s.Any || len(s.Items) > 0 {
		d, err := p.compareTrees(ctx, &s.src)
		if err != nil {
			return err
		}
		// Only what was missing before as well counts. A write since then may still be on its way.
		before := make(map[store.Item]bool, len(s.Items))
		for _, it := range s.Items {
			before[it] = true
		}
		still, all := d.Lacks()
		now.Any = !all
		for _, it := range still {
			if before[it] || s.Any {
				now.Items = append(now.Items, it)
			}
		}
	}
	p.Lags.Note(s.src.id, s.src.from, now)
	return nil
}
