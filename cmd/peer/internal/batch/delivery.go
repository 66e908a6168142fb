package batch

import (
	"bufio"
	"context"
	"sync"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// delivery writes the results of one list.
type delivery struct {
	c       *cli.Console
	o       Options
	out     *bufio.Writer
	names   func() cli.PeerNames
	folder  *folder // nil: all goes to standard output
	record  *record // nil: none is kept
	bar     *bar
	job     string
	durable bool
	fetched bool // another command has started the list, so its time is not known
	tasks   int
	skipped int
	warned  bool // of work that is not kept

	mu        sync.Mutex // guards the counts; files are finished in the background
	done      int
	failed    int
	cancelled int
	late      int
	first     string // the first failure
}

func newDelivery(ctx context.Context, c *cli.Console, cl *client.Client, o Options) *delivery {
	return &delivery{c: c, o: o, out: bufio.NewWriter(c.Out), names: sync.OnceValue(func() cli.PeerNames { return cli.NamesOf(ctx, cl) })}
}
