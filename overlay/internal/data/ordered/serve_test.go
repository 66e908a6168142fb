package ordered

import (
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Callers hear of an error only if it would be the same at each replica.
func TestRefused(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want wire.LogStatusCode
	}{
		{fmt.Errorf("lease 1: %w", mvcc.ErrLeaseNotFound), wire.LogRefused},
		{fmt.Errorf("two things: %w", mvcc.ErrBadCommand), wire.LogRefused},
		{fmt.Errorf("read: %w", disk.ErrClosed), wire.LogElsewhere},
	} {
		if got := refused(tt.err).Status; got != tt.want {
			t.Errorf("%v: status %d, want %d", tt.err, got, tt.want)
		}
	}
}
