package main

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay"
)

// firstSignalPeriod is how long further signals are ignored after the first. timeout(1), and scripts that end a
// process and its group, send two signals at once, and the second would end the peer before it has stopped
// in order.
const firstSignalPeriod = 200 * time.Millisecond

func main() {
	overlay.Init()
	p2p.LogTo(slog.DiscardHandler) // libp2p's logs; what matters comes as errors
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, func() {
		time.Sleep(firstSignalPeriod)
		stop() // from now on a signal ends the process
	})
	code := execute(ctx, cli.New(), os.Args[1:])
	stop()
	os.Exit(code)
}

// execute runs the command that args name, and returns the exit status of the process.
func execute(ctx context.Context, c *cli.Console, args []string) int {
	root := newRoot(c) // the flags of all commands are declared here
	return c.Execute(ctx, shieldQuery(root, args))
}
