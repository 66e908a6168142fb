package steps_test

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

const mixFunc = "mix/v1"

// large is the size of a part that is not inline.
const large = 34 << 10

// params returns those of mixFunc: a task writes parts of about size bytes.
func params(size int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(size)) }

// mix is what mixFunc computes. Each byte that a task reads, and their order, changes all that it writes.
func mix(params, item []byte, number, parts int, reads [][][]byte) (block [][]byte) {
	h := sha256.New()
	fmt.Fprintf(h, "%v %v %v\n", params, item, number)
	for _, sections := range reads {
		for _, section := range sections {
			fmt.Fprintln(h, len(section))
			h.Write(section)
		}
	}
	random := rand.NewChaCha8([32]byte(h.Sum(nil)))
	for range parts {
		part := make([]byte, int(binary.BigEndian.Uint32(params))+int(random.Uint64()%3))
		random.Read(part)
		block = append(block, part)
	}
	return block
}

// ring is some peers that have mixFunc. The first one owns the runs.
type ring struct {
	nodes []*overlay.Node
	steps []*steps.Steps

	mu     sync.Mutex
	calls  map[*overlay.Node]int
	all    int
	pause  time.Duration                              // of each task, so that all peers take part
	holdAt int                                        // tasks wait while all is not below it; 0: never
	before func(n *overlay.Node, t *steps.Task) error // is called under the lock before each task; may be nil
}

// startRing starts a ring of so many peers.
func startRing(t testing.TB, size int) *ring {
	r := &ring{calls: make(map[*overlay.Node]int), steps: make([]*steps.Steps, size), pause: 20 * time.Millisecond}
	r.nodes = overlaytest.Start(t, size, func(i int, c *overlay.Config) {
		c.Workers, c.Funcs = 1, []overlay.AnyFunc{
			overlay.Func(mixFunc, func(ctx context.Context, input []byte) ([]byte, error) { return steps.Of(ctx).Do(ctx, input, r.task) }),
			overlay.Func(countFunc, func(ctx context.Context, input []byte) ([]byte, error) {
				return steps.Of(ctx).DoSorted(ctx, input, r.count)
			}),
			overlay.Func(fmt.Sprint("find", i), func(ctx context.Context, _ []byte) ([]byte, error) {
				r.steps[i] = steps.Of(ctx)
				return nil, nil
			}),
		}
	}).Nodes()
	for i, n := range r.nodes {
		id, err := n.Submit(t.Context(), overlay.JobSpec{Code: overlay.Code{Func: fmt.Sprint("find", i)}, Inputs: [][]byte{nil}})
		must(t, err)
		_, err = n.Wait(t.Context(), id)
		must(t, err)
	}
	return r
}

func (r *ring) task(ctx context.Context, t *steps.Task) (err error) {
	reads := make([][][]byte, len(t.Reads))
	for i, sections := range t.Reads {
		for _, section := range sections {
			in, err := section.Open()
			if err != nil {
				return err
			}
			b, err := io.ReadAll(in)
			if err != nil {
				return err
			}
			reads[i] = append(reads[i], b)
		}
	}
	n := overlay.FromContext(ctx)
	r.mu.Lock()
	r.all++
	if r.calls[n]++; r.before != nil {
		err = r.before(n, t)
	}
	r.mu.Unlock()
	time.Sleep(r.pause)
	for r.holds() && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	for _, part := range mix(t.Params, t.Item, t.Number, t.Parts, reads) {
		_, failed := t.Write(part)
		err = errors.Join(err, failed, t.EndPart(1))
	}
	return err
}

func (r *ring) holds() (holds bool) {
	r.locked(func() { holds = r.holdAt > 0 && r.all >= r.holdAt })
	return holds
}

// locked calls a function that reads or sets what tasks use.
func (r *ring) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// open returns the run of a plan of some steps.
func (r *ring) open(t testing.TB, list ...steps.Step) *steps.Run {
	t.Helper()
	run, err := r.steps[0].Open(t.Context(), &steps.Plan{Name: "test", Steps: list})
	must(t, err)
	return run
}

// awaitEmpty waits until no peer that runs has a block.
func (r *ring) awaitEmpty(t *testing.T) {
	t.Helper()
	wait.Until(t, "all blocks are gone", func() error {
		for i, s := range r.steps {
			if spaces, size := s.Held(); r.nodes[i].Alive() && spaces+int(size) != 0 {
				return fmt.Errorf("peer %d has %d bytes of %d steps", i, size, spaces)
			}
		}
		return nil
	})
}

// outputs reads the outputs of a run in order.
func outputs(t *testing.T, run interface {
	Outputs(context.Context, bool) iter.Seq2[*steps.Output, error]
},
) (all [][]byte, err error) {
	for out, err := range run.Outputs(t.Context(), true) {
		if err != nil {
			return nil, err
		}
		b, err := io.ReadAll(out.Data)
		must(t, err)
		all = append(all, b)
	}
	return all, nil
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// twin computes the outputs of a plan in the obvious way: each step whole, one after another.
func twin(list []steps.Step) (outputs [][]byte) {
	blocks := make([][][][]byte, len(list)) // by step, task and part
	for i, step := range list {
		for _, given := range step.Given {
			blocks[i] = append(blocks[i], [][]byte{given})
		}
		for number := range step.Tasks {
			reads := make([][][]byte, len(step.Reads))
			for k, read := range step.Reads {
				for from, block := range blocks[read.Step] {
					switch {
					case read.How == steps.Whole, read.How == steps.ByTask && from == number:
						reads[k] = append(reads[k], block[0])
					case read.How == steps.ByPart && len(block[number]) > 0:
						reads[k] = append(reads[k], block[number])
					}
				}
			}
			blocks[i] = append(blocks[i], mix(step.Params, nil, number, max(step.Parts, 1), reads))
		}
	}
	for _, block := range blocks[len(list)-1] {
		outputs = append(outputs, block[0])
	}
	return outputs
}
