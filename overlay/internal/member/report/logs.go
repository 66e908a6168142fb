package report

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// examineTime is how long a peer waits for the leaders of its logs. The rest of reportTime is for the way of its report.
	examineTime = time.Second
	// olderTime is how long peers of earlier releases get to tell where their logs end.
	olderTime = 400 * time.Millisecond
)

// examineLogs returns how the logs are at this peer.
func (rp *Reporter) examineLogs(ctx context.Context) []wire.LogReport {
	ctx, cancel := context.WithTimeout(ctx, examineTime)
	defer cancel()
	return rp.logs.Examine(ctx)
}

// logHealth is what the members of an ordered shard have told about its log.
type logHealth struct {
	namespaces []string                           // some of those in it
	index      uint64                             // the highest entry that a member has applied
	members    map[chord.PeerID]wire.ReplicaState // those that have answered
}

// isWhole reports whether nothing is known to be wrong with a member's replica. l may be nil.
func (l *logHealth) isWhole(member chord.PeerID) bool {
	return l == nil || l.members[member].Well()
}

// compareLogs puts together what the peers have reported about logs. A member that has missed the first write of a log does not
// know of it, and one of an earlier release reports no logs. Both are behind unless they have the entries that others have applied.
func (rp *Reporter) compareLogs(ctx context.Context, peers []heard) map[store.ShardID]*logHealth {
	logs := make(map[store.ShardID]*logHealth)
	for _, p := range peers {
		for _, r := range p.logs() {
			if r.State == wire.ReplicaUnused || !rp.replica.Shards.Valid(r.Shard) {
				continue
			}
			if logs[r.Shard] == nil {
				logs[r.Shard] = &logHealth{members: make(map[chord.PeerID]wire.ReplicaState)}
			}
			l := logs[r.Shard]
			l.members[p.ID], l.index, l.namespaces = r.State, max(l.index, r.Index), append(l.namespaces, r.Namespaces...)
		}
	}
	var older []olderReplica
	for _, p := range peers {
		applied := make(map[store.ShardID]uint64)
		for _, r := range p.logs() {
			applied[r.Shard] = r.Index
		}
		for id, l := range logs {
			_, told := l.members[p.ID]
			switch {
			case told || !rp.isSeated(p, id):
			case !p.report.Examined:
				older = append(older, olderReplica{id, store.Voter{Peer: p.ID, Incarnation: p.Incarnation}})
			case applied[id] < l.index && len(p.report.Logs) < wire.MaxShardReports:
				l.members[p.ID] = wire.ReplicaBehind
			}
		}
	}
	rp.askOlder(ctx, logs, older)
	return logs
}

// logs returns what the peer has reported about logs, if anything.
func (p heard) logs() []wire.LogReport {
	if p.report == nil {
		return nil
	}
	return p.report.Logs
}

// isSeated reports whether a peer has said that it is a member of a shard.
func (rp *Reporter) isSeated(p heard, id store.ShardID) bool {
	shards := rp.mesh.Ring.Shards
	return p.report != nil && slices.ContainsFunc(p.report.Seats, func(s wire.Seats) bool {
		return s.Bank == id.Bank(shards) && s.Has(int(id.Index(shards)))
	})
}

// olderReplica is a member of a shard that runs an earlier release.
type olderReplica struct {
	shard  store.ShardID
	member store.Voter
}

// askOlder asks members of earlier releases for their last index, and marks those that are behind. If this peer is not a member
// of the shard, its configuration may be too old to ask, so silence means nothing.
func (rp *Reporter) askOlder(ctx context.Context, logs map[store.ShardID]*logHealth, older []olderReplica) {
	ctx, cancel := context.WithTimeout(ctx, olderTime)
	defer cancel()
	answered, whole := make([]bool, len(older)), make([]bool, len(older))
	_ = rp.mesh.Each(ctx, len(older), func(ctx context.Context, i int) error {
		for range 3 { // under load the last entries are still on their way
			index, ok := rp.lastIndex(ctx, older[i].shard, older[i].member)
			answered[i], whole[i] = answered[i] || ok, ok && index >= logs[older[i].shard].index
			if !ok || whole[i] || !mesh.Sleep(ctx, olderTime/8) {
				break
			}
		}
		return nil
	})
	for i, o := range older {
		if !whole[i] && (answered[i] || rp.replica.Shards.Config(o.shard).IsMember(rp.mesh.Self)) {
			logs[o.shard].members[o.member.Peer] = wire.ReplicaBehind
		}
	}
}

