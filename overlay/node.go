package overlay

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/internal/probe"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/query"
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

// Node is one peer of a ring, or a guest of one: a peer whose token had a role below member. A guest has members carry
// out its calls, and what its role does not allow fails with code "refused". Its methods may be called from any
// goroutine.
type Node struct {
	calls     *calls.Switch
	mesh      *mesh.Peer
	replica   *replica.Local
	ring      *ring.Membership
	repair    *repair.Repairer
	kv        *kv.Store
	ordered   *ordered.Logs
	placement *placement.Placement
	blob      *blob.Blobs
	watch     *watch.Watches
	job       *job.Driver
	blocks    *blocks.Blocks
	steps     *steps.Steps
	lists     *list.Lists
	datasets  *dataset.Peer
	programs  *program.Runner // nil if no program is allowed here
	leave     *leave.Leaver
	access    *access.Access
	clone     *clone.Guard
	rollback  *rollback.Guard
	scrub     *scrub.Scrubber
	report    *report.Reporter
	guest     *guest.Guest
	backup    *backup.Backups
	control   *control.Server
	directory *directory.Directory
	ipfs      *ipfs.Facade
	tables    *table.Tables
	streams   *stream.Catalog
	stream    *stream.Driver
	probes    *probe.Peer
	queries   func() *query.Runner

	clientMemory *port.Budget // shared by the ports for etcd and ZooKeeper

	cfg    Config
	end    once
	endErr error
	stuck  atomic.Bool // the peer has stopped since a panic left a lock held
}

// Join starts a peer and makes it a member of a ring: the one that its home belongs to, the one that Config.Peers lead
// to, or a new one if Config.Create says so. The context bounds joining only; the peer runs until Close, Leave or Kill.
//
// A peer that is new to its ring asks the addresses in Config.Peers again and again until one answers, so it may be
// started before its contact: until the context's deadline or, if it has none, for a minute. The log tells meanwhile,
// and the error at the end, what was wrong at each address. One that belongs to a ring already starts without the
// others.
func Join(ctx context.Context, cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, mesh.Usage("%w", err)
	}
	n, err := start(ctx, cfg)
	if errors.Is(err, rollback.ErrOutdated) {
		cfg.outdated = true
		n, err = start(ctx, cfg)
	}
	return n, err
}

