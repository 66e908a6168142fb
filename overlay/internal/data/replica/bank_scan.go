package replica

import (
	"context"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// ScanBank lists the keys that begin with a prefix in a shard, and in the further shards of its bank, until the page is full. So
// one call does for keys that are spread over all shards, such as the chunks of a value.
//
// Each shard is scanned as by Scan, under this peer's own configuration, whose epoch the caller compares. Shards are left
// out if this peer is no member, if records are damaged, or if they have more keys than the request's limit.
func (r *Server) ScanBank(ctx context.Context, from store.ShardID, _ uint64, req store.ScanRequest) (page wire.BankPage, err error) {
	req.Push, req.After = store.Config{}, ""
	end, bytes := (from.Bank(r.shards.perBank)+1)*r.shards.perBank, 0
	for i := int(from); i < end; i++ {
		id := store.ShardID(i)
		if bytes >= store.MaxPageBytes {
			page.Next = id
			break
		}
		epoch := r.shards.Config(id).Epoch
		if epoch == 0 {
			continue
		}
		keys, err := r.scan(ctx, id, epoch, req, false) // an upload relies on the chunks that are listed
		if err != nil {
			return wire.BankPage{}, err
		}
		if keys.Status != store.StatusOK || keys.More {
			continue
		}
		page.Shards = append(page.Shards, wire.ShardKeys{Shard: id, Epoch: epoch, Entries: keys.Entries})
		const overhead = 48 // bytes, more than a shard or an entry takes beside its key
		bytes += overhead
		for _, e := range keys.Entries {
			bytes += len(e.Key) + overhead
		}
	}
	return page, nil
}

// AskScanBank asks a replica for a page of ScanBank. Peers of earlier releases do not know the call.
func (l *Local) AskScanBank(ctx context.Context, to store.Voter, from store.ShardID, prefix string) (wire.BankPage, error) {
	req := store.ScanRequest{Target: store.Target{Incarnation: to.Incarnation}, Prefix: prefix, Limit: store.MaxPage}
	if to.Peer == l.mesh.Self.Peer {
		return l.Server.ScanBank(ctx, from, 0, req)
	}
	h := rpc.Header{Method: wire.MethodScanBank, Shard: uint32(from)}
	return mesh.Call(ctx, l.mesh, to.Peer, h, wire.AppendScanRequest(nil, &req), wire.ParseBankPage)
}
