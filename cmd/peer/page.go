package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/page"
	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/overlay/client"
)

// pageCommand returns the command `peer page`.
func pageCommand(c *console) *cobra.Command {
	port := 0
	cmd := &cobra.Command{
		Use:   "page",
		Short: "Show the ring in a browser",
		Long: `Serve a web page that shows the ring, live, until the command is interrupted. It
has the health of the ring with the findings of peer doctor, the peers with
their positions on the ring, the lookup path of a key, which peer ran which task
and where it was stolen, and where the time of the last 15 minutes went.

Open the address that the command prints. Its last part is a secret key, and
other machines cannot connect. The page is read-only, and can save each view as
one file that works offline.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.servePage(cmd.Context(), port) },
	}
	cmd.Flags().IntVar(&port, "port", 0, "port on this machine; 0 takes any free one")
	return cmd
}

// servePage serves the page until ctx ends.
func (c *console) servePage(ctx context.Context, port int) error {
	if port < 0 || port > 65535 {
		return usage("peer page", "--port must be from 0 to 65535, not %d", port)
	}
	connect := func(ctx context.Context, use func(context.Context, page.Ring) error) error {
		return c.withClient(ctx, func(ctx context.Context, cl *client.Client) error { return use(ctx, cl) })
	}
	// A peer that does not run is an error now, not on a page.
	if err := c.withClient(ctx, func(ctx context.Context, cl *client.Client) error { _, err := cl.Status(ctx); return err }); err != nil {
		return err
	}
	s, err := c.openPage(port, connect, nil)
	if err != nil {
		return err
	}
	doc := struct {
		URL string `json:"url"`
	}{s.URL}
	if err := c.print(doc, func(out io.Writer) { fmt.Fprintln(out, doc.URL) }); err != nil {
		return errors.Join(err, s.listener.Close())
	}
	c.note("open this address in a browser; Ctrl-C ends it")
	return s.serve(ctx)
}

// pageServer is a page that listens on this machine alone.
type pageServer struct {
	URL      string // with the key
	listener net.Listener
	server   *http.Server
	panics   *panics.Reporter
}

// openPage listens at a port; 0 is any that is free. control is nil for a ring in which nothing must change.
func (c *console) openPage(port int, connect page.Connect, control page.Switch) (*pageServer, error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return nil, &client.Error{Code: client.CodePortInUse, Message: fmt.Sprintf("--port: %v", err), Fix: "peer page (takes any free port)"}
	}
	at, _ := listener.Addr().(*net.TCPAddr)
	s := page.NewServer(connect, control, at)
	caught := panics.New(c.logger("error"))
	return &pageServer{URL: s.URL(), listener: listener, panics: caught, server: &http.Server{
		Handler: caught.Handler("page", s.Handler()), ReadTimeout: 5 * time.Second, WriteTimeout: time.Minute, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
	}}, nil
}

// serve answers browsers until ctx ends, or a panic has left a lock held.
func (s *pageServer) serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stuck := make(chan error, 1)
	go func() {
		stuck <- s.panics.Watch(ctx)
		_ = s.server.Close()
	}()
	if err := s.server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return <-stuck
}
