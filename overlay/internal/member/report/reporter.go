package report

import (
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Reporter reports the state of this peer and of its ring.
type Reporter struct {
	mesh      *mesh.Peer
	replica   *replica.Local
	ring      Ring
	repair    Repairer
	kv        Store
	logs      Logs
	tables    Tables
	placement Placement
	job       Tasks
	access    Access
	twin      Twins

	Meter *Meter // nil if Config.Metrics is off
	// Leaving returns what a leave of this peer waits for, or "". It may be nil.
	Leaving func() string

	missed missedPeers
	idle   idleStreams
}

// New returns the reporter. It reads from all the parts that it is given.
func New(mesh *mesh.Peer, replica *replica.Local, ring Ring, repair Repairer, kv Store, logs Logs, tables Tables, placement Placement, job Tasks, access Access, twin Twins) *Reporter {
	return &Reporter{
		mesh: mesh, replica: replica, ring: ring, repair: repair, kv: kv, logs: logs, tables: tables, placement: placement, job: job, access: access, twin: twin,
	}
}
