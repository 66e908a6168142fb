// Kmeans finds two clusters among the points in the files on its command line. Each line has the two coordinates of a point.
package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"strings"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

type point struct{ x, y float64 }

// cluster is the sum of n points.
type cluster struct{ x, y, n float64 }

var (
	family = data.NewFamily("kmeans/v1")
	filled = data.Filter(family, "filled", func(_ data.Place, line string) bool { return strings.TrimSpace(line) != "" })
	parse  = data.Map(family, "parse", func(_ context.Context, at data.Place, line string) (_ int64, p point, err error) {
		_, err = fmt.Sscan(line, &p.x, &p.y)
		return at.Offset, p, err
	})
	nearest = data.MapWith(family, "nearest", func(_ context.Context, centres []point, _ int64, p point) (int, cluster, error) {
		best, least := 0, math.Inf(1)
		for i, c := range centres {
			if d := math.Hypot(p.x-c.x, p.y-c.y); d < least {
				best, least = i, d
			}
		}
		return best, cluster{p.x, p.y, 1}, nil
	})
	add = data.Reduce(family, "add", func(a, b cluster) cluster { return cluster{a.x + b.x, a.y + b.y, a.n + b.n} })
)

func main() {
	data.Main(family, func(ctx context.Context, node *overlay.Node) error {
		points := parse.Of(filled.Of(data.Lines(os.Args[1:]...))).Keep()
		centres := []point{{0, 0}, {1, 1}}
		for range 10 {
			clusters, err := nearest.With(centres).Of(points).ReduceByKey(add).Collect(ctx, node)
			if err != nil {
				return err
			}
			for _, c := range clusters {
				centres[c.Key] = point{c.Value.x / c.Value.n, c.Value.y / c.Value.n}
			}
		}
		fmt.Println(centres)
		return nil
	})
}
