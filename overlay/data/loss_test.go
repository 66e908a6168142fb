package data_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

var kills = flag.Int("kills", tier.Size(2, 5), "number of runs of PageRank in which one of five peers dies")

// oneWorker gives each peer a family and one worker.
func oneWorker(f *data.Family) func(int, *overlay.Config) {
	return func(_ int, c *overlay.Config) { c.Funcs, c.Workers = []overlay.AnyFunc{f}, 1 }
}

// pageRank is a program that counts its work: the calls of its functions over rows.
type pageRank struct {
	pages, parts int
	family       *data.Family
	link         *data.Func[int, []int, int, []int]
	one          *data.Func[int, []int, int, float64]
	spread       *data.Func[int, data.Joined[[]int, float64], int, float64]
	damp         *data.Func[int, float64, int, float64]
	add          *data.Reducer[float64]

	mu     sync.Mutex
	calls  map[*overlay.Node]int
	all    int
	killAt int // after so many calls the victims die
	victim []*overlay.Node
}

func newPageRank(pages, parts int) *pageRank {
	f := data.NewFamily("rank/v1")
	p := &pageRank{pages: pages, parts: parts, family: f, calls: make(map[*overlay.Node]int)}
	p.link = data.MapValues(f, "link", func(c ctx, page int, _ []int) ([]int, error) {
		p.work(c)
		return []int{(page + 1) % pages, page * page % pages, page / 3}, nil
	})
	p.one = data.MapValues(f, "one", func(c ctx, _ int, _ []int) (float64, error) { p.work(c); return 1, nil })
	p.spread = data.FlatMap(f, "spread", func(c ctx, _ int, page data.Joined[[]int, float64], emit func(int, float64)) error {
		p.work(c)
		for _, to := range page.Left {
			emit(to, page.Right/3)
		}
		return nil
	})
	p.damp = data.MapValues(f, "damp", func(c ctx, _ int, sum float64) (float64, error) { p.work(c); return 0.15 + 0.85*sum, nil })
	p.add = data.Reduce(f, "add", func(a, b float64) float64 { return a + b })
	return p
}

// work counts a call. Calls take some virtual time, so that all peers get tasks.
func (p *pageRank) work(c ctx) {
	n := overlay.FromContext(c)
	p.mu.Lock()
	p.all++
	p.calls[n]++
	pause := p.calls[n]%500 == 0
	for i := 0; p.all == p.killAt && i < len(p.victim); i++ {
		go p.victim[i].Kill()
	}
	p.mu.Unlock()
	if pause {
		time.Sleep(5 * time.Millisecond)
	}
}

// needed returns the calls of so many rounds in which nothing is lost.
func (p *pageRank) needed(rounds int) int { return p.pages * (2 + 2*rounds) }

// run returns the ranks. With keep each round is a run of its own, and otherwise all are one plan.
func (p *pageRank) run(t *testing.T, n *overlay.Node, rounds int, keep bool) []overlay.Pair[int, float64] {
	links := p.link.Of(counting(p.pages, 0).Union().Parts(p.parts)).Keep()
	defer links.Drop()
	ranks := p.one.Of(links)
	for range rounds {
		next := p.damp.Of(p.spread.Of(data.Join(links, ranks)).ReduceByKey(p.add))
		if keep {
			next = next.Keep()
			if _, err := next.Count(t.Context(), n); err != nil {
				t.Fatal(err)
			}
			ranks.Drop()
		}
		ranks = next
	}
	defer ranks.Drop()
	return collect(t, n, ranks)
}

// undisturbed returns the ranks that one peer computes.
func undisturbed(t *testing.T, pages, parts, rounds int) (ranks []overlay.Pair[int, float64]) {
	p := newPageRank(pages, parts)
	bubble.Run(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 1, oneWorker(p.family))
		if ranks = p.run(t, ring.Nodes()[0], rounds, false); len(ranks) != pages || p.all != p.needed(rounds) {
			t.Fatalf("%d ranks after %d calls", len(ranks), p.all)
		}
	})
	return ranks
}

// One of five peers dies in a random round. The ranks are the same to the last bit, and in each run at most 1.25 times the work of that
// peer is done again. Parts are too large to travel with their tasks, so they are lost with the peer.
func TestPeerDiesInARound(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	const pages, parts, rounds = 30_000, 10, 6
	want, seeds, worst := undisturbed(t, pages, parts, rounds), seeded.Rand(t), 0.0
	for run := range *kills {
		p, random := newPageRank(pages, parts), rand.New(rand.NewPCG(seeds.Uint64(), 0))
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				ring := overlaytest.Start(t, 5, oneWorker(p.family))
				victim := ring.Nodes()[1+random.IntN(4)]
				p.killAt, p.victim = 2*pages+random.IntN(2*pages*rounds), []*overlay.Node{victim}
				if !slices.Equal(p.run(t, ring.Nodes()[0], rounds, run%2 == 0), want) {
					t.Error("the ranks differ")
				}
				p.mu.Lock()
				defer p.mu.Unlock()
				lost, again := p.calls[victim], p.all-p.needed(rounds)
				worst = max(worst, float64(again)/float64(max(lost, 1)))
				if t.Logf("round %d: the peer had made %d calls, and %d were made again", p.killAt/(2*pages), lost, again); 4*again > 5*lost {
					t.Fail()
				}
			})
		})
	}
	if t.Logf("at most %.2f times the lost work was done again", worst); worst == 0 && *kills > 2 { // a peer may die just after a checkpoint
		t.Error("no run has lost anything")
	}
}

// All peers but the owner die in the last of many rounds. Only the few rounds since the last checkpoint are done again.
func TestLateRoundNeedsFewBefore(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	const pages, parts = 6000, 3
	rounds := tier.Size(40, 200)
	want, p := undisturbed(t, pages, parts, rounds), newPageRank(pages, parts)
	bubble.Run(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 3, oneWorker(p.family))
		p.killAt, p.victim = p.needed(rounds-1)+pages, ring.Nodes()[1:]
		if !slices.Equal(p.run(t, ring.Nodes()[0], rounds, false), want) {
			t.Error("the ranks differ")
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		again := float64(p.all-p.needed(rounds)) / (2 * pages)
		if t.Logf("the work of %.1f rounds was done again", again); again == 0 || again > 16 {
			t.Fail()
		}
	})
}
