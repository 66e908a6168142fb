package replica

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// CAS answers a request about a register: a key that is changed by compare-and-swap, each change of
// which is decided by Paxos among the shard's voters (package store, CASRequest). This replica is
// one of the acceptors.
//
// There are three requests. A look only reads. A prepare asks for a promise: not to accept a change
// with a lower ballot. An accept stores the change, unless a higher ballot was promised meanwhile.
func (r *Server) CAS(ctx context.Context, shard store.ShardID, epoch uint64, req store.CASRequest) (reply store.CASReply, err error) {
	r.Throttle.serving(time.Now())
	if err := req.Check(epoch); err != nil {
		return store.CASReply{}, err
	}
	if err := r.Learn(ctx, shard, req.Push); err != nil {
		return store.CASReply{}, err
	}
	// Only a prepare waits for its turn. A look takes no promise from anybody, and an accept uses the one that its
	// proposer holds.
	if !req.Look && !req.Accept {
		done := r.promises.waitTurn(ctx, req.Key, req.Ballot)
		defer func() { done(err == nil && reply.Status == store.StatusOK) }()
	}
	status, c, p, err := r.shards.BeginWrite(ctx, shard, req.Incarnation, epoch)
	if err != nil || status != store.StatusOK {
		return store.CASReply{Status: status, Config: Referral(status, c)}, err
	}
	defer r.shards.EndWrite(shard, p)
	if r.fences.IsFenced(shard, req.Namespace, req.Key) {
		return store.CASReply{}, ErrFenced
	}
	if err := r.Syncer.CheckKey(shard, req.Namespace, req.Key); err != nil {
		return store.CASReply{}, err
	}
	ticket, err := r.disk.QueueCAS(shard, &req)
	if err != nil {
		return store.CASReply{}, r.refusal(shard, req.Namespace, req.Key, err)
	}
	// The change is through, so the next proposer need not wait any more.
	if req.Accept {
		defer r.promises.accepted(req.Key, req.Ballot)
	}
	reply, err = ticket.Wait(ctx)
	if err != nil {
		r.noteFailure(err)
		return store.CASReply{}, mesh.NoRoom(r.refusal(shard, req.Namespace, req.Key, err))
	}
	reply.Now = time.Now().UnixMilli()
	return reply, nil
}
