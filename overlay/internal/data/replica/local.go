package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// Local is this peer's own storage: its disk, the shards on it, and the state that its replicas
// need to answer others. Other parts of the peer reach their data through it.
//
// New makes it, OpenDisk opens the files, Open loads the shards, and Start begins the work in the
// background. The fields are set by then, and do not change afterwards.
type Local struct {
	mesh *mesh.Peer

	Policy      Policy
	DiskOptions disk.Options // the ring's number of shards is added when the disk is opened

	Disk    *disk.Store
	Clock   *Clock     // issues the versions of this peer's writes
	Shards  *Shards    // configurations and acceptor's states
	Server  *Server    // answers requests of others, and this peer's own
	Fences  *Fences    // namespaces that are kept in other shards
	Changes *ChangeLog // what watches follow
	Tenure  *Tenure    // for how long each peer has been in the ring; nil in a guest

	Verifier *Verifier   // checks signatures in owned namespaces
	Shortage Shortage    // whether this peer lacked room lately
	Short    atomic.Bool // it takes no further shards; package placement decides that
	Full     FullPeers   // which other peers lacked room lately
	Repairs  RepairStats // counters for metrics

	// ConfigSaved, if set, is called with each configuration of a shard, in order, when it is on disk. It must
	// not wait.
	ConfigSaved func(store.ShardID, store.Config)
}

// Policy says when replicas are repaired, moved and dropped. Each field is the one of overlay.Config
// with a similar name, after its default was filled in.
type Policy struct {
	ReplaceAfter time.Duration // a voter that was away for so long is replaced
	SeatAfter    time.Duration // a new peer gets its first vote after so long
	RepairEvery  time.Duration // between two rounds that compare replicas
	ReclaimAfter time.Duration // tombstones and hints are kept for so long
	Quota        int64         // bytes that the disk may hold; 0: no bound
}

// Syncer brings this peer's replicas up to date. A replica needs it to answer some requests, while
// the work is done by a part above it: package repair implements Syncer.
type Syncer interface {
	// Damage reports records that could not be read, by their full keys. They are fetched from
	// other voters in the background.
	Damage(id store.ShardID, keys ...string)
	// IsDamaged reports whether anything of a shard's records is in doubt.
	IsDamaged(id store.ShardID) bool
	// CheckKey returns nil if this replica may answer for a key. Otherwise what it holds of the key may be
	// older than what it had, and the error is ErrDamaged or matches ErrLost.
	CheckKey(id store.ShardID, ns, name string) error
	// CheckRange is CheckKey for the records in a range.
	CheckRange(id store.ShardID, keys wire.Span) error
	// PullFrom returns when this peer holds everything that another voter holds of a shard. It
	// fails if the shard's configuration is not c any more.
	PullFrom(ctx context.Context, id store.ShardID, c store.Config, from store.Voter) error
}

// New returns the storage of a peer, which has yet to be opened. It starts nothing.
func New(mesh *mesh.Peer, policy Policy, options disk.Options) *Local {
	return &Local{mesh: mesh, Policy: policy, DiskOptions: options, Changes: newChangeLog()}
}

// Open loads the state of the shards from the disk, and makes the Server that answers others.
//
// configChanged is called after the configuration of a shard has changed, and checkSignature
// refuses records that their writer had no right to write.
//
// It reports whether this peer is the first of its ring: it is alone, and has kept nothing yet.
// Found then has to make it the voter of all shards.
func (l *Local) Open(ctx context.Context, alone bool, syncer Syncer, configChanged func(store.ShardID), checkSignature func(store.View) error) (first bool, err error) {
	saved, err := loadStates(l.Disk)
	if err != nil {
		return false, mesh.DiskError(err)
	}
	if first, err = l.founding(ctx, alone && len(saved) == 0); err != nil {
		return false, mesh.DiskError(err)
	}
	floor, err := LoadCeiling(l.Disk)
	if err != nil {
		return false, mesh.DiskError(err)
	}
	l.Clock = NewClock(floor, func(ctx context.Context, ceiling uint64) error { return SaveCeiling(ctx, l.Disk, ceiling) })
	l.Verifier = &Verifier{Ring: l.mesh.Ring.ID, Log: l.mesh.Log}
	l.Shards = NewShards(l.mesh.Self, l.Disk, l.mesh.Ring.Shards, saved)
	l.Shards.dropped, l.Shards.saved = l.RecordsDropped, l.ConfigSaved
	if l.Fences, err = loadFences(l.Disk, l.Shards); err != nil {
		return false, mesh.DiskError(err)
	}
	l.Shortage.disk = l.Disk
	l.Server = &Server{
		shards: l.Shards, disk: l.Disk, clock: l.Clock, fences: l.Fences, residents: &l.Changes.residents, Throttle: newThrottle(), promises: new(promises), now: l.mesh.Now,
		Syncer:        syncer,
		configChanged: configChanged, checkSignature: checkSignature, noteFailure: l.Shortage.Note,
	}
	l.loadNames()
	l.Tenure = newTenure(l)
	return first, nil
}

// Start saves in the background how long peers have stayed, and what they are called.
func (l *Local) Start() {
	l.mesh.Loop(func(ctx context.Context) { l.Tenure.keepSaved(ctx, l) }, l.keepNames)
}

// founding reports whether this peer has yet to found its ring. The disk keeps that it has begun:
// if the peer crashes before it is done, the next start goes on. Otherwise some shards would have
// no voter for ever.
func (l *Local) founding(ctx context.Context, new bool) (bool, error) {
	b, found, err := l.Disk.GetMeta(MetaFounder)
	if err != nil || found || !new {
		return string(b) == "begun", err
	}
	return true, l.Disk.PutMeta(ctx, MetaFounder, []byte("begun"))
}

// Found makes this peer the only voter of all shards of a new ring. It may be repeated.
func (l *Local) Found(ctx context.Context) error {
	genesis := store.Genesis(l.mesh.Self)
	var wg sync.WaitGroup
	errs := make([]error, l.mesh.Ring.Shards)
	for i := range l.mesh.Ring.Shards {
		wg.Go(func() { _, errs[i] = l.Shards.Learn(ctx, store.ShardID(i), genesis) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return mesh.DiskError(err)
	}
	return mesh.DiskError(l.Disk.PutMeta(ctx, MetaFounder, []byte("done")))
}
