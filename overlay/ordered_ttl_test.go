package overlay_test

import (
	"errors"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
)

// A key with a time to live ends on time, although its leader is killed and started again every few seconds.
func TestOrderedTTLOutlastsLeaders(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		const ttl, late = 30 * time.Second, 10 * time.Second
		ring, _ := bankRing(t, 3, 3)
		leader, _ := bankLeader(t, ring)
		began := time.Now()
		if _, err := leader.Put(t.Context(), "bank/k", nil, overlay.WithTTL(ttl)); err != nil {
			t.Fatal(err)
		}
		for {
			time.Sleep(4 * time.Second)
			leader.Kill()
			ring.Restart(leader)
			leader, _ = bankLeader(t, ring)
			_, err := leader.Get(t.Context(), "bank/k")
			gone, age := errors.Is(err, overlay.ErrNotFound), time.Since(began)
			if gone && age >= ttl {
				return
			}
			if err != nil || age > ttl+late {
				t.Fatalf("after %v of %v the key is read with the error %v", age, ttl, err)
			}
		}
	})
}
