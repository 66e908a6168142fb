package replica

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// This file has the calling end of the store.* calls. Each function asks one replica. If that is this
// peer itself, its Server answers without network and encoding.

// RepairStats counts since the start what was done to make replicas alike.
type RepairStats struct {
	Records   atomic.Uint64 // that were pulled from others and stored
	Meta      atomic.Uint64 // bytes sent and received to find out which records differ
	Reclaimed atomic.Uint64 // tombstones and expired records that were removed
}

// ShardHeader returns the header of a call about a shard. It carries the epoch that the caller goes
// by.
func ShardHeader(m rpc.Method, id store.ShardID, by CallOptions) rpc.Header {
	return rpc.Header{Method: m, Shard: uint32(id), Epoch: by.Config.Epoch, Deadline: by.Until, Progress: by.Progress}
}

// callMeta is mesh.Call for requests by which replicas find out where they differ. It bounds them
// by pullCallTimeout, and counts their bytes.
func callMeta[R any](ctx context.Context, l *Local, to chord.PeerID, h rpc.Header, payload []byte, parse func([]byte) (R, error)) (R, error) {
	ctx, cancel := rpc.WithPatience(ctx, pullCallTimeout)
	defer cancel()
	return mesh.Call(ctx, l.mesh, to, h, payload, func(b []byte) (R, error) {
		l.Repairs.Meta.Add(uint64(len(payload) + len(b)))
		return parse(b)
	})
}

// writePayloads is memory for the requests of AskWrite, most of which have large records.
var writePayloads = sync.Pool{New: func() any { return new([]byte) }}

// AskWrite has a replica store a record. repair tells that the record is not new, but passed on
// between replicas: it does not count as a request that people wait for.
func (l *Local) AskWrite(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, record []byte, repair bool) (store.WriteReply, error) {
	req := store.WriteRequest{Target: by.Target(to), Repair: repair, Record: record}
	if to.Peer == l.mesh.Self.Peer {
		return l.Server.Write(ctx, id, by.Config.Epoch, req)
	}
	payload := writePayloads.Get().(*[]byte)
	defer writePayloads.Put(payload)
	*payload = wire.AppendWriteRequest((*payload)[:0], &req)
	sent := time.Now()
	reply, err := mesh.Call(ctx, l.mesh, to.Peer, ShardHeader(wire.MethodWrite, id, by), *payload, wire.ParseWriteReply)
	if err == nil {
		l.mesh.Times.Answered(string(to.Peer), sent, 1)
	}
	return reply, err
}

// AskRead asks a replica for its record of a key.
func (l *Local) AskRead(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, ns, key string) (store.ReadReply, error) {
	req := store.ReadRequest{Target: by.Target(to), Brief: by.Brief, Head: by.Head, Namespace: ns, Key: key}
	if to.Peer == l.mesh.Self.Peer {
		return l.Server.Read(ctx, id, by.Config.Epoch, req)
	}
	sent := time.Now()
	reply, err := mesh.Call(ctx, l.mesh, to.Peer, ShardHeader(wire.MethodRead, id, by), wire.AppendReadRequest(nil, &req), wire.ParseReadReply)
	if err == nil {
		l.mesh.Times.Since(times.Read, sent, 1)
	}
	return reply, err
}

// AskReads asks a replica for its records of several keys (Server.Reads), and returns a result for each. progress may be nil.
func (l *Local) AskReads(ctx context.Context, to chord.PeerID, reads []wire.Read, progress rpc.Progress) ([]wire.ReadResult, error) {
	if to == l.mesh.Self.Peer {
		return l.Server.Reads(ctx, reads), nil
	}
	sent := time.Now()
	h := rpc.Header{Method: wire.MethodReads, Deadline: sent.Add(mesh.OpTimeout), Progress: progress}
	results, err := mesh.Call(ctx, l.mesh, to, h, wire.AppendReads(nil, reads), wire.ParseReadResults)
	if err != nil {
		return nil, err
	}
	if len(results) != len(reads) {
		return nil, fmt.Errorf("%d results of %d reads: %w", len(results), len(reads), store.ErrBadPeer)
	}
	l.mesh.Times.Since(times.Read, sent, len(reads))
	return results, nil
}

// AskScan asks a replica for a page of keys.
func (l *Local) AskScan(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, req store.ScanRequest) (store.ScanReply, error) {
	req.Target = by.Target(to)
	if to.Peer == l.mesh.Self.Peer {
		return l.Server.Scan(ctx, id, by.Config.Epoch, req)
	}
	return mesh.Call(ctx, l.mesh, to.Peer, ShardHeader(wire.MethodScan, id, by), wire.AppendScanRequest(nil, &req), wire.ParseScanReply)
}

// AskSync asks a replica for a page of keys and versions, to catch up with it.
func (l *Local) AskSync(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, req store.SyncRequest) (store.SyncReply, error) {
	req.Target = by.Target(to)
	return callMeta(ctx, l, to.Peer, ShardHeader(wire.MethodSync, id, by), wire.AppendSyncRequest(nil, &req), wire.ParseSyncReply)
}

