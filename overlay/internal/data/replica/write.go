package replica

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// Write stores one record. It returns when the record is synced, or tells why it was not stored.
func (r *Server) Write(ctx context.Context, shard store.ShardID, epoch uint64, req store.WriteRequest) (store.WriteReply, error) {
	result := r.Writes(ctx, []wire.Write{{Shard: shard, Epoch: epoch, Request: req}})[0]
	return result.Reply, result.Err
}

// admitted is memory for the writes that a call has under way. They are kept for reuse.
type admitted struct {
	puts       []disk.Put
	at         []int
	admissions []Admission
}

var admittedWrites = sync.Pool{New: func() any { return new(admitted) }}

// Writes stores several records of any shards, and answers each by itself. All are queued for the
// disk together, so that they share one sync.
func (r *Server) Writes(ctx context.Context, writes []wire.Write) []wire.WriteResult {
	results := make([]wire.WriteResult, len(writes))
	// puts are the writes that were admitted and are not on disk yet: puts[j] belongs to writes[at[j]], which
	// was admitted with admissions[j].
	held := admittedWrites.Get().(*admitted)
	puts, at, admissions := held.puts, held.at, held.admissions
	defer func() {
		clear(puts[:cap(puts)])
		*held = admitted{puts[:0], at[:0], admissions[:0]}
		admittedWrites.Put(held)
	}()
	now := time.Now()
	flush := func() {
		r.disk.QueueMany(puts)
		for j := range puts {
			w := &writes[at[j]]
			results[at[j]].Reply, results[at[j]].Err = r.finishWrite(ctx, w, &puts[j])
			r.shards.EndWrite(w.Shard, admissions[j])
		}
		puts, at, admissions = puts[:0], at[:0], admissions[:0]
	}
	for i := range writes {
		w := &writes[i]
		reply, p, admitted, err := r.admitWrite(ctx, w, now, flush)
		if results[i] = (wire.WriteResult{Reply: reply, Err: err}); admitted {
			admissions = append(admissions, p)
			puts, at = append(puts, disk.Put{Shard: w.Shard, Record: w.Request.Record}), append(at, i)
		}
	}
	flush()
	return results
}

// admitWrite checks whether a record may be stored now. If so, it counts the write as under way,
// and the caller has to call Shards.EndWrite after it. Else it returns the answer, or an error.
//
// It may have to wait until a new configuration is saved, and that in turn waits for the writes
// that were admitted before. So it calls flush first, which ends those that the caller holds.
// Otherwise the caller would wait for itself.
func (r *Server) admitWrite(ctx context.Context, w *wire.Write, now time.Time, flush func()) (reply store.WriteReply, p Admission, admitted bool, err error) {
	if !r.shards.Valid(w.Shard) {
		return store.WriteReply{}, Admission{}, false, ErrNoShard
	}
	v, err := store.OpenRecord(w.Request.Record)
	if err != nil {
		return store.WriteReply{}, Admission{}, false, fmt.Errorf("write: %w", err)
	}
	if err := CheckRegister(v, w.Request.Repair); err != nil {
		return store.WriteReply{}, Admission{}, false, fmt.Errorf("write: %w", err)
	}
	if err := r.checkSignature(v); err != nil {
		return store.WriteReply{}, Admission{}, false, fmt.Errorf("write: %w", err)
	}
	if !w.Request.Repair {
		r.Throttle.serving(now)
	}
	if w.Request.Push.Epoch > 0 { // the caller believes that this peer does not know the configuration
		flush()
		if err := r.Learn(ctx, w.Shard, w.Request.Push); err != nil {
			return store.WriteReply{}, Admission{}, false, err
		}
	}
	status, c, p, ok := r.shards.tryBeginWrite(w.Shard, w.Request.Incarnation, w.Epoch)
	if !ok {
		flush()
		status, c, p, err = r.shards.BeginWrite(ctx, w.Shard, w.Request.Incarnation, w.Epoch)
	}
	if err != nil || status != store.StatusOK {
		return store.WriteReply{Status: status, Config: Referral(status, c)}, Admission{}, false, err
	}
	// From here on the write is under way.
	switch status, _ := store.Judge(store.Version{}, v.Version(), now, store.DefaultSkew); {
	case r.fences.isFencedRecord(w.Shard, v):
		err = ErrFenced
	case status != store.StatusOK:
		reply = store.WriteReply{Status: status}
	// Below the horizon all is settled: a write that comes so late could bring back what was deleted.
	case v.Class() == store.ClassEventual && v.Version().Clock <= p.Settled && !hasExactVersions(v):
		reply = store.WriteReply{Status: store.StatusStale, Version: store.Version{Clock: p.Settled}}
	default:
		return store.WriteReply{}, p, true, nil
	}
	r.shards.EndWrite(w.Shard, p)
	return reply, Admission{}, false, err
}

// finishWrite waits until a record is synced, and returns the answer. If the replica holds a newer
// record of the key, the write is superseded: it was ordered, and the other record won.
func (r *Server) finishWrite(ctx context.Context, w *wire.Write, put *disk.Put) (store.WriteReply, error) {
	if put.Err != nil {
		return store.WriteReply{}, put.Err
	}
	out, err := put.Ticket.Wait(ctx)
	if err != nil {
		r.noteFailure(err)
		return store.WriteReply{}, mesh.NoRoom(err)
	}
	v, err := store.OpenRecord(w.Request.Record)
	if err != nil {
		return store.WriteReply{}, fmt.Errorf("write: %w", err)
	}
	version := v.Version()
	// This peer's next write has to be newer than this one. An error would mean that the version is too far
	// ahead, which was checked before the record was stored.
	_ = r.clock.Observe(version)
	if out.Superseded(version) {
		return store.WriteReply{Status: store.StatusSuperseded, Synced: true, Version: out.Held}, nil
	}
	return store.WriteReply{Status: store.StatusOK, Synced: true}, nil
}
