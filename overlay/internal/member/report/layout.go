package report

import (
	"cmp"
	"context"
	"math"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// layout is where the peers of a ring stand, and which of them keep which shards. The checks of zones, hosts and shards read
// nothing else.
type layout struct {
	now              time.Time
	open             bool
	shards, replicas int // of the ring
	members          []*member
	byID             map[chord.PeerID]*member
	runs             []wire.ShardRun  // no two have a shard in common; of the ring's own bank, shards that nobody told of are missing
	inBank           map[int][]string // the namespaces of each further bank of plain keys, if they are known
}

// member is a peer that is in the ring, or was lately.
type member struct {
	chord.Peer        // Name is never empty
	host       string // see hostOf
	away       bool   // it has dropped out, or does not answer
	full       bool   // it refuses writes, or is about to
	// elderIn and provenIn are the times until it is an elder, and past its trial.
	elderIn, provenIn time.Duration
	seats             int     // shards of the ring's own bank that it keeps; -1: it did not tell
	room              float64 // bytes that it can hold in all; infinite if no bound is known
}

// checks returns the findings about zones, hosts and the number of shards. moving says that shards are on their way.
func (l *layout) checks(moving bool) []client.Check {
	all := slices.Concat(l.checkZones(), l.checkLosses())
	if !moving {
		all = append(all, l.checkShards()...)
	}
	return all
}

// ownLayout returns what this peer tells a doctor of its place. It is nil if that takes too long, as with a disk that stalls:
// the other findings matter more then.
func (rp *Reporter) ownLayout(ctx context.Context) *wire.Layout {
	ctx, cancel := context.WithTimeout(ctx, VisitTime)
	defer cancel()
	done := make(chan *wire.Layout, 1)
	rp.mesh.Group.Start(func() {
		l := &wire.Layout{Runs: rp.ownShards(ctx)}
		l.ElderIn, l.ProvenIn = waits(rp.replica.Tenure.Known(), rp.mesh.Self)
		done <- l
	})
	select {
	case l := <-done:
		return l
	case <-ctx.Done():
		return nil
	}
}

// ownShards returns the shards of which this peer is a member. It leaves out logs without namespaces. Empty shards of plain keys
// count, since lists and backups read them. Each log is a run of its own.
func (rp *Reporter) ownShards(ctx context.Context) (runs []wire.ShardRun) {
	n, fences := rp.mesh.Ring.Shards, rp.replica.Fences.Count()
	logs := make(map[store.ShardID]int) // indexes into runs
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if !c.IsMember(rp.mesh.Self) {
			continue
		}
		if id.IsOrdered(n) {
			if len(rp.shardHere(id, c, fences[id]).Ordered) > 0 {
				logs[id] = len(runs)
				runs = append(runs, wire.ShardRun{First: id, Count: 1, Config: c})
			}
			continue
		}
		if len(runs) > 0 && id.Index(n) > 0 {
			last := &runs[len(runs)-1]
			if last.First+store.ShardID(last.Count) == id && sameVoters(last.Config.Voters, c.Voters) && sameVoters(last.Config.Next, c.Next) {
				last.Count, last.Config.Epoch = last.Count+1, max(last.Config.Epoch, c.Epoch)
				continue
			}
		}
		runs = append(runs, wire.ShardRun{First: id, Count: 1, Config: c})
	}
	ctx, cancel := context.WithTimeout(ctx, tablesTime)
	defer cancel()
	for _, s := range rp.logs.Locals() {
		i, ok := logs[s.Shard]
		if !ok {
			continue
		}
		names := &runs[i].Namespaces
		if _, isTable := rp.tables.ExamineReplica(ctx, s.Name, s.Range); isTable {
			names = &runs[i].Tables
		}
		if len(*names) < wire.MaxReportedNames {
			*names = append(*names, s.Name)
		}
	}
	return runs
}

// sameVoters reports whether two lists have the same voters, in whatever order.
func sameVoters(a, b []store.Voter) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(v store.Voter) bool { return !slices.Contains(b, v) })
}

// waits returns the times until a peer is an elder, and past its trial.
func waits(tenure store.Stays, v store.Voter) (elderIn, provenIn time.Duration) {
	if !tenure.Elder(v) {
		elderIn = max(tenure.VotesIn([]store.Voter{v}, 1), time.Millisecond)
	}
	if !tenure.Proven(v) {
		provenIn = max(min(elderIn, tenure.Trial-tenure.Of(v)), time.Millisecond)
	}
	return elderIn, provenIn
}

