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

// peersCommand returns the command `peer peers`.
func peersCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "peers",
		Short: "Show the state of each peer",
		Long: `List all peers of the ring, up to 256: name, end of the ID, state, version,
round trip from this peer, time since its start, its number of keys, and how
many of these lack a copy, here or at another peer. The last columns show the
size of its data, its quota, and the free space on its disk. If a peer has a
zone, the table has a column for the zones. ROLE says whether a peer is a server
(peer promote), and whether it may invite. HAS and LABELS show counted things,
such as GPUs, and labels (peer run --has, --label).

A peer that does not answer within 2 seconds is marked so. A lost peer stays in
the table while it is still a replica of some keys. A - is an unknown value, for
example at a peer of an older release.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				peers, err := cl.Peers(ctx)
				if err != nil {
					return err
				}
				return c.Print(peers, func(out io.Writer) { printPeers(c, out, peers) })
			})
		},
	}
}

// printPeers prints a table with a row for each peer.
func printPeers(c *cli.Console, out io.Writer, peers []client.PeerHealth) {
	t := cli.NewTable("PEER", "ID", "ZONE", "STATE", "VERSION", "ROUND TRIP\t", "UP\t", "KEYS\t", "LACK A COPY\t", "KEPT\t", "QUOTA\t", "FREE\t", "ROLE", "HAS", "LABELS")
	for _, p := range peers {
		name := cli.Visible(cli.PeerNames{p.ID: p.Name}.Name(p.ID))
		trip := "-"
		if p.RTTus > 0 {
			trip = fmt.Sprintf("%.1f ms", p.RTTus/1000)
		}
		r := p.PeerReport
		if r == nil {
			t.Row(name, cli.ShortID(p.ID), p.Zone, healthState(p), "-", trip, "-", "-", "-", "-", "-", "-", rolesOf(p.Server, p.Inviter), "", "")
			continue
		}
		quota, free := "none", "-"
		if r.Quota > 0 {
			quota = cli.ByteCount(r.Quota)
		}
		if r.Free >= 0 {
			free = cli.ByteCount(r.Free)
		}
		t.Row(name, cli.ShortID(p.ID), p.Zone, healthState(p), cli.Visible(r.Version), trip, shortTime(time.Duration(r.UptimeS*float64(time.Second))),
			r.Keys, r.Lacking, cli.ByteCount(r.Bytes), quota, free, rolesOf(p.Server, p.Inviter), countedOf(r.Has), r.Labels)
	}
	t.OmitEmpty("ZONE")
	t.OmitEmpty("ROLE")
	t.OmitEmpty("HAS")
	t.OmitEmpty("LABELS")
	t.Write(c, out)
}

// healthState returns the state of a peer and, if it is gone, for how long.
func healthState(p client.PeerHealth) string {
	switch {
	case !p.Since.IsZero():
		return fmt.Sprintf("%s for %s", p.State, shortTime(time.Since(p.Since)))
	case p.State == "silent":
		return "no answer"
	default:
		return p.State
	}
}

// shortTime returns a duration in its two largest units, such as 3d4h.
func shortTime(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= day:
		return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	default:
		return fmt.Sprintf("%ds", d/time.Second)
	}
}
