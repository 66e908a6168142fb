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

// doctorCommand returns the command `peer doctor`.
func doctorCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "Check the ring, and say how to repair what is wrong",
		Long: `Check the whole ring, and print what is wrong with the remedy. Each member
checks itself: its connections, addresses, clock and disk, the copies of its
keys, the leaders and replicas of ordered namespaces, tables, streams, its pass
and its limits. The command also compares the speed of the members, to find slow
disks, slow peers, slow connections, and keys that get most of the calls. It
looks back 2 to 15 minutes, until it has enough samples. A remedy that has to be
carried out at another peer begins with the name of that peer.

It checks the ports for clients of etcd and ZooKeeper, too: their namespaces
must be ordered, and their certificates valid.

The command also says what the loss of each zone would stop, or of a host with
several peers, and whether the ring has too few shards for its peers.

The exit status is 5 if a check failed at any peer. Warnings do not count.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				d, err := cl.Doctor(ctx)
				if err != nil {
					return err
				}
				for i := range d.Checks {
					d.Checks[i].Fix = remedy(c, d.Checks[i])
				}
				if err := c.Print(d, func(out io.Writer) { printDiagnosis(out, d) }); err != nil {
					return err
				}
				if n := d.Failed(); n > 0 {
					return &client.Error{Code: client.CodeUnhealthy, Message: fmt.Sprintf("%d of %d checks failed", n, len(d.Checks))}
				}
				return nil
			})
		},
	}
}

// shownPeers is how many peers a finding names, for people. In a large ring half of the peers may be down.
const shownPeers = 10

// printDiagnosis prints each check with its result and, if it did not pass, what to do.
func printDiagnosis(out io.Writer, d client.Diagnosis) {
	for _, check := range d.Checks {
		at := ""
		if len(check.Peers) > 0 {
			at = somePeers(check.Peers) + ": "
		}
		check.Fix = placeOf(check) + check.Fix
		fmt.Fprintf(out, "%-5s %-7s %s%s\n", check.State, check.Name, cli.Visible(at), cli.Visible(check.Detail))
		for _, more := range []struct{ title, text string }{{"fix", check.Fix}, {"brings", check.Gain}, {"costs", check.Cost}, {"undo", check.Undo}} {
			if more.text != "" {
				fmt.Fprintf(out, "%13s %s: %s\n", "", more.title, cli.Visible(more.text))
			}
		}
	}
}

// placeOf returns what stands before the fix of a check that has to be carried out at other peers, such as "at anna: ".
func placeOf(check client.Check) string {
	if r := check.Remedy; r != nil && (len(r.At) > 1 || len(r.At) == 1 && !r.Here) {
		return "at " + somePeers(r.At) + ": "
	}
	return ""
}

// somePeers lists the first names of peers, and counts the others.
func somePeers(names []string) string {
	text := strings.Join(names[:min(len(names), shownPeers)], ", ")
	if more := len(names) - shownPeers; more > 0 {
		text += fmt.Sprintf(" and %d more (-o json has all)", more)
	}
	return text
}

// remedy returns the fix of a check. It adds --home if the command is to be run at one peer: this one, or one whose home is known.
func remedy(c *cli.Console, check client.Check) string {
	switch r := check.Remedy; {
	case r == nil && len(check.Peers) == 0:
		return c.Advice(check.Fix)
	case r != nil && !r.Here && r.Home != "" && r.Command != "":
		return strings.Replace(check.Fix, r.Command, r.Command+" --home "+cli.ShellWord(r.Home), 1)
	case r == nil || !r.Here || len(r.At) > 1:
		return check.Fix
	case r.Command == "":
		return c.Advice(check.Fix)
	default:
		return strings.Replace(check.Fix, r.Command, c.AddHome(r.Command), 1)
	}
}
