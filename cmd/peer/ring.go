package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// ringCommand returns the command `peer ring`.
func ringCommand(c *cli.Console) *cobra.Command {
	var positions bool
	cmd := &cobra.Command{
		Use:   "ring",
		Short: "Show the members of the ring and their shares of the keys",
		Long: `Show the members of the ring, as the running peer sees it, with each peer's
share of the key space. The command also shows how many peers see the same ring,
and names the others. A lost peer stays in the list while keys of the running
peer lack its copy. -v also lists each position around the ring, with the share
that ends there.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				ring, err := cl.Ring(ctx)
				if err != nil {
					return err
				}
				return c.Print(ring, func(out io.Writer) {
					if positions {
						printPositions(c, out, ring)
					}
					printRing(c, out, ring)
				})
			})
		},
	}
	cmd.Flags().BoolVarP(&positions, "positions", "v", false, "also list the positions")
	return cmd
}

// printRing prints a table of the peers, and how many of them see the same ring.
func printRing(c *cli.Console, out io.Writer, ring client.Ring) {
	names := make(cli.PeerNames)
	t := cli.NewTable("PEER", "ID", "ZONE", "OWNS\t", "POSITIONS\t", "STATE", "ADDRESS")
	for _, p := range slices.Concat(ring.Peers, ring.Gone) {
		names[p.ID] = p.Name
		address := ""
		if len(p.Addrs) > 0 {
			address = p.Addrs[0]
		}
		t.Row(names.Name(p.ID), cli.ShortID(p.ID), p.Zone, fmt.Sprintf("%.1f%%", 100*p.Owns), len(p.Positions), stateOf(p), address)
	}
	t.OmitEmpty("ZONE")
	t.Write(c, out)
	verdict := c.Style(out, cli.Green, fmt.Sprintf("%d of %d agree", ring.Agree, ring.Of))
	if ring.Agree < ring.Of {
		verdict = c.Style(out, cli.Red, fmt.Sprintf("%d of %d agree", ring.Agree, ring.Of))
	}
	if len(ring.Disagrees) > 0 {
		ids := make([]string, len(ring.Disagrees))
		for i, id := range ring.Disagrees {
			ids[i] = names.Name(id)
		}
		verdict += "; another ring is seen by " + strings.Join(ids, ", ")
	}
	fmt.Fprintln(out, verdict)
}

// stateOf returns the state of a peer and, if it is gone, for how long.
func stateOf(p client.PeerInfo) string {
	if p.Since.IsZero() {
		return p.State
	}
	return fmt.Sprintf("%s for %v", p.State, time.Since(p.Since).Round(time.Second))
}

// printPositions prints all positions in the order of the ring. The arc from the position before it up to a
// position belongs to the peer there.
func printPositions(c *cli.Console, out io.Writer, ring client.Ring) {
	type place struct{ at, name string } // at is the position in hex
	var places []place
	for _, p := range ring.Peers {
		for _, at := range p.Positions {
			places = append(places, place{at, cli.PeerNames{p.ID: p.Name}.Name(p.ID)})
		}
	}
	slices.SortFunc(places, func(a, b place) int { return strings.Compare(a.at, b.at) })
	t := cli.NewTable("POSITION", "PEER", "OWNS\t")
	for i, p := range places {
		before := places[(i+len(places)-1)%len(places)]
		t.Row(p.at, p.name, fmt.Sprintf("%.2f%%", 100*arcShare(before.at, p.at)))
	}
	t.Write(c, out)
	fmt.Fprintln(out)
}

// arcShare returns which fraction of the ring the arc between two positions is. Both are in hex. The arc
// from a position to itself is the whole ring.
func arcShare(from, to string) float64 {
	const digits = 13 // 52 bits, which a float64 represents exactly
	a, b := leadingHex(from, digits), leadingHex(to, digits)
	share := (b - a) / math.Pow(16, digits)
	if from >= to {
		share++
	}
	return share
}

// leadingHex returns the number in the first digits of a position in hex.
func leadingHex(s string, digits int) float64 {
	v, err := strconv.ParseUint(s[:min(digits, len(s))], 16, 64)
	if err != nil {
		return 0 // not a position; peers do not send that
	}
	return float64(v)
}
