package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// lockCommand returns the command `peer lock`.
func lockCommand(c *cli.Console) *cobra.Command {
	var ttl time.Duration
	var try bool
	cmd := &cobra.Command{
		Use:   "lock NS/NAME [-- CMD ARGS...]",
		Short: "Run a command while holding a lock",
		Long: `Wait for a lock, run CMD while holding it, then release it. NS is an ordered
namespace (peer ns set NS --class ordered). Waiting callers get the lock in
turn. The exit status is that of CMD. Without CMD the command holds the lock
until it is interrupted.

If this peer dies or is cut off, the lock passes on after --ttl. Before that,
CMD is stopped by the signal TERM, and by KILL if it still runs shortly before
the end. The exit status is then 7.

CMD finds the lock's token in PEER_LOCK_TOKEN. With it, peer put, peer del and
peer txn write keys of the same namespace only while the lock is held. So even a
machine that was suspended cannot write too late. With peer ns guard all writers
need the token.

--timeout limits the time of waiting for the lock, not the time that CMD runs.`,
		Example: "  peer lock jobs/nightly -- ./backup.sh\n  peer lock jobs/nightly --try -- ./backup.sh || echo another one runs it",
		Args:    oneAndCommand(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return holdLock(cmd.Context(), c, args[0], args[1:], func(ctx context.Context, cl *client.Client) (*client.Lock, error) {
				if try {
					return cl.TryLock(ctx, args[0], client.WithTTL(ttl))
				}
				return cl.Lock(ctx, args[0], client.WithTTL(ttl))
			})
		},
	}
	cmd.Flags().DurationVar(&ttl, "ttl", 0, "time after which the lock passes on if this peer is lost, 1s to 24h; default: 15s")
	cmd.Flags().BoolVar(&try, "try", false, "do not wait; exit with status 7 if another holds the lock")
	return cmd
}

// oneAndCommand accepts 1 to most arguments, and any number of them after --.
func oneAndCommand(most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		own := len(args)
		if dash := cmd.ArgsLenAtDash(); dash >= 0 {
			own = dash
		}
		if own > most {
			return fmt.Errorf("the command to run stands after --")
		}
		return cobra.RangeArgs(1, most)(cmd, args[:own])
	}
}

// holdLock takes a lock, and holds it while a command runs or, if there is none, until the process is interrupted.
func holdLock(ctx context.Context, c *cli.Console, name string, command []string, take func(context.Context, *client.Client) (*client.Lock, error)) error {
	if len(command) > 0 {
		if _, err := exec.LookPath(command[0]); err != nil {
			return cli.ReadError(command[0], errors.Unwrap(err))
		}
	}
	return c.WithPatientClient(ctx, func(waiting context.Context, cl *client.Client) error {
		done := c.Waiter.WaitFor(fmt.Sprintf("its turn at %q; peer elect %s shows who has it", name, name))
		l, err := take(waiting, cl)
		done()
		if errors.Is(err, context.DeadlineExceeded) && waiting.Err() != nil {
			return &client.Error{
				Code: client.CodeTimeout, Message: fmt.Sprintf("lock %q: others held it for %v", name, c.Timeout),
				Fix: "peer elect " + name + " (shows who holds it)",
			}
		}
		if err != nil {
			return err
		}
		done = c.Waiter.WaitFor("")
		if len(command) > 0 {
			err = runHolding(c, l, command)
		} else {
			err = showHeld(ctx, c, l)
		}
		done()
		lost := errors.Is(err, client.ErrTokenLost)
		back := l.Unlock(context.WithoutCancel(ctx)) // although a signal has come
		if errors.Is(back, client.ErrTokenLost) && !lost {
			return back // the lock was lost without the command noticing
		}
		if back != nil && !lost {
			c.Note("the lock passes on when its time to live is over: %s", cli.OneLine(back.Error()))
		}
		return err
	})
}

// showHeld shows the token of a lock, and returns when the lock is lost or the command is interrupted.
func showHeld(ctx context.Context, c *cli.Console, l *client.Lock) error {
	token := l.Token()
	doc := struct {
		Lock  string `json:"lock"`
		Token string `json:"token"`
	}{token.Lock, token.String()}
	err := c.Print(doc, func(out io.Writer) { fmt.Fprintln(out, cli.Visible(token.String())) })
	if err != nil {
		return err
	}
	held := l.Context(ctx)
	<-held.Done()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(held)
}