// layoutOf puts together what the peers have told. own may be nil.
func (rp *Reporter) layoutOf(own *wire.Layout, visits []Visit, s Survey) *layout {
	ring, tenure := rp.mesh.Ring, rp.replica.Tenure.Known()
	l := &layout{now: time.Now(), open: ring.Open, shards: ring.Shards, replicas: ring.Replicas, byID: make(map[chord.PeerID]*member)}
	add := func(p chord.Peer) *member {
		p.Name = rp.mesh.DisplayName(p.ID)
		m := &member{Peer: p, host: hostOf(p.Addrs), seats: -1, room: math.Inf(1)}
		m.elderIn, m.provenIn = waits(tenure, store.Voter{Peer: p.ID, Incarnation: p.Incarnation})
		l.members, l.byID[p.ID] = append(l.members, m), m
		return m
	}
	for p := range rp.mesh.View().All() {
		add(p)
	}
	var runs []wire.ShardRun
	for _, v := range append([]Visit{{id: rp.mesh.Self.Peer, told: wire.PeerFindings{Layout: own}}}, visits...) {
		m := l.byID[v.id]
		if m == nil {
			m = add(chord.Peer{ID: v.id, Zone: rp.zoneOf(v.id)})
			m.away = true
		}
		m.away = m.away || v.Err != nil
		if told := v.told.Layout; told != nil {
			// A new peer takes all others for new. So each peer's own word counts here, which gives it no seat.
			m.elderIn, m.provenIn, runs = told.ElderIn, told.ProvenIn, append(runs, told.Runs...)
		}
	}
	full := s.fullPeers()
	for _, p := range s.peers {
		if m := l.byID[p.ID]; m != nil && p.report != nil {
			m.seats, m.room = seatsOf(p.report), roomOf(p.report)
			// A peer says that it is full only for a minute after it has refused a write.
			m.full = full[p.ID] || p.report.Quota-p.report.Bytes < min(p.report.Quota/10, store.MaxValue) && p.report.Quota > 0
		}
	}
	slices.SortFunc(l.members, func(a, b *member) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	l.runs = newestRuns(runs, ring.Shards)
	return l
}

// namespacesOfBanks returns the namespaces of the further banks of plain keys among some runs. It is nil if the ring does not
// tell them in time.
func (rp *Reporter) namespacesOfBanks(ctx context.Context, runs []wire.ShardRun) map[int][]string {
	n := rp.mesh.Ring.Shards
	if !slices.ContainsFunc(runs, func(r wire.ShardRun) bool { return r.First.Bank(n) != 0 && !r.First.IsOrdered(n) }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, VisitTime)
	defer cancel()
	banks, err := rp.kv.BankMapOf(ctx, "")
	if err != nil {
		return nil
	}
	names := make(map[int][]string)
	for _, bank := range banks.Banks() {
		names[bank] = banks.In(bank)
	}
	return names
}

// newestRuns returns runs that have each shard once, with the newest configuration that was told of it. The Count of such a run
// is the number of its shards, which need not be neighbours.
func newestRuns(told []wire.ShardRun, shards int) (runs []wire.ShardRun) {
	slices.SortStableFunc(told, func(a, b wire.ShardRun) int { return cmp.Compare(b.Config.Epoch, a.Config.Epoch) })
	taken := make([]bool, store.MaxShards)
	for _, r := range told {
		if store.CheckBank(r.First.Bank(shards), shards) != nil || int(r.First.Index(shards))+r.Count > shards {
			continue
		}
		own := taken[r.First:][:r.Count]
		for i := range own {
			if own[i] {
				r.Count--
			}
			own[i] = true
		}
		if r.Count > 0 {
			runs = append(runs, r)
		}
	}
	return runs
}

// seatsOf returns how many shards of the ring's own bank a peer keeps.
func seatsOf(r *wire.PeerReport) (n int) {
	for _, s := range r.Seats {
		if s.Bank == 0 {
			for _, b := range s.Bits {
				n += bits.OnesCount8(b)
			}
		}
	}
	return n
}

// roomOf returns how many bytes a peer can hold in all, by its quota and its disk.
func roomOf(r *wire.PeerReport) float64 {
	room := math.Inf(1)
	if r.Quota > 0 {
		room = float64(r.Quota)
	}
	if r.Free >= 0 {
		room = min(room, float64(r.Bytes)+float64(r.Free))
	}
	return room
}

// hostOf returns the IP addresses of a peer as one text, which is the same for the peers of one host. All of them have to be
// equal, since some, such as that of Docker's bridge, occur on many hosts. It is "" if the peer has only addresses of loopback
// and of relays.
func hostOf(addrs []string) string {
	var ips []string
	for _, s := range addrs {
		a, err := multiaddr.NewMultiaddr(s)
		if err != nil || mesh.IsRelayed(a) {
			continue
		}
		if ip, err := manet.ToIP(a); err == nil && ip.IsGlobalUnicast() {
			ips = append(ips, ip.String())
		}
	}
	return strings.Join(distinct(ips), " ")
}

// present reports whether a voter answers, and has the disk that made it one.
func (l *layout) present(v store.Voter) bool {
	m := l.byID[v.Peer]
	return m != nil && !m.away && m.Incarnation == v.Incarnation
}

// writes reports whether a voter is present and takes writes.
func (l *layout) writes(v store.Voter) bool { return l.present(v) && !l.byID[v.Peer].full }

// groupBy returns the members with a name, by that name.
func (l *layout) groupBy(name func(*member) string) map[string][]*member {
	groups := make(map[string][]*member)
	for _, m := range l.members {
		if key := name(m); key != "" {
			groups[key] = append(groups[key], m)
		}
	}
	return groups
}

// namesOf returns the names of the members for which a function is true.
func namesOf(members []*member, is func(*member) bool) (names []string) {
	for _, m := range members {
		if is(m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// stays reports whether a member answers, and does not leave.
func (m *member) stays() bool { return !m.away && m.Weight > 0 }

// older reports whether a member that answers runs a release without zones.
func (m *member) older() bool { return !m.away && m.Level < wire.LevelSites }

// zone returns the zone of a member that stays, or "".
func (m *member) zone() string {
	if !m.stays() {
		return ""
	}
	return m.Zone
}

// elder reports whether a member may be among the majority of a shard.
func (m *member) elder() bool { return m.elderIn == 0 }
