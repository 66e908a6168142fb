package report

import (
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/replica"
	"github.com/chorus-net/chorus/store"
)

// Reporter reports the state of this peer and of its ring.
type Reporter struct {
	mesh      *mesh.Peer
	replica   *replica.Local
	ring      Ring
	repair    Repairer
	kv        Store
	placement Placement
	job       Tasks
	access    Access
	twin      Twins

	Meter *Meter // nil if Config.Metrics is off
	// Ordered returns how many keys a shard has here in ordered namespaces, and the names of some of them.
	Ordered func(id store.ShardID, names int) (keys int, some []string)
	// Leaving returns what a leave of this peer waits for, or "". It may be nil.
	Leaving func() string
}

// New returns the reporter. It reads from all the parts that it is given.
func New(mesh *mesh.Peer, replica *replica.Local, ring Ring, repair Repairer, kv Store, placement Placement, job Tasks, access Access, twin Twins) *Reporter {
	return &Reporter{
		mesh: mesh, replica: replica, ring: ring, repair: repair, kv: kv, placement: placement, job: job, access: access, twin: twin,
		Ordered: func(store.ShardID, int) (int, []string) { return 0, nil },
	}
}
