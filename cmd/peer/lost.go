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

// lostCommand returns the command `peer lost`.
func lostCommand(c *cli.Console) *cobra.Command {
	var accept bool
	cmd := &cobra.Command{
		Use:   "lost",
		Short: "List the keys that damaged disks have lost, or accept the loss",
		Long: `List the keys, registers, large values and ranges of keys of which no replica
has a good copy, because disks were damaged. Calls that need them fail, and so
do lists and backups that would include them. The ring is not healthy meanwhile.

A key leaves the list when it is written anew or deleted. With --accept the ring
goes on without all that is listed: a key then has the newest copy that is left,
which may be an older value, or it is gone. That cannot be undone. Afterwards
peer restore --merge brings missing keys back from a backup.

The exit status is 5 if something is lost, or if a peer did not answer.`,
		Example: "  peer lost\n  peer lost --accept",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if accept {
				return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error { return showLosses(ctx, c, cl.AcceptLoss, true) })
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error { return showLosses(ctx, c, cl.Lost, false) })
		},
	}
	cmd.Flags().BoolVar(&accept, "accept", false, "go on without what is lost")
	return cmd
}

// showLosses prints the losses that a call returns. It fails if some remain, or may.
func showLosses(ctx context.Context, c *cli.Console, call func(context.Context) (client.Losses, error), accepted bool) error {
	l, err := call(ctx)
	if err != nil {
		return err
	}
	err = c.Print(l, func(out io.Writer) {
		for _, one := range l.Losses {
			fmt.Fprintf(out, "%s  %s\n", one.Found.Local().Format(time.DateTime), cli.Visible(one.What))
		}
		if l.More > 0 {
			fmt.Fprintf(out, "and at least %d more\n", l.More)
		}
		switch {
		case len(l.Silent) > 0:
		case len(l.Losses) == 0:
			fmt.Fprintln(out, "nothing is lost")
		case accepted:
			fmt.Fprintln(out, "the loss is accepted: the ring goes on without these")
		}
	})
	switch {
	case err != nil:
		return err
	case len(l.Losses) > 0 && !accepted:
		return &client.Error{
			Code: client.CodeUnhealthy, Message: "no replica has a good copy of these",
			Fix: "write or delete such keys, or go on without them: peer lost --accept",
		}
	case len(l.Silent) > 0:
		return &client.Error{
			Code: client.CodeUnhealthy, Message: "no answer from " + strings.Join(l.Silent, ", ") + ", whose shards may have losses",
			Fix: "peer doctor, and then the same command again",
		}
	}
	return nil
}
