//go:build beam

package main

import (
	"context"
	"os"
	"strings"
	"sync"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	_ "github.com/apache/beam/sdks/v2/go/pkg/beam/io/filesystem/local" // for textio
	"github.com/apache/beam/sdks/v2/go/pkg/beam/io/textio"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/runners/prism"
)

func init() {
	words.systems["beam"], pageRank.systems["beam"] = wordsByBeam, ranksByBeam

	// Beam calls functions that are not registered by reflection, which is several times slower.
	register.Function2x1(beamWords)
	register.Function2x0(beamShares)
	register.Function2x1(beamSum)
	register.Function2x0(beamCounted)
	register.Function2x0(beamRanked)
	register.Emitter2[string, int]()
	register.Emitter2[int, int]()
}

// beamAnswer takes what a pipeline gives. Prism's workers run in this process, so they need no file for that.
var beamAnswer struct {
	sync.Mutex
	digest uint64
	ranks  map[int]int
}

func beamWords(file string, emit func(string, int)) error {
	text, err := os.ReadFile(file)
	for word := range strings.FieldsSeq(string(text)) {
		emit(word, 1)
	}
	return err
}

func beamShares(line string, emit func(int, int)) { emitShares(line, emit) }

func beamSum(a, b int) int { return a + b }

func beamCounted(word string, n int) {
	beamAnswer.Lock()
	defer beamAnswer.Unlock()
	beamAnswer.digest += digestOf(word, n)
}

func beamRanked(node, rank int) {
	beamAnswer.Lock()
	defer beamAnswer.Unlock()
	beamAnswer.ranks[node] = rank
}

// runBeam runs a pipeline that adds up the numbers of each key, and hands the sums to a function.
func runBeam(ctx context.Context, pairs func(beam.Scope) beam.PCollection, take any) error {
	p, scope := beam.NewPipelineWithRoot()
	beam.ParDo0(scope, take, beam.CombinePerKey(scope, beamSum, pairs(scope)))
	_, err := prism.Execute(ctx, p)
	return err
}

func wordsByBeam(ctx context.Context, s setup, watch *stopwatch) (uint64, error) {
	files, err := sources(s)
	if err != nil {
		return 0, err
	}
	beam.Init()
	err = watch.time(func() error {
		return runBeam(ctx, func(scope beam.Scope) beam.PCollection {
			return beam.ParDo(scope, beamWords, beam.Reshuffle(scope, beam.CreateList(scope, files)))
		}, beamCounted)
	})
	return beamAnswer.digest, err
}

// ranksByBeam runs a pipeline for each iteration, over the same file as Chorus.
func ranksByBeam(ctx context.Context, s setup, watch *stopwatch) (uint64, error) {
	beam.Init()
	return newGraph(s).iterateByFile(s, watch, func(file string) (map[int]int, error) {
		beamAnswer.ranks = make(map[int]int)
		err := runBeam(ctx, func(scope beam.Scope) beam.PCollection {
			return beam.ParDo(scope, beamShares, textio.Read(scope, file))
		}, beamRanked)
		return beamAnswer.ranks, err
	})
}
