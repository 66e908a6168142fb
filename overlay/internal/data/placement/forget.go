package placement

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Forget does the work of Node.Forget, where it is documented.
func (pl *Placement) Forget(ctx context.Context, spec client.ForgetSpec) (client.Forgotten, error) {
	list, err := pl.ForgetAll(ctx, client.ForgetAllSpec{Peers: []string{spec.Peer}, Force: spec.Force})
	if err != nil {
		return client.Forgotten{}, err
	}
	return list[0], nil
}

// ForgetAll does the work of Node.ForgetAll, where it is documented.
func (pl *Placement) ForgetAll(ctx context.Context, spec client.ForgetAllSpec) ([]client.Forgotten, error) {
	if spec.Force {
		pl.learnConfigs(ctx) // this peer may have to go on with shards that it never had a seat in
	}
	named, err := pl.deadPeers(spec.Peers)
	if err != nil {
		return nil, err
	}
	var voters []store.Voter
	for _, p := range named {
		voters = append(voters, p.voters...)
	}
	short := pl.blockedBy(voters) // these have no majority left that could replace the voters
	if len(short) > 0 && !spec.Force {
		return nil, pl.refuseForget(ctx, named, short)
	}
	more := wire.Forgotten{Voters: voters}
	if spec.Force {
		for _, v := range voters {
			more.Forces = append(more.Forces, wire.Force{Voter: v, By: pl.mesh.Self.Peer, At: time.Now()})
		}
	}
	if _, err := pl.Forgotten.mark(ctx, more); err != nil {
		return nil, mesh.DiskError(err)
	}
	// A full list takes in nobody, which is no error of mark.
	for _, v := range voters {
		if !pl.Forgotten.has(v) || spec.Force && !pl.Forgotten.forced(v) {
			return nil, fmt.Errorf("forget %s: %d peers are being forgotten already", pl.mesh.DisplayName(v.Peer), wire.MaxForgotten)
		}
	}
	pl.retire(voters)
	var list []client.Forgotten
	for _, p := range named {
		list = append(list, pl.forgetResult(p, spec.Force))
	}
	told, of := pl.broadcastForgotten(ctx, voters)
	for i := range list {
		list[i].Told, list[i].Of = told, of
	}
	return list, nil
}

// retire ends the warnings about forgotten voters. The list of forgotten voters would not do: a voter leaves
// it as soon as it has no seat.
func (pl *Placement) retire(voters []store.Voter) {
	view := pl.mesh.View()
	for _, v := range voters {
		if p, here := view.Peer(v.Peer); !here || p.Incarnation == v.Incarnation { // this peer may be the last to drop it
			pl.mesh.Seen.Retire(v.Peer)
		}
	}
}

// forgetResult says what becomes of the shards of a peer that was just forgotten.
func (pl *Placement) forgetResult(p deadPeer, force bool) client.Forgotten {
	f := client.Forgotten{ID: pl.mesh.FormatID(p.id), Shards: p.shards}
	short := pl.blockedBy(p.voters)
	pl.mesh.Log.Warn("peer is forgotten", "peer", f.ID, "shards", p.shards, "force", force, "without_majority", len(short))
	if !force {
		return f
	}
	f.Waits = pl.waitedFor(short)
	for _, id := range short {
		f.Forced = append(f.Forced, int(id))
		if !slices.ContainsFunc(pl.replica.Shards.Config(id).Members(), pl.mesh.Present) {
			f.Lost = append(f.Lost, int(id))
		}
	}
	return f
}

// blockedBy returns the shards that have lost the majority of their voters, and count one of the given voters among those
// that are away. Only force gets them going without the voter.
func (pl *Placement) blockedBy(voters []store.Voter) (short []store.ShardID) {
	for id := range pl.replica.Shards.All() {
		missing, _ := MissingVoters(pl.replica.Shards.Config(id), pl.mesh.Present)
		if slices.ContainsFunc(voters, func(v store.Voter) bool { return slices.Contains(missing, v) }) {
			short = append(short, id)
		}
	}
	return short
}

// waitedFor names the peers that shards without a majority still wait for: those that are away and not
// forgotten by force.
func (pl *Placement) waitedFor(short []store.ShardID) []string {
	waits := make(map[string]bool)
	for _, id := range short {
		for _, v := range pl.replica.Shards.Config(id).Members() {
			if !pl.mesh.Present(v) && !pl.Forgotten.forced(v) {
				waits[pl.mesh.FormatID(v.Peer)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(waits))
}

// Forces returns the peers that were forgotten by force, and how many shards have gone on by force.
func (pl *Placement) Forces() (forced []client.ForcedPeer, shards int) {
	for _, f := range pl.Forgotten.List().Forces {
		forced = append(forced, client.ForcedPeer{Peer: pl.mesh.FormatID(f.Voter.Peer), By: pl.mesh.FormatID(f.By), At: f.At, Done: f.Done})
	}
	for id := range pl.replica.Shards.All() {
		if c := pl.replica.Shards.Config(id); c.Forces() > 0 && !c.Restored() {
			shards++
		}
	}
	return forced, shards
}
