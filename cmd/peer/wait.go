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
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// peerPoll is the time between two attempts to reach a peer that does not run yet.
	peerPoll = 500 * time.Millisecond
	// waitingNoteInterval is how often the reasons for waiting are printed at most.
	waitingNoteInterval = 2 * time.Second
)

// waitCommand returns the command `peer wait`.
func waitCommand(c *cli.Console) *cobra.Command {
	well := cli.NewChoice("stop", "well", "ready")
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait until the ring is healthy and this peer may be stopped",
		Long: `Wait until the ring is healthy and this peer may be stopped. A ring is healthy
when all peers answer and agree on the ring, and every key has all its copies,
up to date and in their place. Each ordered namespace must have a leader that
serves, each peer room for new keys, no key may be lost (peer lost), and no
table or stream may be damaged or stuck. The peer may be stopped when every key
keeps a majority of up-to-date replicas without it. To restart hosts one by one,
run this on each in turn:

  peer wait && systemctl restart chorus

Standard error shows what the command waits for. It has no time limit unless you
set --timeout; then it also waits for the peer itself to start. The exit status
is 0 if the ring is healthy and the peer may be stopped. It is 5 if the ring
needs more peers, more replicas, or peers that have stayed for longer, and 6
after --timeout. With --for well the command only waits for a healthy ring.

With --for ready it waits until this peer has caught up since its start, however
the other peers are. That is the condition of the probe /readyz.`,
		Example: "  peer wait && systemctl restart chorus\n  peer wait --for well --timeout 10m",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if well.Value == "ready" {
				return waitReady(cmd.Context(), c)
			}
			return waitWell(cmd.Context(), c, well.Value == "stop")
		},
	}
	cmd.Flags().Var(well, "for", "what to wait for: well is a healthy ring; stop also requires that this peer may be stopped; ready is that this peer has caught up")
	return cmd
}

// lastMoment is the end of a wait, in which the peer cuts its check short to answer in time. Such an answer
// blames healthy peers for their silence, so the answer before it gives the reason.
const lastMoment = 200 * time.Millisecond

// waitWell waits until all is well in the ring and, if stop is set, until this peer may be stopped. It
// prints what it waits for.
func waitWell(ctx context.Context, c *cli.Console, stop bool) error {
	if err := awaitPeer(ctx, c); err != nil {
		return err
	}
	var last client.Health
	told, at := "", time.Time{}
	err := c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
		// look keeps the last answer, since WaitWell returns none if the time ends during a call.
		look := func(h client.Health) {
			if end, ok := ctx.Deadline(); ok && last.Peers > 0 && time.Until(end) < lastMoment {
				return
			}
			last = h
			if what := strings.Join(waitsFor(h, stop), "; "); what != told && what != "" && time.Since(at) > waitingNoteInterval {
				told, at = what, time.Now()
				c.Note("waiting: %s", cli.Visible(what))
			}
		}
		h, err := client.WaitWell(ctx, func(ctx context.Context) (client.Health, error) {
			h, err := cl.Health(ctx)
			h.NeedsPeers = h.NeedsPeers || !stop // with this field the wait ends even if the peer may not be stopped
			return h, err
		}, look)
		if err == nil {
			last = h
		}
		return err
	})
	if errors.Is(err, context.DeadlineExceeded) || client.AsError(err) != nil && client.AsError(err).Code == client.CodeTimeout {
		return notWell(c, last, stop, client.CodeTimeout, fmt.Sprintf("after %v", c.Timeout))
	}
	if err != nil {
		return err
	}
	if stop && !last.MayStop {
		return notWell(c, last, stop, client.CodeUnhealthy, "all is well")
	}
	return c.Print(last, func(out io.Writer) {
		fmt.Fprintf(out, "all is well: %s, and every key has its copies", cli.Count(last.Peers, "peer"))
		if last.MayStop {
			fmt.Fprint(out, "; this peer may be stopped")
		}
		fmt.Fprintln(out)
	})
}

// waitReady waits until this peer has caught up since its start. It prints what it waits for.
func waitReady(ctx context.Context, c *cli.Console) error {
	if err := awaitPeer(ctx, c); err != nil {
		return err
	}
	told := "the peer has not answered"
	err := c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
		for {
			r, err := cl.Ready(ctx)
			switch {
			case err != nil:
				return err
			case r.Ready:
				return c.Print(r, func(out io.Writer) { fmt.Fprintln(out, "this peer is ready") })
			case r.Why != told:
				told = r.Why
				c.Note("waiting: %s", cli.Visible(told))
			}
			select {
			case <-time.After(peerPoll):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return &client.Error{Code: client.CodeTimeout, Message: fmt.Sprintf("this peer is not ready after %v: %s", c.Timeout, told), Fix: "peer doctor (says what to do)"}
	}
	return err
}

// notWell returns the error for a ring that is not well, or a peer that may not be stopped. With -o json it
// also prints the last state.
func notWell(c *cli.Console, h client.Health, stop bool, code client.ErrorCode, when string) error {
	if c.JSON {
		if err := c.Print(h, nil); err != nil {
			return err
		}
	}
	why := strings.Join(waitsFor(h, stop), "; ")
	switch {
	case h.Peers == 0:
		why = "the peer has not finished its first check of the ring"
	case why == "":
		why = "the ring has only just been found healthy, and a second check must confirm that"
	}
	e := &client.Error{Code: code, Message: when + ", but " + why, Fix: "peer doctor (says what to do)"}
	if code == client.CodeUnhealthy {
		e.Fix = "add peers that stay (peer invite --server), promote those that are there (peer status says how), or stop this one all the same: its keys are back when it is. With peer wait --for well, that does not matter"
	}
	return e
}

// waitsFor returns the reasons for waiting, for people.
func waitsFor(h client.Health, stop bool) []string {
	if stop && !h.MayStop && len(h.Why) == 0 {
		return []string{fmt.Sprintf("while this peer is stopped, %s cannot be used: %s", cli.Count(h.StopKeys, "key"), h.StopWhy)}
	}
	return h.Why
}

// awaitPeer returns when a peer runs in the home. If --timeout was not given it does not wait for one.
func awaitPeer(ctx context.Context, c *cli.Console) error {
	if c.NoTimeLimit {
		return nil
	}
	end := time.Now().Add(c.Timeout)
	for told := false; ; told = true {
		bounded, cancel := context.WithDeadline(ctx, end)
		cl, err := c.Dial(bounded)
		cancel()
		if err == nil {
			return cl.Close()
		}
		if client.AsError(err).Code != client.CodeNoPeer || time.Now().After(end) {
			return err
		}
		if !told {
			c.Note("waiting: no peer is running in %s", c.Home)
		}
		select {
		case <-time.After(peerPoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
