package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// verifyCommand returns the command `peer verify`.
func verifyCommand(c *cli.Console) *cobra.Command {
	var o client.VerifyOptions
	cmd := &cobra.Command{
		Use:   "verify [PEER...]",
		Short: "Read and check all data of a peer or of the ring, and have damage repaired",
		Long: `Read all data of this peer from its disk, and check each checksum. With names
or --all, other peers do the same. Each peer fetches what is damaged from other
replicas. The command waits for that, and says what was found and whether it
has been repaired. The peers go on serving, and give way to requests. Last they
compare the replicas of their ordered namespaces, and replace one that differs
from the majority.

Each peer does this by itself once a week: see --scrub-every of peer run. If
the command is interrupted, the peers finish in that way, at a lower rate. A
second peer verify joins one that is under way.

If no peer runs in the home, the command reads the home itself. The peer then
repairs what was found when it starts.

The exit status is 5 if something is still damaged or differs, or if a peer could
not be verified. Damage that has been repaired does not count.`,
		Example: "  peer verify\n  peer verify --all\n  peer verify anna ben -o json",
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Peers = args; o.All && len(args) > 0 {
				return cli.Usage("peer verify", "--all verifies every peer, so it takes no names")
			}
			if o.Wait == 0 {
				o.Wait = -1
			}
			v, err := verify(cmd.Context(), c, o)
			if err != nil {
				return err
			}
			if err := c.Print(v, func(out io.Writer) { printVerification(c, out, v) }); err != nil {
				return err
			}
			return verdictOf(v)
		},
	}
	cmd.Flags().BoolVar(&o.All, "all", false, "verify all peers of the ring")
	cmd.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long to wait for repairs when all is read")
	return cmd
}

// verify has running peers check their data, or checks the home if its peer is stopped.
func verify(ctx context.Context, c *cli.Console, o client.VerifyOptions) (v client.Verification, err error) {
	bar := c.NewBar("verify", 0)
	defer c.Progress("")
	o.Progress = func(v client.Verification) {
		var done, of int64
		reading := false
		for _, p := range v.Peers {
			done, of, reading = done+p.Bytes, of+p.Of, reading || !p.Done && p.Error == ""
		}
		switch {
		case reading && done == 0: // there is no rate yet
		case reading:
			bar.Set(done, of)
		case len(v.Logs) > 0 || v.Intact():
			c.Progress("verify: comparing the replicas of ordered namespaces, %s done", cli.Count(len(v.Logs), "shard"))
		default:
			c.Progress("verify: waiting for repairs, or for a peer that has stopped answering")
		}
	}
	running := false
	err = c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) (err error) {
		running = true
		v, err = cl.Verify(ctx, o)
		return err
	})
	if !running && errors.Is(err, client.ErrNoPeer) && !o.All && len(o.Peers) == 0 {
		return overlay.VerifyHome(ctx, c.Home, o.Progress)
	}
	return v, err
}

// printVerification prints what each peer has read and found.
func printVerification(c *cli.Console, out io.Writer, v client.Verification) {
	for _, p := range v.Peers {
		if c.Quiet && p.Intact() {
			continue
		}
		found := foundAt(p)
		text := fmt.Sprintf("read %s in %s; %s", cli.ByteCount(p.Bytes), cli.Count(int(p.Values), "value"), found)
		if p.Error != "" && p.Values == 0 {
			text = "not verified: " + p.Error
		} else if p.Error != "" {
			text = fmt.Sprintf("not verified: %s. Before that it %s", p.Error, text)
		}
		fmt.Fprintf(out, "%s: %s\n", cli.Visible(p.Name), cli.Visible(text))
		for _, d := range p.Named {
			fmt.Fprintf(out, "  %-8s  %s\n", map[bool]string{true: "repaired", false: "damaged"}[d.Repaired], cli.Visible(d.What))
		}
		if more := p.Damaged - int64(len(p.Named)); more > 0 && len(p.Named) > 0 {
			fmt.Fprintf(out, "  and %d more\n", more)
		}
	}
	agree := 0
	for _, l := range v.Logs {
		if text := differenceOf(l); text == "" {
			agree++
		} else if !c.Quiet || !l.Intact() {
			fmt.Fprintf(out, "ordered %s (shard %d): %s\n", cli.Visible(strings.Join(l.Namespaces, ", ")), l.Shard, cli.Visible(text))
		}
	}
	if agree > 0 && !c.Quiet {
		fmt.Fprintf(out, "ordered: all replicas agree in %s\n", cli.Count(agree, "shard"))
	}
}

// differenceOf says how the replicas of an ordered shard differ, or which were not compared. It is "" if all agree.
func differenceOf(l client.LogComparison) string {
	var parts []string
	switch {
	case l.Error != "":
		parts = append(parts, "not compared: "+l.Error)
	case len(l.Disputed) > 0:
		parts = append(parts, "the replicas at "+somePeers(l.Disputed)+" differ, and none has a majority")
	case len(l.Differ) > 0:
		parts = append(parts, somePeers(l.Differ)+" differed from the majority, and "+map[bool]string{true: "was replaced", false: "is not replaced yet"}[l.Replaced])
	case len(l.LeftOut) > 0 && len(l.Equal) > 1:
		parts = append(parts, somePeers(l.Equal)+" agree")
	}
	for _, out := range l.LeftOut {
		parts = append(parts, "left out "+out)
	}
	return strings.Join(parts, "; ")
}

// foundAt says which damage a peer has found.
func foundAt(p client.PeerVerification) string {
	var parts []string
	if p.Damaged > 0 {
		parts = append(parts, fmt.Sprintf("%s, %d repaired", cli.Count(int(p.Damaged), "damaged value"), p.Damaged-p.Unrepaired))
	}
	if p.Corrected > 0 {
		parts = append(parts, cli.Count(int(p.Corrected), "place")+" in files corrected")
	}
	if p.Lost > 0 {
		parts = append(parts, cli.Count(int(p.Lost), "place")+" in files lost")
	}
	if p.InDoubt > 0 {
		parts = append(parts, cli.Count(int(p.InDoubt), "range")+" of keys in doubt")
	} else if p.Lost > 0 {
		parts = append(parts, "no keys are in doubt any more")
	}
	if len(parts) == 0 {
		return "no damage"
	}
	return strings.Join(parts, "; ")
}

// verdictOf returns the error with which peer verify ends, or nil.
func verdictOf(v client.Verification) error {
	var damaged, unread []string
	for _, p := range v.Peers {
		if p.Unrepaired+p.InDoubt > 0 {
			damaged = append(damaged, p.Name)
		} else if !p.Intact() {
			unread = append(unread, p.Name)
		}
	}
	e := &client.Error{Code: client.CodeUnhealthy}
	switch {
	case len(damaged) > 0 && v.Stopped:
		e.Message, e.Fix = "the home has damaged data", "peer run (the peer fetches good copies from the other replicas), then peer verify. Remove no data folder"
	case len(damaged) > 0:
		e.Message = "damage is not repaired yet at " + somePeers(damaged)
		e.Fix = "start the peers that are down, then the same command; peer doctor names what has no good copy. Remove no data folder"
	case len(unread) > 0:
		e.Message, e.Fix = "not verified: "+somePeers(unread), "start or upgrade these peers, then the same command; peer forget gives up one that is gone for good"
	case !v.Intact():
		e.Message, e.Fix = "replicas of ordered namespaces differ, or could not be compared", "peer doctor"
	default:
		return nil
	}
	return e
}
