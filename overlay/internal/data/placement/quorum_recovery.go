package placement

import (
	"context"
	"fmt"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// maxPeersAsked bounds how many peers are asked for a newer configuration before a shard goes on by force. They are the
// first ones from the shard's position onward, where its voters come from.
const maxPeersAsked = 64

// recoverQuorum lets a shard that lost its majority for good go on with the voters that are left
// (store.Salvage). This peer first pulls what the others hold, and then becomes the only voter. A shard with a
// log goes on from the survivor whose log has most.
func (pl *Placement) recoverQuorum(ctx context.Context, id store.ShardID, c store.Config, plan store.Plan) error {
	ctx, cancel := context.WithTimeout(ctx, repair.PullTimeout)
	defer cancel()
	if newer, err := pl.learnNewer(ctx, id, c); newer || err != nil {
		return err
	}
	for _, v := range plan.Await {
		if err := pl.repair.PullFrom(ctx, id, c, v); err != nil {
			return fmt.Errorf("pull from %s: %w", pl.mesh.FormatID(v.Peer), err)
		}
	}
	value := plan.Value
	pl.repair.Restore(ctx, id) // while the other survivors are voters
	if id.HasLog(pl.mesh.Ring.Shards) {
		survivors := append([]store.Voter{pl.mesh.Self}, plan.Await...)
		best, err := pl.logs.Longest(ctx, id, c, survivors)
		if err != nil {
			return err
		}
		if value, _ = c.ForceFrom(best, survivors); value.Epoch == 0 {
			return errNotDecided
		}
	}
	pl.mesh.Log.Warn("shard was forced to continue: data that its remaining voters lack is lost",
		"shard", id, "epoch", c.Epoch, "voters", len(c.Members()), "left", 1+len(plan.Await))
	if !pl.decide(ctx, id, c, value) {
		return errNotDecided
	}
	return nil
}

// mayReopen reports whether this peer is to begin a shard anew, although it has no seat in it. A shard
// none of whose voters will come back has nobody else who plans for it. So the first peer to which the
// ring gives the shard does, if the operator has forgotten each of the voters by force.
func (pl *Placement) mayReopen(view *chord.View, id store.ShardID) bool {
	return pl.Forgotten.forcing() && pl.situation(view, id, pl.replica.Shards.Snapshot(id)).Next().Action == store.Reopen
}

// reopen lets a shard begin anew, without its keys (store.Reopen), unless learnNewer finds a
// newer configuration than c.
func (pl *Placement) reopen(ctx context.Context, id store.ShardID, c, value store.Config) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	if newer, err := pl.learnNewer(ctx, id, c); newer || err != nil {
		return err
	}
	pl.mesh.Log.Warn("shard was reopened empty: the data of its voters is lost", "shard", id, "epoch", c.Epoch, "voters", len(c.Members()))
	pl.announce(ctx, id, c, value)
	return nil
}

// learnNewer asks for a newer configuration than c, and takes it in: the first maxPeersAsked peers from the shard's position
// onward, which are all peers of most rings. newer reports whether there is one. It fails if one of them does not answer, since
// that peer might know.
func (pl *Placement) learnNewer(ctx context.Context, id store.ShardID, c store.Config) (newer bool, err error) {
	peers := pl.mesh.View().Successors(store.ShardStart(id, pl.mesh.Ring.Shards), maxPeersAsked)
	type answer struct {
		peer  chord.PeerID
		infos []store.ShardInfo
		err   error
	}
	answers := make(chan answer, len(peers))
	for _, p := range peers {
		if !pl.mesh.Group.Start(func() {
			if p.ID == pl.mesh.Self.Peer {
				answers <- answer{peer: p.ID}
				return
			}
			ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
			defer cancel()
			infos, err := pl.replica.AskConfigs(ctx, p.ID, []store.ShardID{id})
			answers <- answer{p.ID, infos, err}
		}) {
			return false, client.ErrClosed
		}
	}
	for range peers {
		a := <-answers
		if a.err != nil {
			err = fmt.Errorf("ask %s for its configuration: %w", pl.mesh.FormatID(a.peer), a.err)
		}
		for _, info := range a.infos {
			if info.Shard == id && info.Config.Epoch > c.Epoch {
				pl.kv.LearnConfig(id, c, info.Config)
				newer = true
			}
		}
	}
	return newer, err
}

// learnConfigs asks the ring for the configurations of shards that this peer may have to reopen: those
// that the ring gives to it first, or all of them if there are few. A peer does not otherwise know of
// shards in which it never had a seat. In a large ring it asks those first that follow it there, since they had seats most likely.
func (pl *Placement) learnConfigs(ctx context.Context) {
	view := pl.mesh.View()
	var ids []store.ShardID
	var peers []chord.Peer
	for bank := 0; bank <= store.MaxBank && store.CheckBank(bank, pl.mesh.Ring.Shards) == nil; bank++ {
		all := pl.kv.ShardsOfBank(bank)
		if bank != 0 && !pl.learnBank(ctx, bank, all) {
			continue
		}
		for _, id := range all {
			near := view.Successors(store.ShardStart(id, pl.mesh.Ring.Shards), 2*pl.kv.Replicas(id)+1)
			first := len(near) > 0 && near[0].ID == pl.mesh.Self.Peer
			if first {
				peers = append(peers, near...)
			}
			if first || pl.mesh.Ring.Shards <= kv.MaxPrefetch {
				ids = append(ids, id)
			}
		}
	}
	asked := map[chord.PeerID]bool{pl.mesh.Self.Peer: true}
	for _, p := range append(peers, view.Peers()...) {
		if len(asked) > maxPeersAsked || ctx.Err() != nil {
			return
		}
		if !asked[p.ID] {
			asked[p.ID] = true
			_ = pl.kv.FetchConfigs(ctx, p.ID, ids) // one that does not answer may know nothing new
		}
	}
}

// learnBank takes in the first configurations of a bank's shards, as far as this peer knows of no
// later ones. It reports whether the ring has that bank.
func (pl *Placement) learnBank(ctx context.Context, bank int, ids []store.ShardID) bool {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	first, err := pl.kv.FirstConfigs(ctx, bank)
	if err != nil || first == nil {
		return false
	}
	for _, id := range ids {
		if pl.replica.Shards.Config(id).Epoch == 0 {
			pl.kv.LearnConfig(id, store.Config{}, first[id.Index(pl.mesh.Ring.Shards)])
		}
	}
	return true
}
