package ordered

import (
	"context"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/raftlog"
)

// SavedLog reads a shard's log from the disk of a stopped peer. The last entries may be uncommitted. Tests outside this package
// compare it with what clients have seen.
func SavedLog(ctx context.Context, d *disk.Store, id store.ShardID) (raftlog.Saved, error) {
	s := storage{disk: d, shard: id}
	return s.load(ctx)
}
