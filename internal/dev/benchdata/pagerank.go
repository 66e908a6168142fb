package main

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

// pageRank finds the PageRank of a random graph. Ranks are whole numbers, so that sums are exact in any order.
var pageRank = &workload{name: "pagerank", prepare: writeLinks, systems: map[string]system{plainGo: ranksByGo, chorus: ranksByJoins}, python: []string{"spark"}}

// broadcast is pageRank with all ranks at each task.
var broadcast = &workload{name: "broadcast", prepare: writeLinks, systems: map[string]system{chorus: ranksByBroadcast}, python: []string{"dask", "ray"}}

const (
	rankNodes      = 1 << 17
	rankLinks      = 16 // of each node
	rankIterations = 20
	firstRank      = 1 << 23              // of each node
	baseRank       = firstRank * 15 / 100 // what a node has without links to it
)

// graph has the nodes that each node links to.
type graph map[int][]int

func newGraph(s setup) graph {
	nodes := s.scaled(rankNodes)
	g := make(graph, nodes)
	random := rand.New(rand.NewPCG(1, 2))
	for node := range nodes {
		for range rankLinks {
			g[node] = append(g[node], int(float64(nodes)*random.Float64()*random.Float64())) // low numbers get many more links
		}
	}
	return g
}

// shareOf returns what a node gives to each node that it links to.
func shareOf(rank int) int { return rank * 85 / 100 / rankLinks }

// iterate times all iterations, and returns the digest of the last ranks. next computes the ranks of one iteration.
func (g graph) iterate(watch *stopwatch, next func(ranks map[int]int) (map[int]int, error)) (digest uint64, err error) {
	ranks := make(map[int]int, len(g))
	for node := range g {
		ranks[node] = firstRank
	}
	err = watch.time(func() (err error) {
		for i := 0; i < rankIterations && err == nil; i++ {
			ranks, err = next(ranks)
		}
		return err
	})
	for node, rank := range ranks {
		digest += digestOf(strconv.Itoa(node), rank)
	}
	return digest, err
}

// ranksByGo has a map for each core, and adds them up after each iteration.
func ranksByGo(_ context.Context, s setup, watch *stopwatch) (uint64, error) {
	g := newGraph(s)
	return g.iterate(watch, func(ranks map[int]int) (map[int]int, error) {
		sums := make([]map[int]int, s.cores)
		err := inParallel(s.cores, func(core int) error {
			mine := make(map[int]int)
			for node := core; node < len(g); node += s.cores {
				mine[node] += baseRank
				share := shareOf(ranks[node])
				for _, to := range g[node] {
					mine[to] += share
				}
			}
			sums[core] = mine
			return nil
		})
		return addMaps(sums), err
	})
}

// writeLinks writes a line for each node, with its number and its links.
func writeLinks(s setup) error {
	g := newGraph(s)
	var text []byte
	for node := range len(g) {
		text = fmt.Append(text, node)
		for _, to := range g[node] {
			text = fmt.Append(text, " ", to)
		}
		text = append(text, '\n')
	}
	return os.WriteFile(filepath.Join(s.dir, "links"), text, 0o600)
}

var (
	parseLinks = data.Map(functions, "parse links", func(_ context.Context, _ data.Place, line string) (int32, []int32, error) {
		var numbers []int32
		for field := range strings.FieldsSeq(line) {
			n, err := strconv.Atoi(field)
			if err != nil {
				return 0, nil, err
			}
			numbers = append(numbers, int32(n))
		}
		return numbers[0], numbers[1:], nil
	})
	firstRanks = data.MapValues(functions, "first", func(context.Context, int32, []int32) (int, error) { return firstRank, nil })
	spread     = data.FlatMap(functions, "spread", func(_ context.Context, node int32, j data.Joined[[]int32, int], emit func(int32, int)) error {
		emit(node, baseRank)
		for _, to := range j.Left {
			emit(to, shareOf(j.Right))
		}
		return nil
	})
	add       = data.Reduce(functions, "add", func(a, b int) int { return a + b })
	spreadAll = data.MapPartsWith(functions, "spread all", func(_ context.Context, ranks []int, links iter.Seq2[int32, []int32], emit func(struct{}, []int)) error {
		sums := make([]int, len(ranks))
		for node, targets := range links {
			sums[node] += baseRank
			share := shareOf(ranks[node])
			for _, to := range targets {
				sums[to] += share
			}
		}
		emit(struct{}{}, sums)
		return nil
	})
	addAll = data.Reduce(functions, "add all", func(a, b []int) []int {
		for i := range a {
			a[i] += b[i]
		}
		return a
	})
)

func ranksByJoins(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	links := parseLinks.Of(data.Lines(filepath.Join(s.dir, "links"))).Parts(s.cores).Keep()
	err = withKept(ctx, s, links, watch, func(node *overlay.Node) error {
		ranks := firstRanks.Of(links)
		for range rankIterations {
			ranks = spread.Of(data.Join(links, ranks)).ReduceByKey(add)
		}
		rows, err := ranks.Collect(ctx, node)
		for _, row := range rows {
			digest += digestOf(strconv.Itoa(int(row.Key)), row.Value)
		}
		return err
	})
	return digest, err
}

func ranksByBroadcast(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	links := parseLinks.Of(data.Lines(filepath.Join(s.dir, "links")).Parts(s.cores)).Keep()
	ranks := slices.Repeat([]int{firstRank}, s.scaled(rankNodes))
	err = withKept(ctx, s, links, watch, func(node *overlay.Node) (err error) {
		for i := 0; i < rankIterations && err == nil; i++ {
			ranks, err = spreadAll.With(ranks).Of(links).Reduce(ctx, node, addAll)
		}
		return err
	})
	for node, rank := range ranks {
		digest += digestOf(strconv.Itoa(node), rank)
	}
	return digest, err
}
