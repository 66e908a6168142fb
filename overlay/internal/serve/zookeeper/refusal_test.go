package zookeeper

import (
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// A peer without room, or one that is too busy, answers with codes that clients of ZooKeeper 3.5 know.
func TestRefusalsAreKnownToOldClients(t *testing.T) {
	for err, want := range map[error]code{
		mvcc.ErrNoSpace: -1,
		&client.Error{Code: client.CodeQuotaExceeded}: -1,
		&client.Error{Code: client.CodeDiskFull}:      -1,
		&client.Error{Code: client.CodeOverloaded}:    -7,
	} {
		if got := refusal(err); got != want {
			t.Errorf("%#v is answered with %v, want %v", err, got, want)
		}
	}
}
