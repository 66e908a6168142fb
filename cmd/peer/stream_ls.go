package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// streamListCommand returns the command `peer stream ls`.
func streamListCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List streams, with their late events, failed windows and errors",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				list, err := cl.Streams(ctx)
				if err != nil {
					return err
				}
				return c.Print(list, func(out io.Writer) {
					t := cli.NewTable("STREAM", "PEER", "COMPLETE UP TO", "LATE", "FAILED", "QUERY")
					for _, s := range list {
						complete := ""
						if !s.Note.Mark.IsZero() {
							complete = s.Note.Mark.Format(time.RFC3339)
						}
						t.Row(s.Into, cmp.Or(s.Note.Peer, "none yet"), complete, fmt.Sprint(s.Note.Late), fmt.Sprint(s.Note.Failed), s.Question)
					}
					t.Write(c, out)
					for _, s := range list {
						explainStream(c, out, s)
					}
				})
			})
		},
	}
}

// explainStream says what is wrong with a stream, and what to do.
func explainStream(c *cli.Console, out io.Writer, s client.StreamInfo) {
	name := cli.Visible(s.Into)
	switch {
	case s.Note.Problem != "":
		fmt.Fprintf(out, "%s is stuck: %s\n", name, cli.Visible(s.Note.Problem))
		if s.Note.Fix != "" {
			fmt.Fprintf(out, "fix: %s\n", cli.Visible(c.Advice(s.Note.Fix)))
		}
	case s.Note.Peer == "":
		fmt.Fprintf(out, "%s does not run yet; it needs a peer that has the program peer-sql\n", name)
	}
	if s.Note.Failed > 0 {
		fmt.Fprintf(out, "%s has set windows aside, which the table %s lists; the last cause: %s\n", name, cli.Visible(s.FailedTable()), cli.Visible(s.Note.Cause))
		fmt.Fprintf(out, "fix: stop the stream, and run it with a corrected query or other flags; it then counts them again\n")
	}
	if s.Note.Lost > 0 {
		fmt.Fprintf(out, "%s lacks events that its table deleted while it was stopped: up to %d\n", name, s.Note.Lost)
	}
}
