package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/cmd/peer/internal/page"
	"github.com/chorus-net/chorus/compute/sql"
)

// minDemo is the least number of peers in a demo. With fewer than three, the others have no majority after
// one is killed.
const minDemo = 3

// DemoCommand returns the command `peer demo`.
func DemoCommand(c *cli.Console) *cobra.Command {
	var n int
	var once bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a demo ring on this machine, and kill a peer of it",
		Long: `Run several real peers in this process, over libp2p on loopback, with their
disks in a temporary folder. They store keys, share tasks, run a MapReduce, hold
a lock, append to a table, and survive the loss of one peer. If peer-sql is
installed, a stream counts the events of the table. Nothing else is changed, and
the folder is removed at the end.

The demo stays up until you interrupt it. With --once it ends after the story,
with exit status 0 if everything worked, and 5 if not.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if n < minDemo || n > len(demoNames) {
				return cli.Usage("peer demo", "-n must be from %d to %d, not %d", minDemo, len(demoNames), n)
			}
			return runDemo(cmd.Context(), c, n, once)
		},
	}
	cmd.Flags().IntVarP(&n, "peers", "n", 5, "number of peers")
	cmd.Flags().BoolVar(&once, "once", false, "end after the story")
	return cmd
}

// runDemo starts a ring of n peers in this process, plays the story, and keeps the ring until ctx ends, unless
// once is set.
func runDemo(ctx context.Context, c *cli.Console, n int, once bool) (err error) {
	dir, err := os.MkdirTemp("", "chorus-demo-")
	if err != nil {
		return fmt.Errorf("make a folder for the demo: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	out := c.Out
	if c.JSON {
		out = io.Discard
	}
	s := &story{c: c, out: out, start: time.Now(), doc: demoDoc{Peers: n, Failed: []string{}}}
	s.tell("%s start, each with a disk of its own in %s", sentence(demoNames[:n]), dir)
	s.engine, _ = sql.Find() // without it the demo has no stream
	ring, err := startDemoRing(ctx, dir, n, s.engine)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ring.close()) }()
	s.ring, s.demo = ring.ring, ring
	if err := s.play(ctx); err != nil {
		return s.broken(ctx, err)
	}
	if c.JSON {
		if err := c.Print(s.doc, nil); err != nil {
			return err
		}
	}
	switch held := len(s.doc.Failed) == 0; {
	case once && !held:
		return s.broken(ctx, nil)
	case once:
		return nil
	case !held:
		s.tell("not all of that held: %s", strings.Join(s.doc.Failed, "; "))
	}
	site, err := page.Listen(0, ring.connect, ring, c.Logger("error"))
	if err != nil {
		return err
	}
	s.tell("the ring stays up; watch it in a browser, where a click kills a peer or starts it again:\n\n        %s\n", site.URL())
	fmt.Fprintln(out, "        Talk to it from another shell:")
	lines := []string{"get " + storyKey, "ring", "submit primes --input 1000000 --n 50", "job show " + s.doc.Job}
	if s.doc.Stream != "" {
		lines = append(lines, `sql "select page, count(*) as clicks from `+storyTable+` group by page"`, "table read "+storyStream+" --follow")
	}
	for _, line := range lines {
		fmt.Fprintf(out, "\n        %s %s --home %s", invocation(), line, s.ring.Home(0))
	}
	fmt.Fprint(out, "\n\n        Ctrl-C ends it and removes the folder.\n")
	return site.Serve(ctx)
}

// play runs all steps. An error ends the story. What did not hold is in doc.Failed, and the story goes on.
func (s *story) play(ctx context.Context) error {
	defer func() { s.doc.WallS = time.Since(s.start).Seconds() }()
	s.named = make(cli.PeerNames)
	for _, node := range s.ring.Nodes() {
		s.named[node.ID()] = node.Name()
	}
	for _, step := range []func(context.Context) error{s.agree, s.keep, s.read, s.work, s.count, s.lock, s.click, s.kill, s.revive} {
		if err := bounded(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// bounded runs a step with a time limit.
func bounded(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return step(ctx)
}

// invocation returns how the program was started, for commands that people can copy.
func invocation() string {
	if exe, err := os.Executable(); err == nil && strings.Contains(exe, "go-build") {
		return "go run ./cmd/peer"
	}
	return os.Args[0]
}
