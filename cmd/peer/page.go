package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/cmd/peer/internal/page"
	"github.com/chorus-net/chorus/overlay/client"
)

// pageCommand returns the command `peer page`.
func pageCommand(c *cli.Console) *cobra.Command {
	port := 0
	cmd := &cobra.Command{
		Use:   "page",
		Short: "Show the ring and its data in a browser",
		Long: `Serve a web page that shows the ring, live, until the command is interrupted. It
has the health of the ring, its peers, and its data: namespaces, keys, locks,
tables, streams and jobs. A box runs SQL on the ring's tables.

Open the address that the command prints. Its last part is a secret key: whoever
has it on this machine can read all that this peer may read. Other machines
cannot connect. The page is read-only.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return servePage(cmd.Context(), c, port) },
	}
	cmd.Flags().IntVar(&port, "port", 0, "port on this machine; 0 takes any free one")
	return cmd
}

// servePage serves the page until ctx ends.
func servePage(ctx context.Context, c *cli.Console, port int) error {
	if port < 0 || port > 65535 {
		return cli.Usage("peer page", "--port must be from 0 to 65535, not %d", port)
	}
	// A peer that does not run is an error now, not on a page.
	if err := c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error { _, err := cl.Status(ctx); return err }); err != nil {
		return err
	}
	quiet := *c
	quiet.Waiter = nil // the browser says what it waits for
	s, err := page.Listen(port, quiet.WithPatientClient, nil, c.Logger("error"))
	if err != nil {
		return err
	}
	doc := struct {
		URL string `json:"url"`
	}{s.URL()}
	if err := c.Print(doc, func(out io.Writer) { fmt.Fprintln(out, doc.URL) }); err != nil {
		return errors.Join(err, s.Close())
	}
	c.Note("open this address in a browser; Ctrl-C ends it")
	return s.Serve(ctx)
}
