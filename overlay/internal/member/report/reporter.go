package report

import (
	"context"

	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/member/clone"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/list"
	"github.com/chorus-net/chorus/store"
)

// Reporter reports the state of this peer and of its ring.
type Reporter struct {
	mesh      *mesh.Peer
	replica   *replica.Local
	ring      *ring.Membership
	repair    *repair.Repairer
	kv        *kv.Store
	logs      *ordered.Logs
	tables    *table.Tables
	placement *placement.Placement
	job       *job.Driver
	access    *access.Access
	clone     *clone.Guard
	// lastIndex asks a member where its log of a shard ends. Tests answer in its place.
	lastIndex func(context.Context, store.ShardID, store.Voter) (uint64, bool)

	Meter *Meter // nil if Config.Metrics is off
	// Leaving returns what a leave of this peer waits for, or "". It may be nil.
	Leaving func() string
	// Ports returns the ports at which this peer serves clients. It may be nil.
	Ports func() []Port
	// Datasets returns what this peer holds of datasets. It may be nil.
	Datasets func() Datasets
	// Programs returns why programs that this peer allows cannot run. It may be nil.
	Programs func() []program.Problem
	// Scrub returns when this peer last read its data, and how much damage its disk has had. It may be nil.
	Scrub func() *wire.ScrubReport
	// ProgramTasks counts the tasks of programs. It may be nil.
	ProgramTasks func() list.Stats

	missed missedPeers
	idle   idleStreams
}

// New returns the reporter. It reads from all the parts that it is given. The meter may be nil.
func New(
	mesh *mesh.Peer, replica *replica.Local, ring *ring.Membership, repair *repair.Repairer, kv *kv.Store, logs *ordered.Logs,
	tables *table.Tables, placement *placement.Placement, job *job.Driver, access *access.Access, clone *clone.Guard, meter *Meter,
) *Reporter {
	return &Reporter{
		mesh: mesh, replica: replica, ring: ring, repair: repair, kv: kv, logs: logs, tables: tables, placement: placement, job: job, access: access, clone: clone,
		lastIndex: logs.LastIndex, Meter: meter,
	}
}
