package report

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// journalEvery is how often the journal compares the state of the peer with the last one.
	journalEvery = time.Second
	// journalSlow is after how many of these rounds it looks at what takes longer: the shards, the tables and the streams.
	journalSlow = 10
)

// journal writes to the log what an operator needs to know afterwards. It compares states and asks no other peer, so the other
// parts need not tell it anything, and an idle ring stays silent. One goroutine runs it.
type journal struct {
	reporter *Reporter

	view     *chord.View // nil before the first round
	missed   map[chord.PeerID]bool
	gone     map[chord.PeerID]bool // peers that have dropped out of the view, at most mesh.MaxFormer
	logs     map[store.ShardID]ordered.Glance
	servers  map[chord.PeerID]bool // the servers that the log has named
	refusal  string
	blocked  bool            // whether some shard of this peer has no majority
	troubled map[string]bool // the tables and streams that fail, each with its kind in front

	lostZones map[string]bool          // zones of which no peer is in the ring
	longMoves map[store.ShardID]string // what each waits for

	peers, zones, roles, leaders, copies, room, majority, problems, moves topic
}

// Start begins to log the changes of peers, leaders, copies, the disk, tables and streams.
func (rp *Reporter) Start() {
	j := &journal{reporter: rp, missed: make(map[chord.PeerID]bool), gone: make(map[chord.PeerID]bool)}
	j.peers.key, j.zones.key, j.problems.key, j.moves.key = "peer", "zone", "name", "shard"
	j.roles.key, j.servers = "peer", make(map[chord.PeerID]bool)
	j.leaders.key, j.leaders.describe = "namespaces", j.namespacesIn
	j.copies.key, j.copies.describe = "namespaces", j.namespacesIn
	rp.mesh.Loop(j.run)
}

func (j *journal) run(ctx context.Context) {
	for round := 0; ; round++ {
		now, slow := time.Now(), round%journalSlow == 1 && round > 1
		if changed := j.lookAtPeers(now); changed && round > journalSlow || slow {
			j.lookAtZones(now)
			j.lookAtMajorities(now)
		}
		if slow {
			j.lookAtMissed(now)
			j.lookAtProblems(now)
			j.lookAtMoves(now)
		}
		j.lookAtServers(now)
		j.lookAtLogs(now)
		j.lookAtRoom(now)
		for _, t := range []*topic{&j.peers, &j.roles, &j.zones, &j.majority, &j.room, &j.leaders, &j.copies, &j.problems, &j.moves} {
			t.flush(ctx, now, j.reporter.mesh.Log)
		}
		if !mesh.Sleep(ctx, journalEvery) {
			return
		}
	}
}

// lookAtPeers notes who came and went, and reports whether anybody did.
func (j *journal) lookAtPeers(now time.Time) (changed bool) {
	was, view := j.view, j.reporter.mesh.View()
	if j.view = view; was == view {
		return false
	}
	first := was == nil
	if first {
		was = chord.NewView(view.Self(), nil)
	}
	note := func(id chord.PeerID, level slog.Level, message string) {
		if id == view.Self() {
			return
		}
		n := news{level: level, message: message}
		if zone := j.reporter.zoneOf(id); zone != "" {
			n.key, n.value = "zone", zone
		}
		changed = true
		j.peers.note(now, j.subject(id), n)
	}
	for _, p := range view.Peers() {
		switch old, known := was.Peer(p.ID); {
		case first:
			note(p.ID, slog.LevelInfo, "peer is in the ring")
		case known && old.Incarnation != p.Incarnation:
			note(p.ID, slog.LevelWarn, "peer is back with an empty disk")
		case known && old.Weight > 0 && p.Weight == 0:
			note(p.ID, slog.LevelInfo, "peer is leaving the ring")
		case known && old.Zone != p.Zone:
			note(p.ID, slog.LevelInfo, "peer has changed its zone")
		case known:
		case j.gone[p.ID] || j.missed[p.ID]:
			note(p.ID, slog.LevelInfo, "peer is back")
			delete(j.gone, p.ID)
			delete(j.missed, p.ID)
		default:
			note(p.ID, slog.LevelInfo, "peer has joined the ring")
		}
	}
	for _, p := range was.Peers() {
		if _, stays := view.Peer(p.ID); stays {
			continue
		}
		switch last := j.reporter.mesh.Seen.Lost(p.ID, view); { // a leave may begin and end between two rounds
		case p.Weight == 0 || last.Incarnation != 0 && last.Weight == 0:
			note(p.ID, slog.LevelInfo, "peer has left the ring")
		default:
			note(p.ID, slog.LevelWarn, "peer is gone: it has stopped, or cannot be reached")
			if len(j.gone) >= mesh.MaxFormer {
				clear(j.gone)
			}
			j.gone[p.ID] = true
		}
	}
	return changed
}

// lookAtServers notes who has become a server, once it is in the ring, and who is none any more.
func (j *journal) lookAtServers(now time.Time) {
	servers := j.reporter.mesh.Servers()
	for id := range servers {
		if _, present := j.view.Peer(id); present && !j.servers[id] {
			j.servers[id] = true
			j.roles.note(now, j.subject(id), news{level: slog.LevelInfo, message: "peer is a server"})
		}
	}
	for id := range j.servers {
		if !servers[id] {
			delete(j.servers, id)
			j.roles.note(now, j.subject(id), news{level: slog.LevelInfo, message: "peer is no server any more"})
		}
	}
}

// subject names a peer in the log. The end of the ID tells peers of the same name apart, and commands accept it.
func (j *journal) subject(id chord.PeerID) string {
	short := mesh.ShortID(j.reporter.mesh.FormatID(id))
	if name := j.reporter.mesh.NameOf(id); name != "" && name != short {
		return name + " (" + short + ")"
	}
	return short
}

