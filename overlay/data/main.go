package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// The variables that [Main] reads.
const (
	joinVariable  = "CHORUS_JOIN"
	serveVariable = "CHORUS_SERVE"
)

// leaveTime bounds how long a program hands over the keys that the ring has given to its peer.
const leaveTime = time.Minute

// Main is the body of a program's main function. It starts a peer that has a family, calls run with it, and stops the peer. If there is an
// error, Main prints it and exits with status 1. An interrupt cancels ctx, and a second one ends the program at once.
//
// The peer keeps its keys in memory. By default it is a ring of its own that listens on loopback, so what it saves ends with the program.
// Two environment variables change that:
//
//	CHORUS_JOIN=TOKEN   the peer joins the ring of a token of peer invite, and leaves it at the end
//	CHORUS_SERVE=1      with CHORUS_JOIN: run is not called, and the peer runs the tasks of others until it is interrupted
//
// A program that needs other settings, or several families, calls [overlay.Join] itself.
func Main(family *Family, run func(ctx context.Context, node *overlay.Node) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	err := runMain(ctx, family, run)
	if stop(); err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "error:", err)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Fix != "" {
		fmt.Fprintln(os.Stderr, "  fix:", e.Fix)
	}
	os.Exit(1)
}

func runMain(ctx context.Context, family *Family, run func(context.Context, *overlay.Node) error) (err error) {
	config := overlay.Config{Create: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: []overlay.AnyFunc{family}}
	token, joins := os.LookupEnv(joinVariable)
	if joins && token == "" { // as after a peer invite that failed; what the program saves would be lost
		return fmt.Errorf("%s is empty; set it to a token of peer invite, or leave it out", joinVariable)
	}
	var level slog.LevelVar
	if level.Set(slog.LevelWarn); joins {
		config.Create, config.Peers, config.Listen = false, []string{token}, []string{"/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/udp/0/quic-v1"}
		config.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: &level}))
	}
	switch serve := os.Getenv(serveVariable); {
	case serve == "" || serve == "0":
	case serve != "1":
		return fmt.Errorf("%s is %q; set it to 1, or leave it out", serveVariable, serve)
	case !joins:
		return fmt.Errorf("%s needs a ring to work for: set %s to a token of peer invite", serveVariable, joinVariable)
	default:
		run = serveTasks
	}
	node, err := overlay.Join(ctx, config)
	if err != nil {
		return err
	}
	defer func() { // also if run panics
		if joins && node.Alive() {
			level.Set(slog.LevelError) // a peer that leaves warns that the others are gone
			err = errors.Join(err, leave(ctx, node))
		}
		err = errors.Join(err, node.Close())
	}()
	return run(ctx, node)
}

// serveTasks returns when the program is interrupted.
func serveTasks(ctx context.Context, node *overlay.Node) error {
	fmt.Fprintf(os.Stderr, "peer %s runs tasks until it is interrupted\n", node.Name())
	select {
	case <-ctx.Done():
		return nil
	case <-node.Done():
		return cmp.Or(node.Err(), errors.New("the peer has stopped"))
	}
}

// leave takes a peer out of its ring. It cannot come back, so nobody should wait for its copies or votes.
func leave(ctx context.Context, node *overlay.Node) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTime)
	defer cancel()
	if err := node.Leave(ctx); err != nil && !errors.Is(err, &client.Error{Code: client.CodeRefused}) { // a guest has nothing to leave
		return fmt.Errorf("leave the ring (if it misses this peer, run: peer forget %s): %w", node.Name(), err)
	}
	return nil
}