func start(ctx context.Context, cfg Config) (_ *Node, err error) {
	var meter *report.Meter
	if cfg.Metrics {
		if meter, err = report.NewMeter(); err != nil {
			return nil, err
		}
	}
	n := newParts(cfg, meter)
	n.mesh.Ctx, n.mesh.Cancel = context.WithCancel(context.WithoutCancel(ctx))
	n.mesh.Loop(n.stopIfStuck)
	if err := n.join(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// join starts the parts, from the disk up to the control socket.
func (n *Node) join(ctx context.Context) error {
	if err := n.openHome(); err != nil {
		return err
	}
	done := n.mesh.Progress.Wait(n.mesh.Log, "an answer of the ring", "join", len(n.cfg.Peers))
	contacts, err := n.access.FindRing(ctx)
	done()
	if err != nil {
		return err
	}
	if n.access.IsGuest() {
		return n.joinAsGuest(ctx, contacts)
	}
	if n.cfg.outdated {
		if err := n.replica.SetAside(replica.OutdatedSuffix); err != nil {
			return err
		}
	}
	done = n.mesh.Progress.Wait(n.mesh.Log, "the disk, whose records are checked after a crash")
	err = n.replica.OpenDisk(ctx, len(contacts) > 0)
	done()
	if err != nil {
		return err
	}
	if err := n.access.OpenServers(); err != nil {
		return err
	}
	if err := n.openHost(ctx); err != nil {
		return err
	}
	first, err := n.openParts(ctx, contacts)
	if err != nil {
		return err
	}
	if err := n.blocks.Open(n.blocksConfig()); err != nil {
		return err
	}
	if err := n.openPrograms(); err != nil {
		return err
	}
	if err := n.job.OpenTasks(n.workerConfig()); err != nil {
		return err
	}
	if err := n.enter(ctx, contacts, first); err != nil {
		return err
	}
	n.mesh.Loop(n.followView)
	for _, part := range []interface{ Start() }{n.mesh, n.replica, n.ring, n.repair, n.kv, n.ordered, n.placement, n.blob, n.job, n.blocks, n.access, n.clone, n.rollback, n.scrub, n.report, n.tables, n.stream} {
		part.Start()
	}
	if err := n.cfg.Serve(n); err != nil {
		return err
	}
	done = n.mesh.Progress.Wait(n.mesh.Log, "this peer's share of the keys")
	n.placement.WaitSeated(ctx)
	done()
	n.report.WarnOfNamesakes()
	if err := n.openControl(); err != nil {
		return err
	}
	n.job.Admit()
	n.mesh.Seen.Kick() // the scheduler learns of the others
	return nil
}

// joinAsGuest starts a peer whose pass has a role below member: it only makes calls.
func (n *Node) joinAsGuest(ctx context.Context, contacts []bootstrap.Contact) error {
	n.mesh.AsGuest, n.calls.Calls, n.cfg.Listen = true, calls.Guest{Guest: n.guest}, nil
	for _, s := range []struct {
		flag string
		set  bool
	}{{"--zone", n.cfg.Zone != ""}, {"--weight", n.cfg.Weight != 0}, {"--quota", n.cfg.Quota != 0}, {"--announce", len(n.cfg.Announce) > 0}} {
		if s.set {
			n.mesh.Log.Warn("a setting has no effect: this peer is a guest, and stores no keys", "setting", s.flag,
				"fix", "leave it out, or join with a token of the role member")
		}
	}
	if len(n.cfg.Programs) > 0 {
		n.mesh.Log.Warn("programs are allowed, but a guest runs no tasks", "fix", "allow them at a member")
	}
	n.mesh.Current.Store(chord.NewView(n.mesh.Self.Peer, nil))
	n.mesh.Seen.Init()
	if err := n.openHost(ctx); err != nil {
		return err
	}
	n.access.Gossip.Reachable = n.guest.Contacts
	n.mesh.Host.OnDisconnect(n.guest.Disconnected)
	if err := n.guest.Connect(ctx, contacts); err != nil {
		return err
	}
	n.mesh.Start()
	n.mesh.Loop(n.guest.Run, n.access.Gossip.Run)
	if err := n.cfg.Serve(n); err != nil {
		return err
	}
	return n.openControl()
}

// openHome takes the home and the identity in it.
func (n *Node) openHome() (err error) {
	if n.mesh.Home, err = n.cfg.openHome(); err != nil {
		return access.HomeError(err)
	}
	return n.access.Identify()
}

func (n *Node) openHost(ctx context.Context) (err error) {
	cfg := p2p.Config{
		Key: n.mesh.Key, Listen: n.cfg.Listen, Ring: n.mesh.Ring.ID[:], Registry: n.registry(), Host: n.cfg.Host, Network: n.cfg.Network, DisableKad: n.mesh.AsGuest,
		Profile: p2p.Profile(n.cfg.Profile), Given: n.mesh.Given, Metrics: n.report.Meter.Registerer(), MaxMemory: n.cfg.MaxMemory, MaxFiles: n.cfg.MaxFiles,
		Panics: n.mesh.Panics, Announce: n.cfg.Announce,
	}
	if n.access.Gate != nil {
		cfg.Gate = n.access.Gate
		n.access.OpenGossip()
	}
	if n.mesh.Host, err = p2p.New(ctx, cfg); err != nil {
		return access.ListenError(err)
	}
	n.mesh.Host.OnClone(n.clone.Sighted)
	if n.access.Gate != nil {
		return nil // it introduces itself to nobody
	}
	about, err := n.mesh.Ring.Marshal()
	if err != nil {
		return err
	}
	n.mesh.Host.Introduce(about)
	return nil
}

// openParts opens the parts that need the disk and the host. It reports whether this peer is the first of its ring.
func (n *Node) openParts(ctx context.Context, contacts []bootstrap.Contact) (first bool, err error) {
	if first, err = n.replica.Open(ctx, len(contacts) == 0, n.repair, n.configMoved, n.clone.Accepts); err != nil {
		return false, err
	}
	n.repair.Open()
	n.scrub.Open()
	if err := n.placement.Open(); err != nil {
		return false, err
	}
	if err := n.kv.Open(); err != nil {
		return false, err
	}
	n.mesh.Seen.Init()
	core := n.cfg.core
	core.Wary = n.access.Gate == nil
	return first, n.ring.Open(ctx, contacts, core, n.viewChanged)
}

// enter makes the peer a member of the ring. Before that it makes sure that no other process has its identity, and that
// its disk is as new as what it has confirmed.
func (n *Node) enter(ctx context.Context, contacts []bootstrap.Contact, first bool) error {
	ids := n.mesh.IntroduceContacts(contacts)
	if clone := n.clone.Find(ctx, ids); clone != nil {
		return n.clone.Refusal(clone)
	}
	ids = n.mesh.ResponsiveFirst(ctx, ids)
	if err := n.rollback.Check(ctx, ids); err != nil {
		return err
	}
	n.ring.Remember(contacts, ids)
	n.mesh.StartServing()
	if first {
		if err := n.replica.Found(ctx); err != nil {
			return err
		}
	}
	seek, cancel := ctx, context.CancelFunc(func() {})
	if !n.mesh.Returning {
		seek, cancel = access.WithSearchTimeout(ctx)
	}
	defer cancel()
	if err := n.ring.Enter(seek, ids, first); err != nil {
		if seek.Err() != nil {
			return access.NoAnswer(contacts, seek.Err())
		}
		return err
	}
	n.ring.ExpectOthers(contacts, ids)
	if n.mesh.Home != nil {
		if err := n.mesh.Home.Return(); err != nil {
			return access.HomeError(err)
		}
	}
	n.replica.Tenure.Update(n.mesh.View())
	// Those that are down would be waited for one by one.
	n.kv.PrefetchConfigs(ctx, slices.DeleteFunc(slices.Concat(ids, n.mesh.Others()), func(id chord.PeerID) bool { return !n.mesh.Host.Connected(id) }))
	return n.ring.EnterPlain(ctx, ids)
}

// viewChanged runs on the ring's loop.
func (n *Node) viewChanged() {
	n.placement.Kick()
	n.kv.Hints.Kick()
	n.mesh.Seen.Kick()
}

// configMoved is told when a shard's configuration changed.
func (n *Node) configMoved(id store.ShardID) {
	n.repair.CatchUp(id, n.replica.Shards.Config(id))
	n.placement.Touch(id)
}

// systemChanged is told of records of the system that were written, by the goroutine that writes.
func (n *Node) systemChanged(id store.ShardID, v store.View) {
	n.job.Durable.Changed(id, v)
	n.replica.Fences.Changed(id, v)
}

// openControl serves the control socket of the home.
func (n *Node) openControl() error {
	if !n.replica.InFolder() || n.cfg.noSocket {
		return nil
	}
	return n.control.Listen(n.mesh.Home.Dir())
}

const rttEvery = 5 * time.Second // the scheduler hears of round trips this often

// followView tells the layers above the ring when its view changes, and the scheduler now and then besides, because
// round trips change too.
func (n *Node) followView(ctx context.Context) {
	for {
		select {
		case <-n.mesh.Seen.Wake:
		case <-time.After(rttEvery):
		case <-ctx.Done():
			return
		}
		n.peersChanged(n.mesh.View())
	}
}

func (n *Node) peersChanged(v *chord.View) {
	n.replica.Tenure.Update(v)
	lost, found, back := n.mesh.Seen.Update(v)
	n.ring.Healer.Update(lost, found, back)
	n.job.SetPeers(v)
	n.directory.Kick()
	for _, id := range lost {
		n.job.PeerDown(id)
		n.ordered.PeerDown(id)
	}
	n.mesh.SyncKademlia(v, found)
	if len(found) > 0 {
		mesh.Signal(n.mesh.Names.Wake)
		// Whoever is back may hold what this peer missed, and the other way round.
		n.repair.Returned(found)
		n.placement.Met(found)
		n.access.Servers.Met(found)
	}
}
