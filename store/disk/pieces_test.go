package disk

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Pieces have each change once and in order, with commitKey last. Each writes a value, and Badger takes it.
func TestPieces(t *testing.T) {
	value := make([]byte, 30<<10)
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		removals, long := rng.IntN(3)*499, 1+rng.IntN(2)*len(value) // of 1,000; bytes
		ops := []op{{key: commitKey, value: []byte("1")}}
		if seed%2 == 0 {
			ops[0].key = totalsKey // as in the commit of Close
		}
		for i := range rng.IntN(8 * pieceOps) {
			o := op{key: fmt.Sprintf("/%c/%d", 'a'+rng.IntN(26), i)}
			if rng.IntN(1000) >= removals {
				o.value = value[:rng.IntN(long)]
			}
			ops = append(ops, o)
		}
		rng.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })
		want := make([]string, 0, len(ops))
		for _, o := range ops {
			want = append(want, strings.Replace(o.key, commitKey, "~", 1)) // sorts last
		}
		slices.Sort(want)

		var got []string
		for piece := range pieces(ops) {
			size := 0
			for _, o := range piece {
				got, size = append(got, strings.Replace(o.key, commitKey, "~", 1)), size+o.size()
			}
			if size > maxPieceBytes || !slices.ContainsFunc(piece, func(o op) bool { return o.value != nil }) {
				t.Fatalf("seed %d: a piece of %d changes and %d bytes is too large, or writes nothing", seed, len(piece), size)
			}
			if removals == 0 && len(piece) > pieceOps {
				t.Fatalf("seed %d: a piece of %d changes", seed, len(piece))
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: keys\n%v, want\n%v", seed, got, want)
		}
	}
}
