package bench

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
	"github.com/chorus-net/chorus/cmd/peer/internal/sites"
	"github.com/chorus-net/chorus/internal/memnet"
)

const (
	// nearTrip is the round trip within a planned site.
	nearTrip = 200 * time.Microsecond
	// plannedSamples is how many samples each peer of a planned ring gets.
	plannedSamples = 32
)

// planned returns the samples that the peers of a layout would take, and their zones. Each answer takes the round trip of its line,
// the time of the value on that line, and what a measured answer took beyond its own round trip.
func planned(layout sites.Layout, measured []forecast.Sample, valueBytes int, rng *rand.Rand) (samples []forecast.Sample, zones map[string]string) {
	var answers []forecast.Answer
	for _, s := range measured {
		answers = append(answers, s.Answers...)
	}
	answers = slices.DeleteFunc(answers, func(a forecast.Answer) bool { return a.Write == 0 || a.Read == 0 })
	places, names := layout.Places()
	zones = make(map[string]string)
	for from, at := range names {
		zones[at] = sites.Name(places[from])
		for range min(plannedSamples, len(answers)) {
			s := forecast.Sample{At: at}
			for to, name := range names {
				var trip, carry time.Duration
				line := layout.Line(places[from], places[to])
				if from != to {
					trip = max(2*line.Delay, nearTrip)
				}
				if line.Rate > 0 {
					carry = time.Duration(valueBytes) * 8 * time.Second / time.Duration(line.Rate)
				}
				like := answers[rng.IntN(len(answers))]
				s.Answers = append(s.Answers, forecast.Answer{
					Peer: name, Ping: trip, Write: trip + carry + max(like.Write-like.Ping, time.Microsecond), Read: trip + carry + max(like.Read-like.Ping, time.Microsecond),
				})
			}
			samples = append(samples, s)
		}
	}
	return samples, zones
}

// overload returns the line of the plan that the load exceeds most if keys have n replicas, or nil. Calls are spread evenly over the
// peers. A put sends its value to each replica, and a get fetches it from another site only if its own has no replica.
func (l Load) overload(n int) (worst *ChooseOverload) {
	places, _ := l.Plan.Places()
	held := meanReplicas(l.Plan.Peers, n)
	calls := func(site int) float64 { return l.Rate * float64(l.Plan.Peers[site]) / float64(len(places)) }
	for from := range held {
		for to := range held {
			values := calls(from) * (1 - l.Reads) * held[to]
			if held[to] < 1 {
				values += calls(to) * l.Reads * (1 - held[to]) * held[from] / (float64(n) - held[to])
			}
			need, has := values*float64(l.ValueBytes)*8/1e6, float64(l.Plan.Line(from, to).Rate)/1e6
			if has == 0 || need <= has {
				continue
			}
			if most := l.Rate * has / need; worst == nil || most < worst.MostRate {
				worst = &ChooseOverload{From: sites.Name(from), To: sites.Name(to), Replicas: n, Mbit: has, NeedMbit: need, MostRate: most}
			}
		}
	}
	return worst
}

// meanReplicas estimates how many of the n replicas of a key each site has. In each round the sites that have another peer share
// the replicas that are left evenly, and get at most one each.
func meanReplicas(peers []int, n int) []float64 {
	held := make([]float64, len(peers))
	for round := 0; n > 0 && round < slices.Max(peers); round++ {
		var open []int
		for site, size := range peers {
			if size > round {
				open = append(open, site)
			}
		}
		for _, site := range open {
			held[site] += min(1, float64(n)/float64(len(open)))
		}
		n -= len(open)
	}
	return held
}

