package cli

import (
	"context"
	"os"
	"testing"
	"time"
)

// It gives up at once on a file that poll cannot watch, and would otherwise ask again without a pause.
func TestAwaitUnread(t *testing.T) {
	t.Parallel()
	const unused = 1 << 24 // no process has so many descriptors, and poll answers POLLNVAL for those that are not open
	conn, err := os.NewFile(unused, "unused").SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if awaitUnread(ctx, conn) || ctx.Err() != nil {
		t.Errorf("it went on until the end, or found that nobody reads: %v", ctx.Err())
	}
}
