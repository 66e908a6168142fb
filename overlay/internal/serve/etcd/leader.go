package etcd

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/chorus-net/chorus/overlay/internal/serve/members"
)

// writes are the calls that may take effect although they fail.
var writes = []string{
	pb.KV_Put_FullMethodName, pb.KV_DeleteRange_FullMethodName, pb.KV_Txn_FullMethodName, pb.KV_Compact_FullMethodName,
	pb.Lease_LeaseGrant_FullMethodName, pb.Lease_LeaseRevoke_FullMethodName, v3lockpb.Lock_Unlock_FullMethodName,
	v3electionpb.Election_Proclaim_FullMethodName, v3electionpb.Election_Resign_FullMethodName,
}

// led calls serve. If the client requires a leader, the call is refused while there is none, and ends when the leader is lost.
//
// Clients take "no leader" to mean that a write was not carried out. So a write that is under way ends with another error.
func (s *Server) led(ctx context.Context, method string, serve func(context.Context) error) error {
	if asked := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey); len(asked) == 0 || asked[0] != rpctypes.MetadataHasLeader {
		return serve(ctx)
	}
	ctx, done, err := s.Cluster.RequireLeader(ctx)
	if err != nil {
		return reply(err)
	}
	defer done()
	switch err := serve(ctx); {
	case err == nil || !errors.Is(context.Cause(ctx), members.ErrNoLeader):
		return err
	case slices.Contains(writes, method):
		return rpctypes.ErrGRPCTimeoutDueToLeaderFail
	}
	return rpctypes.ErrGRPCNoLeader
}

// ledStream is a stream with the context that Server.led has made.
type ledStream struct {
	grpc.ServerStream
	ctx context.Context //nolint:containedctx // as in the stream
}

// Context implements grpc.ServerStream.
func (s ledStream) Context() context.Context { return s.ctx }
