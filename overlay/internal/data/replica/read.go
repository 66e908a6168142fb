package replica

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// Read returns the record that this replica holds of a key, or only its version if the caller wants
// to be brief and the value is large. The zero version means that it holds none.
func (r *Server) Read(ctx context.Context, shard store.ShardID, epoch uint64, req store.ReadRequest) (store.ReadReply, error) {
	status, c, err := r.admit(ctx, shard, epoch, req.Target)
	if err != nil {
		return store.ReadReply{}, err
	}
	return r.read(shard, req, status, c, r.disk.View)
}

// errChecking refuses reads while the disk is opened again after a fault. That can take minutes, in which reads that
// wait would take all workers. Another replica may answer at once.
var errChecking = &rpc.Error{Code: rpc.CodeBusy, Message: "the disk is being opened again after a fault"}

// ReadNow is Read for a caller that must not wait. It returns rpc.ErrWouldBlock if a configuration of the shard
// has to be saved before the answer, or if the disk cannot be read for a moment.
func (r *Server) ReadNow(_ context.Context, shard store.ShardID, epoch uint64, req store.ReadRequest) (store.ReadReply, error) {
	status, c, ok := r.shards.tryAdmit(shard, epoch, req.Target)
	if !ok {
		return store.ReadReply{}, rpc.ErrWouldBlock
	}
	return r.read(shard, req, status, c, r.disk.TryView)
}

// maxReadsBytes is from how many bytes of records on an answer takes no more. One record more still fits into a frame.
const maxReadsBytes = 128 << 10

// Reads is ReadNow for keys of any shards. It puts off the reads that would have to wait, so that they do not hold up the
// others, and those for which the answer has no room.
func (r *Server) Reads(ctx context.Context, reads []wire.Read) []wire.ReadResult {
	results, size := make([]wire.ReadResult, len(reads)), 0
	for i := range reads {
		switch read, result := &reads[i], &results[i]; {
		case size >= maxReadsBytes:
			result.PutOff = true
		case !r.shards.Valid(read.Shard):
			result.Err = ErrNoShard
		default:
			result.Reply, result.Err = r.ReadNow(ctx, read.Shard, read.Epoch, read.Request)
			size += len(result.Reply.Record)
			if errors.Is(result.Err, rpc.ErrWouldBlock) {
				*result = wire.ReadResult{PutOff: true}
			}
		}
	}
	return results
}

// viewRecord is disk.Store.View or TryView.
type viewRecord func(shard store.ShardID, ns, key string, fn func(store.View) error) (bool, error)

// read answers a read that was admitted with a status, by the configuration c.
func (r *Server) read(shard store.ShardID, req store.ReadRequest, status store.Status, c store.Config, view viewRecord) (store.ReadReply, error) {
	r.Throttle.serving(time.Now())
	if status != store.StatusOK {
		return store.ReadReply{Status: status, Config: Referral(status, c)}, nil
	}
	if r.fences.IsFenced(shard, req.Namespace, req.Key) {
		return store.ReadReply{}, ErrFenced
	}
	doubt, isChunk := r.Syncer.CheckKey(shard, req.Namespace, req.Key), req.Namespace == ChunkNamespace
	if doubt != nil && !isChunk {
		return store.ReadReply{}, doubt
	}
	var reply store.ReadReply
	_, err := view(shard, req.Namespace, req.Key, func(v store.View) error {
		if isChunk && !v.Tombstone() {
			doubt = nil // its reader checks it by its hash
		}
		reply.Version = v.Version()
		if req.Head {
			reply.Record = headOf(v)
		} else if !req.Brief || len(v.Value()) <= store.BriefValue {
			reply.Record = bytes.Clone(v.Raw())
		}
		return nil
	})
	switch {
	case errors.Is(err, disk.ErrChecking):
		return store.ReadReply{}, errChecking
	case errors.Is(err, disk.ErrReopening):
		return store.ReadReply{}, rpc.ErrWouldBlock
	case err != nil:
		return store.ReadReply{}, r.refusal(shard, req.Namespace, req.Key, err)
	case !isChunk: // the disk may have mended a file meanwhile
		doubt = r.Syncer.CheckKey(shard, req.Namespace, req.Key)
	}
	if doubt != nil {
		return store.ReadReply{}, doubt
	}
	return reply, nil
}

