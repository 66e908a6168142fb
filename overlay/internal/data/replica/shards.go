package replica

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/chorus-net/chorus/store"
)

// stateDisk is what Shards needs of the disk.
type stateDisk interface {
	// SaveState returns when the encoded state of a shard is synced.
	SaveState(ctx context.Context, shard store.ShardID, state []byte) error
	// DropUntil deletes the records of a shard whose versions are at or below a clock.
	DropUntil(ctx context.Context, shard store.ShardID, clock uint64) error
}

// Shards is the state of every shard of the ring, as far as this peer knows it: the newest
// configuration that was decided, and what this peer promised and accepted as a Paxos acceptor. It
// knows the configurations of other peers' shards too, since it refers callers to them.
//
// It holds one rule: a configuration counts when it is on disk (see the package's documentation).
type Shards struct {
	self    store.Voter
	disk    stateDisk
	perBank int // how many shards a bank has
	// saved, if set, is called with each configuration of a shard, in order, when it is on disk. It must not wait.
	saved func(store.ShardID, store.Config)
	// dropped, if set, is called after records of a shard were dropped.
	dropped func(store.ShardID)

	// banks holds the shards of each bank by their index. Banks but the first are made when this peer first hears of a configuration in them.
	banks   [store.MaxBank + 1]atomic.Pointer[[]Shard]
	opening sync.Mutex // held while a bank is made
	absent  Shard      // what At returns for the shards of banks that are not made
}

// Shard is the state of one shard.
//
// Two things guard it. Whoever changes the state holds the token Change from before the change
// until the disk has it, so that changes reach the disk in their order. The mutex is held for a
// moment only, to look at the state or to replace it.
type Shard struct {
	Change  chan struct{} // a token: put a value in to take it, and take one out to give it back
	unsaved bool          // the disk does not have this state yet; guarded by the token

	Mu    sync.Mutex
	state store.State
	// SavedEpoch is the epoch of the newest configuration that is on disk, or that need not be since this peer
	// is no member. Nothing that follows from a newer one may leave the peer.
	SavedEpoch uint64
	saved      store.Config // the configuration of that epoch
	// wasMember tells that this peer is or was a member, so that the disk keeps the shard's state.
	wasMember bool
	InFlight  InFlight
}

// NewShards returns the shards as the disk has them. self is this peer, and perBank the ring's
// number of shards in a bank.
func NewShards(self store.Voter, disk stateDisk, perBank int, saved map[store.ShardID]store.State) *Shards {
	s := &Shards{self: self, disk: disk, perBank: perBank}
	s.open(0)
	for id, st := range saved {
		sh := s.open(id)
		sh.state, sh.SavedEpoch, sh.saved, sh.wasMember = st, st.Config.Epoch, st.Config, true
	}
	return s
}

// At returns the state of a shard. Its ID must pass Valid. The state is empty and must not be
// changed if its bank is not made yet.
func (s *Shards) At(id store.ShardID) *Shard {
	if bank := s.banks[id.Bank(s.perBank)].Load(); bank != nil {
		return &(*bank)[id.Index(s.perBank)]
	}
	return &s.absent
}

// open returns the state of a shard to change it, and makes its bank if need be.
func (s *Shards) open(id store.ShardID) *Shard {
	bank := &s.banks[id.Bank(s.perBank)]
	if bank.Load() == nil {
		s.opening.Lock()
		defer s.opening.Unlock()
		if bank.Load() == nil {
			list := make([]Shard, s.perBank)
			for i := range list {
				list[i].Change = make(chan struct{}, 1)
			}
			bank.Store(&list)
		}
	}
	return s.At(id)
}

// Valid reports whether the ring can have a shard with this ID. IDs in requests of others have to
// be checked by it.
func (s *Shards) Valid(id store.ShardID) bool {
	return store.CheckBank(id.Bank(s.perBank), s.perBank) == nil
}

// All yields the IDs of all shards in banks of which this peer has heard.
func (s *Shards) All() iter.Seq[store.ShardID] {
	return func(yield func(store.ShardID) bool) {
		for bank := range s.banks {
			if s.banks[bank].Load() == nil {
				continue
			}
			for i := range s.perBank {
				if !yield(store.ShardID(i).In(bank, s.perBank)) {
					return
				}
			}
		}
	}
}

// Config returns the newest configuration that this peer knows of a shard. Its epoch is 0 if there
// is none.
func (s *Shards) Config(id store.ShardID) store.Config {
	sh := s.At(id)
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	return sh.state.Config
}

// SavedConfig returns the newest configuration of a shard that is on disk.
func (s *Shards) SavedConfig(id store.ShardID) store.Config {
	sh := s.At(id)
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	return sh.saved
}

// Snapshot returns a copy of a shard's state.
func (s *Shards) Snapshot(id store.ShardID) store.State {
	sh := s.At(id)
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	return sh.state
}

