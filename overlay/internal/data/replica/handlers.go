package replica

import (
	"context"
	"errors"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// Largest requests that this peer accepts, in bytes.
const (
	MaxRecordCall = store.MaxRecord + 8<<10 // one record, and what a request adds to it
	MaxPing       = 64 << 10
)

// maxPeersTold bounds the answer of ServePeers. So many peers are enough for a new one to choose its
// positions by, however large the ring is.
const maxPeersTold = 1024

// ErrStarting answers calls that arrive before the peer is ready for them, or while it stops.
var ErrStarting = &rpc.Error{Code: rpc.CodeBusy, Message: "the peer is starting or stopping"}

// Parked wraps a handler that waits for the disk, for other peers, or for something to happen. A
// request that waits does not count as running, so that the caller's next request may run beside
// it.
func Parked(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		req.Park()
		return h(ctx, req)
	}
}

// Register adds the calls of other peers that this part serves.
func (l *Local) Register(add rpc.Add) {
	add(wire.MethodPing, rpc.Spec{Name: "ping", Role: rpc.RoleRead, MaxBytes: MaxPing, Inline: true}, ServePing)
	add(wire.MethodPeers, rpc.Spec{Name: "ring.peers", Role: rpc.RoleRead}, l.ServePeers)
	add(wire.MethodWrite, rpc.Spec{Name: "store.write", MaxBytes: MaxRecordCall}, OnDisk(l, wire.ParseWriteRequest, (*Server).Write, wire.AppendWriteReply))
	add(wire.MethodWrites, rpc.Spec{Name: "store.writes", MaxBytes: MaxRecordCall}, OnRecords((*Server).Writes, l))
	add(wire.MethodRead, rpc.Spec{Name: "store.read", Inline: true}, l.serveRead())
	add(wire.MethodReads, rpc.Spec{Name: "store.reads", MaxBytes: wire.MaxReads * 2 * store.MaxKey, Inline: true}, l.serveReads)
	add(wire.MethodScan, rpc.Spec{Name: "store.scan"}, OnShard(l, wire.ParseScanRequest, (*Server).Scan, wire.AppendScanReply))
	add(wire.MethodScanBank, rpc.Spec{Name: "store.scans"}, OnDisk(l, wire.ParseScanRequest, (*Server).ScanBank, wire.AppendBankPage))
	add(wire.MethodScanShards, rpc.Spec{Name: "store.list", MaxBytes: 1 << 20}, OnDisk(l, wire.ParseShardsScan, (*Server).ScanShards, wire.AppendShardsPage))
	add(wire.MethodSync, rpc.Spec{Name: "store.sync"}, OnDisk(l, wire.ParseSyncRequest, (*Server).Sync, wire.AppendSyncReply))
	add(wire.MethodFetch, rpc.Spec{Name: "store.fetch", MaxBytes: 1 << 20}, OnDisk(l, wire.ParseFetchRequest, (*Server).Fetch, wire.AppendFetchReply))
	add(wire.MethodNodes, rpc.Spec{Name: "store.nodes"}, OnDisk(l, wire.ParseNodesRequest, (*Server).Nodes, wire.AppendNodesReply))
	add(wire.MethodHorizon, rpc.Spec{Name: "store.horizon"}, OnDisk(l, wire.ParseHorizonRequest, (*Server).Horizon, wire.AppendHorizonReply))
	add(wire.MethodFence, rpc.Spec{Name: "store.fence", MaxBytes: 64 << 10}, OnDisk(l, wire.ParseWriteRequest, (*Server).Fence, wire.AppendWriteReply))
	add(wire.MethodFences, rpc.Spec{Name: "store.fences", MaxBytes: MaxRecordCall}, OnRecords((*Server).Fences, l))
	add(wire.MethodRoom, rpc.Spec{Name: "store.room"}, l.ServeRoom)
	add(wire.MethodPrepare, rpc.Spec{Name: "store.prepare"}, OnDisk(l, wire.ParseProposal, (*Server).Vote, wire.AppendVote))
	add(wire.MethodAccept, rpc.Spec{Name: "store.accept"}, OnDisk(l, wire.ParseProposal, (*Server).Vote, wire.AppendVote))
	add(wire.MethodCAS, rpc.Spec{Name: "store.cas", MaxBytes: MaxRecordCall}, OnDisk(l, wire.ParseCASRequest, (*Server).CAS, wire.AppendCASReply))
	add(wire.MethodConfig, rpc.Spec{Name: "store.config", MaxBytes: 1 << 20}, OnShards(l, l.Config))
	add(wire.MethodFingerprint, rpc.Spec{Name: "store.fingerprint", MaxBytes: 1 << 20}, OnShards(l, l.Fingerprint))
}

// serveRead returns the handler of reads. They are answered on the goroutine that reads the connection, unless they
// have to wait: for the shard's configuration to be saved, which can take as long as to drop the records of a shard,
// or for the disk to be opened again, if that takes a moment only.
func (l *Local) serveRead() rpc.Handler {
	now := OnShard(l, wire.ParseReadRequest, (*Server).ReadNow, wire.AppendReadReply)
	later := OnDisk(l, wire.ParseReadRequest, (*Server).Read, wire.AppendReadReply)
	return func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		if req.Conn() == nil { // it is run inline
			return now(ctx, req)
		}
		return later(ctx, req)
	}
}

