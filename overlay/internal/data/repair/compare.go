package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// compareAll is one round: it compares this peer's shards with each peer that shares some, one peer
// after the other.
func (p *Repairer) compareAll(ctx context.Context) {
	p.saveConfigs(ctx)
	p.learnMoves(ctx)
	shared := make(map[chord.PeerID][]store.ShardID)
	view := p.mesh.View()
	for id := range p.replica.Shards.All() {
		c := p.replica.Shards.Config(id)
		if !slices.Contains(replica.Keepers(c), p.mesh.Self) {
			continue
		}
		// While the voters change, new members catch up on their own (CatchUp). But a shard may grow for a day, so that
		// members which have caught up take part in the rounds meanwhile.
		if !c.Stable() && !(replica.IsGrowing(c) && c.Synced(p.mesh.Self, p.Synced(id, c))) {
			continue
		}
		for _, v := range c.Voters {
			if _, ok := view.Peer(v.Peer); ok && v != p.mesh.Self {
				shared[v.Peer] = append(shared[v.Peer], id)
			}
		}
	}
	peers := make([]chord.PeerID, 0, len(shared))
	for peer := range shared {
		peers = append(peers, peer)
	}
	slices.Sort(peers)
	p.BeforeRound(ctx, peers)
	for _, peer := range peers {
		if ctx.Err() != nil {
			return
		}
		// A peer that does not answer is asked again in the next round.
		if err := p.compareShared(ctx, peer, shared[peer]); err != nil {
			p.mesh.Log.Debug("compare shards", "peer", p.mesh.FormatID(peer), "err", err)
		}
	}
}

// saveConfigs saves the configurations whose callers gave up before the disk had them. A read or write of records would do that too,
// but a log has none, and goes only by what is saved.
func (p *Repairer) saveConfigs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	for id := range p.replica.Shards.All() {
		if err := p.replica.Server.Learn(ctx, id, p.replica.Shards.Config(id)); err != nil { // it does nothing if that is saved
			p.mesh.Log.Debug("save configuration", "shard", id, "err", err)
			return
		}
	}
}

// tellSeats sends a voter the configurations in which it does not know of its seat. theirs is what it has said of the shards. It was
// away when they were made, and would never ask for them. Yet it may be the one that has to move them.
func (p *Repairer) tellSeats(ctx context.Context, peer chord.PeerID, ours map[store.ShardID]store.Config, theirs []store.ShardInfo) {
	for _, info := range theirs {
		c := ours[info.Shard]
		i := slices.IndexFunc(c.Voters, func(v store.Voter) bool { return v.Peer == peer })
		if i < 0 || info.Config.Epoch >= c.Epoch || info.Config.IsMember(c.Voters[i]) || !p.mesh.Present(c.Voters[i]) {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
		_, err := p.AskLearn(bounded, c.Voters[i], store.ShardInfo{Shard: info.Shard, Config: c})
		if cancel(); err != nil {
			p.mesh.Log.Debug("tell configuration", "shard", info.Shard, "peer", p.mesh.FormatID(peer), "err", err)
			return // the next round tries again
		}
	}
}

// learnMoves asks the other members of shards that are moving whether the move has ended. This peer may have been away when
// they told it, and the comparisons leave such shards out.
func (p *Repairer) learnMoves(ctx context.Context) {
	moving := make(map[chord.PeerID][]store.ShardID)
	for id := range p.replica.Shards.All() {
		c := p.replica.Shards.Config(id)
		if c.Stable() || !c.IsMember(p.mesh.Self) {
			continue
		}
		for _, v := range c.Members() {
			if v != p.mesh.Self && p.mesh.Present(v) {
				moving[v.Peer] = append(moving[v.Peer], id)
			}
		}
	}
	for peer, all := range moving {
		ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
		for ids := range slices.Chunk(all, store.MaxInfos) {
			infos, _ := p.replica.AskConfigs(ctx, peer, ids) // a peer that does not answer is asked again in the next round
			for _, info := range infos {
				if slices.Contains(ids, info.Shard) {
					p.learnNewer(ctx, info)
				}
			}
		}
		cancel()
	}
}

// learnNewer takes in the configuration that another peer has of a shard, if it is newer. Where both peers have the same
// records, as in an empty shard or one with a log, nothing else tells this peer that it lost its seat while it was away.
func (p *Repairer) learnNewer(ctx context.Context, info store.ShardInfo) {
	if err := p.replica.Server.Learn(ctx, info.Shard, info.Config); err != nil {
		p.mesh.Log.Debug("learn configuration", "shard", info.Shard, "err", err)
	}
}

// compareShared compares all shards that a peer shares with this one, for compareTimeout at the
// most. If that was too short, another round begins soon.
func (p *Repairer) compareShared(ctx context.Context, peer chord.PeerID, shared []store.ShardID) error {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	var errs error // of single shards, which do not hold up the others
	for ids := range slices.Chunk(shared, store.MaxInfos) {
		differ, err := p.differing(ctx, peer, ids)
		if err == nil && len(differ) > 0 {
			errs = errors.Join(errs, p.repairAll(ctx, peer, differ))
			err = ctx.Err()
		}
		if err != nil {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				p.Kick()
			}
			return errors.Join(errs, err)
		}
	}
	return errs
}

