package sites

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/memnet"
)

// The bounds of a Layout. All its peers share one machine.
const (
	maxSites, maxPeers = 9, 64
	maxTrip            = time.Second
	minMbit, maxMbit   = 1, 100_000
)

// Layout is a number of sites, which are named a, b, c and so on, with their peers and the lines between them.
type Layout struct {
	Peers []int // by site

	usual memnet.Line
	lines map[[2]int]memnet.Line // that are not the usual one, by the lower and the higher site
}

// NewLayout returns the layout of a list such as "3,3,3", which has the number of peers of each site. All lines are alike.
func NewLayout(list string, line memnet.Line) (Layout, error) {
	l := Layout{usual: line, lines: make(map[[2]int]memnet.Line)}
	all := 0
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(word))
		if err != nil || n < 1 || n > maxPeers {
			return l, fmt.Errorf("%q is not a number of peers from 1 to %d; write one for each site, as in 3,3,3", word, maxPeers)
		}
		l.Peers, all = append(l.Peers, n), all+n
	}
	switch {
	case len(l.Peers) < 2 || len(l.Peers) > maxSites:
		return l, fmt.Errorf("there must be 2 to %d sites, not %d; write the number of peers of each, as in 3,3,3", maxSites, len(l.Peers))
	case all > maxPeers:
		return l, fmt.Errorf("all sites together may have %d peers, not %d", maxPeers, all)
	}
	return l, nil
}

// NewLine returns a line with a round trip, and with a rate in Mbit/s. A rate of 0 is no bound.
func NewLine(trip time.Duration, mbit float64) (memnet.Line, error) {
	switch {
	case trip < 0 || trip > maxTrip:
		return memnet.Line{}, fmt.Errorf("the round trip must be from 0 to %v, not %v", maxTrip, trip)
	case mbit != 0 && !(mbit >= minMbit && mbit <= maxMbit): // written so that NaN is refused, too
		return memnet.Line{}, fmt.Errorf("the rate must be from %d to %d Mbit/s, or 0 for no bound, not %v", minMbit, maxMbit, mbit)
	}
	return memnet.Line{Delay: trip / 2, Rate: int64(mbit * 1e6)}, nil
}

// SetLine changes the line between two sites by a text such as "a-b=30ms" or "a-b=30ms/100mbit". Without a rate it has the usual one.
func (l Layout) SetLine(text string) error {
	ends, rest, _ := strings.Cut(text, "=")
	from, to, paired := strings.Cut(ends, "-")
	tripText, rateText, rated := strings.Cut(rest, "/")
	trip, err := time.ParseDuration(tripText)
	mbit := float64(l.usual.Rate) / 1e6
	if err == nil && rated {
		mbit, err = strconv.ParseFloat(strings.TrimSuffix(rateText, "mbit"), 64)
	}
	if err != nil || !paired {
		return fmt.Errorf("%q is no line; write a-b=30ms, or a-b=30ms/100mbit", text)
	}
	a, err := l.Site(from)
	if err != nil {
		return err
	}
	b, err := l.Site(to)
	if err != nil {
		return err
	}
	pair := [2]int{min(a, b), max(a, b)}
	if _, twice := l.lines[pair]; twice {
		return fmt.Errorf("the line between %s and %s is given twice", from, to)
	}
	if a == b {
		return fmt.Errorf("%q names one site twice; a line lies between two sites", text)
	}
	l.lines[pair], err = NewLine(trip, mbit)
	return err
}

// Line returns the line between two sites. Within a site there is no delay and no bound.
func (l Layout) Line(a, b int) memnet.Line {
	if a == b {
		return memnet.Line{}
	}
	if line, ok := l.lines[[2]int{min(a, b), max(a, b)}]; ok {
		return line
	}
	return l.usual
}

// Name returns the name of a site, which is its zone, too.
func Name(site int) string { return string(rune('a' + site)) }

// Site returns the site of a name.
func (l Layout) Site(name string) (int, error) {
	for site := range l.Peers {
		if name == Name(site) {
			return site, nil
		}
	}
	return 0, fmt.Errorf("there is no site %q; the sites are a to %s", name, Name(len(l.Peers)-1))
}

// Places returns the site and the name of each peer: a1, b1, c1, a2 and so on. So peer i is the first peer of site i.
func (l Layout) Places() (sites []int, names []string) {
	for i := range slices.Max(l.Peers) {
		for site, n := range l.Peers {
			if i < n {
				sites, names = append(sites, site), append(names, fmt.Sprint(Name(site), i+1))
			}
		}
	}
	return sites, names
}

// Link describes the line between two sites, as it is in JSON.
type Link struct {
	From  string  `json:"from"`
	To    string  `json:"to"`
	RTTMs float64 `json:"rtt_ms"`
	Mbit  float64 `json:"mbit"` // 0: no bound, or not known
}

// Links returns the lines between all sites.
func (l Layout) Links() (links []Link) {
	for a := range l.Peers {
		for b := a + 1; b < len(l.Peers); b++ {
			line := l.Line(a, b)
			links = append(links, Link{From: Name(a), To: Name(b), RTTMs: millis(2 * line.Delay), Mbit: float64(line.Rate) / 1e6})
		}
	}
	return links
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
