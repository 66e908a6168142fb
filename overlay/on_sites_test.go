package overlay

import (
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
)

// sites is a closed ring whose peers stand on several sites. The peers of site 0 are a1, a2 and so on, and have the zone "a".
type sites struct {
	*memnet.Network
	all []*Node
	at  [][]*Node // by site
}

// ringOnSites starts as many peers on each site as sizes says, with the same line between any two sites. It returns when each
// shard has its replicas. edit may be nil. The test must run in virtual time.
func ringOnSites(t *testing.T, line memnet.Line, edit func(*Config), sizes ...int) *sites {
	t.Helper()
	s := &sites{Network: bubble.NetworkOf(t).Network, at: make([][]*Node, len(sizes))}
	for a := range sizes {
		for b := range a {
			s.Link(a, b, line)
		}
	}
	for site, size := range sizes {
		for range size {
			s.add(t, site, edit)
		}
	}
	wait.Until(t, "all shards have their replicas", func() error { return alike(s.all, min(len(s.all), 3)) })
	return s
}

// add starts one more peer on a site.
func (s *sites) add(t *testing.T, site int, edit func(*Config)) *Node {
	t.Helper()
	var inviter *Node
	if len(s.all) > 0 {
		inviter = s.all[0]
	}
	n, err := inClosed(t, inviter, func(cfg *Config) {
		cfg.Zone = string(rune('a' + site))
		cfg.Name = fmt.Sprint(cfg.Zone, len(s.at[site])+1)
		s.Place(site, cfg.Network.(*memnet.Host))
		if edit != nil {
			edit(cfg)
		}
	})
	wait.NoError(t, err)
	s.all, s.at[site] = append(s.all, n), append(s.at[site], n)
	return n
}

// cutOff parts peers from all others, without a word to either side. Heal ends that.
func (s *sites) cutOff(nodes ...*Node) {
	for _, n := range nodes {
		s.Cut(1, hostOf(n))
	}
}

func hostOf(n *Node) *memnet.Host { return n.cfg.Network.(*memnet.Host) }
