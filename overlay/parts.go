package overlay

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/internal/probe"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/member/backup"
	"github.com/chorus-net/chorus/overlay/internal/member/clone"
	"github.com/chorus-net/chorus/overlay/internal/member/leave"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/member/rollback"
	"github.com/chorus-net/chorus/overlay/internal/member/scrub"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/calls"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/overlay/internal/serve/directory"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
	"github.com/chorus-net/chorus/overlay/internal/serve/ipfs"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/list"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
	"github.com/chorus-net/chorus/store"
)

// newParts makes the parts of a peer. Each gets those that it builds on, which come before it. Nothing is opened or started.
func newParts(cfg Config, meter *report.Meter) *Node {
	n := &Node{cfg: cfg, calls: new(calls.Switch), clientMemory: port.NewBudget(port.PeerLimits())}
	n.mesh = mesh.New(cfg.Name, cfg.now, cfg.Logger)
	n.mesh.Zone = cfg.Zone
	n.replica = replica.New(n.mesh, cfg.policy(), cfg.data())
	n.ring = ring.New(n.mesh, n.replica, cfg.share(), cfg.PlainChord)
	n.repair = repair.New(n.mesh, n.replica)
	n.kv = kv.New(n.mesh, n.replica, n.repair)
	n.ordered = ordered.New(n.mesh, n.replica, n.repair, n.kv)
	n.ordered.CompareEvery = cmp.Or(n.cfg.hashEvery, n.ordered.CompareEvery)
	n.placement = placement.New(n.mesh, n.replica, n.repair, n.kv, n.ordered)
	n.blob = blob.New(n.mesh, n.replica, n.kv, cfg.chunkTimes)
	n.watch = watch.New(n.mesh, n.replica, n.repair, n.kv, cfg.watchStall)
	n.job = job.New(n.mesh, n.replica, n.kv, n.ordered)
	keys := calls.Ring{Switch: n.calls, Locks: n.locker}
	n.tables = table.New(n.mesh, keys, n.ordered)
	n.streams = stream.NewCatalog(keys, n.tables)
	n.blocks = blocks.New(n.mesh)
	n.steps = steps.New(n.mesh, n.kv, n.ordered, n.blob, n.job, n.blocks)
	n.datasets = dataset.NewPeer(n.steps)
	n.datasets.UseTables(n.tables, n.calls)
	n.access = access.New(n.mesh, n.replica, cfg.access())
	n.clone = clone.New(n.mesh, n.replica, n.ring, n.kv)
	n.rollback = rollback.New(n.mesh, n.replica, n.kv, cmp.Or(cfg.markEvery, time.Minute))
	n.report = report.New(n.mesh, n.replica, n.ring, n.repair, n.kv, n.ordered, n.tables, n.placement, n.job, n.access, n.clone, meter)
	n.scrub = scrub.New(n.mesh, n.replica, n.repair, n.ordered, scrub.Policy{Every: cfg.ScrubEvery, Rate: cfg.ScrubRate})
	n.guest = guest.New(n.mesh, n.access, n.report)
	n.leave = leave.New(n.mesh, n.replica, n.ring, n.kv, n.placement, n.job, n.guest, n.repair, n.report)
	n.backup = backup.New(n.mesh, n.replica, n.repair, n.kv, n.ordered, n.blob, n.report.CountBackup)
	n.control = control.New(n.calls, n.mesh, n.replica, n.kv, n.ordered, n.blob, n.tables, n.streams, n.job, n.ring, n.access, n.report, n.guest, n.backup, n.leaveAndClose)
	n.lists = list.New(n.mesh, n.job, n.steps)
	n.control.Lists, n.report.ProgramTasks = n.lists, n.lists.Stats
	n.control.Scrubber, n.report.Scrub = n.scrub, n.scrub.Report
	n.directory = directory.New(n.mesh, n.replica, n.ring, n.kv, n.ordered)
	n.ipfs = ipfs.New(n.calls, n.mesh)
	n.stream = stream.New(n.mesh, n.replica, keys, n.tables, n.streamEngine(keys))
	n.calls.Calls = calls.Member{
		Ordered: n.ordered, Store: n.kv, Blobs: n.blob, Driver: n.job, Placement: n.placement, Reporter: n.report, Watches: n.watch, Steps: n.steps,
		Tables: n.tables,
	}
	n.probes = &probe.Peer{Alive: n.mesh.Alive, CatchingUp: n.catchingUp, Log: n.mesh.Log}
	n.queries = sync.OnceValue(n.newQueries)
	n.connectUpward(meter)
	return n
}

// connectUpward sets the calls from a part to one that is built on it, and so could not be given to its New.
func (n *Node) connectUpward(meter *report.Meter) {
	n.mesh.Halt = n.halt                       // a part may stop the whole peer
	n.replica.Changes.System = n.systemChanged // some records that arrive are about jobs or namespaces

	// A shard moves only when its log has, and repair carries placement's gossip.
	n.repair.HasLog, n.ordered.Marked = n.ordered.IsMarked, n.placement.Touch
	n.access.Servers.Changed = n.placement.Kick
	n.repair.BeforeRound, n.repair.UsesOf = n.placement.GossipForgotten, n.blob.UsesOf

	n.placement.AnnounceShort = n.ring.AnnounceShort // the peer's record says whether it takes further shards

	// The reporter counts operations, knows which peers are away and what they hold, shows how far a leave is, and checks the ports.
	n.kv.Metrics, n.placement.Away, n.report.Leaving = meter, n.report.Away, n.leave.Waiting
	n.report.Datasets = n.datasetFigures
	n.report.Programs = func() []program.Problem { return n.programs.Problems() }
	n.report.Ports, n.control.Waiting = n.directory.Ports, n.probes.Waiting
	n.placement.Survey = func(ctx context.Context) map[store.ShardID]wire.ShardReport { return n.report.Survey(ctx).Shards }

	// A table keeps what streams and backups need, and the owner of a durable run drives its steps.
	n.tables.InUse, n.tables.Dropped, n.tables.BackedUp = n.streams.InUse, n.streams.Dropped, n.control.BackedUp
	n.steps.LeadRuns()
}