// headOf returns a copy of a record that tells the size of its value, and has no more of it. It has the form of a large
// value whose manifest ends after the header. So the caller reads it like the whole record, which an older peer sends.
func headOf(v store.View) []byte {
	rec := v.Record()
	size := int64(len(rec.Value))
	if rec.Large {
		size, _ = chunk.SizeOf(rec.Value) // with a damaged manifest the whole record goes, and the caller reports it
	}
	if size > 0 {
		rec.Large, rec.Value = true, chunk.Header(size)
	}
	return rec.AppendTo(nil)
}

// Scan returns a page of the keys that begin with a prefix, in order, with their versions. Its
// status is StatusDamaged if some of the keys are in doubt, so that the caller asks another replica.
// If no replica has a good copy of them, the error matches ErrLost.
func (r *Server) Scan(ctx context.Context, shard store.ShardID, epoch uint64, req store.ScanRequest) (store.ScanReply, error) {
	return r.scan(ctx, shard, epoch, req, listsChunks(req.Prefix))
}

// listsChunks reports whether a prefix is that of all chunks of a value. The collector lists these again and again, and needs only
// their versions.
func listsChunks(prefix string) bool {
	return strings.HasPrefix(prefix, ChunkNamespace+"/") && strings.HasSuffix(prefix, "/")
}

// scan is Scan. With heads it does not read values to check them.
func (r *Server) scan(ctx context.Context, shard store.ShardID, epoch uint64, req store.ScanRequest, heads bool) (store.ScanReply, error) {
	status, c, err := r.admit(ctx, shard, epoch, req.Target)
	if err != nil || status != store.StatusOK {
		return store.ScanReply{Status: status, Config: Referral(status, c)}, err
	}
	entries, more, whole, err := r.Page(shard, disk.Query{Prefix: req.Prefix, After: req.After, Limit: req.Limit, Heads: heads})
	if errors.Is(err, disk.ErrCorrupt) {
		return store.ScanReply{Status: store.StatusDamaged}, nil
	}
	if err != nil || whole {
		return store.ScanReply{Entries: entries, More: more}, err
	}
	last := ""
	if more {
		last = entries[len(entries)-1].Key
	}
	if err := r.Syncer.CheckRange(shard, scanned(req.Prefix, req.After, last)); errors.Is(err, ErrLost) {
		return store.ScanReply{}, err
	}
	return store.ScanReply{Status: store.StatusDamaged}, nil
}

// Page returns a page of a shard's keys, and reports damaged records to the Syncer. whole is false
// if the page leaves some of them out, or covers keys in doubt. A page that is empty is the last one.
func (r *Server) Page(shard store.ShardID, q disk.Query) (entries []store.Entry, more, whole bool, err error) {
	if r.disk.IsChecking() {
		return nil, false, false, errChecking
	}
	whole = true
	for {
		doubts := r.disk.DoubtsOf(shard) // they may end during the scan
		p, err := r.disk.Scan(shard, q)
		if err != nil {
			return nil, false, false, err
		}
		if !p.More {
			p.Last = ""
		}
		if whole = whole && !p.InDoubt && !touches(doubts, scanned(q.Prefix, q.After, p.Last)); len(p.Corrupt) > 0 {
			whole = false
			r.Syncer.Damage(shard, p.Corrupt...)
		}
		if len(p.Entries) > 0 || !p.More {
			return p.Entries, p.More, whole, nil
		}
		q.After = p.Last // all records of this page are damaged: take the next one
	}
}
