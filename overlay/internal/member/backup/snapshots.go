package backup

import (
	"sync"

	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Backups reads the ring for backups, and restores them.
type Backups struct {
	mesh    *mesh.Peer
	replica *replica.Local
	repair  *repair.Repairer
	kv      *kv.Store
	logs    *ordered.Logs
	blob    *blob.Blobs
	ended   func(what string, succeeded bool)

	runs runs
	// inUse has the ordered namespaces whose table or tree a client of an older release must not restore, see RestoreOrdered.
	inUse sync.Map

	Exports exports
}

// New returns the part of a peer for backups. It tells ended of each "backup" or "restore" that has succeeded, failed or lapsed.
func New(mesh *mesh.Peer, replica *replica.Local, repair *repair.Repairer, kv *kv.Store, logs *ordered.Logs, blob *blob.Blobs, ended func(what string, succeeded bool)) *Backups {
	return &Backups{
		mesh: mesh, replica: replica, repair: repair, kv: kv, logs: logs, blob: blob, ended: ended,
		runs: runs{list: make(map[uint64]*run)}, Exports: exports{Turn: make(chan struct{}, 1)},
	}
}
