package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// A peer counts as slow in comparison with the others, not by fixed times: what is slow in one room is fast across the world.
const (
	enoughSamples = 100                    // of a stage, at a peer
	steadySamples = 1000                   // with fewer the last two minutes do not count alone
	slower        = 4                      // times the median of the others
	worth         = 2 * time.Millisecond   // a smaller difference is not worth a finding
	fastestDisk   = 100 * time.Microsecond // a peer that syncs faster keeps its keys in memory
)

// pace is what a peer has told of its times.
type pace struct {
	word  string // how a command names the peer
	id    chord.PeerID
	name  string
	times wire.PeerTimes
}

// median returns how long a stage took half of the time, or the answers of one peer. It reports false if there are too few samples.
func (p pace) median(stage times.Stage, of chord.PeerID) (wire.StageTimes, bool) {
	i := slices.IndexFunc(p.times, func(s wire.StageTimes) bool { return s.Stage == stage.String() && s.Peer == of })
	if i < 0 || p.times[i].Count < enoughSamples {
		return wire.StageTimes{}, false
	}
	return p.times[i], true
}

// waits reports whether pauses or waits for a processor explain a peer's slow syncs. That peer reports them itself, in
// checkLate.
func (p pace) waits() bool {
	late, _ := p.median(times.Late, "")
	awake, _ := p.median(times.Awake, "")
	sync, _ := p.median(times.DiskSync, "")
	return late.P50 >= lateWarns && late.P50 >= sync.P50/slower || standsStill(awake.Count, awake.Sum) >= stillWarns
}

// minutes returns how far back some times go.
func minutes(s wire.StageTimes) int {
	if s.Minutes == 0 { // of an earlier release
		return int(times.Window / time.Minute)
	}
	return s.Minutes
}

// stands returns the median of others, and whether one is an outlier above it.
func stands(one time.Duration, others []time.Duration) (usual time.Duration, out bool) {
	if len(others) == 0 {
		return 0, false
	}
	slices.Sort(others)
	usual = others[len(others)/2]
	return usual, one >= slower*usual && one-usual >= worth
}

// checkSpeed compares the peers of a ring with each other.
func checkSpeed(all []pace) (found []client.Check) {
	slow := make(map[chord.PeerID]bool) // peers whose disks, or lack of a processor, explain their late answers
	for _, p := range all {
		slow[p.id] = p.waits()
	}
	if busy := slices.Collect(maps.Values(slow)); 2*len(slices.DeleteFunc(busy, func(b bool) bool { return !b })) > len(all) {
		clear(slow) // it is so for most, and explains nothing about one of them
	}
	for i, p := range all {
		own, ok := p.median(times.DiskSync, "")
		if !ok || slow[p.id] {
			continue
		}
		var others []time.Duration
		var counts []uint64
		for j, other := range all {
			if s, ok := other.median(times.DiskSync, ""); ok && j != i && s.P50 >= fastestDisk {
				others, counts = append(others, s.P50), append(counts, s.Count)
			}
		}
		if 2*len(others) <= len(all)-1 {
			continue // too few peers tell what is usual
		}
		if usual, out := stands(own.P50, others); out {
			slow[p.id] = true
			// Far fewer samples than the others have may be from another period, in which all disks were slow. That happens at
			// a peer that has just begun to keep keys.
			slices.Sort(counts)
			if own.Count >= steadySamples && 2*own.Count >= counts[len(counts)/2] {
				found = append(found, slowDisk(p.name, own, usual, len(others)))
			}
		}
	}
	for _, p := range all {
		if c, out := checkAnswers(p, all); out && !slow[p.id] {
			found = append(found, c)
		}
	}
	return found
}

// slowDisk returns the finding about a peer whose writes are synced more slowly than those of the others.
func slowDisk(name string, own wire.StageTimes, usual time.Duration, others int) client.Check {
	c := Odd("sync", "iostat -x 1 (on its machine) shows what keeps the disk busy: move that elsewhere, or move the peer's home to another disk. Until then peer bench choose shows which levels do not wait for this peer, and what they cost",
		"its disk is slow: a write takes %v to be synced, and %v at %d other peers (medians of the last %d minutes, %d writes)",
		round(own.P50), round(usual), others, minutes(own), own.Count)
	c.Peers = []string{name}
	c.Gain = fmt.Sprintf("writes that wait for this peer take %v less", round(own.P50-usual))
	c.Cost, c.Undo = "the peer is away while its home is moved", "stop the peer, and move the home back"
	return atPeers(c, "")
}

// checkAnswers compares, at each caller, a peer's latency with that of the caller's other peers. It ignores latency that
// distance explains: distance delays even the fastest answers, and overload does not.
func checkAnswers(p pace, all []pace) (client.Check, bool) {
	var callers []string
	var own, usual []time.Duration
	asked, samples, back := 0, uint64(0), 0
	for _, caller := range all {
		s, ok := caller.median(times.Answer, p.id)
		if !ok {
			continue
		}
		if s.P50 < 2*s.P1 {
			asked++
			continue
		}
		var others []time.Duration
		for _, o := range caller.times {
			if o.Stage == times.Answer.String() && o.Peer != "" && o.Peer != p.id && o.Count >= enoughSamples {
				others = append(others, o.P50)
			}
		}
		if len(others) == 0 {
			continue
		}
		asked++
		if other, out := stands(s.P50, others); out {
			callers, own, usual, samples = append(callers, caller.name), append(own, s.P50), append(usual, other), samples+s.Count
			back = max(back, minutes(s))
		}
	}
	if len(callers) < 2 || 2*len(callers) <= asked { // one caller may itself be slow; and for others it is as near as everybody
		return client.Check{}, false
	}
	slices.Sort(own)
	slices.Sort(usual)
	one, other := own[len(own)/2], usual[len(usual)/2]
	c := Odd("answers", "top (on its machine) shows what takes its processors; peer ping "+p.word+" shows the path to it",
		"its answers are late: they take %v, and those of other peers %v, as %s measured (medians of the last %d minutes, %d calls). Neither its disk nor the network is the cause: it has too little processor time, or too much to do",
		round(one), round(other), strings.Join(callers[:min(len(callers), 3)], ", "), back, samples)
	c.Peers = []string{p.name}
	c.Gain = fmt.Sprintf("calls that wait for this peer take %v less", round(one-other))
	c.Cost, c.Undo = "other work on its machine has to move. If nothing helps, peer leave (there) moves its keys to other peers", "peer run (there) lets it join again"
	return atPeers(c, ""), true
}

// checkReleases says if peers run different releases.
func checkReleases(peers []heard, name func(chord.PeerID) string) []client.Check {
	by := make(map[string][]string)
	for _, p := range peers {
		switch {
		case p.report != nil:
			by[p.report.Version] = append(by[p.report.Version], name(p.ID))
		case p.older:
			by["an early release"] = append(by["an early release"], name(p.ID))
		}
	}
	if len(by) < 2 {
		return nil
	}
	var all []string
	for release, names := range by {
		slices.Sort(names)
		text := strings.Join(names[:min(len(names), 3)], ", ")
		if more := len(names) - 3; more > 0 {
			text += fmt.Sprintf(" and %d more", more)
		}
		all = append(all, fmt.Sprintf("%s (%s)", release, text))
	}
	slices.Sort(all)
	return []client.Check{Odd("release", "replace the older ones, one peer at a time, each with its home: docs/upgrades.md",
		"peers run different releases: %s. New features may not work until all peers have them", strings.Join(all, "; "))}
}
