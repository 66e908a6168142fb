package report

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Version returns the version of the module from which this program was built.
func Version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	const path = "github.com/chorus-net/chorus"
	if info.Main.Path == path {
		return info.Main.Version
	}
	for _, m := range info.Deps {
		switch {
		case m.Path != path:
		case m.Replace != nil: // a folder has the version "(devel)"
			return m.Replace.Version
		default:
			return m.Version
		}
	}
	return "unknown"
}

// Status implements Node.Status.
func (rp *Reporter) Status(ctx context.Context) (client.Status, error) {
	agree, of, _, err := rp.ring.Agreement(ctx)
	s := client.Status{
		ID: rp.mesh.ID(), Name: rp.mesh.Name(), Ring: rp.mesh.Ring.Name, Open: rp.mesh.Ring.Open, Role: passes.Member.String(), Version: Version(), Addrs: rp.mesh.Addrs(),
		UptimeS: time.Since(rp.mesh.Started).Seconds(), Peers: rp.mesh.View().Len(), Agree: agree + 1, Of: of + 1,
		Functions: rp.job.Functions(), Calls: rp.mesh.Host.Stats().Calls,
	}
	s.Inviter, s.Guests = rp.access.CanInvite(), rp.access.Guests()
	s.Zone, s.Zones = rp.mesh.Zone, rp.zones()
	s.Server = rp.mesh.IsServer(rp.mesh.Self.Peer)
	s.Keys, s.UnderReplicated = rp.CountKeys()
	s.Deleted, s.Blockers = rp.placement.GCBlockers()
	s.Hints = rp.kv.Hints.Count()
	if rp.Leaving != nil {
		s.Leaving = rp.Leaving()
	}
	s.Bytes, s.Quota = rp.replica.Disk.Totals().Bytes, rp.replica.Policy.Quota
	if free, known := rp.replica.Disk.Free(); known {
		s.Free = max(free, 1)
	}
	s.Room = roomText(rp.placement.Room())
	s.Forced, s.ForcedShards = rp.placement.Forces()
	s.Unavailable = rp.placement.Unavailable(rp.shardsHere())
	if err == nil {
		s.Tasks, err = rp.taskCounts(ctx)
	}
	if err == nil {
		s.Resources, err = rp.resources(ctx)
	}
	return s, err
}

// taskCounts returns how many tasks this peer has, and has run.
func (rp *Reporter) taskCounts(ctx context.Context) (c client.TaskCounts, err error) {
	err = rp.job.Look(ctx, func(core *compute.Scheduler) {
		st := core.Stats()
		c = client.TaskCounts{
			Queued: st.Queued, Running: st.Running, Done: int(st.Done), StolenIn: int(st.StolenIn), StolenOut: int(st.StolenOut),
			Steals:        st.Steals,
			StealMessages: st.Sent[compute.KindWake] + st.Sent[compute.KindSteal] + st.Sent[compute.KindGive] + st.Sent[compute.KindTaken],
		}
	})
	return c, err
}

// CountKeys returns how many keys this peer stores as a voter, and how many of them lack a copy. Tombstones
// and fences do not count. A replica that was away counts as one without any copy until it was compared. A
// shard with damaged records here counts as one without copies here.
func (rp *Reporter) CountKeys() (keys, under int) {
	fences := rp.replica.Fences.Count()
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if !slices.Contains(replica.Keepers(c), rp.mesh.Self) {
			continue
		}
		held := rp.shardHere(id, c, fences[id]).Keys
		keys += held
		under += rp.lacking(id, c, held)
	}
	return keys, under
}

// Ring implements Node.Ring.
func (rp *Reporter) Ring(ctx context.Context) (client.Ring, error) {
	agree, of, differ, err := rp.ring.Agreement(ctx)
	if err != nil {
		return client.Ring{}, err
	}
	v := rp.mesh.View()
	r := client.Ring{Peers: make([]client.PeerInfo, 0, v.Len()), Agree: agree + 1, Of: of + 1}
	for _, id := range differ {
		r.Disagrees = append(r.Disagrees, rp.mesh.FormatID(id))
	}
	for _, p := range v.Peers() {
		r.Peers = append(r.Peers, rp.infoOf(v, p))
	}
	r.Gone = rp.gone(v)
	return r, nil
}

