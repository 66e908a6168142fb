package lab

import (
	"fmt"
	"io"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/model"
)

// modelDoc is the output of `peer netsim model`: its settings and its results. Results that the run does
// not have are null.
type modelDoc struct {
	Peers          int     `json:"peers"` // with schedules, the size of the largest ring
	Seed           uint64  `json:"seed"`
	Schedules      int     `json:"schedules"`
	Rough          bool    `json:"rough"`
	Positions      int     `json:"positions"`
	SuccessorPeers int     `json:"successor_peers"`
	FingersOnly    bool    `json:"fingers_only"`
	Formed         bool    `json:"formed"`
	Kill           float64 `json:"kill"`
	ChurnS         float64 `json:"churn_s"`
	Loss           float64 `json:"loss"`
	SplitS         float64 `json:"split_s"`
	Rings          int     `json:"rings"`
	Regions        int     `json:"regions"`
	RegionDelayS   float64 `json:"region_delay_s"`
	Liars          float64 `json:"liars"`
	Sybils         int     `json:"sybils"`
	Wary           bool    `json:"wary"`
	Keys           int     `json:"keys"`
	Workload       string  `json:"workload"`
	Rate           float64 `json:"rate"`
	DurationS      float64 `json:"duration_s"`

	VirtualS      float64             `json:"virtual_s"`
	Violations    int                 `json:"violations"`
	Lookups       *model.LookupReport `json:"lookups"`
	Owned         *model.OwnedReport  `json:"owned"` // reads of signed records, in a run with liars
	BytesPerPeerS *float64            `json:"bytes_per_peer_s"`
	LoadMax       *float64            `json:"load_max_over_mean"`
	FormS         *float64            `json:"form_s"`
	PlainChord    *model.Report       `json:"plain_chord"`
	// Seconds until the ring was perfect again; with schedules the longest time; -1 means not within the
	// run.
	HealS       float64       `json:"heal_s"`
	HealBytes   *float64      `json:"heal_bytes_per_peer"` // bytes that a peer sent until then
	WrongHealed *int          `json:"wrong_owner_healed"`  // lookups with a wrong owner that began after that
	Efficiency  *float64      `json:"efficiency"`
	Histories   *historiesDoc `json:"histories"`
	WallS       float64       `json:"wall_s"`
	RSSMiB      float64       `json:"rss_mib"`
}

// printModel prints the result of a ring with lookups.
func printModel(c *cli.Console, out io.Writer, d modelDoc) {
	table := "with one-hop tables"
	if d.FingersOnly {
		table = "fingers only"
	}
	healed := ""
	switch {
	case d.Kill == 0 && d.SplitS == 0:
	case d.HealS < 0:
		healed = "not within the run"
	default:
		healed = fmt.Sprintf("after %.1f s, %.0f KB sent by a peer; %d lookups with the wrong owner since", d.HealS, *d.HealBytes/1000, *d.WrongHealed)
	}
	l := d.Lookups
	cli.Fields(out,
		"ring", fmt.Sprintf("%d peers with %s, %d successors, %s, seed %d", d.Peers, cli.Count(d.Positions, "position"), d.SuccessorPeers, table, d.Seed),
		"formed", fmt.Sprintf("within %.1f s", *d.FormS),
		"faults", strings.Join(d.faults(), ", "),
		"lookups", fmt.Sprintf("%d, %d failed, %d with the wrong owner; %d of peers that crashed meanwhile", l.N, l.Failed, l.WrongOwner, l.Abandoned),
		"right", d.right(),
		"hops", fmt.Sprintf("%.3f in the mean, %.2f%% in at most one", l.MeanHops, 100*l.OneHop),
		"latency", fmt.Sprintf("%.0f ms in the mean", l.MeanMS),
		"timeouts", fmt.Sprintf("%d, %.3f a lookup, at most %d", l.Timeouts, float64(l.Timeouts)/float64(max(l.N, 1)), l.MostTimeouts),
		"hedges", fmt.Sprintf("%d requests beside late ones", l.Hedges),
		"messages", fmt.Sprintf("%.2f and %.0f bytes a lookup", each(l, float64(l.Messages)), each(l, float64(l.Bytes))),
		"traffic", fmt.Sprintf("%.0f B/s sent by a peer", *d.BytesPerPeerS),
		"load", fmt.Sprintf("%.2f of the mean at most, three replicas each", *d.LoadMax),
		"owned", d.owned(func(o *model.OwnedReport) *model.OwnedReads { return &o.Anywhere }),
		"near Sybils", d.owned(func(o *model.OwnedReport) *model.OwnedReads { return o.Beside }),
		"forged", d.forged(),
		"violations", d.Violations,
		"healed", healed,
		"time", fmt.Sprintf("%.0f s virtual, %.1f s real, %.0f MiB", d.VirtualS, d.WallS, d.RSSMiB),
	)
	if d.PlainChord != nil {
		fmt.Fprintln(out)
		printPlainChord(c, out, d)
	}
}

