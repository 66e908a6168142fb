package steps_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

const countFunc = "count/v1"

// keyOf returns the key with a number. Keys sort by their numbers, and compress badly.
func keyOf(i int) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, uint32(i)), rand.NewPCG(uint64(i), 1).Uint64())
}

// count is what countFunc does. A task that reads nothing emits as many keys as its parameters say, with its number. Any other one joins the
// values of each key.
func (r *ring) count(ctx context.Context, t *steps.Task) (err error) {
	r.locked(func() {
		if r.all++; r.before != nil {
			err = r.before(overlay.FromContext(ctx), t)
		}
	})
	if time.Sleep(r.pause); err != nil {
		return err
	}
	return t.Sort(steps.Combiner{}, func(emit shuffle.Emit) error {
		for i := 0; len(t.Reads) == 0 && i < int(binary.BigEndian.Uint32(t.Params)); i++ {
			if err := emit(keyOf(i), []byte{'a' + byte(t.Number)}); err != nil {
				return err
			}
		}
		return t.Merge(steps.Combiner{}, func(key []byte, values iter.Seq[[]byte], emit shuffle.Emit) error {
			var all []byte
			for v := range values {
				all = append(all, v...)
			}
			return emit(key, all)
		}, emit)
	})
}

// Sorted steps give all rows in order, though blocks are damaged and a peer dies: with blocks that are inline or files, and in both forms.
func TestSortedSteps(t *testing.T) {
	for _, c := range []struct {
		keys  int
		older bool
	}{{10, false}, {20_000, false}, {10, true}, {20_000, true}} {
		bubble.Sub(t, fmt.Sprintf("%+v", c), func(t *testing.T) {
			r := startRing(t, 3)
			const tasks = 9
			r.steps[1].Bounds.Sources = 4
			r.before = func(*overlay.Node, *steps.Task) error {
				if r.all == tasks {
					r.steps[1].Damage(func() bool { return true })
				}
				return nil
			}
			plan := &steps.Plan{Steps: []steps.Step{
				{Func: countFunc, Sorted: true, Tasks: tasks, Parts: 6, Params: params(c.keys)},
				{Func: countFunc, Sorted: true, Reads: []steps.Read{{}}},
			}}
			if c.older {
				plan.Older()
			}
			run, err := r.steps[0].Open(t.Context(), plan)
			must(t, err)
			must(t, run.Wait(t.Context()))
			damaged := run.Stats().Again
			r.nodes[2].Kill()
			rows := 0
			for row, err := range run.Rows(t.Context()) {
				if must(t, err); string(row.Key) != string(keyOf(rows)) || string(row.Value) != "abcdefghi" {
					t.Fatalf("row %d is %x: %s", rows, row.Key, row.Value)
				}
				rows++
			}
			if rows != c.keys {
				t.Errorf("%d rows", rows)
			}
			if files := c.older || c.keys > 10; (damaged > 0) != files || (run.Stats().Again > damaged) != files {
				t.Errorf("%d tasks ran again for the damage, and %d in all", damaged, run.Stats().Again)
			}
			run.Close()
			r.awaitEmpty(t)
		})
	}
}