// serveReads answers several reads, on the goroutine that reads the connection.
func (l *Local) serveReads(ctx context.Context, req *rpc.Request) ([]byte, error) {
	reads, err := wire.ParseReads(req.Payload)
	if err != nil {
		return nil, err
	}
	return wire.AppendReadResults(nil, l.Server.Reads(ctx, reads)), nil
}

// ServePing answers with what it was sent.
func ServePing(_ context.Context, req *rpc.Request) ([]byte, error) { return req.Payload, nil }

// ServePeers tells a new peer who is in the ring.
func (l *Local) ServePeers(context.Context, *rpc.Request) ([]byte, error) {
	peers := l.mesh.View().Peers()
	return wire.AppendPeers(nil, peers[:min(len(peers), maxPeersTold)]), nil
}

// OnShard returns the handler of a request about one shard: it decodes the request, calls a method
// of the Server, and encodes the reply. serve is a method expression, since the Server is made
// after the handlers are registered.
func OnShard[In, Out any](l *Local, parse func([]byte) (In, error), serve func(*Server, context.Context, store.ShardID, uint64, In) (Out, error), write func([]byte, *Out) []byte) rpc.Handler {
	return func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		id, err := l.ShardNamed(req)
		if err != nil {
			return nil, err
		}
		in, err := parse(req.Payload)
		if err != nil {
			return nil, err
		}
		out, err := serve(l.Server, ctx, id, req.Epoch, in)
		if err != nil {
			return nil, err
		}
		return write(nil, &out), nil
	}
}

// OnDisk is OnShard for requests that wait for the disk or for other peers (see Parked).
func OnDisk[In, Out any](l *Local, parse func([]byte) (In, error), serve func(*Server, context.Context, store.ShardID, uint64, In) (Out, error), write func([]byte, *Out) []byte) rpc.Handler {
	return func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		parsed := func(b []byte) (In, error) {
			in, err := parse(b)
			if err == nil {
				req.Park()
			}
			return in, err
		}
		return OnShard(l, parsed, serve, write)(ctx, req)
	}
}

// ErrNoShard refuses a request about a shard that this ring does not have.
var ErrNoShard = errors.New("no such shard in this ring")

// ShardNamed returns the shard that a request is about.
func (l *Local) ShardNamed(req *rpc.Request) (store.ShardID, error) {
	if id := store.ShardID(req.Shard); req.Shard < store.MaxShards && l.Shards.Valid(id) {
		return id, nil
	}
	return 0, ErrNoShard
}

// OnRecords returns the handler of a request with several records, which may be of different shards. serve is a
// method expression, as for OnShard.
func OnRecords(serve func(*Server, context.Context, []wire.Write) []wire.WriteResult, l *Local) rpc.Handler {
	return func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		writes, err := wire.ParseWrites(req.Payload)
		if err != nil {
			return nil, err
		}
		req.Park()
		return wire.AppendWriteResults(nil, serve(l.Server, ctx, writes)), nil
	}
}

// OnShards returns the handler of a request about many shards: serve is asked about each. The reply
// leaves out those for which serve returns ErrNothing.
func OnShards(l *Local, serve func(context.Context, store.ShardInfo) (store.ShardInfo, error)) rpc.Handler {
	return func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		infos, err := wire.ParseShardInfos(req.Payload)
		if err != nil {
			return nil, err
		}
		out := infos[:0]
		for _, info := range infos {
			if !l.Shards.Valid(info.Shard) {
				return nil, ErrNoShard
			}
			switch info, err := serve(ctx, info); {
			case errors.Is(err, ErrNothing):
			case err != nil:
				return nil, err
			default:
				out = append(out, info)
			}
		}
		return wire.AppendShardInfos(nil, out), nil
	}
}

// ErrNothing is returned about a shard of which there is nothing to tell.
var ErrNothing = errors.New("nothing to say")

// Config returns the newest configuration that this peer knows of a shard.
func (l *Local) Config(_ context.Context, info store.ShardInfo) (store.ShardInfo, error) {
	c := l.Shards.Config(info.Shard)
	if c.Epoch == 0 {
		return info, ErrNothing
	}
	return store.ShardInfo{Shard: info.Shard, Config: c}, nil
}

// Fingerprint compares a shard with the caller's, whose fingerprint and epoch are in info. If they
// differ it returns this peer's own. An epoch of 0 asks for them in any case.
func (l *Local) Fingerprint(_ context.Context, info store.ShardInfo) (store.ShardInfo, error) {
	c := l.Shards.Config(info.Shard)
	mine, voter := l.Disk.Fingerprint(info.Shard), c.IsVoter(l.mesh.Self)
	if l.Server.Syncer.IsDamaged(info.Shard) {
		mine.Lo++ // a caller that lacks the same records must not take that for a confirmation
	}
	agrees := info.Epoch == 0 || info.Epoch == c.Epoch && voter
	if agrees && (mine == info.Fingerprint || !voter) {
		return info, ErrNothing
	}
	return store.ShardInfo{Shard: info.Shard, Config: c, Fingerprint: mine}, nil
}
