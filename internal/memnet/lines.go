package memnet

import (
	"net/netip"
	"sync"
	"time"
)

// Line describes what lies between two sites. Each direction has the whole rate, which all connections share.
type Line struct {
	Delay time.Duration // one way, so half of the round trip
	Rate  int64         // bits a second; 0: no bound
}

// Place puts hosts on a site. All hosts begin on site 0.
func (n *Network) Place(site int, hosts ...*Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range hosts {
		n.sites[h.ip] = site
	}
	n.rewire()
}

// Link sets the line between two sites, also for the connections that exist. If a and b are the same, it is the line between
// the hosts of that site.
func (n *Network) Link(a, b int, l Line) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.between[[2]int{a, b}], n.between[[2]int{b, a}] = &line{Line: l}, &line{Line: l}
	n.rewire()
}

// Uplink bounds all that a host sends to other hosts, in bits a second. A rate of 0 ends the bound.
func (n *Network) Uplink(h *Host, rate int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.uplinks[h.ip] = &line{Line: Line{Rate: rate}}
	n.rewire()
}

// path returns the lines from one host to another, under the lock.
func (n *Network) path(from, to netip.Addr) path {
	var p path
	for _, l := range [2]*line{n.uplinks[from], n.between[[2]int{n.sites[from], n.sites[to]}]} {
		if from != to && l != nil && l.Line != (Line{}) {
			p = append(p, l)
		}
	}
	return p
}

func (n *Network) roundTrip(from, to netip.Addr) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return 2 * n.path(from, to).sum().Delay
}

// line is one direction of a Line.
type line struct {
	Line

	mu   sync.Mutex
	free time.Time // when it has sent all that it was given
}

// carry returns when the line has sent a number of bytes that it is given now.
func (l *line) carry(now time.Time, size int) time.Time {
	if l.Rate == 0 {
		return now
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free = later(l.free, now).Add(time.Duration(int64(size) * 8 * int64(time.Second) / l.Rate))
	return l.free
}

// path has the lines that bytes cross. It is empty if they arrive at once.
type path []*line

// sum returns the delay of the whole path, and its lowest rate.
func (p path) sum() (sum Line) {
	for _, l := range p {
		sum.Delay += l.Delay
		if l.Rate > 0 && (sum.Rate == 0 || l.Rate < sum.Rate) {
			sum.Rate = l.Rate
		}
	}
	return sum
}

// bytesIn returns how many bytes the path carries in a time, within two bounds.
func (p path) bytesIn(d time.Duration, least, most int) int {
	rate := p.sum().Rate
	if rate == 0 {
		return most
	}
	return min(max(int(float64(rate)/8*d.Seconds()), least), most)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
