package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	maxReports = 256                     // peers that are asked for a report
	reportTime = 1500 * time.Millisecond // time for all of them together; people should not wait for more than 2 s
)

// report returns the state of this peer and of the shards that it keeps.
func (rp *Reporter) report(ctx context.Context) wire.PeerReport {
	r := wire.PeerReport{
		Version: Version(), Uptime: time.Since(rp.mesh.Started), Bytes: rp.replica.Disk.Totals().Bytes, Quota: rp.replica.Policy.Quota, Free: -1,
		Scrub: rp.ownScrub(),
	}
	if rp.job != nil {
		r.Has = rp.job.Has()
	}
	if free, known := rp.replica.Disk.Free(); known {
		r.Free = free
	}
	logs := rp.examineLogs(ctx)
	r.Examined, r.Full, r.Logs = true, rp.refusal() != "", logs[:min(len(logs), wire.MaxShardReports)]
	for _, c := range slices.Concat(rp.damageProblems(), rp.orderedLosses(), rp.problemsHere(), rp.moveProblems()) {
		r.Problems = append(r.Problems, findingOf(c))
	}
	unwell := make(map[store.ShardID]bool)
	for _, l := range logs {
		unwell[l.Shard] = !l.State.Well()
	}
	fences, seats := rp.replica.Fences.Count(), make(map[int]*wire.Seats)
	behind := false
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if !c.IsMember(rp.mesh.Self) {
			if rp.replica.Shards.WasMember(id) && !rp.placement.AtRest(id) { // another peer takes its place, and the others do not know yet
				r.Unwell++
				r.Shards = append(r.Shards, wire.ShardReport{Shard: id, Config: c, Moving: true})
			}
			continue
		}
		bank := id.Bank(rp.mesh.Ring.Shards)
		if seats[bank] == nil {
			seats[bank] = &wire.Seats{Bank: bank}
		}
		seats[bank].Set(int(id.Index(rp.mesh.Ring.Shards)))
		s := rp.shardHealth(id, c, fences[id])
		r.Keys += s.Keys
		r.Lacking += s.Lacking
		behind = behind || s.Behind
		s.Behind = s.Behind || unwell[id] // so peers of earlier releases wait for it, too
		missing, _ := placement.MissingVoters(c, rp.mesh.Present)
		if len(missing) > 0 || s.Lacking > 0 || s.Moving || s.Behind {
			r.Unwell++
			r.Shards = append(r.Shards, s)
		}
	}
	r.Shards = r.Shards[:min(len(r.Shards), wire.MaxShardReports)]
	for _, bank := range slices.Sorted(maps.Keys(seats)) {
		r.Seats = append(r.Seats, *seats[bank])
	}
	if behind {
		rp.repair.Kick() // somebody is waiting for the result of the comparison
	}
	return r
}

// ServeReport answers another peer that asks for this peer's state.
func (rp *Reporter) ServeReport(ctx context.Context, req *rpc.Request) ([]byte, error) {
	req.Park()
	r := rp.report(ctx)
	return wire.AppendPeerReport(nil, &r), nil
}

// heard is the answer of one peer.
type heard struct {
	chord.Peer
	report *wire.PeerReport // nil if there was none
	rtt    time.Duration    // round trip of a call; 0: no call was answered
	older  bool             // the peer runs an earlier release, which does not know the call
	err    error
}

// Survey is what all peers have reported.
type Survey struct {
	peers  []heard
	Shards map[store.ShardID]wire.ShardReport // the shards with a problem, by the newest configuration that anybody has reported
	logs   map[store.ShardID]*logHealth       // the logs that have namespaces, or a problem
}

