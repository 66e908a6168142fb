package etcd

import (
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/chorus-net/chorus/store/mvcc"
)

// Hasher is what a Server needs for hashes beside its Service.
type Hasher interface {
	// HashKeys returns one replica's hash of the keys at a revision (0: its current one), and its first and last revision. The
	// replica waits a moment if it has not reached the revision least.
	HashKeys(ctx context.Context, ns string, revision, least int64) (mvcc.Hash, mvcc.Status, error)
}

// HashKV hashes the keys at a revision, and their history since the last compaction. As in etcd it goes by the member's own replica,
// and answers without a leader too.
func (s maintenanceServer) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if s.Hasher == nil {
		return nil, rpctypes.ErrGRPCNotCapable
	}
	// A replica learns of the last change a little after the client. With a leader it waits for that, so members answer alike.
	led, _ := s.ledStatus(ctx)
	revision := max(r.Revision, 0)
	hash, at, err := s.Hasher.HashKeys(ctx, s.Namespace, revision, min(cmp.Or(revision, led.Revision), led.Revision))
	if err != nil {
		return nil, reply(err)
	}
	return &pb.HashKVResponse{
		Header: s.header(at.Revision), Hash: uint32(hash[0]), HashRevision: cmp.Or(revision, at.Revision),
		CompactRevision: cmp.Or(at.Compacted, -1), // as in an etcd that has never compacted
	}, nil
}

// Hash is HashKV at the current revision. In etcd it covers the whole database file, which a peer does not have.
func (s maintenanceServer) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	r, err := s.HashKV(ctx, &pb.HashKVRequest{})
	if err != nil {
		return nil, err
	}
	return &pb.HashResponse{Header: r.Header, Hash: r.Hash}, nil
}
