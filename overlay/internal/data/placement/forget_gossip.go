package placement

import (
	"context"
	"errors"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// broadcastForgotten tells all peers of the ring who is forgotten. It returns how many of them know
// now, this one included, and how many there are. It names the given voters even if a round of repair has taken them off the list
// meanwhile, as it does with those that have no seat.
func (pl *Placement) broadcastForgotten(ctx context.Context, voters []store.Voter) (told, of int) {
	list := pl.Forgotten.active()
	for _, v := range voters {
		if !slices.Contains(list.Voters, v) && len(list.Voters) < wire.MaxForgotten {
			list.Voters = append(list.Voters, v)
		}
	}
	pl.Kick()
	told, of = 1, 1
	for _, p := range pl.mesh.View().Peers() {
		if p.ID == pl.mesh.Self.Peer {
			continue
		}
		of++
		if err := pl.exchangeForgotten(ctx, p.ID, list); err != nil {
			pl.mesh.Log.Info("tell who is forgotten", "peer", pl.mesh.FormatID(p.ID), "err", err)
			continue
		}
		told++
	}
	return told, of
}

// GossipForgotten tells some peers who is forgotten, since they may have been away when the operator
// said it. Before that it takes voters off the list that need not be on it any more. Each round of
// repair begins with it.
func (pl *Placement) GossipForgotten(ctx context.Context, peers []chord.PeerID) {
	var done []store.Voter
	for _, v := range pl.Forgotten.List().Voters {
		if pl.mayUnmark(v) {
			done = append(done, v)
		}
	}
	if err := pl.Forgotten.unmark(ctx, done); err != nil {
		pl.mesh.Log.Warn("save who is forgotten", "err", err)
	}
	left := pl.Forgotten.List().Voters
	if len(left) == 0 {
		return
	}
	outside := pl.seatsOutside(left)
	for _, peer := range peers {
		if err := pl.exchangeForgotten(ctx, peer, pl.Forgotten.active()); err != nil {
			pl.mesh.Log.Debug("tell who is forgotten", "peer", pl.mesh.FormatID(peer), "err", err)
		} else if len(outside) > 0 {
			_ = pl.kv.FetchConfigs(ctx, peer, outside) // which logs its error
		}
	}
}

// seatsOutside returns the shards in which forgotten voters have seats, as far as this peer knows, and this peer has
// none. Nobody tells this peer when such a voter has lost its seat, so it has to ask. Otherwise the voter would stay on
// the list for ever.
func (pl *Placement) seatsOutside(forgotten []store.Voter) (ids []store.ShardID) {
	for id := range pl.replica.Shards.All() {
		if c := pl.replica.Shards.Config(id); !c.IsMember(pl.mesh.Self) && slices.ContainsFunc(forgotten, c.IsMember) {
			ids = append(ids, id)
		}
	}
	return ids
}

// exchangeForgotten sends this peer's list of forgotten voters to another one, and takes in the list
// of that peer.
func (pl *Placement) exchangeForgotten(ctx context.Context, peer chord.PeerID, list wire.Forgotten) error {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	theirs, err := mesh.Call(ctx, pl.mesh, peer, rpc.Header{Method: wire.MethodForget}, wire.AppendForgotten(nil, &list), wire.ParseForgotten)
	if err != nil {
		return err
	}
	return pl.mergeForgotten(ctx, theirs)
}

// Register adds the calls of other peers that this part serves.
func (pl *Placement) Register(add rpc.Add) {
	add(wire.MethodForget, rpc.Spec{Name: "store.forget", MaxBytes: 256 << 10}, replica.Parked(pl.ServeForget))
	add(wire.MethodFit, rpc.Spec{Name: "store.fit", MaxBytes: 64 << 10}, replica.Parked(pl.ServeFit))
}

// ServeForget answers exchangeForgotten of another peer.
func (pl *Placement) ServeForget(ctx context.Context, req *rpc.Request) ([]byte, error) {
	list, err := wire.ParseForgotten(req.Payload)
	if err != nil {
		return nil, err
	}
	if err := pl.mergeForgotten(ctx, list); err != nil {
		return nil, err
	}
	list = pl.Forgotten.active()
	return wire.AppendForgotten(nil, &list), nil
}

// mergeForgotten takes in another peer's list. If that list names voters that were forgotten by force,
// this peer also asks for the configurations of the shards that it may have to reopen.
func (pl *Placement) mergeForgotten(ctx context.Context, list wire.Forgotten) error {
	if slices.Contains(list.Voters, pl.mesh.Self) {
		return errors.New("this peer is not to be forgotten: it answers")
	}
	// A voter is added to the list only if it has a seat, as far as this peer knows. Of shards in which this peer never had
	// one it may know no configuration yet.
	if slices.ContainsFunc(list.Forces, func(f wire.Force) bool { return !pl.Forgotten.knows(f) }) {
		// This asks many peers, and the caller waits for an answer. So it goes on in the background, and then marks
		// the voters of the shards that were not known before.
		pl.mesh.Group.Start(func() {
			pl.learnConfigs(pl.mesh.Ctx)
			if err := pl.markForgotten(pl.mesh.Ctx, list); err != nil {
				pl.mesh.Log.Warn("save who is forgotten", "err", err)
			}
			pl.Kick()
		})
	}
	return pl.markForgotten(ctx, list)
}

// markForgotten adds voters to the list, except those that need not be on it.
func (pl *Placement) markForgotten(ctx context.Context, list wire.Forgotten) error {
	pl.retire(list.Voters)
	list.Voters = slices.Clone(list.Voters)
	list.Voters = slices.DeleteFunc(list.Voters, pl.mayUnmark)
	changed, err := pl.Forgotten.mark(ctx, list)
	for _, f := range list.Forces {
		if changed && pl.Forgotten.forced(f.Voter) {
			pl.mesh.Log.Warn("peer is forgotten by force", "peer", pl.mesh.FormatID(f.Voter.Peer), "by", pl.mesh.FormatID(f.By), "at", f.At)
		}
	}
	if changed {
		pl.Kick()
	}
	return err
}

// mayUnmark reports whether a voter need not be on the list: it is in the ring, or has no seat in any
// configuration that this peer knows.
func (pl *Placement) mayUnmark(v store.Voter) bool {
	if pl.mesh.Present(v) {
		return true
	}
	for id := range pl.replica.Shards.All() {
		if pl.replica.Shards.Config(id).IsMember(v) {
			return false
		}
	}
	return true
}
