package overlay

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// Writes that are made at the same time share calls.
func TestOutboxGathers(t *testing.T) { virtual(t, testOutboxGathers) }

func testOutboxGathers(t *testing.T) {
	withDelay(t, time.Millisecond)
	first := joinTest(t, nil, Config{})
	second := joinTest(t, first, Config{})
	wait.Until(t, "two replicas", func() error { return alike([]*Node{first, second}, 2) })
	const callers, each = 64, 8
	before := first.mesh.Host.Stats().Calls
	var wg sync.WaitGroup
	for c := range callers {
		wg.Go(func() {
			for i := range each {
				r, err := first.Put(t.Context(), fmt.Sprintf("k/%d/%d", c, i), []byte("v"))
				if err != nil || len(r.Acks) < r.W {
					t.Errorf("%+v, %v", r, err)
				}
			}
		})
	}
	wg.Wait()
	if calls := first.mesh.Host.Stats().Calls - before; calls > callers*each/2 {
		t.Errorf("%d calls for %d writes", calls, callers*each)
	}
}
