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

// leaveCommand returns the command `peer leave`.
func leaveCommand(c *cli.Console) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Hand all data over to other peers, and leave the ring",
		Long: `Hand all data of this peer over to other peers, then leave the ring and stop. To
stop a peer and start it again later, end it with a signal instead: then it
keeps its keys. After peer leave, peer run in this home needs --join with an
address of the ring, and joins again as a member.

The command says what it waits for. It gives up when nothing has moved for two
minutes, or after --timeout if that is given. The peer then stays a member.

Jobs that were submitted at this peer without --durable end with it. So the
command is refused while there are unfinished ones. It is also refused while
this peer stores writes for unreachable replicas (put --w sloppy) that no other
peer can take. --force leaves in both cases: such writes then remain only in
this home, where nobody finds them.

The command is refused, too, if writes would then depend on a peer whose disk or
quota is full. With --force such writes fail until that peer has room.

The command warns if the keys depend on one peer, if too few peers, zones or
hosts will be left to go on without one of them, and if one inviter or none
will be left. Make another inviter first: peer promote --inviter NAME.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				status, err := cl.Status(ctx)
				if err != nil {
					return err
				}
				risks, err := risksOf(ctx, c, cl.Risks, client.RiskSpec{Leaving: true})
				if err != nil {
					return err
				}
				if len(risks) > 0 {
					c.Warn("%s", riskLines(risks, len("warning: ")))
				}
				stop := showLeave(ctx, c, cl)
				var left client.Left
				if force {
					left, err = cl.LeaveForced(ctx)
				} else {
					err = cl.Leave(ctx)
				}
				if stop(); err != nil {
					return err
				}
				doc := struct {
					ID string `json:"id"`
					client.Left
					Risks []client.Check `json:"risks,omitempty"`
				}{status.ID, left, risks}
				return c.Print(doc, func(out io.Writer) {
					fmt.Fprintf(out, "%s left ring %s; its keys are with other peers\n", nameOf(status), status.Ring)
					if left.Hints > 0 {
						fmt.Fprintf(out, "%d writes that it stored for unreachable replicas remain only in its home\n", left.Hints)
					}
				})
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "leave even if jobs end with this peer, writes that it stores for others are lost, or other peers are full")
	return cmd
}

// leaveNoteInterval is how often `peer leave` asks what the peer waits for.
const leaveNoteInterval = 2 * time.Second

// showLeave prints what the leave of the running peer waits for, whenever that changes, until stop is called.
func showLeave(ctx context.Context, c *cli.Console, cl *client.Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for told := ""; ; {
			select {
			case <-time.After(leaveNoteInterval):
			case <-ctx.Done():
				return
			}
			if s, err := cl.Status(ctx); err == nil && s.Leaving != "" && s.Leaving != told {
				told = s.Leaving
				c.Note("waiting: %s", cli.Visible(told))
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
