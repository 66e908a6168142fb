package repair

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// ChunkUse tells to which large value a chunk belongs.
type ChunkUse struct {
	Key      string // of the value
	Replaced bool   // the key was deleted, or has another value now
}

// askDoubts asks a voter which keys of a shard it doubts. A peer of an earlier release has no doubts: it refuses the pages in which
// it has damage.
func (p *Repairer) askDoubts(ctx context.Context, to store.Voter, id store.ShardID, req wire.DoubtsRequest) (wire.DoubtsReply, error) {
	if !req.Vouch {
		var cancel context.CancelFunc
		ctx, cancel = rpc.WithPatience(ctx, mesh.OpTimeout)
		defer cancel()
	}
	req.Incarnation = to.Incarnation
	h := rpc.Header{Method: wire.MethodDoubts, Shard: uint32(id)}
	r, err := mesh.Call(ctx, p.mesh, to.Peer, h, wire.AppendDoubtsRequest(nil, &req), wire.ParseDoubtsReply)
	if errors.Is(err, &rpc.Error{Code: rpc.CodeUnknownMethod}) {
		return wire.DoubtsReply{}, nil
	}
	return r, err
}

// serveDoubts answers askDoubts.
func (p *Repairer) serveDoubts(ctx context.Context, id store.ShardID, req wire.DoubtsRequest) (r wire.DoubtsReply, err error) {
	if req.Incarnation != p.mesh.Self.Incarnation {
		return r, errors.New("this peer has another disk now")
	}
	if err := p.replica.Disk.Suspect(ctx, doubtsOf(id, req.Adopt)...); err != nil {
		return r, err
	}
	c := p.replica.Shards.Config(id)
	for _, v := range c.Voters {
		if req.Vouch && v != p.mesh.Self && !p.IsGivenUp(v) {
			if err := p.PullFrom(ctx, id, c, v); err != nil {
				return r, err
			}
		}
	}
	doubts := spansOf(p.replica.Disk.DoubtsOf(id))
	if n := doubts.fitting(); n < len(doubts) {
		doubts = append(doubts[:n:n], wire.Span{From: doubts[n].From, To: doubts[len(doubts)-1].To})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return wire.DoubtsReply{
		Doubts: doubts, Started: p.mesh.Started, Unlike: p.damaged[id] != nil && p.damaged[id].unlike,
		Missed: slices.ContainsFunc(c.Voters, func(v store.Voter) bool { return p.missed[transfer{id: id, with: v}] }),
	}, nil
}

// sift leaves those records of a page at their source that an ordinary pull must not take, by making held say that they are here.
// These are the keys in doubt here, which restore pulls, and what may be back after its removal at a damaged source.
//
// It notes if this replica has missed a write that a damaged source has. It may then have missed one that the source has lost.
func (p *Repairer) sift(src *Source, entries []store.Entry, held []store.Version) {
	doubted := spansOf(p.replica.Disk.DoubtsOf(src.id))
	if src.restores || len(doubted) == 0 && !src.damaged {
		return
	}
	// A newer write may still be on its way here. The version of a register tells no time.
	arrived := max(store.ClockAt(p.mesh.Started), store.ClockAt(time.Now().Add(-mesh.OpTimeout)))
	returned := p.SafeTimes.Since(src.id, src.by.Config, p.mesh.Self, time.Now()).IsZero()
	for i, e := range entries {
		switch register := strings.HasPrefix(e.Key, replica.RegisterPrefix); {
		case !held[i].Less(e.Version):
		case doubted.has(e.Key), src.damaged && mayBeBack(e, src.by.Config.Horizon):
			held[i] = e.Version
		case src.damaged && (register && returned || !register && src.by.Config.Horizon < e.Version.Clock && e.Version.Clock <= arrived):
			p.noteMissed(src.id, src.from, true)
		}
	}
}

// noteMissed notes that this replica lacked writes that a damaged voter had, or that it has all of one without damage.
func (p *Repairer) noteMissed(id store.ShardID, from store.Voter, missed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if this := (transfer{id: id, with: from}); missed {
		p.missed[this] = true
	} else {
		delete(p.missed, this)
	}
}

// lostOf returns the losses of a shard. The caller must not change them.
func (p *Repairer) lostOf(id store.ShardID) []wire.Loss {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.damaged[id]; d != nil {
		return d.lost
	}
	return nil
}

// damagedShards returns the shards that had doubts at the last look, in order.
func (p *Repairer) damagedShards() []store.ShardID {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.damaged))
}

