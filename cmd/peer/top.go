package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// topCommand returns the command `peer top`.
func topCommand(c *cli.Console) *cobra.Command {
	var every time.Duration
	var n int
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show the task queues, runs and steals of all peers, live",
		Long: `Show the tasks of each peer: how many wait and run, and how many it completed
and stole since its start. From the second refresh on, the command also shows
rates per second. On a terminal it refreshes until it is interrupted. Otherwise
it prints once, or --count times.

IN USE says how much the running tasks were given of the cores, the memory and
the counted things that the peer has (peer run --has).`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if every < 100*time.Millisecond || n < 0 {
				return cli.Usage("peer top", "--every must be at least 100ms, and --count not negative")
			}
			live := cli.IsTerminal(c.Out) && !c.JSON
			if n == 0 && !live {
				n = 1
			}
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				return showTop(ctx, c, cl, every, n, live && n != 1)
			})
		},
	}
	cmd.Flags().DurationVar(&every, "every", time.Second, "time between refreshes, at least 100ms")
	cmd.Flags().IntVar(&n, "count", 0, "number of refreshes; 0 is no limit on a terminal, and 1 elsewhere")
	return cmd
}

// showTop prints the load of all peers n times, or until ctx ends if n is 0. If live is set, each table
// replaces the one before.
func showTop(ctx context.Context, c *cli.Console, cl *client.Client, every time.Duration, n int, live bool) error {
	var before map[string]client.TaskCounts
	var at time.Time
	for i := 0; ; i++ {
		peers, err := cl.Top(ctx)
		if err != nil {
			return err
		}
		now := time.Now()
		err = c.Print(peers, func(out io.Writer) {
			if live {
				fmt.Fprint(out, "\x1b[H\x1b[2J") // ANSI escape sequences: cursor to the top left, clear the screen
			}
			printLoads(c, out, peers, before, now.Sub(at))
		})
		if err != nil || i+1 == n {
			return err
		}
		before, at = make(map[string]client.TaskCounts), now
		for _, p := range peers {
			before[p.ID] = p.Tasks
		}
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// printLoads prints a table with the load of each peer. before has the counts at the previous look, which
// was since ago. They give the rates per second.
func printLoads(c *cli.Console, out io.Writer, peers []client.PeerLoad, before map[string]client.TaskCounts, since time.Duration) {
	t := cli.NewTable("PEER", "WORKERS\t", "RUNNING\t", "QUEUED\t", "DONE\t", "STOLEN IN\t", "STOLEN OUT\t", "STEALS\t", "DONE/S\t", "STEALS/S\t", "IN USE", "LABELS")
	for _, p := range peers {
		if p.Error != "" {
			t.Row(topName(p), "", "", "", "", "", "", "", "", "no answer", "", "")
			continue
		}
		doneRate, stealRate := "", ""
		// Otherwise the peer was restarted in between.
		if b, ok := before[p.ID]; ok && p.Tasks.Done >= b.Done && p.Tasks.Steals >= b.Steals {
			doneRate = fmt.Sprintf("%.0f", float64(p.Tasks.Done-b.Done)/since.Seconds())
			stealRate = fmt.Sprintf("%.0f", float64(p.Tasks.Steals-b.Steals)/since.Seconds())
		}
		t.Row(topName(p), p.Slots, p.Tasks.Running, p.Tasks.Queued, p.Tasks.Done, p.Tasks.StolenIn, p.Tasks.StolenOut, p.Tasks.Steals, doneRate, stealRate,
			usageOf(p.Resources), p.Resources.Labels)
	}
	t.OmitEmpty("LABELS")
	t.Write(c, out)
}

// topName returns the name of a peer, or its short ID.
func topName(p client.PeerLoad) string {
	if p.Name != "" {
		return p.Name
	}
	return cli.ShortID(p.ID)
}
