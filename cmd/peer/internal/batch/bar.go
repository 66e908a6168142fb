package batch

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// barEvery is how often the progress is drawn.
	barEvery = 250 * time.Millisecond
	// unfitLooks is how often a list must be seen to fit no peer before the one warning. Peers that have just met know little of each other.
	unfitLooks = 4
)

// bar shows how far a list is. It asks the peer, because results that come in order may be far behind the tasks.
type bar struct {
	c       *cli.Console
	results atomic.Int64
	stop    func()
	trouble string // the last failed attempt that was seen; it may be read after stop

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
		for unfit := 0; ; {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			ended, why := int(b.results.Load()), ""
			if p, err := cl.JobPart(ctx, client.JobQuery{ID: job, Bytes: 1, Bare: true}); err == nil { // the results report any error
				if why, b.trouble = p.Why, cmp.Or(p.Trouble, b.trouble); p.Trouble != "" && !compute.Unfit(why) {
					why = strings.TrimSuffix(p.Trouble+"; "+why, "; ") // a task that waits for its next attempt makes its peers look busy
				}
				if p.Tasks >= tasks {
					ended = max(ended, min(p.Done+p.Failed, tasks))
				}
			}
			if compute.Unfit(why) {
				if unfit++; unfit == unfitLooks {
					b.hidden(func() { c.Warn("%s", cli.OneLine(why)) })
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