// logTrouble is one thing that can be wrong with logs. In detail the first verb stands for the namespaces, and the second for the
// peers.
type logTrouble struct {
	state       client.CheckState
	detail, fix string
	atPeers     bool // the fix is carried out at the peers that have the trouble
}

var (
	noLeader = logTrouble{
		client.CheckFail, "no leader has served a read of %s within a second, at %s",
		"after a restart, wait some seconds for the election. If it lasts, repair the network between the replicas (peer trace KEY names them), or restart the peers that are named", false,
	}
	noWholeMajority = logTrouble{
		client.CheckFail, "%s cannot be written: too few replicas are up to date, and those at %s are not",
		"start the peers that are down, and give the peers that are named room on their disks; they then catch up by themselves", false,
	}
	pausedLog = logTrouble{
		client.CheckFail, "%s cannot be stored at %s, since the disk fails or is full",
		"the log of the peer says why: free space, or repair the disk. The peer resumes as soon as it can write", true,
	}
	damagedLog = logTrouble{
		client.CheckFail, "the data of %s is damaged on disk at %s, and no intact copy has replaced it yet",
		"start the peers that are down: a damaged replica gets what it lacks from the others within about a minute. If that lasts, " +
			"see Damage in docs/ordered.md. Remove no data folder, and check the disks", false,
	}
	differingLog = logTrouble{
		client.CheckFail, "the replica of %s at %s differs from the majority, and answers nothing until it has copied their state",
		"start the peers that are down, and wait with peer wait: the replica is replaced by itself. Then check the memory and the disk of that machine", false,
	}
	disputedLog = logTrouble{
		client.CheckFail, "the replicas of %s differ at %s, and no state has a majority, so none is replaced",
		"start or upgrade the peers of the other replicas, and run peer verify. If all replicas differ, see Replicas that differ in docs/ordered.md. " +
			"Remove no data folder", false,
	}
	copyingLog = logTrouble{
		client.CheckWarn, "a copy of %s is still being made at %s",
		"stop no other peer until peer wait returns. If the copy does not end, write less for a while, or give the peer a faster connection", false,
	}
	laggingLog = logTrouble{
		client.CheckWarn, "the replica of %s is behind at %s",
		"stop no other peer until peer wait returns. If the replica does not catch up, look at its disk, and at its network to the other replicas", false,
	}
	olderLog = logTrouble{
		client.CheckWarn, "the replica of %s is behind at %s, where an older release runs",
		"stop no other peer until peer wait returns. If the replica does not catch up, upgrade that peer: its release stops at the first request that it does not know", false,
	}
)

// troubleOf returns what is wrong with a replica that is not well.
func troubleOf(state wire.ReplicaState) logTrouble {
	switch state {
	case wire.ReplicaLeaderless:
		return noLeader
	case wire.ReplicaPaused:
		return pausedLog
	case wire.ReplicaDamaged:
		return damagedLog
	case wire.ReplicaDiffers:
		return differingLog
	case wire.ReplicaDisputed:
		return disputedLog
	case wire.ReplicaCopying:
		return copyingLog
	default:
		return laggingLog
	}
}

