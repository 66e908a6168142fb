package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// timesCommand returns the command `peer times`.
func timesCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "times [PEER]",
		Short: "Show where the time of the last 15 minutes went",
		Long: `Show where the time of each peer, or of the named one, went in the last 15
minutes: how often it went through each stage of its work, and how long that
took. A name in brackets is the peer that answered.

  put, get      the whole call, at the peer that was called
  put.send      a write waits until the next call to its replica starts
  answer        a replica answers a write: network, its work, and back
  answer.read   the same for a read
  disk.queue    a write waits for the disk
  disk.sync     the disk writes and syncs a batch
  task.queue    a task waits at the peer until it runs
  task.steal    another peer answers a request for tasks
  task.run      a task runs
  late          a goroutine of this process waits for a processor
  awake         a timer fires late: the process was halted, or had no processor`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				peers, err := cl.Times(ctx)
				if err != nil {
					return err
				}
				if len(args) == 1 {
					if peers, err = timesOf(peers, args[0]); err != nil {
						return err
					}
				}
				return c.Print(peers, func(out io.Writer) { printTimes(c, out, peers) })
			})
		},
	}
}

// timesOf returns the times of the peer with a name or an ID.
func timesOf(peers []client.PeerTimes, name string) ([]client.PeerTimes, error) {
	for i, p := range peers {
		if name == p.Name || name == p.ID || name == cli.ShortID(p.ID) {
			return peers[i : i+1], nil
		}
	}
	return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no peer %q is in the ring", name), Fix: "peer ring (for the names)"}
}

// printTimes prints a table with the stages of each peer.
func printTimes(c *cli.Console, out io.Writer, peers []client.PeerTimes) {
	t := cli.NewTable("PEER", "STAGE", "COUNT\t", "P50\t", "P99\t", "MOST\t", "SUM\t")
	for _, p := range peers {
		name := p.Name
		if name == "" {
			name = cli.ShortID(p.ID)
		}
		if p.Error != "" {
			t.Row(name, "no answer", "", "", "", "", "")
		}
		for _, s := range p.Stages {
			stage := s.Stage
			if s.Of != "" {
				stage += " (" + s.Of + ")"
			}
			t.Row(name, stage, s.Count, inMS(s.P50), inMS(s.P99), inMS(s.Most), inMS(s.Sum))
		}
	}
	t.Write(c, out)
}

// inMS returns milliseconds in a unit that suits them.
func inMS(ms float64) string {
	switch {
	case ms >= 100_000:
		return fmt.Sprintf("%.0f s", ms/1000)
	case ms >= 1000:
		return fmt.Sprintf("%.3g s", ms/1000)
	default:
		return fmt.Sprintf("%.3g ms", ms)
	}
}
