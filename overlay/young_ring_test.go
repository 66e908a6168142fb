package overlay

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

var (
	youngRings  = flag.Int("young.rings", tier.Size(3, 30), "how many rings TestYoungRings starts")
	youngShards = flag.Int("young.shards", 16, "how many shards each of them has")
)

// Peers join a new ring while namespaces are made ordered, lines are slow or cut, and disks stall. Afterwards all shards arrive,
// although nobody uses them.
func TestYoungRings(t *testing.T) {
	t.Parallel()
	rings := *youngRings
	if testing.Short() {
		rings = 1
	}
	for seed := range seeded.Series(1, rings) {
		bubble.Sub(t, fmt.Sprint(seed), func(t *testing.T) { testYoungRing(t, seed) })
	}
}

func testYoungRing(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	peers := make([]*youngPeer, 3+max(rng.IntN(4)-1, 0))
	again := &lineWatch{text: "beginning the move of a shard again"}
	for i := range peers {
		peers[i] = newYoungPeer(t, i, *youngShards)
		peers[i].Logger = slog.New(slog.NewTextHandler(again, nil))
		for j := range i {
			bubble.NetworkOf(t).Link(i, j, memnet.Line{Delay: anyScale(rng, 100*time.Millisecond)})
		}
	}
	first := valueOf(tryJoin(t, peers[0].Config))(t)
	nodes := append([]*Node{first}, make([]*Node, len(peers)-1)...)

	// A ring of more than three begins to even out its shards after a minute.
	faulty, stop := context.WithTimeout(t.Context(), time.Duration(rng.IntN(25*(len(peers)-2)))*time.Second)
	defer stop()
	var wg sync.WaitGroup
	// Calls may fail while there are faults, and for a while after them.
	insist := func(what string, call func() error) {
		after := anyScale(rng, 8*time.Second)
		wg.Go(func() {
			time.Sleep(after)
			for end := time.Now().Add(5 * time.Minute); ; time.Sleep(time.Second) {
				if err := call(); err == nil {
					return
				} else if time.Now().After(end) {
					t.Errorf("%s: %v", what, err)
					return
				}
			}
		})
	}
	servers := rng.IntN(3) == 0
	for i, p := range peers[1:] {
		p.Peers = []string{invite(t, first, client.InviteSpec{Server: servers}).Token}
		insist("join", func() (err error) { nodes[i+1], err = tryJoin(t, p.Config); return err })
	}
	insist("make a namespace ordered", func() error {
		_, err := first.ChangeNamespace(t.Context(), Namespace{Name: "app", Class: client.ClassOrdered}, "class")
		return err
	})
	if rng.IntN(2) == 0 {
		insist("make a table", func() error { _, err := first.MakeTable(t.Context(), "events"); return err })
	}
	for i, p := range peers {
		wg.Go(func() { p.suffer(faulty, bubble.NetworkOf(t), rand.New(rand.NewPCG(seed, uint64(1+i)))) })
	}
	if wg.Wait(); t.Failed() {
		return
	}
	wait.Within(2*time.Minute).Until(t, "all shards have arrived", func() error { time.Sleep(time.Second); return allArrived(nodes) })
	if again.seen.Load() {
		t.Error("a move was stuck until it began again")
	}
}

// anyScale returns a duration below limit. Short ones are about as likely as long ones, down to a hundredth of the limit.
func anyScale(rng *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(limit))) >> rng.IntN(7)
}

// youngPeer is a peer of a closed ring with the timers of production, on a site of its own.
type youngPeer struct {
	Config
	site     int
	syncTime atomic.Int64 // the mean, in nanoseconds
	stalled  atomic.Int64 // until when no sync ends, in nanoseconds of Unix time
}

func newYoungPeer(t *testing.T, site, shards int) *youngPeer {
	p := &youngPeer{site: site, Config: listening(t, Config{Name: fmt.Sprint("peer", site), Memory: NewMemory(), Create: site == 0, Shards: shards})}
	p.Memory.SetSyncTime(func() time.Duration {
		return max(seeded.Duration(1+2*time.Duration(p.syncTime.Load())), time.Until(time.Unix(0, p.stalled.Load())))
	})
	bubble.NetworkOf(t).Place(site, p.host())
	return p
}

func (p *youngPeer) host() *memnet.Host { return p.Network.(*memnet.Host) }

func (p *youngPeer) stall(d time.Duration) { p.stalled.Store(time.Now().Add(d).UnixNano()) }

// suffer gives the peer one fault after the other, until ctx ends.
func (p *youngPeer) suffer(ctx context.Context, network *bubble.Network, rng *rand.Rand) {
	usual := int64(anyScale(rng, 50*time.Millisecond))
	for p.syncTime.Store(usual); mesh.Sleep(ctx, anyScale(rng, 30*time.Second)); p.syncTime.Store(usual) {
		lasts := anyScale(rng, 25*time.Second)
		switch rng.IntN(4) {
		case 0:
			p.syncTime.Store(int64(anyScale(rng, 2*time.Second)))
		case 1:
			p.stall(lasts)
		case 2: // others cannot tell this from a paused process
			p.stall(lasts)
			fallthrough
		default:
			network.Cut(1+p.site, p.host())
		}
		time.Sleep(lasts)
		network.Cut(0, p.host())
	}
}

// allArrived returns an error unless each shard has three members that go by its newest configuration, and nobody has a step left.
// It sends no message, since a call might mend what it looks for.
func allArrived(nodes []*Node) error {
	for id := range nodes[0].replica.Shards.All() {
		c := newestConfig(nodes, id)
		arrived, report := len(c.Members()) >= 3 && (c.Stable() || replica.IsGrowing(c)), ""
		for _, n := range nodes {
			shards := n.replica.Shards
			member, saved := c.IsMember(n.mesh.Self), shards.SavedConfig(id).Epoch
			rests, marked := !shards.WasMember(id) || n.placement.AtRest(id), c.Stable() || n.ordered.IsMarked(id, c)
			arrived = arrived && rests && (!member || saved == c.Epoch && marked)
			report += fmt.Sprintf("\n%s sees %d peers, knows epoch %d and has saved %d; first: %t, member: %t, at rest: %t, marked: %t",
				n.Name(), n.mesh.View().Len(), shards.Config(id).Epoch, saved, c.Epoch > 0 && c.Voters[0] == n.mesh.Self, member, rests, marked)
		}
		if !arrived {
			return fmt.Errorf("shard %d has %d voters and %d next ones:%s", id, len(c.Voters), len(c.Next), report)
		}
	}
	return nil
}
