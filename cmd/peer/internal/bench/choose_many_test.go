package bench

import (
	"errors"
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

var many = flag.Int("many", 6, "peers of the ring in TestHalfDown")

// Half of a ring dies at once. The doctor and `peer bench choose` answer in time all the same, and say what they could not measure.
func TestHalfDown(t *testing.T) { bubble.Parallel(t, testHalfDown) }

func testHalfDown(t *testing.T) {
	if testing.Short() {
		t.Skip("starts many peers")
	}
	nodes, cl := startRing(t, *many)
	began := time.Now()
	var wg sync.WaitGroup
	for i := 1; i < *many; i += 2 {
		wg.Go(nodes[i].Kill)
	}
	wg.Wait()
	t.Logf("half of them are down after %v", time.Since(began))

	began = time.Now()
	found, err := cl.Doctor(t.Context())
	if took := time.Since(began); err != nil || took > 10*time.Second || found.Checks[0].State == client.CheckOK {
		t.Errorf("the doctor took %v: %v, %+v", took, err, found)
	} else {
		t.Logf("the doctor took %v: %+v", took, found.Checks[:2])
	}

	began = time.Now()
	load := Load{ValueBytes: 10, Rate: 100, Reads: 0.5, Duration: time.Second, Report: func(string, ...any) {}}
	m, err := load.Run(t.Context(), cl)
	// The settings of the keys may be among what lacks a majority.
	if took := time.Since(began); took > time.Minute || err == nil && len(m.Samples) == 0 || err != nil && !errors.Is(err, client.ErrQuorum) {
		t.Errorf("choose took %v: %+v, %v", took, m, err)
	} else {
		t.Logf("choose took %v: %v; %d away, %d keys refused, kept: %v", took, err, m.Away, m.Refused, m.Kept)
	}
}
