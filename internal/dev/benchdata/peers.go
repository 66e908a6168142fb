package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

// functions has those of all datasets.
var functions = data.NewFamily("bench/v1")

// These variables make the program a second peer: they have the address of the first, and a home.
const (
	joinVariable = "BENCHDATA_JOIN"
	homeVariable = "BENCHDATA_HOME"
)

func peerConfig(home string, workers int) overlay.Config {
	engine, _ := sql.Find() // the workload that needs it says so
	return overlay.Config{
		Home: home, Open: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Workers: workers, SQL: engine, Funcs: []overlay.AnyFunc{functions, countWords, sumBelow},
	}
}

// withPeer calls a function with a peer that has a home on disk and a worker for each core. If the setup has two peers, they share the
// cores, and the other one is a process of its own.
func withPeer(ctx context.Context, s setup, use func(*overlay.Node) error) (err error) {
	homes, err := os.MkdirTemp(s.dir, "homes-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(homes)) }()
	config := peerConfig(homes+"/first", s.cores)
	if config.Create = true; s.twoPeers {
		config.Workers = s.cores / 2
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(config.Workers))
	}
	node, err := overlay.Join(ctx, config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	if s.twoPeers {
		stop, err := startSecond(ctx, node, homes+"/second", config.Workers)
		if err != nil {
			return err
		}
		defer stop()
	}
	return use(node)
}

// startSecond returns once another process has joined the ring of a node.
func startSecond(ctx context.Context, first *overlay.Node, home string, cores int) (stop func(), err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), joinVariable+"="+first.Addrs()[0], homeVariable+"="+home, fmt.Sprint("GOMAXPROCS=", cores))
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	stop = func() {
		in.Close()
		_ = cmd.Wait() // it prints what went wrong
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		stop()
		return nil, fmt.Errorf("start the second peer: %w", err)
	}
	return stop, nil
}

// beSecond runs a second peer until its standard input ends, and exits. It returns if this process is no such peer.
func beSecond() {
	if os.Getenv(joinVariable) == "" {
		return
	}
	config := peerConfig(os.Getenv(homeVariable), runtime.GOMAXPROCS(0))
	config.Peers = []string{os.Getenv(joinVariable)}
	if _, err := overlay.Join(context.Background(), config); err != nil {
		fmt.Fprintln(os.Stderr, "benchdata:", err)
		os.Exit(1)
	}
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
	os.Exit(0)
}

// cold is the time from the start of a system to its first answer.
var cold = &workload{name: "cold", systems: map[string]system{chorus: coldByChorus}, python: []string{"spark", "dask", "ray"}}

var sumBelow = overlay.Func("sum/v1", func(_ context.Context, n int) (int, error) { return n * (n - 1) / 2, nil })

func coldByChorus(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	watch.start()
	err = withPeer(ctx, s, func(node *overlay.Node) error {
		defer watch.stop()
		job, err := sumBelow.Submit(ctx, node, 100)
		if err != nil {
			return err
		}
		sum, err := job.Wait(ctx)
		digest = digestOf("sum", sum)
		return err
	})
	return digest, err
}
