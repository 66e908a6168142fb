package main

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/overlay"
)

// console returns the surroundings of a command in the test's process.
func (s *shell) console(out, stderr io.Writer) *cli.Console {
	env, values := s.environ(), make(map[string]string)
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	return &cli.Console{
		In: strings.NewReader(s.in), Out: out, Err: stderr, Join: s.join,
		Environ: func() []string { return env }, Getenv: func(name string) string { return values[name] },
	}
}

// join starts a peer in the test's process. In a bubble the peer listens in memory, on the TCP ports that it has asked for.
func (s *shell) join(ctx context.Context, config overlay.Config) (*overlay.Node, error) {
	config.SQL = "" // the engine is a process
	if network := bubble.NetworkOf(s.t); network != nil {
		asked := config.Listen
		config.Network, config.Listen = newLoopback(network), nil
		for _, addr := range asked {
			if !strings.Contains(addr, "/udp/") {
				config.Listen = append(config.Listen, strings.Replace(addr, "0.0.0.0", "127.0.0.1", 1))
			}
		}
	}
	return overlay.Join(ctx, config)
}

// call starts a command in the test's process. A kill ends a peer as a crash would, and interrupts any other command.
func (s *shell) call(args ...string) *proctest.Process {
	var joined atomic.Pointer[overlay.Node]
	as := *s // the test may change s while the command runs
	return proctest.Call(s.t, "peer "+args[0]+" at "+filepath.Base(s.home), func(ctx context.Context, out, stderr io.Writer) int {
		console := as.console(out, stderr)
		console.Join = func(ctx context.Context, config overlay.Config) (*overlay.Node, error) {
			node, err := as.join(ctx, config)
			joined.Store(node)
			return node, err
		}
		return execute(ctx, console, args)
	}, func() {
		if node := joined.Load(); node != nil {
			node.Kill()
		}
	})
}
