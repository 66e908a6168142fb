package disk

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
)

// lateEngine has something happen right before it is asked.
type lateEngine struct {
	engine
	before func()
}

func (e *lateEngine) view(key string, fn func([]byte) error) (bool, error) {
	e.before()
	return e.engine.view(key, fn)
}

func (e *lateEngine) walk(prefix, from string, fn func([]byte, func() ([]byte, error)) bool) error {
	e.before()
	return e.engine.walk(prefix, from, fn)
}

// More segments are read than files are kept open, while others are begun.
func TestValueLogManyFiles(t *testing.T) {
	h := valueLogHome(t, Badger4)
	h.o.Segment, h.o.NoSync = minLargeRecord, true // a segment for each
	s := h.open()
	const keys = maxOpenFile + 40
	for i := range keys {
		h.putLarge(s, fmt.Sprint("k/", i), 1)
	}
	var readers sync.WaitGroup
	var done atomic.Bool
	for r := range 4 {
		readers.Go(func() {
			for i := r * keys / 4; !done.Load(); i = (i + 1) % keys {
				if _, found, err := s.Get(shardFor(fmt.Sprint("k/", i)), "k", fmt.Sprint(i)); !found || err != nil {
					t.Errorf("get %d: %v, %v", i, found, err)
					return
				}
			}
		})
	}
	for i := range keys / 4 {
		h.putLarge(s, fmt.Sprint("k/", i), 2)
	}
	done.Store(true)
	readers.Wait()
}
