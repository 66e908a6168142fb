package main

import (
	"context"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

// kMeans finds the centres of random points. Coordinates are whole numbers, so that sums are exact in any order.
var kMeans = &workload{name: "kmeans", prepare: writePoints, systems: map[string]system{chorus: centresByChorus}, python: []string{"spark", "dask", "ray"}}

const (
	kMeansPoints = 500_000
	kMeansRounds = 10
	side         = 1 << 20 // of the cube that has the points
)

type (
	point   [4]float64
	centres [8]point
	// clusters has the number and the sum of the points that are nearest to each centre.
	clusters [len(centres{})]struct {
		n   float64
		sum point
	}
)

func writePoints(s setup) error {
	random := rand.New(rand.NewPCG(1, 2))
	var text []byte
	for range s.scaled(kMeansPoints) {
		text = fmt.Appendln(text, random.IntN(side), random.IntN(side), random.IntN(side), random.IntN(side))
	}
	return os.WriteFile(filepath.Join(s.dir, "points"), text, 0o600)
}

var (
	parsePoint = data.Map(functions, "parse point", func(_ context.Context, _ data.Place, line string) (_ struct{}, p point, err error) {
		_, err = fmt.Sscan(line, &p[0], &p[1], &p[2], &p[3])
		return struct{}{}, p, err
	})
	assign = data.MapPartsWith(functions, "assign", func(_ context.Context, all centres, points iter.Seq2[struct{}, point], emit func(struct{}, clusters)) error {
		var sums clusters
		for _, p := range points {
			best, least := 0, math.Inf(1)
			for i := range all {
				a, b, c, d := p[0]-all[i][0], p[1]-all[i][1], p[2]-all[i][2], p[3]-all[i][3]
				if distance := a*a + b*b + c*c + d*d; distance < least {
					best, least = i, distance
				}
			}
			sums[best].n++
			for axis, x := range p {
				sums[best].sum[axis] += x
			}
		}
		emit(struct{}{}, sums)
		return nil
	})
	addClusters = data.Reduce(functions, "add clusters", func(a, b clusters) clusters {
		for i := range a {
			a[i].n += b[i].n
			for axis, x := range b[i].sum {
				a[i].sum[axis] += x
			}
		}
		return a
	})
)

func centresByChorus(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	var all centres
	for i := range all {
		for axis := range all[i] {
			all[i][axis] = float64(side/4 + (i>>axis&1)*side/2)
		}
	}
	points := parsePoint.Of(data.Lines(filepath.Join(s.dir, "points")).Parts(s.cores)).Keep()
	err = withKept(ctx, s, points, watch, func(node *overlay.Node) error {
		for range kMeansRounds {
			sums, err := assign.With(all).Of(points).Reduce(ctx, node, addClusters)
			if err != nil {
				return err
			}
			for i, c := range sums {
				for axis := 0; axis < len(c.sum) && c.n > 0; axis++ {
					all[i][axis] = math.Floor(c.sum[axis] / c.n)
				}
			}
		}
		return nil
	})
	for i := range all {
		for axis, x := range all[i] {
			digest += digestOf(fmt.Sprint(i, ".", axis), int(x))
		}
	}
	return digest, err
}

// withKept has peers compute a kept set, and then times a function.
func withKept[K, V any](ctx context.Context, s setup, kept data.Set[K, V], watch *stopwatch, run func(*overlay.Node) error) error {
	return withPeer(ctx, s, func(node *overlay.Node) error {
		defer kept.Drop()
		if _, err := kept.Count(ctx, node); err != nil {
			return err
		}
		return watch.time(func() error { return run(node) })
	})
}