// Losses returns what has no good copy in this peer's shards. Somebody may be waiting for single keys to be written anew, so it has
// these looked at again soon.
func (p *Repairer) Losses() (all []wire.Loss) {
	for _, id := range p.damagedShards() {
		lost := p.lostOf(id)
		if all = append(all, lost...); len(lost) > 0 && !slices.ContainsFunc(lost, func(l wire.Loss) bool { return !l.IsKey() }) {
			p.hurry(id, 2*restoreMin)
		}
	}
	return all
}

// Restoring reports whether a shard has doubts that are not known to be losses, and returns the voters that did not answer when
// they were last asked.
func (p *Repairer) Restoring(id store.ShardID) (restoring bool, waits []store.Voter) {
	if !p.IsDamaged(id) {
		return false, nil
	}
	lost := lostKeys(p.lostOf(id))
	restoring = len(lost) == 0 || slices.ContainsFunc(p.doubts(id), func(d disk.Doubt) bool { return len(lost.without(spanOf(d))) > 0 })
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.damaged[id]; d != nil {
		waits = d.waits
	}
	return restoring, waits
}

// lostKeys returns the keys of a shard's losses.
func lostKeys(lost []wire.Loss) (keys spans) {
	for _, l := range lost {
		keys = append(keys, l.Span)
	}
	return keys
}

// ReviewLosses asks the other voters about all damaged shards now, and returns the losses.
func (p *Repairer) ReviewLosses(ctx context.Context) ([]wire.Loss, error) {
	for _, id := range p.damagedShards() {
		p.hurry(id, 0)
	}
	p.RestoreDamaged(ctx)
	return p.Losses(), ctx.Err()
}

// AcceptLosses has this peer answer for the lost keys again, with what is left of them. It returns the losses that have ended.
func (p *Repairer) AcceptLosses(ctx context.Context) (accepted []wire.Loss, err error) {
	p.alone(ctx, func() {
		ids := p.damagedShards()
		lost := make([][]wire.Loss, len(ids))
		err = p.mesh.Each(ctx, len(ids), func(ctx context.Context, i int) (err error) {
			lost[i], err = p.accept(ctx, ids[i])
			return err
		})
		accepted = slices.Concat(lost...)
	})
	if len(accepted) > 0 {
		p.mesh.Log.Warn("the operator has accepted the loss of records", "losses", len(accepted), "first", accepted[0].From)
	}
	return accepted, cmp.Or(err, ctx.Err())
}

// accept is AcceptLosses for one shard.
func (p *Repairer) accept(ctx context.Context, id store.ShardID) ([]wire.Loss, error) {
	lost := p.lostOf(id)
	if len(lost) == 0 {
		return nil, nil
	}
	if err := p.drop(ctx, id, lostKeys(lost), func(store.Entry) bool { return false }); err != nil {
		return nil, err
	}
	doubts := slices.DeleteFunc(p.doubts(id), func(d disk.Doubt) bool { return d.Space != disk.Records })
	if err := p.resolve(ctx, id, doubts, lostKeys(lost)); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.missed, func(t transfer, _ bool) bool { return t.id == id })
	d := p.damageOf(id)
	d.lost, d.unlike, d.lacks = nil, false, lackingRecord{}
	return lost, nil
}
