package ordered

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

func TestGathering(t *testing.T) {
	for name, tt := range map[string]struct {
		first, more int           // callers of the round under way, and those of the next beyond one
		size        int           // of each of the next commands
		left        time.Duration // of gatherTime
		waits       bool
	}{
		"one caller":     {first: 0, left: time.Hour},
		"few callers":    {first: manyCallers - 2, left: time.Hour},
		"many callers":   {first: manyCallers, left: time.Hour, waits: true},
		"a slow round":   {first: manyCallers, left: -time.Nanosecond},
		"a second half":  {first: manyCallers, more: manyCallers - 1, left: time.Hour},
		"enough to send": {first: manyCallers, size: gatherBytes, left: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			g := alone(t)
			g.campaign(t)
			answers := make(chan answer, tt.first+1+tt.more)
			round := func(callers, size int) {
				for i := range callers {
					put := mvcc.Op{Put: &mvcc.Put{Key: fmt.Append(nil, i), Value: make([]byte, size)}}
					c := mvcc.Command{Namespace: "bank", Txn: &mvcc.Txn{Then: []mvcc.Op{put}}}
					g.propose(c.AppendTo(nil), answers)
				}
				if err := g.proposeAll(); err != nil {
					t.Fatal(err)
				}
			}
			if round(tt.first, 0); len(g.proposed) > 0 {
				t.Fatal("commands wait although no round is under way")
			}
			if !g.gathering.until.IsZero() {
				g.gathering.until = time.Now().Add(tt.left) // so that the speed of the machine does not count
			}
			if round(1+tt.more, tt.size); tt.waits != (len(g.proposed) > 0) {
				t.Errorf("%d commands wait", len(g.proposed))
			}
			g.until(t, "all are answered", func() bool { return len(answers) == cap(answers) })
		})
	}
}
