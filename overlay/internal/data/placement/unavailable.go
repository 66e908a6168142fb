package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// restartTime is how long a peer that went may only be restarting.
	restartTime = 30 * time.Second
	// maxMissing bounds the peers and the namespaces that one message names.
	maxMissing = 8
	maxOrdered = 100 // ordered namespaces that are listed
)

// MissingVoters returns the absent members of a configuration that has lost its majority, and how many
// of them have to come back at least. If it has its majority, it returns none. counts says who is
// there.
func MissingVoters(c store.Config, counts func(store.Voter) bool) (missing []store.Voter, need int) {
	for _, set := range [2][]store.Voter{c.Voters, c.Next} {
		var away []store.Voter
		for _, v := range set {
			if !counts(v) {
				away = append(away, v)
			}
		}
		if short := store.Majority(len(set)) - (len(set) - len(away)); len(set) > 0 && short > 0 {
			need = max(need, short)
			for _, v := range away {
				if !slices.Contains(missing, v) {
					missing = append(missing, v)
				}
			}
		}
	}
	return missing, need
}

// blockedShard is a shard without a majority.
type blockedShard struct {
	missing []store.Voter
	need    int // how many of them have to come back at least
}

// Unavailable describes the shards that have lost the majority of their replicas, and what brings them
// back. It returns nil if there is none.
func (pl *Placement) Unavailable(shards map[store.ShardID]wire.ShardReport) *client.Unavailable {
	var all []blockedShard
	u := &client.Unavailable{Missing: []client.MissingPeer{}, Start: []string{}}
	// Bank 0 has the shards with the ring's own number of replicas. They cut the whole key space into equal parts,
	// so their share is the share of the keys.
	first := 0
	// One view serves for all shards. If the ring changed meanwhile, the answer would count some of them only.
	view := pl.mesh.View()
	present := func(v store.Voter) bool {
		p, ok := view.Peer(v.Peer)
		return ok && p.Incarnation == v.Incarnation
	}
	for id, s := range shards {
		missing, need := MissingVoters(s.Config, present)
		if need == 0 {
			continue
		}
		all = append(all, blockedShard{missing, need})
		u.Keys += s.Keys
		u.Ordered = append(u.Ordered, s.Ordered...)
		if id.Bank(pl.mesh.Ring.Shards) == 0 {
			first++
		}
	}
	if len(all) == 0 {
		return nil
	}
	u.Shards, u.Share = len(all), float64(first)/float64(pl.mesh.Ring.Shards)
	slices.Sort(u.Ordered)
	u.Ordered = slices.Compact(u.Ordered)
	u.Ordered = u.Ordered[:min(len(u.Ordered), maxOrdered)]
	u.Missing = pl.missingOf(all)
	u.Waiting = pl.Forgotten.forcing()
	for _, p := range u.Missing {
		u.Waiting = u.Waiting || !p.Since.IsZero() && time.Since(p.Since) < restartTime
	}
	for _, id := range fewestPeers(all, func(v store.Voter) bool { return !pl.emptied(v) }) {
		u.Start = append(u.Start, pl.mesh.FormatID(id))
	}
	u.Fix = fixUnavailable(u)
	return u
}

// emptied reports whether a voter's peer is in the ring again without its former disk.
func (pl *Placement) emptied(v store.Voter) bool {
	p, ok := pl.mesh.View().Peer(v.Peer)
	return ok && p.Incarnation != v.Incarnation
}

