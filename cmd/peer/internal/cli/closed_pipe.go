package cli

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/overlay/client"
)

// errUnread is why the context of whileRead ends.
var errUnread = errors.New("nobody reads standard output any more")

// unreadEvery is how often whileRead checks whether ctx has ended.
const unreadEvery = 500 * time.Millisecond

// whileRead returns a context that ends when the program that reads standard output has ended, such as head. A command that follows something
// would learn of that only when it writes the next line.
func (c *Console) whileRead(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	f, ok := Unwatched(c.Out).(*os.File)
	if !ok {
		return ctx, cancel
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return ctx, cancel
	}
	go func() { // ends with ctx
		if awaitUnread(ctx, conn) {
			cancel(errUnread)
		}
	}()
	return ctx, cancel
}

// WithFollowingClient is WithPatientClient for a command that follows something. It ends without an error once nobody reads what the
// command prints. Such a command is usually ended by a signal, so a signal sets the exit status but prints no error.
func (c *Console) WithFollowingClient(ctx context.Context, f func(context.Context, *client.Client) error) error {
	ctx, cancel := c.whileRead(ctx)
	defer cancel(nil)
	c.Waiter.untilOutput()
	err := c.WithPatientClient(ctx, f)
	switch {
	case errors.Is(context.Cause(ctx), errUnread):
		return nil
	case interrupted(ctx, err):
		return ExitStatus(client.CodeInterrupted.Exit())
	}
	return err
}

// awaitUnread returns true once nobody reads what is written to a file any more. It returns false when ctx ends, or if the file cannot tell.
func awaitUnread(ctx context.Context, conn syscall.RawConn) bool {
	for ctx.Err() == nil {
		events := int16(0)
		err := conn.Control(func(fd uintptr) {
			list := []unix.PollFd{{Fd: int32(fd)}} //nolint:gosec // descriptors are small
			if _, err := unix.Poll(list, int(unreadEvery/time.Millisecond)); err == nil {
				events = list[0].Revents
			}
		})
		switch {
		case err != nil, events&unix.POLLNVAL != 0: // macOS answers so at once for devices, such as a terminal
			return false
		case events&(unix.POLLERR|unix.POLLHUP) != 0:
			return true
		}
	}
	return false
}
