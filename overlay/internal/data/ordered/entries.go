package ordered

import (
	"context"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/raftlog"
)

// SavedLog returns the log of a shard as it lies on the disk of a peer that does not run: from the entry on that follows
// the last cut, and up to the last one, which may not be committed. Tests outside this package compare it with what
// clients have seen.
func SavedLog(ctx context.Context, d *disk.Store, id store.ShardID) (raftlog.Saved, error) {
	s := storage{disk: d, shard: id}
	return s.load(ctx)
}
