package seeded

import (
	"flag"
	"fmt"
	"hash/fnv"
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"
)

// Variable is the environment variable that replaces the fixed seeds.
const Variable = "CHORUS_SEED"

// First returns the first of a series of seeds: the value of CHORUS_SEED, or fixed if that is not set.
// It panics if the value is not a positive number.
func First(fixed uint64) uint64 {
	text := os.Getenv(Variable)
	if text == "" {
		return fixed
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seed == 0 {
		panic(fmt.Sprintf("%s is %q: set it to a positive number, or unset it", Variable, text))
	}
	return seed
}

// Series returns n seeds in a row, from [First] on.
func Series(fixed uint64, n int) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		first := First(fixed)
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

// Rand returns a new generator for one goroutine. Its numbers depend on the seed and on the name of the test.
// If the test fails, it logs the seed.
func Rand(t testing.TB) *rand.Rand {
	seed, name := First(1), fnv.New64a()
	name.Write([]byte(t.Name()))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with %s=%d", Variable, seed)
		}
	})
	return rand.New(rand.NewPCG(seed, name.Sum64()))
}

// Shared is a generator that any goroutine may use. It suits the callers of a workload, whose order no seed can fix.
var Shared = rand.New(new(sharedSource))

// Duration returns a duration from 0 up to, but not including, limit. It draws from [Shared].
func Duration(limit time.Duration) time.Duration { return time.Duration(Shared.Int64N(int64(limit))) }

// sharedSource reads its seed at the first draw. By then a test runs, and the cache of `go test` notices the variable.
type sharedSource struct {
	mu     sync.Mutex
	source *rand.PCG
}

func (s *sharedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.source == nil {
		s.source = rand.NewPCG(First(1), 0)
	}
	return s.source.Uint64()
}

// Rapid gives the seed to pgregory.net/rapid, and returns t: rapid.Check(seeded.Rapid(t), property).
// The flag -rapid.seed, which rapid prints after a failure, takes precedence.
func Rapid(t testing.TB) testing.TB {
	t.Helper()
	if err := seedRapid(); err != nil {
		t.Fatal(err)
	}
	return t
}

var seedRapid = sync.OnceValue(func() error {
	const name = "rapid.seed"
	if f := flag.Lookup(name); f != nil && f.Value.String() != "0" {
		return nil
	}
	return flag.Set(name, strconv.FormatUint(First(1), 10))
})
