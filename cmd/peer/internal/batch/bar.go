package batch

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// barEvery is how often the progress is drawn.
const barEvery = 250 * time.Millisecond

// bar shows how far a list is. It asks the peer, because results that come in order may be far behind the tasks.
type bar struct {
	c       *cli.Console
	results atomic.Int64
	stop    func()

	mu    sync.Mutex // held while the terminal is written to
	shown bool
}

func startBar(ctx context.Context, c *cli.Console, cl *client.Client, job string, tasks int) *bar {
	b := &bar{c: c}
	ctx, cancel := context.WithCancel(ctx)
	var drawing sync.WaitGroup
	drawing.Go(func() {
		began, tick := time.Now(), time.NewTicker(barEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			ended, why := int(b.results.Load()), ""
			if p, err := cl.JobPart(ctx, client.JobQuery{ID: job, Bytes: 1, Bare: true}); err == nil { // the results report any error
				if why = cmp.Or(p.Why, p.Trouble); p.Tasks >= tasks {
					ended = max(ended, min(p.Done+p.Failed, tasks))
				}
			}
			b.draw(cli.TaskBar(ended, tasks, time.Since(began)), why)
		}
	})
	b.stop = func() {
		cancel()
		drawing.Wait()
		b.hidden(func() {})
	}
	return b
}

// count counts a result.
func (b *bar) count() { b.results.Add(1) }

func (b *bar) draw(line, why string) {
	if why != "" {
		line += "; " + cli.OneLine(why)
	}
	if !b.mu.TryLock() { // an output is being written, and its reader may be slow
		return
	}
	defer b.mu.Unlock()
	b.c.Progress("%s", line)
	b.shown = true
}

// hidden calls write while the bar is not on the terminal.
func (b *bar) hidden(write func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shown {
		b.c.Progress("")
		b.shown = false
	}
	write()
}
