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
		if m.Path == path {
			return m.Version
		}
	}
	return "unknown"
}

// Status implements Node.Status.
func (n *Reporter) Status(ctx context.Context) (client.Status, error) {
	agree, of, _, err := n.ring.Agreement(ctx)
	s := client.Status{
		ID: n.mesh.ID(), Name: n.mesh.Name(), Ring: n.mesh.Ring.Name, Open: n.mesh.Ring.Open, Role: passes.Member.String(), Version: Version(), Addrs: n.mesh.Addrs(),
		UptimeS: time.Since(n.mesh.Started).Seconds(), Peers: n.mesh.View().Len(), Agree: agree + 1, Of: of + 1,
		Functions: n.job.Functions(), Calls: n.mesh.Host.Stats().Calls,
	}
	s.Inviter, s.Guests = n.access.CanInvite(), n.access.Guests()
	s.Keys, s.UnderReplicated = n.CountKeys()
	s.Deleted, s.Blockers = n.placement.GCBlockers()
	s.Hints = n.kv.CountHints()
	if n.Leaving != nil {
		s.Leaving = n.Leaving()
	}
	s.Bytes, s.Quota = n.replica.Disk.Totals().Bytes, n.replica.Policy.Quota
	if free, known := n.replica.Disk.Free(); known {
		s.Free = max(free, 1)
	}
	s.Forced, s.ForcedShards = n.placement.Forces()
	s.Unavailable = n.placement.Unavailable(n.shardsHere())
	if err == nil {
		s.Tasks, err = n.taskCounts(ctx)
	}
	return s, err
}

// taskCounts returns how many tasks this peer has, and has run.
func (n *Reporter) taskCounts(ctx context.Context) (c client.TaskCounts, err error) {
	err = n.job.Look(ctx, func(core *compute.Scheduler) {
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
func (n *Reporter) CountKeys() (keys, under int) {
	fences := n.replica.Fences.Count()
	for id := range n.replica.Shards.All() {
		c := n.replica.Shards.Config(id)
		if !slices.Contains(replica.Keepers(c), n.mesh.Self) {
			continue
		}
		held := n.shardHere(id, c, fences[id]).Keys
		keys += held
		under += n.lacking(id, c, held)
	}
	return keys, under
}

// Ring implements Node.Ring.
func (n *Reporter) Ring(ctx context.Context) (client.Ring, error) {
	agree, of, differ, err := n.ring.Agreement(ctx)
	if err != nil {
		return client.Ring{}, err
	}
	v := n.mesh.View()
	r := client.Ring{Peers: make([]client.PeerInfo, 0, v.Len()), Agree: agree + 1, Of: of + 1}
	for _, id := range differ {
		r.Disagrees = append(r.Disagrees, n.mesh.FormatID(id))
	}
	for _, p := range v.Peers() {
		r.Peers = append(r.Peers, n.infoOf(v, p))
	}
	r.Gone = n.gone(v)
	return r, nil
}

// infoOf returns what a view has of a peer.
func (n *Reporter) infoOf(v *chord.View, p chord.Peer) client.PeerInfo {
	info := client.PeerInfo{
		ID: n.mesh.FormatID(p.ID), Name: p.Name, Owns: v.Owns(p.ID), Addrs: slices.Clone(p.Addrs), Incarnation: p.Incarnation, IncarnationHex: mesh.Hex64(p.Incarnation), State: "alive",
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
func (n *Reporter) gone(v *chord.View) (gone []client.PeerInfo) {
	known := make(map[chord.PeerID]bool)
	gone = []client.PeerInfo{} // so that JSON has an empty list and not null
	for id := range n.replica.Shards.All() {
		c := n.replica.Shards.Config(id)
		if !c.IsVoter(n.mesh.Self) {
			continue
		}
		for _, voter := range c.Voters {
			if _, ok := v.Peer(voter.Peer); ok || known[voter.Peer] {
				continue
			}
			known[voter.Peer] = true
			p := n.mesh.LastKnown(voter.Peer)
			gone = append(gone, client.PeerInfo{
				ID: p.ID, Name: p.Name, Positions: []string{}, Addrs: append([]string{}, n.mesh.Host.PeerAddrs(voter.Peer)...),
				Incarnation: voter.Incarnation, IncarnationHex: mesh.Hex64(voter.Incarnation), State: "gone", Since: p.Since,
			})
		}
	}
	slices.SortFunc(gone, func(a, b client.PeerInfo) int { return cmp.Compare(a.ID, b.ID) })
	return gone
}

// Sees implements Node.Sees.
func (n *Reporter) Sees() (peers int, digest uint64) {
	v := n.mesh.View()
	return v.Len(), v.Digest()
}

// Ping implements Node.Ping.
func (n *Reporter) Ping(ctx context.Context, peer string) (client.Pong, error) {
	id, err := p2p.ParsePeerID(peer)
	if err != nil {
		return client.Pong{}, mesh.Usage("ping: %w", err)
	}
	if id == n.mesh.Self.Peer {
		return client.Pong{Peer: peer, Via: client.ViaSelf}, nil
	}
	if _, ok := n.mesh.View().Peer(id); !ok {
		return client.Pong{}, &client.Error{
			Code: client.CodeNotFound, Message: fmt.Sprintf("ping: peer %s is not in the ring", peer), Fix: "peer ring (for the peers of the ring)",
		}
	}
	rtt, err := n.mesh.RoundTrip(ctx, id, mesh.OpTimeout)
	if err != nil {
		code := client.CodeNoAnswer
		if mesh.TimedOut(err) {
			code = client.CodeTimeout
		}
		return client.Pong{}, &client.Error{Code: code, Message: fmt.Sprintf("ping %s: %s", n.mesh.DisplayName(id), mesh.Reason(err)), Fix: "peer ring"}
	}
	pong := client.Pong{Peer: peer, RTTus: micros(rtt), Via: client.ViaDirect}
	if path, ok := n.mesh.Host.Path(id); ok {
		pong.Transport, pong.Addr = path.Transport, path.Addr
		if path.Relayed {
			pong.Via = client.ViaRelay
		}
	}
	return pong, nil
}
