package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// traceCommand returns the command `peer trace`.
func traceCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "trace KEY",
		Short: "Show the replicas of a key, and its lookup path",
		Long: `Show how the running peer finds a key, whether or not the key exists. The
command prints the key's position and shard, the peers that have the shard, and
the peers that are asked on the way, with their round trips. It does this for
the ring's own lookup and for Kademlia's, side by side.

The epoch of a shard counts how often its set of replicas has changed. The
incarnation of a peer identifies its disk: it changes when the peer returns with
an empty home.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				trace, err := cl.Trace(ctx, args[0])
				if err != nil {
					return err
				}
				names := cli.NamesOf(ctx, cl)
				return c.Print(trace, func(out io.Writer) { printTrace(c, out, trace, names) })
			})
		},
	}
}

// printTrace prints where a key belongs, which peers store it, and how the lookups went.
func printTrace(c *cli.Console, out io.Writer, t client.Trace, names cli.PeerNames) {
	known := "no: the table does not hold the whole ring"
	if t.OneHop {
		known = "yes: the table holds the whole ring"
	}
	moving := ""
	if t.Moving {
		moving = "it moves to another set of peers"
	}
	cli.Fields(out,
		"key", t.Key,
		"position", t.Position,
		"shard", fmt.Sprintf("%d of %d, %s, epoch %d", t.Shard, t.Shards, cli.Count(t.Replicas, "replica"), t.Epoch),
		"moving", moving,
		"owner", names.Name(t.Owner),
		"one hop", known,
	)
	fmt.Fprintln(out)
	voters := cli.NewTable("KEPT BY", "ID", "ZONE", "INCARNATION", "STATE", "ROUND TRIP\t")
	for _, v := range t.Voters {
		state := v.State
		if v.Next {
			state += ", joining"
		}
		voters.Row(names.Name(v.ID), cli.ShortID(v.ID), v.Zone, fmt.Sprintf("%016x", v.Incarnation), state, roundTrip(v.RTTus))
	}
	voters.OmitEmpty("ZONE")
	voters.Write(c, out)
	fmt.Fprintln(out)
	printWalks(c, out, t.Walks, names)
}

// printWalks prints the lookups in columns beside each other: which peers each of them asked, and what it
// found.
func printWalks(c *cli.Console, out io.Writer, walks []client.Walk, names cli.PeerNames) {
	var titles []string
	rows := 0
	for _, w := range walks {
		titles = append(titles, "HOP\t", strings.ToUpper(cli.WayNames[w.Way])+" ASKS", "ROUND TRIP\t")
		rows = max(rows, len(w.Path))
	}
	t := cli.NewTable(titles...)
	for i := range rows {
		var row []any
		for _, w := range walks {
			if i >= len(w.Path) {
				row = append(row, "", "", "")
				continue
			}
			h := w.Path[i]
			asked := names.Name(h.Peer)
			if h.Error != "" {
				asked += ": " + brief(h.Error)
			}
			row = append(row, h.Depth, asked, roundTrip(h.RTTus))
		}
		t.Row(row...)
	}
	var end []any
	for _, w := range walks {
		end = append(end, "", "in all", cli.Micros(w.US))
	}
	t.Row(end...)
	t.Write(c, out)
	for _, w := range walks {
		fmt.Fprintf(out, "%s %s\n", cli.WayNames[w.Way], walkEnd(w, names))
	}
}

// brief returns the last part of an error, which tells the cause. Errors of libp2p have a line for each
// address of a peer.
func brief(text string) string {
	for _, sep := range []string{"\n", "] ", ": "} {
		text = text[strings.LastIndex(text, sep)+1:]
	}
	return strings.TrimSpace(text)
}

// walkEnd returns what a lookup found, and how many hops and messages that took.
func walkEnd(w client.Walk, names cli.PeerNames) string {
	cost := fmt.Sprintf("%s, %s", cli.Count(w.Hops, "hop"), cli.Count(w.Messages, "message"))
	if w.Error != "" || len(w.Found) == 0 {
		return fmt.Sprintf("found nobody: %s; %s", cli.OneLine(w.Error), cost)
	}
	who := names.Name(w.Found[0])
	if w.Hops == 0 {
		who = "this peer"
	}
	if w.Way == client.WayKademlia {
		who += ", the closest by XOR"
	}
	return fmt.Sprintf("found %s: %s", who, cost)
}

// roundTrip returns a round-trip time in microseconds as text, or "-" if there was none.
func roundTrip(us float64) string {
	if us == 0 {
		return "-"
	}
	return cli.Micros(us)
}
