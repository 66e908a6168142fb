package dataset

import (
	"io"
	"reflect"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// maxInline is the size in bytes up to which a parameter is part of the program. A larger one is broadcast.
const maxInline = 1 << 10

// parameter returns the parameter of a function. A broadcast is decoded once at each peer, and all its tasks share the value.
//
// A function that changes its parameter fails the task, whether the value is shared or not: a program must not begin to fail only when its
// data has grown.
func parameter[P any](t *Task, e *expr, coder *Coder[P]) P {
	var p *part[struct{}, P]
	var slot *slot
	if e.Broadcast {
		p, slot = broadcast(t, e, coder)
	} else {
		p = newParameter(coder, coder.decode(t, e.Param))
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
	return p.values[0]
}

func newParameter[P any](coder *Coder[P], value P) *part[struct{}, P] {
	values := []P{value}
	return &part[struct{}, P]{values: values, sum: coder.sum(values)}
}

// broadcast returns a parameter that is a block, and its slot if the cache holds it.
func broadcast[P any](t *Task, e *expr, coder *Coder[P]) (*part[struct{}, P], *slot) {
	if len(t.step.Reads[e.Read]) != 1 {
		t.must(errProgram)
	}
	s, cache := t.step.Reads[e.Read][0], t.peer.cache
	key := slotKey{s.Key, reflect.TypeFor[P]()}
	if s.Key == (blocks.Key{}) { // it came with the task, so it is small
		p, _ := decodeBroadcast(t, e, s, coder)
		return p, nil
	}
	slot, isNew, err := cache.await(t.ctx, key)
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
	p, size := decodeBroadcast(t, e, s, coder)
	cache.force(slot, size)
	t.peer.fill(slot, p)
	filled = true
	return p, slot
}

// decodeBroadcast reads a parameter, and returns the bytes of memory that it takes. Another peer may have more memory, so it gets a task
// whose parameter is beyond the budget of this one.
func decodeBroadcast[P any](t *Task, e *expr, s *steps.Section, coder *Coder[P]) (*part[struct{}, P], int64) {
	check := func(size int64) {
		if err := checkBroadcast(e.Func, size, t.peer.Stats().Budget); err != nil {
			t.must(&worker.Elsewhere{Err: err})
		}
	}
	check(s.Size)
	from, err := s.Open()
	t.must(err)
	b := make([]byte, from.Size())
	_, err = io.ReadFull(from, b)
	t.must(err)
	value := coder.decode(t, b)
	size := int64(coder.size(value))
	check(size)
	return newParameter(coder, value), size
}

func checkBroadcast(function string, size, budget int64) error {
	if size <= budget {
		return nil
	}
	return tooLarge("the parameter of %q takes %d bytes, and a peer has %d for datasets; make it a dataset and join with it, or give the peers more memory",
		function, size, budget)
}