// differing returns those shards whose fingerprints differ at a peer. It asks twice with a pause
// between, since a write under way reaches replicas at different times. While large records arrive
// from the peer it goes on asking, or it would pull a second copy over the same slow line. For shards that agree it
// notes the safe time, and that the peer lacks nothing.
func (p *Repairer) differing(ctx context.Context, peer chord.PeerID, ids []store.ShardID) ([]store.ShardID, error) {
	isPeer := func(v store.Voter) bool { return v.Peer == peer }
	// From the second time on it asks only about those that differed.
	for again, end := 0, time.Now().Add(slowSettle); again < 2 || p.mesh.Host.Receiving(peer) && time.Now().Before(end); again++ {
		if again > 0 && !mesh.Sleep(ctx, SettleFor) {
			return nil, ctx.Err()
		}
		began := time.Now()
		ours, configs := make([]store.ShardInfo, len(ids)), make(map[store.ShardID]store.Config, len(ids))
		for i, id := range ids {
			configs[id] = p.replica.Shards.Config(id)
			ours[i] = store.ShardInfo{Shard: id, Epoch: configs[id].Epoch, Fingerprint: p.replica.Disk.Fingerprint(id)}
		}
		theirs, err := p.replica.AskFingerprints(ctx, peer, ours)
		if err != nil {
			return nil, err
		}
		p.tellSeats(ctx, peer, configs, theirs)
		// The answer leaves out shards that are alike. What is left in configs in the end agrees in all: fingerprint,
		// epoch, and that the peer is a voter.
		differ := ids[:0:0]
		for _, info := range theirs {
			c, asked := configs[info.Shard]
			if asked {
				p.learnNewer(ctx, info)
			}
			votes := slices.ContainsFunc(info.Config.Voters, isPeer)
			// Compared anew, since this peer may have stored the missing record while it waited for the answer.
			same := info.Fingerprint == p.replica.Disk.Fingerprint(info.Shard)
			if !same || !votes || info.Config.Epoch != c.Epoch {
				delete(configs, info.Shard)
			}
			if asked && votes && !same {
				differ = append(differ, info.Shard)
			}
		}
		for id, c := range configs {
			p.SafeTimes.Note(id, c, peer, began)
			if i := slices.IndexFunc(c.Voters, isPeer); i >= 0 {
				p.Lags.Note(id, c.Voters[i], Lag{})
				p.noteMissed(id, c.Voters[i], false)
			}
		}
		if ids = differ; len(ids) == 0 {
			break
		}
	}
	return ids, nil
}

// repairAll pulls what a peer has of some shards and this one lacks, several shards at a time. Then
// it notes what the peer itself lacks.
func (p *Repairer) repairAll(ctx context.Context, peer chord.PeerID, ids []store.ShardID) error {
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		errs  error
		lags  []suspectedLag
		slots = make(chan struct{}, repairing)
	)
	for _, id := range ids {
		c := p.replica.Shards.Config(id)
		i := slices.IndexFunc(c.Voters, func(v store.Voter) bool { return v.Peer == peer })
		// The voters have changed since the fingerprints were compared.
		if i < 0 {
			continue
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			wg.Wait()
			return errors.Join(errs, ctx.Err())
		}
		wg.Go(func() {
			defer func() { <-slots }()
			began := time.Now()
			// Both sides are compared: what this peer lacks is pulled at once, and what the other lacks is
			// returned.
			whole, lag, err := p.reconcile(ctx, NewSource(id, c, c.Voters[i]))
			if err == nil && whole {
				p.SafeTimes.Note(id, c, peer, began)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = errors.Join(errs, fmt.Errorf("shard %d: %w", id, err))
				return
			}
			lags = append(lags, lag)
		})
	}
	wg.Wait()
	if len(lags) > 0 && mesh.Sleep(ctx, SettleFor) { // writes under way arrive meanwhile
		for _, s := range lags {
			errs = errors.Join(errs, p.confirmLag(ctx, s))
		}
	}
	return errs
}