// logProblems returns one check for each trouble that logs have, however many logs and peers have it.
func (rp *Reporter) logProblems(s Survey) (all []client.Check) {
	namespaces, peers := make(map[logTrouble][]string), make(map[logTrouble][]string)
	shards := make(map[logTrouble][]string) // since a replica that cannot open its state knows no namespaces
	for id, l := range s.logs {
		c := s.Shards[id].Config // it has no voters if no member has a problem
		if missing, _ := placement.MissingVoters(c, rp.mesh.Present); len(missing) > 0 {
			continue // Health.Unavailable tells of it
		}
		lacking, _ := placement.MissingVoters(c, func(v store.Voter) bool {
			return rp.mesh.Present(v) && (l.isWhole(v.Peer) || l.members[v.Peer] == wire.ReplicaLeaderless || l.members[v.Peer] == wire.ReplicaDisputed)
		})
		for member, state := range l.members {
			if state.Well() {
				continue
			}
			add := func(t logTrouble) {
				namespaces[t], peers[t] = append(namespaces[t], l.namespaces...), append(peers[t], rp.mesh.DisplayName(member))
				shards[t] = append(shards[t], fmt.Sprint(int(id)))
			}
			p, present := rp.mesh.View().Peer(member)
			t, older := troubleOf(state), present && p.Level < wire.LevelClients && state == wire.ReplicaBehind
			if older {
				add(olderLog)
			}
			if len(lacking) > 0 && t.state != client.CheckFail {
				add(noWholeMajority)
			} else if !older {
				add(t)
			}
		}
	}
	for _, t := range []logTrouble{disputedLog, differingLog, damagedLog, pausedLog, noWholeMajority, noLeader, copyingLog, olderLog, laggingLog} {
		if names := distinct(peers[t]); len(names) > 0 {
			c := client.Check{Name: KindOrdered, State: t.state, Fix: t.fix, Peers: names}
			c.Detail = fmt.Sprintf(t.detail, namespacesText(distinct(namespaces[t])), someOf(names))
			if t == damagedLog || t == differingLog {
				c.Detail += " (shard " + someOf(distinct(shards[t])) + ")"
			}
			if t.atPeers {
				c = atPeers(c, "")
			}
			all = append(all, c)
		}
	}
	return all
}

// replacedWarns is how long the doctor warns of a replica that has differed from the majority.
const replacedWarns = 7 * 24 * time.Hour

// checkReplaced warns of this peer's replicas that were replaced since they differed. The ring is well, but the cause may remain.
func (rp *Reporter) checkReplaced() []client.Check {
	var names, shards []string
	for _, g := range rp.logs.Glance() {
		if time.Since(g.Replaced) < replacedWarns {
			_, some := rp.logs.Held(g.Shard, maxNamed)
			names, shards = append(names, some...), append(shards, fmt.Sprint(int(g.Shard)))
		}
	}
	if len(shards) == 0 {
		return nil
	}
	const fix = "check the memory and the disk of this machine. If they are sound, report a bug, with the logs of all replicas"
	return []client.Check{here(Odd(KindOrdered, fix, "the replica of %s differed from the majority, and was replaced with their state (shard %s)",
		namespacesText(distinct(names)), someOf(shards)), "")}
}

// distinct returns the different names of a list, in order.
func distinct(names []string) []string {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// maxNamed bounds the peers, namespaces or problems that one message lists.
const maxNamed = 8

// someOf lists the first names, and counts the others.
func someOf(names []string) string {
	text := strings.Join(names[:min(len(names), maxNamed)], ", ")
	if more := len(names) - maxNamed; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// namespacesText names ordered namespaces. Peers report only some of each shard, so it does not count the others.
func namespacesText(names []string) string {
	quoted := make([]string, min(len(names), maxNamed))
	for i := range quoted {
		quoted[i] = fmt.Sprintf("%q", names[i])
	}
	switch {
	case len(names) == 0:
		return "ordered namespaces"
	case len(names) == 1:
		return "ordered namespace " + quoted[0]
	case len(names) > maxNamed:
		return "ordered namespaces " + strings.Join(quoted, ", ") + " and others"
	default:
		return "ordered namespaces " + strings.Join(quoted, ", ")
	}
}