// lookAtMissed notes the peers that have not come back since this one was started.
func (j *journal) lookAtMissed(now time.Time) {
	for _, p := range j.reporter.neverSeen() {
		if !j.missed[p.ID] {
			j.missed[p.ID] = true
			j.peers.note(now, j.subject(p.ID), news{level: slog.LevelWarn, message: "peer has not come back since this one was started"})
		}
	}
}

// lookAtZones notes when the last peer of a zone has dropped out, and when one is back.
func (j *journal) lookAtZones(now time.Time) {
	lost := make(map[string]bool)
	for _, z := range j.reporter.zones() {
		switch {
		case z.Peers == 0 && !j.lostZones[z.Name]:
			j.zones.note(now, z.Name, news{slog.LevelWarn, "all peers of a zone are gone", "fix", "peer doctor"})
		case z.Peers > 0 && j.lostZones[z.Name]:
			j.zones.note(now, z.Name, news{level: slog.LevelInfo, message: "a zone is back"})
		}
		lost[z.Name] = z.Peers == 0
	}
	j.lostZones = lost
}

// lookAtMajorities notes when shards of this peer lose the majority of their voters, and when all have one again.
func (j *journal) lookAtMajorities(now time.Time) {
	blocked := false
	for id := range j.reporter.replica.Shards.All() {
		if c := j.reporter.replica.Shards.Config(id); !blocked && c.IsMember(j.reporter.mesh.Self) {
			_, need := placement.MissingVoters(c, j.reporter.mesh.Present)
			blocked = need > 0
		}
	}
	switch {
	case blocked && !j.blocked:
		j.majority.note(now, "", news{slog.LevelWarn, "keys can be neither read nor written: the majority of their replicas is away", "fix", "peer doctor"})
	case !blocked && j.blocked:
		j.majority.note(now, "", news{level: slog.LevelInfo, message: "all keys of this peer have a majority of their replicas again"})
	}
	j.blocked = blocked
}

// lookAtLogs notes new leaders, and replicas that copy another one, have paused or are damaged.
func (j *journal) lookAtLogs(now time.Time) {
	logs := make(map[store.ShardID]ordered.Glance, len(j.logs))
	for _, g := range j.reporter.logs.Glance() {
		old, shard := j.logs[g.Shard], strconv.Itoa(int(g.Shard))
		if g.Leader == "" || !g.Used {
			g.Leader = old.Leader // an election is news when it has a winner, and the log has a namespace
		}
		if g.Leader != old.Leader {
			j.leaders.note(now, shard, news{slog.LevelInfo, "ordered namespaces have a new leader", "leader", j.subject(g.Leader)})
		}
		logs[g.Shard] = g
		switch {
		case g.Damaged && !old.Damaged:
			j.copies.note(now, shard, news{slog.LevelWarn, "this peer has damaged data of ordered namespaces", "fix", "peer doctor"})
		case g.Paused && !old.Paused:
			j.copies.note(now, shard, news{level: slog.LevelWarn, message: "this peer cannot store ordered namespaces: its disk fails or is full"})
		case g.Copying && !old.Copying:
			j.copies.note(now, shard, news{level: slog.LevelInfo, message: "copying ordered namespaces from another replica"})
		case g.Paused || g.Copying || g.Damaged:
		case old.Damaged:
			j.copies.note(now, shard, news{level: slog.LevelInfo, message: "this peer has replaced its damaged data of ordered namespaces"})
		case old.Copying || g.Copies > old.Copies:
			j.copies.note(now, shard, news{level: slog.LevelInfo, message: "a copy of ordered namespaces from another replica has ended"})
		case old.Paused:
			j.copies.note(now, shard, news{level: slog.LevelInfo, message: "this peer stores ordered namespaces again"})
		}
	}
	j.logs = logs
}

// namespacesIn names the namespaces of some shards, which are given as numbers.
func (j *journal) namespacesIn(shards []string) string {
	var names []string
	for _, l := range j.reporter.logs.Locals() {
		if _, found := slices.BinarySearch(shards, strconv.Itoa(int(l.Shard))); found {
			names = append(names, l.Name)
		}
	}
	if len(names) == 0 {
		return "those of shard " + someOf(shards)
	}
	slices.Sort(names)
	return someOf(names)
}

// lookAtRoom notes when this peer begins to refuse new keys, and when it takes them again.
func (j *journal) lookAtRoom(now time.Time) {
	switch why := j.reporter.refusal(); why {
	case j.refusal:
	case "":
		j.refusal = why
		j.room.note(now, "", news{level: slog.LevelInfo, message: "this peer has room again, and takes new keys"})
	default:
		j.refusal = why
		j.room.note(now, "", news{slog.LevelWarn, "this peer refuses new keys", "why", why})
	}
}

// lookAtProblems notes the tables and streams that have begun to fail, and those that no longer do.
func (j *journal) lookAtProblems(now time.Time) {
	troubled := make(map[string]bool)
	for _, c := range j.reporter.problemsHere() {
		if c.State != client.CheckFail {
			continue
		}
		key := c.Name + "/" + c.About
		if troubled[key] = true; !j.troubled[key] {
			j.problems.note(now, key, news{slog.LevelWarn, "a table or stream does not work", "problem", c.Detail})
		}
	}
	for key := range j.troubled {
		if !troubled[key] {
			j.problems.note(now, key, news{level: slog.LevelInfo, message: "a table or stream works again, or was removed"})
		}
	}
	j.troubled = troubled
}
