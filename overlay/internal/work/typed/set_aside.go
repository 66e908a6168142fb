package typed

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// held is what a map function has emitted for one record. It counts only if the function then succeeds.
type held struct {
	bytes []byte
	ends  [][2]int // of each key and its value
}

func (h *held) add(key, value []byte) error {
	h.bytes = append(append(h.bytes, key...), value...)
	h.ends = append(h.ends, [2]int{len(h.bytes) - len(value), len(h.bytes)})
	return nil
}

func (h *held) emit(to shuffle.Emit) error {
	start := 0
	for _, end := range h.ends {
		if err := to(h.bytes[start:end[0]], h.bytes[end[0]:end[1]]); err != nil {
			return err
		}
		start = end[1]
	}
	return nil
}

// mapSettingAside is runMapper for a run that goes on after a bad record.
func (m *MapReduce[K, V, Out]) mapSettingAside(ctx context.Context, e *emitter[K, V]) func(string, iter.Seq2[shuffle.Record, error], shuffle.Emit) error {
	var h held
	e.emit = h.add
	give := e.give
	try := func(input string, record shuffle.Record) (err error) {
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("panic: %v", v)
			}
		}()
		return m.Map(ctx, input, record, give)
	}
	return func(input string, records iter.Seq2[shuffle.Record, error], emit shuffle.Emit) error {
		for record, err := range records {
			if err != nil {
				return err
			}
			h.bytes, h.ends, e.failed = h.bytes[:0], h.ends[:0], nil
			switch err = try(input, record); {
			case ctx.Err() != nil:
				return ctx.Err()
			case err == nil && e.failed == nil:
				err = h.emit(emit)
			case err == nil: // the program's fault, not the record's
				err = fmt.Errorf("%s, at byte %d: %w", input, record.Offset, e.failed)
			case !isOfPeer(err):
				err = steps.SetAside(emit, input, record, err)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// isOfPeer reports whether a function failed because of the peer or the ring, so that its record may well be good.
func isOfPeer(err error) bool {
	var elsewhere *worker.Elsewhere
	return errors.As(err, &elsewhere) || errors.Is(err, client.ErrQuorum)
}
