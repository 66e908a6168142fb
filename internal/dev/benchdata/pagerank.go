package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"

	"github.com/chorus-net/chorus/overlay"
)

// pageRank finds the PageRank of a random graph. Ranks are whole numbers, so that sums are exact in any order.
var pageRank = &workload{name: "pagerank", systems: map[string]system{plainGo: ranksByGo, chorus: ranksByChorus}}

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

// iterateByFile is iterate for a system that reads each iteration's input from a file. A line has a node, its rank, and its links.
func (g graph) iterateByFile(s setup, watch *stopwatch, next func(file string) (map[int]int, error)) (uint64, error) {
	links := make([][]byte, len(g))
	for node, all := range g {
		for _, to := range all {
			links[node] = fmt.Appendf(links[node], " %d", to)
		}
		links[node] = append(links[node], '\n')
	}
	file := filepath.Join(s.dir, "ranks")
	var text []byte
	return g.iterate(watch, func(ranks map[int]int) (map[int]int, error) {
		text = text[:0]
		for node := range links {
			text = strconv.AppendInt(text, int64(node), 10)
			text = strconv.AppendInt(append(text, ' '), int64(ranks[node]), 10)
			text = append(text, links[node]...)
		}
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return nil, err
		}
		return next(file)
	})
}

// emitShares emits what the node of a line of that file adds to the next ranks.
func emitShares[Text string | []byte](line Text, emit func(node, share int)) {
	at := 0
	number := func() (n int) {
		for ; at < len(line) && line[at] != ' '; at++ {
			n = 10*n + int(line[at]-'0')
		}
		at++
		return n
	}
	emit(number(), baseRank)
	share := shareOf(number())
	for at < len(line) {
		emit(number(), share)
	}
}

// ranksByChorus runs a MapReduce for each iteration.
func ranksByChorus(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	g := newGraph(s)
	step := summing("ranks/v1", func(line overlay.Line, emit func(int, int)) { emitShares(line.Data, emit) })
	err = withPeer(ctx, s, step, func(node *overlay.Node) (err error) {
		digest, err = g.iterateByFile(s, watch, func(file string) (map[int]int, error) {
			ranks := make(map[int]int, len(g))
			for row, err := range step.Run(ctx, node, overlay.Inputs{Files: []string{file}}) {
				if err != nil {
					return nil, err
				}
				ranks[row.Key] = row.Value
			}
			return ranks, nil
		})
		return err
	})
	return digest, err
}
