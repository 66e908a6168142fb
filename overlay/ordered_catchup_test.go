package overlay_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// A replica returns behind a link that carries half as much again as is written. Much more is written during its copy than the log
// keeps, and it catches up all the same.
func TestOrderedCopyCatchesUp(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		const size, keys, every, rate = 400_000, 40, 400 * time.Millisecond, 1_500_000
		ring, links := bankRing(t, 3, 3)
		leader, others := bankLeader(t, ring)
		put := func(key string, value []byte) {
			t.Helper()
			if _, err := leader.Put(t.Context(), "bank/"+key, value); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range []*overlay.Node{leader, others[0]} {
			links.set(n, others[1], rate)
		}
		others[1].Kill()
		for i := range keys {
			put(fmt.Sprint(i), make([]byte, size))
		}
		late := ring.Restart(others[1])
		has := 0
		for i := 1; i < 150; i++ {
			put(fmt.Sprint(i%keys), make([]byte, size))
			put("count", fmt.Append(nil, i))
			time.Sleep(every)
			rec, _ := late.Get(t.Context(), "bank/count", overlay.WithR(client.LevelOne)) // it may lack the key
			if has, _ = strconv.Atoi(string(rec.Value)); has == i && i > 10 {
				t.Logf("caught up after %d writes", i)
				return
			}
		}
		t.Errorf("after a minute the replica has write %d of 150", has)
	})
}
