package overlay_test

import (
	"context"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// A file comes from a client behind a slow line, who has one part after another for all tasks. They wait for it, and
// few of them at the owner, where each request holds a worker.
func TestMapReduceOfSlowClient(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	lines := overlay.MapReduce("lines/v1",
		func(_ context.Context, _ overlay.Line, emit func(string, int)) error {
			emit("lines", 1)
			return nil
		},
		func(_ context.Context, _ string, ones iter.Seq[int], emit func(int)) error {
			n := 0
			for one := range ones {
				n += one
			}
			emit(n)
			return nil
		})
	bubble.Run(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 2, func(i int, c *overlay.Config) {
			c.Funcs, c.Workers = []overlay.AnyFunc{lines}, 9*i-1 // the owner has none
		})
		text := strings.Repeat("line\n", 1<<20)
		upload := make(chan struct{}, 1)
		var asked, most atomic.Int32
		file := client.InputFile{Name: "slow.txt", Size: int64(len(text)), Read: func(ctx context.Context, p []byte, at int64) error {
			if n := asked.Add(1); n > most.Load() {
				most.Store(n)
			}
			defer asked.Add(-1)
			upload <- struct{}{}
			defer func() { <-upload }()
			select {
			case <-time.After(20 * time.Second):
			case <-ctx.Done():
				return ctx.Err()
			}
			copy(p, text[at:])
			return nil
		}}
		run, err := overlay.RunMapReduce(t.Context(), ring.Nodes()[0], client.MapReduceSpec{Func: lines.Name(), Files: []client.InputFile{file}})
		if err != nil {
			t.Fatal(err)
		}
		defer run.Close()
		for row, err := range run.Rows(t.Context()) {
			if err != nil || string(row.Key) != "lines" || string(row.Value) != "1048576" {
				t.Errorf("%s: %s, %v", row.Key, row.Value, err)
			}
		}
		if s := run.Stats(); s.Steps[0].Tasks != s.Maps || s.Again > 0 {
			t.Errorf("%+v", s)
		}
		if n := most.Load(); n < 2 || n > 3 {
			t.Errorf("%d requests of one peer were under way at the owner", n)
		}
	})
}
