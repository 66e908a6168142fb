package dataset

import (
	"cmp"
	"io"
	"reflect"
	"slices"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// maxInline is the size in bytes up to which a parameter is part of the program. A larger one is broadcast.
const maxInline = 1 << 10

// takeParameters gets the parameters of all functions of a program, before any of them runs.
//
// A task may have to wait for a broadcast that others are using. All tasks take theirs in the same order, so no two wait for each other.
func (t *Task) takeParameters(p *program) {
	var users []*expr
	p.Rows.walk(func(e *expr) {
		if e.Func != "" && t.function(e).take != nil {
			users = append(users, e)
		}
	})
	slices.SortStableFunc(users, func(a, b *expr) int {
		x, y := t.blockOf(a), t.blockOf(b)
		return cmp.Or(slices.Compare(x.Run[:], y.Run[:]), slices.Compare(x.Name[:], y.Name[:]))
	})
	t.params, t.broadcasts = make(map[*expr]any), make(map[slotKey]any)
	for _, e := range users {
		t.params[e] = t.function(e).take(t, e)
	}
}

// blockOf returns the block that has the parameter of a function. It is zero if the parameter came with the task.
func (t *Task) blockOf(e *expr) blocks.Key {
	if !e.Broadcast {
		return blocks.Key{}
	}
	if len(t.step.Reads[e.Read]) != 1 {
		t.must(errProgram)
	}
	return t.step.Reads[e.Read][0].Key
}

// parameter returns what takeParameters has taken for a function.
func parameter[P any](t *Task, e *expr) P { return t.params[e].(*part[struct{}, P]).values[0] }

// taker returns what takes the parameter of a function.
//
// A function that changes its parameter fails the task, whether the value is shared or not: a program must not begin to fail only when its
// data has grown.
func taker[P any](coder *Coder[P]) func(*Task, *expr) any {
	return func(t *Task, e *expr) any {
		var p *part[struct{}, P]
		var slot *slot
		switch key := (slotKey{t.blockOf(e), reflect.TypeFor[P]()}); {
		case !e.Broadcast:
			p = newParameter(coder, coder.decode(t, e.Param))
		case key.block == blocks.Key{}: // it came with the task, so it is small
			p, _ = decodeBroadcast(t, e, coder)
		case t.broadcasts[key] != nil: // the task would wait for itself
			return t.broadcasts[key]
		default:
			p, slot = broadcast(t, e, key, coder)
			t.broadcasts[key] = p
		}
		t.atEnd(func() {
			changed := coder.sum(p.values) != p.sum
			if slot != nil {
				t.peer.cache.giveBack(slot, changed)
			}
			if changed && t.err == nil {
				t.err = mesh.Usage("function %q has changed its parameter, which other tasks share; change a copy of it", e.Func)
			}
		})
		return p
	}
}

func newParameter[P any](coder *Coder[P], value P) *part[struct{}, P] {
	values := []P{value}
	return &part[struct{}, P]{values: values, sum: coder.sum(values)}
}

// broadcast borrows a parameter that is a block. Tasks share it, unless it holds a map: Go ends the process if one goroutine writes to a
// map that another is using, and nothing can recover from that.
func broadcast[P any](t *Task, e *expr, key slotKey, coder *Coder[P]) (*part[struct{}, P], *slot) {
	cache := t.peer.cache
	slot, isNew, err := cache.await(t.ctx, key, !coder.maps)
	t.must(err)
	if !isNew {
		return slot.value.(*part[struct{}, P]), slot
	}
	filled := false
	defer func() {
		if !filled {
			cache.discard(slot)
		}
	}()
	p, size := decodeBroadcast(t, e, coder)
	cache.force(slot, size)
	t.peer.fill(slot, p)
	filled = true
	return p, slot
}

// decodeBroadcast reads a parameter, and returns the bytes of memory that it takes. Another peer may have more memory, so it gets a task
// whose parameter is beyond the budget of this one.
func decodeBroadcast[P any](t *Task, e *expr, coder *Coder[P]) (*part[struct{}, P], int64) {
	check := func(size int64) {
		if err := checkBroadcast(e.Func, size, t.peer.Stats().Budget); err != nil {
			t.must(&worker.Elsewhere{Err: err})
		}
	}
	s := t.step.Reads[e.Read][0]
	check(s.Size)
	value := coder.decode(t, readAll(t, s))
	size := int64(coder.size(value))
	check(size)
	return newParameter(coder, value), size
}

func readAll(t *Task, s *steps.Section) []byte {
	from, err := s.Open()
	t.must(err)
	b := make([]byte, from.Size())
	_, err = io.ReadFull(from, b)
	t.must(err)
	return b
}

func checkBroadcast(function string, size, budget int64) error {
	if size <= budget {
		return nil
	}
	return tooLarge("the parameter of %q takes %d bytes, and a peer has %d for datasets; make it a dataset and join with it, or give the peers more memory",
		function, size, budget)
}