// Learn takes in a decided configuration that another peer told, and returns when it is saved. It
// reports whether the configuration is newer than the one known here.
func (s *Shards) Learn(ctx context.Context, id store.ShardID, c store.Config) (changed bool, err error) {
	sh := s.At(id)
	sh.Mu.Lock()
	known := c.Epoch <= sh.SavedEpoch
	sh.Mu.Unlock()
	if known {
		return false, nil
	}
	_, err = s.Update(ctx, id, func(st *store.State) (bool, error) {
		changed, err = st.Learn(c)
		return changed, err
	})
	return changed, err
}

// Update changes the state of a shard by fn, and returns the new one when it is synced. fn works on
// a copy and reports whether it changed it. States of shards that never concerned this peer are not
// saved.
//
// From the change on nothing is served by the former state. Answers, votes and records leave the
// peer by the new one only when it is on disk.
func (s *Shards) Update(ctx context.Context, id store.ShardID, fn func(*store.State) (bool, error)) (store.State, error) {
	sh := s.open(id)
	select {
	case sh.Change <- struct{}{}:
		defer func() { <-sh.Change }()
	case <-ctx.Done():
		return store.State{}, ctx.Err()
	}
	sh.Mu.Lock()
	next := sh.state
	changed, err := fn(&next)
	if err == nil && changed {
		if next.Config.Epoch != sh.state.Config.Epoch || next.Closed != sh.state.Closed {
			sh.InFlight.advance()
		}
		sh.state = next
		sh.wasMember = sh.wasMember || next.Config.IsMember(s.self)
	}
	keep := sh.wasMember
	sh.Mu.Unlock()
	if err != nil {
		return next, err
	}
	// An earlier call may have changed the state and failed to save it. Then this call saves it, though it changes
	// nothing: its answer must not say more than the disk knows.
	sh.unsaved = sh.unsaved || changed && keep
	if sh.unsaved {
		if err := s.dropSettled(ctx, id, &next); err != nil {
			return next, err
		}
		if err := s.disk.SaveState(ctx, id, next.AppendTo(nil)); err != nil {
			return next, fmt.Errorf("save state of shard %d: %w", id, err)
		}
		sh.unsaved = false
	}
	sh.Mu.Lock()
	newer := next.Config.Epoch > sh.SavedEpoch
	sh.SavedEpoch, sh.saved = next.Config.Epoch, next.Config
	sh.Mu.Unlock()
	if newer && s.saved != nil {
		s.saved(id, next.Config)
	}
	return next, nil
}

// dropSettled deletes old records before this peer serves by the state next, if it was away while
// the shard's horizon was raised. It may hold values that were deleted since, and whose tombstones
// nobody keeps any more, so that they would come back. The records that still count it gets from
// the others.
//
// The caller holds the token.
func (s *Shards) dropSettled(ctx context.Context, id store.ShardID, next *store.State) error {
	clock := next.Unclean(s.self)
	if clock == 0 {
		return nil
	}
	if err := s.drain(ctx, id); err != nil {
		return err
	}
	if err := s.disk.DropUntil(ctx, id, clock); err != nil {
		return fmt.Errorf("drop settled records of shard %d: %w", id, err)
	}
	if s.dropped != nil {
		s.dropped(id)
	}
	next.Cleaned()
	sh := s.At(id)
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	sh.state.Cleaned()
	return nil
}

