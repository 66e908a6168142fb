package main

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay"
)

// firstSignalPeriod is for how long after the first signal others are ignored. timeout(1), and scripts that end a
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
	code := execute(ctx, newConsole(), os.Args[1:])
	stop()
	os.Exit(code)
}
