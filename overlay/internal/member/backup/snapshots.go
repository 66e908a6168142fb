package backup

import (
	"sync"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Backups reads the ring for backups, and restores them.
type Backups struct {
	mesh    *mesh.Peer
	replica *replica.Local
	repair  Repairer
	kv      Store
	blob    Chunks

	runs runs
	// inUse has the ordered namespaces whose table or tree a client of an older release must not restore, see RestoreOrdered.
	inUse sync.Map

	Exports exports
	Logs    Logs
	// Ended is told of each "backup" or "restore" that has succeeded, failed or lapsed.
	Ended func(what string, succeeded bool)
}

// New returns the part of a peer for backups.
func New(mesh *mesh.Peer, replica *replica.Local, repair Repairer, kv Store, blob Chunks) *Backups {
	return &Backups{
		mesh: mesh, replica: replica, repair: repair, kv: kv, blob: blob, Ended: func(string, bool) {},
		runs: runs{list: make(map[uint64]*run)}, Exports: exports{Turn: make(chan struct{}, 1)},
	}
}
