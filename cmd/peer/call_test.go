package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
)

// call is a command that runs in the test's own process. It has the methods of a proctest.Process.
type call struct {
	t         *testing.T
	interrupt context.CancelFunc
	node      atomic.Pointer[overlay.Node] // the peer of `peer run`, once it has joined
	killed    atomic.Bool
	ended     chan struct{}
	status    int // set before ended is closed

	mu  sync.Mutex
	log bytes.Buffer
}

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

// call starts a command, which is killed when the test ends.
func (s *shell) call(args ...string) *call {
	ctx, interrupt := context.WithCancel(context.Background())
	c := &call{t: s.t, interrupt: interrupt, ended: make(chan struct{})}
	console := s.console(c, c)
	console.Join = func(ctx context.Context, config overlay.Config) (*overlay.Node, error) {
		node, err := s.join(ctx, config)
		c.node.Store(node)
		return node, err
	}
	go func() {
		defer close(c.ended)
		if c.status = execute(ctx, console, args); c.killed.Load() {
			c.status = -1
		}
	}()
	s.t.Cleanup(func() {
		c.Kill()
		if s.t.Failed() {
			s.t.Logf("peer %s at %s wrote:\n%s", args[0], filepath.Base(s.home), c.Log())
		}
	})
	return c
}

func (c *call) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(b)
}

func (c *call) Log() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}

func (c *call) Ended() <-chan struct{} { return c.ended }

func (c *call) Running() bool {
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

func (c *call) Signal(sig os.Signal) error {
	switch sig {
	case syscall.SIGINT, syscall.SIGTERM:
		c.interrupt()
	case syscall.SIGKILL:
		c.Kill()
	default:
		return fmt.Errorf("the signal %q needs a process: begin the test with tier.Real", sig)
	}
	return nil
}

// Kill ends a peer as a crash would. Any other command is interrupted.
func (c *call) Kill() {
	c.killed.Store(true)
	if node := c.node.Load(); node != nil {
		node.Kill()
	}
	c.interrupt()
	<-c.ended
}

func (c *call) Wait() int {
	c.t.Helper()
	wait.Receive(c.t, "the command ends", c.ended)
	return c.status
}

var readyLine = regexp.MustCompile(`(?m)^ready: peer \S+ id \S+ listening on ([^\s,]+)[\s,]`)

func (c *call) Ready() (addr string) {
	c.t.Helper()
	wait.For(c.t, "the peer is ready", func() bool { return !c.Running() || readyLine.MatchString(c.Log()) })
	found := readyLine.FindStringSubmatch(c.Log())
	if found == nil {
		c.t.Fatal("the peer has ended before it was ready")
	}
	return found[1]
}
