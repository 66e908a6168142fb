package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay/client"
)

// streamListCommand returns the command `peer stream ls`.
func streamListCommand(c *console) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List streams, with their late events, failed windows and errors",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				list, err := cl.Streams(ctx)
				if err != nil {
					return err
				}
				return c.print(list, func(out io.Writer) {
					t := newTable("STREAM", "PEER", "COMPLETE UP TO", "LATE", "FAILED", "QUESTION")
					for _, s := range list {
						complete := ""
						if !s.Note.Mark.IsZero() {
							complete = s.Note.Mark.Format(time.RFC3339)
						}
						t.row(s.Into, cmp.Or(s.Note.Peer, "none yet"), complete, fmt.Sprint(s.Note.Late), fmt.Sprint(s.Note.Failed), s.Question)
					}
					t.write(c, out)
					for _, s := range list {
						c.explainStream(out, s)
					}
				})
			})
		},
	}
}

// explainStream says what is wrong with a stream, and what to do.
func (c *console) explainStream(out io.Writer, s client.StreamInfo) {
	name := visible(s.Into)
	switch {
	case s.Note.Problem != "":
		fmt.Fprintf(out, "%s is stuck: %s\n", name, visible(s.Note.Problem))
		if s.Note.Fix != "" {
			fmt.Fprintf(out, "fix: %s\n", visible(c.advice(s.Note.Fix)))
		}
	case s.Note.Peer == "":
		fmt.Fprintf(out, "%s does not run yet; it takes a peer that has the program peer-sql\n", name)
	}
	if s.Note.Failed > 0 {
		fmt.Fprintf(out, "%s has set windows aside, which the table %s lists; the last cause: %s\n", name, visible(s.FailedTable()), visible(s.Note.Cause))
		fmt.Fprintf(out, "fix: stop the stream, and run it with a mended query or other flags; it then counts them again\n")
	}
	if s.Note.Lost > 0 {
		fmt.Fprintf(out, "%s lacks events that its table deleted while it was stopped: up to %d\n", name, s.Note.Lost)
	}
}
