package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// forgetCommand returns the command `peer forget`.
func forgetCommand(c *cli.Console) *cobra.Command {
	var force, dry bool
	cmd := &cobra.Command{
		Use:   "forget PEER...",
		Short: "Retire peers that will not come back",
		Long: `Retire peers that will not come back. Name them by name or ID, or the beginning
or end of the ID, as peer peers shows them. The parts of the key space (shards)
that these peers had continue without them, and deleted keys need not wait for
them. A peer that still answers is refused: use peer leave there.

In most cases nothing is lost, since the other replicas have all keys. If a
majority of a shard's replicas is gone, its keys can be neither read nor written
until peers return, or --force declares them lost. Then the shard continues with
what its remaining replicas have. Acknowledged writes that none of them has are
lost. So the command first prints which shards are concerned, how many keys are
left there, and since when the peers were away. With --dry-run it ends there.
Name all lost peers at once: a shard continues only when all its missing peers
are back or forgotten.

A shard without any remaining replica, for example after ns set --n 1, starts
empty: all its keys are lost. If a forgotten peer returns, it is treated like
one that was away. Never use --force in a network partition.`,
		Example: "  peer forget ada\n  peer forget --dry-run ada bob\n  peer forget --force ada bob",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				return forget(ctx, c, cl, client.ForgetAllSpec{Peers: args, Force: force}, dry)
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "also if keys have lost the majority of their replicas; acknowledged writes may be lost")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show what would be lost")
	return cmd
}

// forget asks the running peer what it costs to retire the peers in spec. It retires them if no keys can be
// lost, or if spec.Force accepts that. With dry it only prints the cost.
func forget(ctx context.Context, c *cli.Console, cl *client.Client, spec client.ForgetAllSpec, dry bool) error {
	plan, err := cl.PlanForget(ctx, spec.Peers...)
	var e *client.Error
	if errors.As(err, &e) && e.Code == client.CodeNotAvailable && !dry && len(spec.Peers) == 1 {
		// The running peer has an older release, which knows only this call.
		f, err := cl.Forget(ctx, client.ForgetSpec{Peer: spec.Peers[0], Force: spec.Force})
		if err != nil {
			return err
		}
		return c.Print(f, func(out io.Writer) { printForgotten(c, out, f) })
	}
	if err != nil {
		return err
	}
	if dry {
		return c.Print(plan, func(out io.Writer) { printForgetPlan(out, plan) })
	}
	if plan.Force {
		if c.JSON && !spec.Force {
			if err := c.Print(plan, nil); err != nil {
				return err
			}
		}
		if !c.JSON && !c.Quiet {
			printForgetPlan(c.Err, plan)
		}
		if !spec.Force {
			return refusedPlan(plan, spec.Peers)
		}
	}
	list, err := cl.ForgetAll(ctx, spec)
	if err != nil {
		return err
	}
	doc := any(list)
	if len(spec.Peers) == 1 {
		doc = list[0]
	}
	return c.Print(doc, func(out io.Writer) {
		for _, f := range list {
			printForgotten(c, out, f)
		}
	})
}

// refusedPlan returns the error for peers that cannot be retired without the risk of losing writes.
func refusedPlan(plan client.ForgetPlan, named []string) error {
	who, start := cli.ShellLine(named...), "start the peers that are down"
	if slices.ContainsFunc(plan.Peers, func(p client.MissingPeer) bool { return p.Emptied }) {
		start += ", and keep each folder data.damaged for peer salvage"
	}
	return &client.Error{
		Code:    client.CodeQuorumLost,
		Message: fmt.Sprintf("forget %s: %s would go on without a majority of their replicas, and writes may be lost there", who, cli.Count(len(plan.AtRisk), "shard")),
		Fix:     start + "; if they will not come back: peer forget --force " + who,
	}
}