// printPlaced prints how evenly keys are spread over the peers.
func printPlaced(out io.Writer, d modelDoc) {
	plain := ""
	if d.PlainChord != nil {
		plain = fmt.Sprintf("%.3f, with the one position of a peer where its ID says", d.PlainChord.LoadMax)
	}
	cli.Fields(out,
		"ring", fmt.Sprintf("%d peers with %s, seed %d", d.Peers, cli.Count(d.Positions, "position"), d.Seed),
		"keys", fmt.Sprintf("%d, three replicas each", d.Keys),
		"load", fmt.Sprintf("%.3f of the mean at most", *d.LoadMax),
		"plain Chord", plain,
	)
}

// faults returns what went wrong in the ring on purpose.
func (d *modelDoc) faults() []string {
	var faults []string
	if d.Kill > 0 {
		faults = append(faults, fmt.Sprintf("%g%% killed at once", 100*d.Kill))
	}
	if d.ChurnS > 0 {
		faults = append(faults, fmt.Sprintf("sessions of %g s", d.ChurnS))
	}
	if d.Loss > 0 {
		faults = append(faults, fmt.Sprintf("%g%% of messages lost", 100*d.Loss))
	}
	if d.SplitS > 0 {
		faults = append(faults, fmt.Sprintf("split in %d for %g s", d.Rings, d.SplitS))
	}
	if d.Liars > 0 {
		faults = append(faults, fmt.Sprintf("%g%% lie", 100*d.Liars))
	}
	if d.Sybils > 0 {
		faults = append(faults, fmt.Sprintf("%d Sybils around a key", d.Sybils))
	}
	if d.Regions > 1 {
		faults = append(faults, fmt.Sprintf("%d regions %g ms apart", d.Regions, 1000*d.RegionDelayS))
	}
	return faults
}

// right returns how many lookups found the right owner although peers lie, or "" if none do.
func (d *modelDoc) right() string {
	if d.Liars == 0 && d.Sybils == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f%%, %d of them past an owner that says nothing", 100*d.Lookups.Right, d.Lookups.Bypassed)
}

// owned returns how reads of signed records ended, or "" if there were none. some selects which of them.
func (d *modelDoc) owned(some func(*model.OwnedReport) *model.OwnedReads) string {
	if d.Owned == nil || some(d.Owned) == nil {
		return ""
	}
	r := some(d.Owned)
	return fmt.Sprintf("%d reads: %d current, %d stale, %d told that there is nothing, %d unavailable; liars alone keep the key of %d",
		r.N, r.Current, r.Stale, r.Denied, r.Unavailable, r.Captured)
}

// forged returns how many forged records were offered and accepted.
func (d *modelDoc) forged() string {
	if d.Owned == nil {
		return ""
	}
	sum := d.Owned.Anywhere
	if near := d.Owned.Beside; near != nil {
		sum.ForgedOffered += near.ForgedOffered
		sum.ForgedAccepted += near.ForgedAccepted
	}
	return fmt.Sprintf("%d owned records offered, %d accepted", sum.ForgedOffered, sum.ForgedAccepted)
}

// each returns total divided by the number of lookups.
func each(l *model.LookupReport, total float64) float64 { return total / float64(max(l.N, 1)) }

// printPlainChord prints the figures of textbook Chord beside those of this ring.
func printPlainChord(c *cli.Console, out io.Writer, d modelDoc) {
	t := cli.NewTable("RING", "POSITIONS\t", "HOPS\t", "ONE HOP\t", "LATENCY\t", "MESSAGES\t", "BYTES\t", "TIMEOUTS\t", "FAILED\t", "WRONG\t", "TRAFFIC\t", "LOAD\t")
	row := func(name string, positions int, l *model.LookupReport, traffic, load float64) {
		t.Row(name, positions, fmt.Sprintf("%.2f", l.MeanHops), fmt.Sprintf("%.1f%%", 100*l.OneHop), fmt.Sprintf("%.0f ms", l.MeanMS),
			fmt.Sprintf("%.1f", each(l, float64(l.Messages))), fmt.Sprintf("%.0f", each(l, float64(l.Bytes))),
			fmt.Sprintf("%.2f", each(l, float64(l.Timeouts))), l.Failed, l.WrongOwner, fmt.Sprintf("%.0f B/s", traffic), fmt.Sprintf("%.2f", load))
	}
	row("Chorus", d.Positions, d.Lookups, *d.BytesPerPeerS, *d.LoadMax)
	p := d.PlainChord
	row("plain Chord", p.Positions, &p.Lookups, p.BytesPerPeerS, p.LoadMax)
	t.Write(c, out)
	fmt.Fprintln(out, "Messages, bytes and timeouts are those of a lookup; traffic is all that a peer sends, load the most that one stores over the mean.")
}