// missingOf lists the peers that shards wait for, those first that most shards need.
func (pl *Placement) missingOf(all []blockedShard) []client.MissingPeer {
	count, empty := make(map[chord.PeerID]int), make(map[chord.PeerID]bool)
	for _, s := range all {
		for _, v := range s.missing {
			count[v.Peer]++
			empty[v.Peer] = pl.emptied(v)
		}
	}
	list := make([]client.MissingPeer, 0, len(count))
	for id, shards := range count {
		p := pl.mesh.LastKnown(id)
		list = append(list, client.MissingPeer{ID: p.ID, Name: p.Name, Since: p.Since, Shards: shards, Emptied: empty[id]})
	}
	slices.SortFunc(list, func(a, b client.MissingPeer) int {
		return cmp.Or(cmp.Compare(b.Shards, a.Shards), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// fewestPeers returns few peers whose return gives each shard its majority back, or nil if there are
// none. It picks the peer that most shards need, again and again. can says whether a voter would come
// back with its records.
func fewestPeers(all []blockedShard, can func(store.Voter) bool) (start []chord.PeerID) {
	need := make([]int, len(all))
	for i := range all {
		need[i] = all[i].need
	}
	for {
		gain := make(map[chord.PeerID]int)
		for i, s := range all {
			if need[i] <= 0 {
				continue
			}
			for _, v := range s.missing {
				if can(v) && !slices.Contains(start, v.Peer) {
					gain[v.Peer]++
				}
			}
		}
		var best chord.PeerID
		for id, g := range gain {
			if g > gain[best] || g == gain[best] && id < best {
				best = id
			}
		}
		if best == "" {
			if slices.ContainsFunc(need, func(n int) bool { return n > 0 }) {
				return nil
			}
			return start
		}
		start = append(start, best)
		for i, s := range all {
			if slices.ContainsFunc(s.missing, func(v store.Voter) bool { return v.Peer == best && can(v) }) {
				need[i]--
			}
		}
	}
}

// salvageFirst is the advice for peers that are back without their keys. They may have set their data aside.
const salvageFirst = "keep each folder data.damaged at the peers that are back without their keys, and save what is intact in it: peer salvage --out FILE"

// fixUnavailable tells the operator what to do: start peers, wait, or go on without them.
func fixUnavailable(u *client.Unavailable) string {
	var start, ends []string
	link := " and "
	for _, p := range u.Missing {
		switch {
		case slices.Contains(u.Start, p.ID):
			start = append(start, missingName(p))
		case len(u.Start) == 1 && p.Shards == u.Shards && !p.Emptied: // either of the two is enough
			start = append(start, missingName(p))
			link = " or "
		}
		ends = append(ends, mesh.ShortID(p.ID))
	}
	forget, who := "peer forget --force "+strings.Join(ends, " "), strings.Join(start, link)
	emptied := slices.ContainsFunc(u.Missing, func(p client.MissingPeer) bool { return p.Emptied })
	switch {
	case len(start) == 0:
		return fmt.Sprintf("%s. Then go on without their disks: %s (keys that no other peer holds are lost, until peer salvage brings them back)", salvageFirst, forget)
	case emptied:
		return fmt.Sprintf("start %s. If they will not come back, %s. Only then: %s", who, salvageFirst, forget)
	case u.Waiting:
		return fmt.Sprintf("wait half a minute, as for peers that restart; else start %s. If they will not come back: %s", who, forget)
	default:
		return fmt.Sprintf("start %s; waiting does not help. If they will not come back: %s", who, forget)
	}
}

// UnavailableText tells the operator what cannot be read and written, and who is away.
func UnavailableText(u *client.Unavailable) string {
	what := fmt.Sprintf("%.3g%% of the key space", 100*u.Share)
	names := orderedText(u.Ordered)
	switch {
	case u.Share == 0 && names != "":
		what = names
	case u.Share == 0:
		what = fmt.Sprintf("%d shards of namespaces with few replicas", u.Shards)
	case names != "":
		what += " and " + names
	}
	return fmt.Sprintf("%s can be neither read nor written (%d keys at the replicas that are left): the majority of the replicas is away: %s",
		what, u.Keys, missingText(u.Missing))
}

// orderedText names ordered namespaces, or returns "" if there are none.
func orderedText(names []string) string {
	switch len(names) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("ordered namespace %q", names[0])
	}
	parts := make([]string, 0, maxMissing)
	for _, name := range names[:min(len(names), maxMissing)] {
		parts = append(parts, strconv.Quote(name))
	}
	text := "ordered namespaces " + strings.Join(parts, ", ")
	if more := len(names) - len(parts); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// missingText names peers and since when they are away.
func missingText(peers []client.MissingPeer) string {
	parts := make([]string, 0, len(peers))
	for _, p := range peers {
		text := missingName(p)
		if p.Emptied {
			text += ", back without its keys"
		} else if !p.Since.IsZero() {
			text += ", away since " + p.Since.Local().Format(time.DateTime)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts[:min(len(parts), maxMissing)], "; ")
}

// missingName returns a peer's name and the end of its ID.
func missingName(p client.MissingPeer) string {
	end := mesh.ShortID(p.ID)
	if p.Name == "" || p.Name == end {
		return end
	}
	return fmt.Sprintf("%s (%s)", p.Name, end)
}