// infoOf returns what a view has of a peer.
func (rp *Reporter) infoOf(v *chord.View, p chord.Peer) client.PeerInfo {
	info := client.PeerInfo{
		ID: rp.mesh.FormatID(p.ID), Name: p.Name, Zone: p.Zone, Owns: v.Owns(p.ID), Addrs: slices.Clone(p.Addrs),
		Incarnation: p.Incarnation, IncarnationHex: mesh.Hex64(p.Incarnation), State: "alive",
	}
	if v.Suspect(p.ID) {
		info.State = "suspect"
	}
	for _, at := range p.Positions() {
		info.Positions = append(info.Positions, at.String())
	}
	slices.Sort(info.Positions)
	return info
}

// gone returns the voters of this peer's shards that are no longer in the ring. Only this peer's own shards
// count: for others it may know an old configuration.
func (rp *Reporter) gone(v *chord.View) (gone []client.PeerInfo) {
	known := make(map[chord.PeerID]bool)
	gone = []client.PeerInfo{} // so that JSON has an empty list and not null
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if !c.IsVoter(rp.mesh.Self) {
			continue
		}
		for _, voter := range c.Voters {
			if _, ok := v.Peer(voter.Peer); ok || known[voter.Peer] {
				continue
			}
			known[voter.Peer] = true
			p := rp.mesh.LastKnown(voter.Peer)
			gone = append(gone, client.PeerInfo{
				ID: p.ID, Name: p.Name, Zone: p.Zone, Positions: []string{}, Addrs: append([]string{}, rp.mesh.Host.PeerAddrs(voter.Peer)...),
				Incarnation: voter.Incarnation, IncarnationHex: mesh.Hex64(voter.Incarnation), State: "gone", Since: p.Since,
			})
		}
	}
	slices.SortFunc(gone, func(a, b client.PeerInfo) int { return cmp.Compare(a.ID, b.ID) })
	return gone
}

// Sees implements Node.Sees.
func (rp *Reporter) Sees() (peers int, digest uint64) {
	v := rp.mesh.View()
	return v.Len(), v.Digest()
}

// Ping implements Node.Ping.
func (rp *Reporter) Ping(ctx context.Context, peer string) (client.Pong, error) {
	id, err := p2p.ParsePeerID(peer)
	if err != nil {
		return client.Pong{}, mesh.Usage("ping: %w", err)
	}
	if id == rp.mesh.Self.Peer {
		return client.Pong{Peer: peer, Via: client.ViaSelf}, nil
	}
	if _, ok := rp.mesh.View().Peer(id); !ok {
		return client.Pong{}, &client.Error{
			Code: client.CodeNotFound, Message: fmt.Sprintf("ping: peer %s is not in the ring", peer), Fix: "peer ring (for the peers of the ring)",
		}
	}
	rtt, err := rp.mesh.RoundTrip(ctx, id, mesh.OpTimeout)
	if err != nil {
		code := client.CodeNoAnswer
		if mesh.TimedOut(err) {
			code = client.CodeTimeout
		}
		return client.Pong{}, &client.Error{Code: code, Message: fmt.Sprintf("ping %s: %s", rp.mesh.DisplayName(id), mesh.Reason(err)), Fix: "peer ring"}
	}
	pong := client.Pong{Peer: peer, RTTus: micros(rtt), Via: client.ViaDirect}
	if path, ok := rp.mesh.Host.Path(id); ok {
		pong.Transport, pong.Addr = path.Transport, path.Addr
		if path.Relayed {
			pong.Via = client.ViaRelay
		}
	}
	return pong, nil
}
