package overlay

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A newcomer without room for its copies does not get in the way of those who can do without it:
// whether it fills up with what is there already, or with what is written later, by anybody.
func TestFullNewcomer(t *testing.T) {
	t.Parallel()
	const size, quota = 4 << 10, 64 << 10
	for _, before := range []int{0, 40} {
		bubble.Sub(t, fmt.Sprintf("%d keys before", before), func(t *testing.T) {
			put := func(n *Node, key string) {
				t.Helper()
				ctx, cancel := context.WithTimeout(t.Context(), giveUp)
				defer cancel()
				if _, err := n.Put(ctx, key, make([]byte, size)); err != nil {
					t.Fatalf("put %s: %v", key, err)
				}
			}
			first := joinOld(t, 1, Config{})[0]
			for i := range before {
				put(first, fmt.Sprintf("before/%d", i))
			}
			small := joinTest(t, first, Config{SeatAfter: 10 * time.Minute, Quota: quota})
			for i := range 40 {
				put(first, fmt.Sprintf("alone/%d", i))
			}
			large := joinTest(t, first, Config{SeatAfter: 10 * time.Minute})
			for i := range 40 {
				put([]*Node{first, large}[i%2], fmt.Sprintf("after/%d", i))
			}
			wait.Until(t, "the newcomer with room has all copies, the other none", func() error {
				for id := range first.replica.Shards.All() {
					c := first.replica.Shards.Config(id)
					if c.IsMember(small.mesh.Self) || !c.IsMember(large.mesh.Self) || !first.placement.AtRest(id) {
						return fmt.Errorf("shard %d: %+v", id, c)
					}
				}
				return nil
			})
			for i := range 40 {
				if _, err := large.Get(t.Context(), fmt.Sprintf("after/%d", i), WithR(Quorum)); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
