package overlay

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// Where the line limits the rate, rounds overlap: no put waits for the round before, however many callers there are.
func TestFarRingDoesNotGather(t *testing.T) { virtual(t, testFarRingDoesNotGather) }

func testFarRingDoesNotGather(t *testing.T) {
	const trip = 10 * time.Millisecond
	leader, _ := farRing(t, trip).calm(t)
	time.Sleep(time.Second)
	var callers sync.WaitGroup
	for i := range 40 {
		callers.Go(func() {
			began := time.Now()
			_, err := leader.Put(t.Context(), fmt.Sprint("bank/", i), nil)
			if took := time.Since(began); err != nil || took > trip+2*time.Millisecond {
				t.Errorf("put %d took %v on a line of %v: %v", i, took, trip, err)
			}
		})
		time.Sleep(trip / 40)
	}
	callers.Wait()
}
