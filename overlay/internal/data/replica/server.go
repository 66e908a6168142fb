package replica

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// Server is the receiving end of the store.* calls: it answers for the shards of which this peer is a
// replica. Requests of this peer's own operations take the same path, without network and encoding.
//
// Each method is one call, in a file that is named for it. All of them first learn the configuration
// that came with the request, and then check the epoch by which the caller goes. A caller that goes
// by an older epoch gets the newer configuration for an answer (a referral).
//
// The methods may be called from any goroutine.
type Server struct {
	// Throttle has work in the background give way to the requests that are served here.
	Throttle *Throttle
	// Syncer restores damaged records, and catches up with other voters.
	Syncer Syncer

	shards    *Shards
	disk      *disk.Store
	clock     *Clock
	fences    *Fences
	residents *residents // nil: not known
	promises  *promises
	now       func() time.Time // the wall clock, by which a horizon may be raised

	configChanged  func(store.ShardID)    // called after a shard's configuration has changed
	noteFailure    func(error)            // called with the error of a record that was not stored
	checkSignature func(store.View) error // refuses a record of an owned namespace without a good signature
}

// Learn takes in a decided configuration that came with a request or an answer, and returns when it
// is on disk. The zero Config stands for none.
func (r *Server) Learn(ctx context.Context, shard store.ShardID, c store.Config) error {
	if c.Epoch == 0 {
		return nil
	}
	changed, err := r.shards.Learn(ctx, shard, c)
	if changed {
		r.configChanged(shard)
	}
	return err
}

// Vote answers a Paxos proposal for the next configuration of a shard: a prepare if the proposal has no
// value yet, else an accept. The proposal itself names the epoch that it follows, so that the one of
// the call is not needed.
func (r *Server) Vote(ctx context.Context, shard store.ShardID, _ uint64, p store.Proposal) (store.Vote, error) {
	var v store.Vote
	before := r.shards.Config(shard).Epoch
	after, err := r.shards.Update(ctx, shard, func(st *store.State) (changed bool, err error) {
		if p.Value.Epoch == 0 {
			v, changed, err = st.Prepare(r.shards.self, p)
		} else {
			v, changed, err = st.Accept(r.shards.self, p)
		}
		return changed, err
	})
	if after.Config.Epoch > before {
		r.configChanged(shard)
	}
	return v, err
}

// admit learns the configuration that came with a request, and checks whether this peer may answer for
// the shard. If the status is not StatusOK, it is the answer.
func (r *Server) admit(ctx context.Context, shard store.ShardID, epoch uint64, t store.Target) (store.Status, store.Config, error) {
	if err := r.Learn(ctx, shard, t.Push); err != nil {
		return 0, store.Config{}, err
	}
	return r.shards.Admit(ctx, shard, t.Incarnation, epoch)
}

// admitSync is admit for a reader that needs every write of former epochs: it waits for those that are
// still on their way to the disk.
func (r *Server) admitSync(ctx context.Context, shard store.ShardID, epoch uint64, t store.Target) (store.Status, store.Config, error) {
	if err := r.Learn(ctx, shard, t.Push); err != nil {
		return 0, store.Config{}, err
	}
	return r.shards.AdmitSync(ctx, shard, t.Incarnation, epoch)
}

// Referral returns the configuration that an answer with a status carries: c if the caller has to go
// by a newer one, else none.
func Referral(s store.Status, c store.Config) store.Config {
	if s == store.StatusReferral {
		return c
	}
	return store.Config{}
}
