package data_test

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"

	"github.com/chorus-net/chorus/overlay/data"
)

const pages = 1 << 17

type cluster struct {
	Sum [4]float64
	N   int
}

var (
	one    = data.MapValues(family, "one", func(ctx, int, []int) (float64, error) { return 1, nil })
	damp   = data.MapValues(family, "damp", func(_ ctx, _ int, sum float64) (float64, error) { return 0.15 + 0.85*sum, nil })
	spread = data.FlatMap(family, "spread", func(_ ctx, _ int, page data.Joined[[]int, float64], emit func(int, float64)) error {
		for _, to := range page.Left {
			emit(to, page.Right/float64(len(page.Left)))
		}
		return nil
	})
	spreadAll = data.MapPartsWith(family, "spread all", func(_ ctx, ranks []float64, links iter.Seq2[int, []int], emit func(int, []float64)) error {
		sums := make([]float64, len(ranks))
		for from, all := range links {
			share := ranks[from] / float64(len(all))
			for _, to := range all {
				sums[to] += share
			}
		}
		emit(0, sums)
		return nil
	})
	addAll = data.Reduce(family, "add all", func(a, b []float64) []float64 {
		for i := range a {
			a[i] += b[i]
		}
		return a
	})
	nearest = data.MapWith(family, "nearest", func(_ ctx, centres [][4]float64, _ int, p [4]float64) (int, cluster, error) {
		best, least := 0, 1e300
		for i := range centres {
			c := &centres[i]
			if d := (p[0]-c[0])*(p[0]-c[0]) + (p[1]-c[1])*(p[1]-c[1]) + (p[2]-c[2])*(p[2]-c[2]) + (p[3]-c[3])*(p[3]-c[3]); d < least {
				best, least = i, d
			}
		}
		return best, cluster{p, 1}, nil
	})
	addClusters = data.Reduce(family, "add clusters", func(a, b cluster) cluster {
		return cluster{[4]float64{a.Sum[0] + b.Sum[0], a.Sum[1] + b.Sum[1], a.Sum[2] + b.Sum[2], a.Sum[3] + b.Sum[3]}, a.N + b.N}
	})
)

// BenchmarkRounds runs PageRank (2^17 pages, 16 links, 20 rounds) and k-means (500,000 points, 8 centres, 10 rounds) from rows in memory.
func BenchmarkRounds(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	graph := data.From(func(yield func(int, []int) bool) {
		for page := range pages {
			links := make([]int, 16)
			for i := range links {
				links[i] = r.IntN(pages)
			}
			yield(page, links)
		}
	})
	point := func() [4]float64 { return [4]float64{r.Float64(), r.Float64(), r.Float64(), r.Float64()} }
	cloud := data.From(func(yield func(int, [4]float64) bool) {
		for i := range 500_000 {
			yield(i, point())
		}
	})
	for _, peers := range []int{1, 2} {
		n := start(b, peers, nil).Nodes()[0]
		b.Run(fmt.Sprint("pagerank-join/peers=", peers), func(b *testing.B) {
			for b.Loop() {
				links := graph.Union().Keep()
				ranks := one.Of(links)
				for range 20 {
					ranks = damp.Of(spread.Of(data.Join(links, ranks)).ReduceByKey(addFloat))
				}
				collect(b, n, ranks)
				links.Drop()
			}
		})
		b.Run(fmt.Sprint("pagerank-broadcast/peers=", peers), func(b *testing.B) {
			for b.Loop() {
				links, ranks := graph.Keep(), make([]float64, pages)
				for range 20 {
					for i := range ranks {
						ranks[i] = 0.15 + 0.85*ranks[i]
					}
					var err error
					if ranks, err = spreadAll.With(ranks).Of(links).Reduce(b.Context(), n, addAll); err != nil {
						b.Fatal(err)
					}
				}
				links.Drop()
			}
		})
		b.Run(fmt.Sprint("kmeans/peers=", peers), func(b *testing.B) {
			for b.Loop() {
				points, centres := cloud.Keep(), [][4]float64{point(), point(), point(), point(), point(), point(), point(), point()}
				for range 10 {
					for _, c := range collect(b, n, nearest.With(centres).Of(points).ReduceByKey(addClusters)) {
						for i, sum := range c.Value.Sum {
							centres[c.Key][i] = sum / float64(c.Value.N)
						}
					}
				}
				points.Drop()
			}
		})
	}
}
