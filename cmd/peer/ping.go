package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// pingCommand returns the command `peer ping`.
func pingCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "ping PEER",
		Short: "Measure the round trip to another peer",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				peer, err := findPeer(ctx, cl, args[0])
				if err != nil {
					return err
				}
				pong, err := cl.Ping(ctx, peer.ID)
				if err != nil {
					return err
				}
				return c.Print(pong, func(out io.Writer) {
					fmt.Fprintln(out, pongLine(peer, pong))
				})
			})
		},
	}
}

// pongLine returns how fast and by which connection a peer answered.
func pongLine(peer client.PeerInfo, pong client.Pong) string {
	name := cli.PeerNames{peer.ID: peer.Name}.Name(peer.ID)
	switch {
	case pong.Via == client.ViaSelf:
		return name + " is the peer that was asked"
	case pong.Transport == "":
		return fmt.Sprintf("%s answered in %.2f ms", name, pong.RTTus/1000)
	default:
		return fmt.Sprintf("%s answered in %.2f ms, %s over %s (%s)", name, pong.RTTus/1000, pong.Via, pong.Transport, pong.Addr)
	}
}

// findPeer returns the peer that who names: by its name, its ID, or the beginning or end of that. An exact
// match has precedence. It is an error if several peers match, or if the peer is gone.
func findPeer(ctx context.Context, cl *client.Client, who string) (client.PeerInfo, error) {
	ring, err := cl.Ring(ctx)
	if err != nil {
		return client.PeerInfo{}, err
	}
	found := matching(ring.Peers, who)
	if len(found) == 0 {
		found = matching(ring.Gone, who)
	}
	switch {
	case len(found) == 0:
		return client.PeerInfo{}, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no peer %q in the ring", who), Fix: "peer ring"}
	case len(found) > 1:
		ids := make([]string, 0, len(found))
		for _, p := range found {
			ids = append(ids, strings.TrimSpace(p.Name+" "+p.ID))
		}
		return client.PeerInfo{}, cli.Usage("peer ping", "%q may be any of %d peers: %s; use more of the ID", who, len(found), strings.Join(ids[:min(len(ids), 8)], ", "))
	}
	if found[0].State == "gone" {
		return client.PeerInfo{}, isGone(found[0])
	}
	return found[0], nil
}

// matching returns the peers whose name or ID is who. If there are none, it returns those whose ID begins
// or ends with who.
func matching(peers []client.PeerInfo, who string) []client.PeerInfo {
	var found, ends []client.PeerInfo
	for _, p := range peers {
		switch {
		case who == "":
		case p.Name == who || p.ID == who:
			found = append(found, p)
		case strings.HasSuffix(p.ID, who), strings.HasPrefix(p.ID, who):
			ends = append(ends, p)
		}
	}
	if len(found) == 0 {
		return ends
	}
	return found
}

// isGone returns the error for a call to a peer that is gone from the ring.
func isGone(p client.PeerInfo) error {
	since := ""
	if !p.Since.IsZero() {
		since = fmt.Sprintf(" since %s, for %v", p.Since.Local().Format(time.DateTime), time.Since(p.Since).Round(time.Second))
	}
	return &client.Error{
		Code:    client.CodeNoAnswer,
		Message: fmt.Sprintf("ping %s: it does not answer, and is gone from the ring%s", cli.PeerNames{p.ID: p.Name}.Name(p.ID), since),
		Fix:     "start it again; if it will not come back: peer forget " + p.ID,
	}
}
