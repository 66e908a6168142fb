package lab

import (
	"fmt"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/netsim/model"
)

// historiesDoc counts what happened in the random histories, so that a reader can judge how hard they
// were. Counts by a range have keys like "1", "3+" or "<=8".
type historiesDoc struct {
	Steps     int    `json:"steps"` // the invariant was checked after each
	Messages  uint64 `json:"messages"`
	Overtaken uint64 `json:"overtaken"` // messages that arrived after later ones of the same sender
	Doubled   uint64 `json:"doubled"`   // messages that arrived twice
	Lost      uint64 `json:"lost"`

	Joins   int `json:"joins"`
	Rejoins int `json:"rejoins"`
	Wipes   int `json:"wipes"` // how many of the rejoins were with an empty disk
	Crashes int `json:"crashes"`
	AtOnce  int `json:"crashes_at_once"` // the most peers that crashed at the same time
	Leaves  int `json:"leaves"`
	Splits  int `json:"splits"`
	Slander int `json:"slanders"` // reports that a living peer is dead
	// Crashes of up to r-1 peers (all but one in a small ring) while the ring was at rest; these need no
	// principals to remain.
	AtRest int `json:"crashes_at_rest"`

	CrashSizes map[string]int `json:"crashes_by_peers"` // crashes, by how many peers crashed at once
	// Crashes, by the most peers that one successor list lost.
	CrashedOfList map[string]int `json:"crashes_by_peers_of_one_list"`
	// Crashes, by how many live entries the worst successor list had left.
	LiveLeft map[string]int `json:"crashes_by_live_entries_left"`
	// Crashes, by how many principals there were beyond the r+1 that must remain.
	SparePeers  map[string]int `json:"crashes_by_spare_principals"`
	ListLengths map[string]int `json:"histories_by_successors"` // histories, by the length of successor lists
	Positions   map[string]int `json:"starts_by_positions"`     // starts of peers, by their number of positions
	RingSizes   map[string]int `json:"acts_by_ring_size"`       // joins, crashes and other acts, by the size of the ring
	// Histories, by what peers know: "whole" is the whole ring, "bounded" 4 to 35 peers, or none.
	Tables map[string]int `json:"histories_by_tables"`
	// Peers that know at the end that their table has the whole ring.
	OneHop   int `json:"peers_one_hop"`
	MoreHops int `json:"peers_more_hops"` // the other peers at the end
	// Histories, by the seconds until the ring was perfect again.
	HealedWithin map[string]int `json:"histories_by_heal_s"`

	// Crashes and leaves that were not played, because the proof assumes that they do not happen.
	Refused   int            `json:"refused"`
	RefusedBy map[string]int `json:"refused_by"`
	Failures  []string       `json:"failures"` // the first ones, each with its seed
}

// describe copies the counts of all histories into the document.
func (d *historiesDoc) describe(sum model.Done) {
	d.Steps, d.Messages, d.Overtaken, d.Doubled, d.Lost = sum.Steps, sum.Messages, sum.Overtaken, sum.Doubled, sum.Lost
	d.Joins, d.Rejoins, d.Wipes, d.Crashes, d.Leaves = sum.Joins, sum.Rejoins, sum.Wipes, sum.Crashes, sum.Leaves
	d.Splits, d.Slander, d.AtRest, d.Refused = sum.Splits, sum.Slanders, sum.AtRest, sum.Refused()
	d.CrashSizes = named(sum.AtOnce[:], func(i int) string { return strconv.Itoa(i + 1) })
	d.CrashedOfList = named(sum.OneList[:], strconv.Itoa)
	d.LiveLeft = named(sum.Left[:], orMore(len(sum.Left)))
	d.SparePeers = named(sum.Spare[:], orMore(len(sum.Spare)))
	d.RingSizes = named(sum.Sizes[:], upTo(model.Sizes(), strconv.Itoa))
	d.HealedWithin = named(sum.Times[:], upTo(model.Times(), func(t time.Duration) string { return fmt.Sprintf("%g", t.Seconds()) }))
	d.RefusedBy = map[string]int{"lists": sum.RefusedLists, "principals": sum.RefusedBase, "torn": sum.RefusedTorn, "rate": sum.RefusedRate}
	d.Tables, d.OneHop, d.MoreHops = sum.Tables, sum.OneHop, sum.MoreHops
	d.ListLengths, d.Positions = make(map[string]int), make(map[string]int)
	for n, count := range sum.Lists {
		d.ListLengths[strconv.Itoa(n)] = count
	}
	for n, count := range sum.Positions {
		d.Positions[strconv.Itoa(n)] = count
	}
	for i, n := range sum.AtOnce {
		if n > 0 {
			d.AtOnce = i + 1
		}
	}
}

// named returns counts with names instead of indexes. It leaves out zeros.
func named(counts []int, name func(int) string) map[string]int {
	m := make(map[string]int)
	for i, n := range counts {
		if n > 0 {
			m[name(i)] = n
		}
	}
	return m
}

// orMore returns a function that names n counts by their index. The last count includes everything above
// it, so its name ends with "+".
func orMore(n int) func(int) string {
	return func(i int) string {
		if i == n-1 {
			return strconv.Itoa(i) + "+"
		}
		return strconv.Itoa(i)
	}
}

// upTo returns a function that names counts by the upper bounds of their ranges. The last count is for
// everything above the last bound.
func upTo[T any](bounds []T, text func(T) string) func(int) string {
	return func(i int) string {
		if i == len(bounds) {
			return ">" + text(bounds[i-1])
		}
		return "<=" + text(bounds[i])
	}
}