// Survey asks all peers of the ring at the same time for their state.
func (rp *Reporter) Survey(ctx context.Context) Survey {
	ctx, cancel := context.WithTimeout(ctx, reportTime)
	defer cancel()
	peers := rp.mesh.View().Peers()
	s := Survey{peers: make([]heard, min(len(peers), maxReports)), Shards: make(map[store.ShardID]wire.ShardReport)}
	var wg sync.WaitGroup
	for i := range s.peers {
		s.peers[i].Peer = peers[i]
		wg.Go(func() { rp.askReport(ctx, &s.peers[i]) })
	}
	wg.Wait()
	seated := make(map[store.ShardID]bool)
	for _, p := range s.peers {
		if p.report == nil {
			continue
		}
		for _, shard := range p.report.Shards {
			if rp.replica.Shards.Valid(shard.Shard) {
				s.add(shard)
			}
		}
		for _, seats := range p.report.Seats {
			for i := range rp.mesh.Ring.Shards {
				if id := store.ShardID(i).In(seats.Bank, rp.mesh.Ring.Shards); seats.Has(i) {
					seated[id] = true
				}
			}
		}
	}
	// If no voter of a shard is left, nobody has reported the shard. This peer may still know its
	// configuration.
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if c.Epoch > 0 && !seated[id] && !slices.ContainsFunc(c.Members(), rp.mesh.Present) {
			s.add(wire.ShardReport{Shard: id, Config: c})
		}
	}
	return s
}

// add adds the report of one peer about a shard. The newer configuration counts, and the larger numbers.
func (s *Survey) add(shard wire.ShardReport) {
	old, known := s.Shards[shard.Shard]
	if known && old.Config.Epoch > shard.Config.Epoch {
		old, shard = shard, old
	}
	if known {
		shard.Keys, shard.Lacking = max(shard.Keys, old.Keys), max(shard.Lacking, old.Lacking)
		shard.Moving, shard.Behind = shard.Moving || old.Moving, shard.Behind || old.Behind
	}
	s.Shards[shard.Shard] = shard
}

// askReport asks one peer for its state. p is filled in.
func (rp *Reporter) askReport(ctx context.Context, p *heard) {
	if p.ID == rp.mesh.Self.Peer {
		r := rp.report(ctx)
		p.report = &r
		return
	}
	start := time.Now()
	r, err := mesh.Call(ctx, rp.mesh, p.ID, rpc.Header{Method: wire.MethodReport}, nil, wire.ParsePeerReport)
	var e *rpc.Error
	switch {
	case err == nil:
		p.report = &r
	case errors.As(err, &e) && e.Code == rpc.CodeUnknownMethod:
		p.older = true
	default:
		p.err = err
		return
	}
	if p.rtt = rp.mesh.Host.RTT(p.ID); p.rtt == 0 {
		p.rtt = time.Since(start)
	}
}

// Peers implements Node.Peers.
func (rp *Reporter) Peers(ctx context.Context) ([]client.PeerHealth, error) {
	return rp.healthOf(rp.Survey(ctx)), rp.mesh.OrClosed(ctx.Err())
}