// measuredLinks returns the median round trip between any two zones that have one in the samples.
func measuredLinks(samples []forecast.Sample, zones map[string]string) (links []sites.Link) {
	trips := make(map[[2]string][]time.Duration)
	for _, s := range samples {
		for _, a := range s.Answers {
			if from, to := zones[s.At], zones[a.Peer]; from != "" && to != "" && from != to && a.Ping > 0 {
				pair := [2]string{min(from, to), max(from, to)}
				trips[pair] = append(trips[pair], a.Ping)
			}
		}
	}
	for pair, times := range trips {
		links = append(links, sites.Link{From: pair[0], To: pair[1], RTTMs: micros(median(times)) / 1000})
	}
	slices.SortFunc(links, func(a, b sites.Link) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return links
}

// addSites adds the zones of a ring of so many peers, and to each row what the loss of one zone does to it.
func (d *ChooseDoc) addSites(zones map[string]string, peers int) {
	if len(zones) == 0 {
		return
	}
	count := make(map[string]int)
	for _, zone := range zones {
		count[zone]++
	}
	for _, name := range slices.Sorted(maps.Keys(count)) {
		d.Sites = append(d.Sites, ChooseSite{Name: name, Peers: count[name]})
	}
	sizes := forecast.ZoneSizes(zones, peers)
	for i, r := range d.Rows {
		lost, w := forecast.MostInZone(sizes, r.N), forecast.Level(r.W)
		d.Rows[i].SiteLost = &ChooseSiteLost{
			Replicas: lost,
			Puts:     r.N-lost >= w.Need(r.N) || w == forecast.Sloppy && peers-slices.Max(sizes) >= w.Need(r.N),
			Gets:     r.N-lost >= forecast.Level(r.R).Need(r.N),
			Kept:     w.Need(r.N) > lost && w != forecast.Sloppy, // the peers that stand in for replicas may be of one zone
		}
	}
}

// String returns the words for a column. They are empty for nil.
func (s *ChooseSiteLost) String() string {
	if s == nil {
		return ""
	}
	words := map[[2]bool]string{{true, true}: "goes on", {true, false}: "puts only", {false, true}: "gets only", {false, false}: "stops"}[[2]bool{s.Puts, s.Gets}]
	if !s.Kept {
		words += ", may lose puts"
	}
	return words
}

// adviseSites says whether the levels of the best row survive the loss of a site, and how to try that.
func (d *ChooseDoc) adviseSites(best *ChooseRow) ChooseAdvice {
	a := ChooseAdvice{About: "sites", Rows: []int{best.Row}, Command: cmp.Or(d.tryCommand(), "peer doctor")}
	if lost := best.SiteLost; !lost.Puts || !lost.Gets || !lost.Kept {
		a.Text = fmt.Sprintf("Add peers at another site, as one site has %d of the %d replicas of a key, and its loss stops calls. It takes three sites to survive the loss of any one.", lost.Replicas, best.N)
		return a
	}
	a.Text = fmt.Sprintf("With %d replicas, w %s and r %s, the loss of any one site stops no calls and loses no put. A put takes %s, and a get %s",
		best.N, best.W, best.R, brief(best.PutP50us), brief(best.GetP50us))
	if near := d.best(func(r ChooseRow) bool { return r.N == best.N && r.W == best.W && r.R == string(forecast.One) }); near != nil {
		a.Rows = append(a.Rows, near.Row)
		a.Text += fmt.Sprintf("; with r one a get takes %s, and may be old", brief(near.GetP50us))
	}
	a.Text += "."
	return a
}

// tryCommand returns the command that simulates these sites, or "" if it cannot.
func (d *ChooseDoc) tryCommand() string {
	var sizes []string
	names, all := make(map[string]string), 0
	for i, s := range d.Sites {
		sizes, names[s.Name], all = append(sizes, strconv.Itoa(s.Peers)), sites.Name(i), all+s.Peers
	}
	list := strings.Join(sizes, ",")
	layout, err := sites.NewLayout(list, memnet.Line{})
	if err != nil || !d.Planned && all < d.Peers || len(d.Lines) < len(layout.Links()) {
		return ""
	}
	command := "peer netsim sites --sites " + list
	for i, l := range d.Lines {
		trip := time.Duration(l.RTTMs * float64(time.Millisecond)).Round(100 * time.Microsecond)
		if _, err := sites.NewLine(trip, l.Mbit); err != nil {
			return ""
		}
		switch first := d.Lines[0]; {
		case i == 0 && l.Mbit == 0:
			command += fmt.Sprint(" --rtt ", trip)
		case i == 0:
			command += fmt.Sprint(" --rtt ", trip, " --mbit ", l.Mbit)
		case l.Mbit != first.Mbit:
			command += fmt.Sprintf(" --line %s-%s=%v/%gmbit", names[l.From], names[l.To], trip, l.Mbit)
		case l.RTTMs != first.RTTMs:
			command += fmt.Sprintf(" --line %s-%s=%v", names[l.From], names[l.To], trip)
		}
	}
	return command
}