// drain waits for the writes that were admitted before the shard's last new epoch or horizon.
func (s *Shards) drain(ctx context.Context, id store.ShardID) error {
	sh := s.At(id)
	sh.Mu.Lock()
	drained := sh.InFlight.drained
	sh.Mu.Unlock()
	if drained == nil {
		return nil
	}
	select {
	case <-drained:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// DrainAll waits for all writes that are under way now, and for none that come later.
func (s *Shards) DrainAll(ctx context.Context, id store.ShardID) error {
	sh := s.At(id)
	sh.Mu.Lock()
	sh.InFlight.advance()
	sh.Mu.Unlock()
	return s.drain(ctx, id)
}

// Freeze runs fn with the state of a shard, which cannot change meanwhile.
func (s *Shards) Freeze(ctx context.Context, id store.ShardID, fn func(store.State)) error {
	sh := s.At(id)
	select {
	case sh.Change <- struct{}{}:
		defer func() { <-sh.Change }()
	case <-ctx.Done():
		return ctx.Err()
	}
	fn(s.Snapshot(id))
	return nil
}

// Admit checks whether this peer may answer a request that goes by an epoch, and is meant for an
// incarnation of this peer. StatusOK says yes. Any other status is the answer, and c goes with it
// if the caller is referred to a newer configuration.
func (s *Shards) Admit(ctx context.Context, id store.ShardID, incarnation, epoch uint64) (status store.Status, c store.Config, err error) {
	err = s.whenSaved(ctx, id, func(sh *Shard) {
		status, c = sh.state.Admit(s.self, incarnation, epoch), sh.state.Config
	})
	return status, c, err
}

// tryAdmit is Admit for a request with its Target, without waiting: ok is false if a configuration has to be
// saved first, be it the one that comes with the request.
func (s *Shards) tryAdmit(id store.ShardID, epoch uint64, t store.Target) (status store.Status, c store.Config, ok bool) {
	saved := s.At(id).ifSaved(func(sh *Shard) {
		ok = t.Push.Epoch <= sh.SavedEpoch
		status, c = sh.state.Admit(s.self, t.Incarnation, epoch), sh.state.Config
	})
	return status, c, saved && ok
}

// whenSaved calls fn under the shard's lock, once its configuration is saved. If an earlier caller
// gave up before that, whenSaved saves it.
func (s *Shards) whenSaved(ctx context.Context, id store.ShardID, fn func(*Shard)) error {
	for sh := s.At(id); !sh.ifSaved(fn); {
		if _, err := s.Update(ctx, id, func(*store.State) (bool, error) { return false, nil }); err != nil {
			return err
		}
	}
	return nil
}

// ifSaved calls fn under the lock if the shard's configuration is saved, and reports whether it is.
func (sh *Shard) ifSaved(fn func(*Shard)) bool {
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	if sh.SavedEpoch < sh.state.Config.Epoch {
		return false
	}
	fn(sh)
	return true
}

// WasMember reports whether this peer is a member of a shard, or was one.
func (s *Shards) WasMember(id store.ShardID) bool {
	sh := s.At(id)
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	return sh.wasMember
}

// Admission is what the shard noted when it admitted a write. EndWrite needs it back.
type Admission struct {
	generation uint64 // InFlight.generation at the time
	Settled    uint64 // the clock at or below which the shard takes no writes but pulled records
}

// BeginWrite admits a write like Admit, and counts it as under way if the status is StatusOK. The
// caller calls EndWrite when the write is synced or has failed.
//
// It may wait for a configuration to be saved, which in turn may wait for writes that are under
// way. So a caller that has one under way already must use tryBeginWrite instead.
func (s *Shards) BeginWrite(ctx context.Context, id store.ShardID, incarnation, epoch uint64) (status store.Status, c store.Config, p Admission, err error) {
	if id.IsOrdered(s.perBank) {
		return 0, c, p, ErrNoShard // it keeps a log, and no records
	}
	err = s.whenSaved(ctx, id, func(sh *Shard) { status, c, p = sh.beginWrite(s.self, incarnation, epoch) })
	return status, c, p, err
}

// tryBeginWrite is BeginWrite without waiting: ok is false if it would have to.
func (s *Shards) tryBeginWrite(id store.ShardID, incarnation, epoch uint64) (status store.Status, c store.Config, p Admission, ok bool) {
	ok = s.At(id).ifSaved(func(sh *Shard) { status, c, p = sh.beginWrite(s.self, incarnation, epoch) })
	return status, c, p, ok
}

// beginWrite admits a write and counts it. The caller holds the lock, so that no new epoch comes
// between.
func (sh *Shard) beginWrite(self store.Voter, incarnation, epoch uint64) (status store.Status, c store.Config, p Admission) {
	status, c = sh.state.Admit(self, incarnation, epoch), sh.state.Config
	if status == store.StatusOK {
		sh.InFlight.Current++
		p = Admission{sh.InFlight.generation, sh.state.Settled()}
	}
	return status, c, p
}

// EndWrite tells that an admitted write is synced or has failed, or that its caller waits no longer.
//
// In the last case the record may still reach the disk, which does no harm. It was queued there before this call,
// and the disk takes changes in their order. So it has the record before any state of the shard that is saved from
// now on, and before it looks for records to drop.
func (s *Shards) EndWrite(id store.ShardID, p Admission) {
	sh := s.At(id)
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	sh.InFlight.end(p.generation)
}

// AdmitSync is Admit for a reader that needs all writes of former epochs: it waits until those that
// are under way are over.
func (s *Shards) AdmitSync(ctx context.Context, id store.ShardID, incarnation, epoch uint64) (status store.Status, c store.Config, err error) {
	status, c, err = s.Admit(ctx, id, incarnation, epoch)
	if err != nil || status != store.StatusOK {
		return status, c, err
	}
	return status, c, s.drain(ctx, id)
}

// InFlight counts the writes of a shard that were admitted and are not synced yet. A new epoch or horizon
// starts a new generation of writes. Whoever hands the shard over, or raises its horizon, waits for the
// former generations, and is not held up by the writes that come meanwhile. The shard's lock guards it.
type InFlight struct {
	generation uint64        // counts up with each advance
	Current    int           // writes of this generation
	Former     int           // writes of all former ones
	drained    chan struct{} // closed when Former reaches 0; nil if it is 0
}

// advance starts a new generation.
func (g *InFlight) advance() {
	g.generation++
	g.Former += g.Current
	g.Current = 0
	if g.Former > 0 && g.drained == nil {
		g.drained = make(chan struct{})
	}
}

// end takes in that a write of a generation is over.
func (g *InFlight) end(generation uint64) {
	if generation == g.generation {
		g.Current--
		return
	}
	g.Former--
	if g.Former == 0 {
		close(g.drained)
		g.drained = nil
	}
}
