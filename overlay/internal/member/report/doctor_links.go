package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// The limits beyond which the network between two peers counts as bad.
const (
	enoughPackets = 500                   // with fewer nothing is said of losses
	lossWarns     = 0.03                  // share of the packets that are lost
	longerWay     = 20 * time.Millisecond // how much longer than once a round trip takes
)

// lines returns what this peer knows of the network between it and others. Where calls take much longer than they once did, it
// measures how long the packets take.
func (rp *Reporter) lines(ctx context.Context) []wire.Link {
	lines := rp.mesh.Host.Lines()
	all := make([]wire.Link, len(lines))
	var wg sync.WaitGroup
	for i, l := range lines {
		all[i] = wire.Link{Peer: l.Peer, Silent: l.Silent, Call: l.Call, Best: l.Best, Sent: l.Sent, Lost: l.Lost}
		if isLonger(l.Call, l.Best) {
			wg.Go(func() { all[i].RTT = rp.mesh.Host.Distance(ctx, l.Peer) })
		}
	}
	wg.Wait()
	return all
}

// isLonger reports whether a round trip takes much longer than the shortest one ever.
func isLonger(now, best time.Duration) bool {
	return best > 0 && now >= slower*best && now-best >= longerWay
}

// loses reports whether a link loses too many packets.
func loses(l wire.Link) bool {
	return l.Sent >= enoughPackets && float64(l.Lost) >= lossWarns*float64(l.Sent)
}

// longer reports whether a link's round trip is much longer than its best call. So neither a peer that is always far counts,
// nor one whose packets are on time and whose answers are late.
func longer(l wire.Link) bool { return isLonger(l.RTT, l.Best) }

// end is one peer's measurement of its link to another.
type end struct {
	by, to chord.PeerID
	name   string // of the one that measured
	wire.Link
}

// checkLinks looks for bad links. links has each peer's measurements. If most links of one peer are bad, the finding names that
// peer, and otherwise the pair.
func checkLinks(links map[chord.PeerID][]wire.Link, name func(chord.PeerID) string) (all []client.Check) {
	for _, kind := range []struct {
		bad  func(wire.Link) bool
		says func([]end) client.Check
	}{{loses, lossyLink}, {longer, longLink}} {
		ways, bad := make(map[chord.PeerID]map[chord.PeerID]bool), make(map[chord.PeerID]map[chord.PeerID]bool)
		note := func(m map[chord.PeerID]map[chord.PeerID]bool, a, b chord.PeerID) {
			for _, p := range [2][2]chord.PeerID{{a, b}, {b, a}} {
				if m[p[0]] == nil {
					m[p[0]] = make(map[chord.PeerID]bool)
				}
				m[p[0]][p[1]] = true
			}
		}
		var ends []end
		for by, list := range links {
			for _, l := range list {
				note(ways, by, l.Peer)
				if kind.bad(l) {
					note(bad, by, l.Peer)
					ends = append(ends, end{by, l.Peer, name(by), l})
				}
			}
		}
		slices.SortFunc(ends, func(a, b end) int { return strings.Compare(string(a.by+a.to), string(b.by+b.to)) })
		culprit := func(p chord.PeerID) bool { return len(bad[p]) >= 2 && 2*len(bad[p]) > len(ways[p]) }
		groups := make(map[string][]end)
		for _, e := range ends {
			who := []string{name(e.by), name(e.to)}
			switch a, b := culprit(e.by), culprit(e.to); {
			case a && (!b || len(bad[e.by]) >= len(bad[e.to])):
				who = who[:1]
			case b:
				who = who[1:]
			}
			slices.Sort(who)
			key := strings.Join(who, "\n")
			groups[key] = append(groups[key], e)
		}
		keys := make([]string, 0, len(groups))
		for key := range groups {
			keys = append(keys, key)
		}
		slices.SortFunc(keys, func(a, b string) int { // the peer or pair with most bad links first
			if d := len(groups[b]) - len(groups[a]); d != 0 {
				return d
			}
			return strings.Compare(a, b)
		})
		for _, key := range keys[:min(len(keys), 3)] {
			c := kind.says(groups[key])
			c.Peers = strings.Split(key, "\n")
			all = append(all, atPeers(c, ""))
		}
	}
	return all
}

// lossyLink returns the finding about links that lose packets.
func lossyLink(ends []end) client.Check {
	var sent, lost uint64
	for _, e := range ends {
		sent, lost = sent+e.Sent, lost+e.Lost
	}
	c := Odd("link", "check the machine's cable, switch port or radio link: ip -s link counts errors",
		"the network loses packets: %d of %d had to be sent again in the last 2 minutes (%.1f%%, as %s measured)", lost, sent, 100*float64(lost)/float64(sent), measuredBy(ends))
	c.Gain = "calls no longer wait for retransmissions, which can take 200 ms or more"
	c.Cost, c.Undo = "the peer is out of reach while a cable or port is changed", "use the former cable or port"
	return c
}

// longLink returns the finding about links that have become slow.
func longLink(ends []end) client.Check {
	worst := slices.MaxFunc(ends, func(a, b end) int { return cmp.Compare(a.RTT, b.RTT) })
	c := Odd("link", "look for congestion or a changed route: run ping and traceroute between the machines",
		"the network has become slow: a round trip takes %v, and took %v at best, as %s measured", round(worst.RTT), round(worst.Best), measuredBy(ends))
	c.Gain = fmt.Sprintf("calls over these links take %v less", round(worst.RTT-worst.Best))
	c.Cost, c.Undo = "other traffic gets less bandwidth", "give the other traffic its share again"
	return c
}

// measuredBy names the first peers that measured something.
func measuredBy(ends []end) string {
	var names []string
	for _, e := range ends {
		names = append(names, e.name)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return strings.Join(names[:min(len(names), 3)], ", ")
}