// healthOf returns how the peers of a survey are, in the order of their names, and then those that are gone.
func (rp *Reporter) healthOf(s Survey) []client.PeerHealth {
	view := rp.mesh.View()
	list := make([]client.PeerHealth, 0, len(s.peers))
	for _, p := range s.peers {
		row := client.PeerHealth{ID: rp.mesh.FormatID(p.ID), Name: p.Name, Zone: p.Zone, State: "alive", RTTus: micros(p.rtt)}
		row.Server, row.Inviter = rp.mesh.IsServer(p.ID), rp.access.IsInviter(p.ID)
		switch {
		case p.err != nil:
			row.State, row.Error = "silent", mesh.Reason(p.err)
		case view.Suspect(p.ID):
			row.State = "suspect"
		case p.Weight == 0:
			row.State = "leaving"
		}
		if r := p.report; r != nil {
			has := resourcesOf(r.Has, "")
			row.PeerReport = &client.PeerReport{
				Has: has.Has, Labels: has.Labels, Scrub: scrubOf(r.Scrub),
				Version: r.Version, UptimeS: r.Uptime.Seconds(), Keys: r.Keys, Lacking: r.Lacking, Bytes: r.Bytes, Quota: r.Quota, Free: r.Free,
			}
		}
		list = append(list, row)
	}
	slices.SortFunc(list, func(a, b client.PeerHealth) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	for _, p := range rp.gone(view) {
		if slices.ContainsFunc(list, func(row client.PeerHealth) bool { return row.ID == p.ID }) {
			continue // it has left the view since it was asked
		}
		id, _ := p2p.ParsePeerID(p.ID) // this peer has formatted it
		list = append(list, client.PeerHealth{ID: p.ID, Name: p.Name, Zone: p.Zone, State: "gone", Since: p.Since, Server: rp.mesh.IsServer(id), Inviter: rp.access.IsInviter(id)})
	}
	return list
}

// Health implements Node.Health.
func (rp *Reporter) Health(ctx context.Context) (client.Health, error) {
	h, _, err := rp.survey(ctx)
	return h, err
}

// survey returns how all peers are, and what they have reported.
func (rp *Reporter) survey(ctx context.Context) (client.Health, Survey, error) {
	var found Survey
	var wg sync.WaitGroup
	wg.Go(func() {
		found = rp.Survey(ctx)
		found.logs = rp.compareLogs(ctx, found.peers)
	})
	agree, of, _, err := rp.ring.Agreement(ctx)
	wg.Wait()
	if err != nil {
		return client.Health{}, found, err
	}
	h := rp.judge(found)
	h.Agree, h.Of = agree+1, of+1
	if h.Agree < h.Of {
		h.Why = append(h.Why, fmt.Sprintf("%d of %d peers see the same ring", h.Agree, h.Of))
	}
	h.Well = len(h.Why) == 0
	rp.judgeStop(&h, found)
	return h, found, rp.mesh.OrClosed(ctx.Err())
}

// judge lists the problems that a survey shows.
func (rp *Reporter) judge(s Survey) client.Health {
	h := client.Health{Peers: rp.mesh.View().Len(), Zones: rp.zones(), Why: []string{}}
	var silent []string
	for _, p := range s.peers {
		if rp.mesh.IsServer(p.ID) {
			h.Servers = append(h.Servers, rp.mesh.FormatID(p.ID))
		}
		switch {
		case p.err != nil:
			h.Silent = append(h.Silent, rp.mesh.FormatID(p.ID))
			silent = append(silent, rp.mesh.DisplayName(p.ID))
		case p.older:
			h.Older = append(h.Older, rp.mesh.FormatID(p.ID))
		}
	}
	for id, shard := range s.Shards {
		h.Lacking += shard.Lacking
		if shard.Moving {
			h.Moving++
		}
		if shard.Behind && !id.HasLog(rp.mesh.Ring.Shards) {
			h.Checking++
		}
	}
	// While a peer is missing, some peers may have reported their shards before they noticed, and others
	// after. So all shards of this peer are judged again, by one view of the ring.
	shards := rp.shardsHere()
	maps.Copy(shards, s.Shards)
	if h.Unavailable = rp.placement.Unavailable(shards); h.Unavailable != nil {
		h.Why = append(h.Why, placement.UnavailableText(h.Unavailable))
	}
	add := func(count int, format string, args ...any) {
		if count > 0 {
			h.Why = append(h.Why, fmt.Sprintf(format, args...))
		}
	}
	add(len(h.Silent), "no answer from %s", mesh.JoinNames(silent))
	h.Problems = rp.problems(s)
	for _, c := range h.Problems[:min(len(h.Problems), maxNamed)] {
		h.Why = append(h.Why, c.Detail)
	}
	add(len(h.Problems)-maxNamed, "%d more problems", len(h.Problems)-maxNamed)
	add(h.Lacking, "%d keys lack a copy", h.Lacking)
	add(h.Moving, "%d shards are on their way to other peers", h.Moving)
	add(h.Checking, "peers that have just started compare %d shards with others", h.Checking)
	return h
}