// forgetName returns a name for a peer that `peer forget` accepts.
func forgetName(p client.MissingPeer) string {
	if p.Name != "" {
		return p.Name
	}
	return cli.ShortID(p.ID)
}

// printForgetPlan prints what it costs to retire the peers of a plan.
func printForgetPlan(out io.Writer, plan client.ForgetPlan) {
	for _, p := range plan.Peers {
		away := "away since before the running peer started"
		if !p.Since.IsZero() {
			away = fmt.Sprintf("away since %s, for %s", p.Since.Local().Format(time.DateTime), shortTime(time.Since(p.Since)))
		}
		if p.Emptied {
			away = "back in the ring without its keys (if it has a folder data.damaged, keep that for peer salvage)"
		}
		fmt.Fprintf(out, "%s %s: %s; %s count on it\n", cli.Visible(forgetName(p)), p.ID, away, cli.Count(p.Shards, "shard"))
	}
	if !plan.Force {
		fmt.Fprintln(out, "nothing is lost: a majority of the replicas is there for every key")
		return
	}
	var shards, lost []int
	var since time.Time
	for _, s := range plan.AtRisk {
		shards = append(shards, s.Shard)
		if s.Left == 0 {
			lost = append(lost, s.Shard)
		}
		if !s.Since.IsZero() && (since.IsZero() || s.Since.Before(since)) {
			since = s.Since
		}
	}
	before := ""
	if !since.IsZero() {
		before = fmt.Sprintf(" before %s, when they lost the majority,", since.Local().Format(time.DateTime))
	}
	fmt.Fprintf(out, "%s have no majority of their replicas left: %s\n", cli.Count(len(shards), "shard"), someShards(shards))
	fmt.Fprintf(out, "the replicas that are left hold %s there; writes that were acknowledged%s and that none of them holds are lost\n", cli.Count(plan.Keys, "key"), before)
	if len(plan.Ordered) > 0 {
		fmt.Fprintf(out, "these ordered namespaces and tables may lose their last changes: %s\n", cli.Visible(strings.Join(plan.Ordered, ", ")))
	}
	if len(lost) > 0 {
		fmt.Fprintf(out, "all keys are lost in %s, of which no replica is left: %s\n", cli.Count(len(lost), "shard"), someShards(lost))
	}
	for _, p := range plan.Waits {
		fmt.Fprintf(out, "%s also miss %s: they wait for it too, unless it is forgotten as well\n", cli.Count(p.Shards, "shard"), cli.Visible(forgetName(p)))
	}
}

// maxShardsShown is how many shards are listed on a line.
const maxShardsShown = 16

// printForgotten prints what happened when a peer was retired.
func printForgotten(c *cli.Console, out io.Writer, f client.Forgotten) {
	shards := cli.Count(f.Shards, "shard") + " go on without it"
	if f.Shards == 0 {
		shards = "other peers have taken its place already"
	}
	fmt.Fprintf(out, "%s is forgotten: %s, %d of %d peers know\n", f.ID, shards, f.Told, f.Of)
	if len(f.Forced) == 0 {
		return
	}
	fmt.Fprintf(out, "acknowledged writes may be lost in %s, which had no majority left: %s\n", cli.Count(len(f.Forced), "shard"), someShards(f.Forced))
	if len(f.Lost) > 0 {
		fmt.Fprintf(out, "all keys are lost in %s, of which no replica is left: %s\n", cli.Count(len(f.Lost), "shard"), someShards(f.Lost))
	}
	for _, peer := range f.Waits {
		fmt.Fprintf(out, "they still wait for %s: start it, or if it will not come back: %s\n", peer, c.AddHome("peer forget --force "+peer))
	}
}

// someShards returns the first maxShardsShown numbers of a list of shards.
func someShards(shards []int) string {
	names := make([]string, 0, maxShardsShown)
	for _, shard := range shards[:min(len(shards), maxShardsShown)] {
		names = append(names, fmt.Sprint(shard))
	}
	if len(shards) > maxShardsShown {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}