// AskNodes asks a replica for nodes of its hash tree.
func (l *Local) AskNodes(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, req store.NodesRequest) (store.NodesReply, error) {
	req.Target = by.Target(to)
	return callMeta(ctx, l, to.Peer, ShardHeader(wire.MethodNodes, id, by), wire.AppendNodesRequest(nil, &req), wire.ParseNodesReply)
}

// AskFetch asks a replica for the records of some keys.
func (l *Local) AskFetch(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, req store.FetchRequest) (store.FetchReply, error) {
	ctx, cancel := rpc.WithPatience(ctx, pullCallTimeout)
	defer cancel()
	req.Target = by.Target(to)
	payload := wire.AppendFetchRequest(nil, &req)
	l.Repairs.Meta.Add(uint64(len(payload)))
	return mesh.Call(ctx, l.mesh, to.Peer, ShardHeader(wire.MethodFetch, id, by), payload, wire.ParseFetchReply)
}

// AskHorizon asks a voter for a step towards the shard's next horizon (Server.Horizon).
func (l *Local) AskHorizon(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, req store.HorizonRequest) (store.HorizonReply, error) {
	req.Target = by.Target(to)
	if to == l.mesh.Self {
		return l.Server.Horizon(ctx, id, by.Config.Epoch, req)
	}
	return mesh.Call(ctx, l.mesh, to.Peer, ShardHeader(wire.MethodHorizon, id, by), wire.AppendHorizonRequest(nil, &req), wire.ParseHorizonReply)
}

// AskCAS asks a replica about a register (Server.CAS).
func (l *Local) AskCAS(ctx context.Context, to store.Voter, id store.ShardID, by CallOptions, req store.CASRequest) (store.CASReply, error) {
	req.Target = by.Target(to)
	if to.Peer == l.mesh.Self.Peer {
		return l.Server.CAS(ctx, id, by.Config.Epoch, req)
	}
	return mesh.Call(ctx, l.mesh, to.Peer, ShardHeader(wire.MethodCAS, id, by), wire.AppendCASRequest(nil, &req), wire.ParseCASReply)
}

// AskVote asks an acceptor to prepare a proposal for the next configuration, or to accept it if it
// has a value.
func (l *Local) AskVote(ctx context.Context, to store.Voter, id store.ShardID, p store.Proposal) (store.Vote, error) {
	if to == l.mesh.Self {
		return l.Server.Vote(ctx, id, p.Base.Epoch, p)
	}
	m := wire.MethodPrepare
	if p.Value.Epoch > 0 {
		m = wire.MethodAccept
	}
	return mesh.Call(ctx, l.mesh, to.Peer, ShardHeader(m, id, CallOptions{Config: p.Base}), wire.AppendProposal(nil, &p), wire.ParseVote)
}

// AskConfigs asks a peer for the newest configurations that it knows of some shards. It leaves out
// those of which it knows nothing.
func (l *Local) AskConfigs(ctx context.Context, peer chord.PeerID, ids []store.ShardID) ([]store.ShardInfo, error) {
	infos := make([]store.ShardInfo, len(ids))
	for i, id := range ids {
		infos[i].Shard = id
	}
	return mesh.Call(ctx, l.mesh, peer, rpc.Header{Method: wire.MethodConfig}, wire.AppendShardInfos(nil, infos), wire.ParseShardInfos)
}

// AskFingerprints sends a peer this one's fingerprints of some shards. The answer has those shards
// whose fingerprint or configuration is another one there.
func (l *Local) AskFingerprints(ctx context.Context, peer chord.PeerID, infos []store.ShardInfo) ([]store.ShardInfo, error) {
	return callMeta(ctx, l, peer, rpc.Header{Method: wire.MethodFingerprint}, wire.AppendShardInfos(nil, infos), wire.ParseShardInfos)
}

// MaxClock returns the highest clock of a version that this peer accepts now. Versions above it are
// too far ahead of the wall clock.
func MaxClock() uint64 { return store.ClockAt(time.Now().Add(store.DefaultSkew)) }

// CallOptions says by which configuration a request goes, and how it is sent.
type CallOptions struct {
	Config store.Config
	Push   bool // send the configuration along, for a replica that does not know it yet
	Brief  bool // answer with the version alone if the value is large
	Head   bool // answer with the size in place of the value
	// Until is when the call ends; zero: with its context. An operation calls several replicas, and a deadline here
	// costs less than a context for each.
	Until time.Time
	// Progress, if not nil, is told while a large request or answer is on its way. Until then begins anew.
	Progress rpc.Progress
}

// Target returns the part of a request that says which voter it is meant for.
func (g CallOptions) Target(to store.Voter) store.Target {
	t := store.Target{Incarnation: to.Incarnation}
	if g.Push {
		t.Push = g.Config
	}
	return t
}

// pullCallTimeout bounds one call of a replica that catches up, unless it makes progress.
const pullCallTimeout = 10 * time.Second
