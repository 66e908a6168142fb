package etcd

import (
	"context"
	"errors"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// leaseServer is etcd's service for leases.
type leaseServer struct {
	*Server
	pb.UnsafeLeaseServer
}

var _ pb.LeaseServer = leaseServer{}

// minTTL is what shorter times to live are raised to, in seconds, as etcd does.
const minTTL = 2

func (s leaseServer) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	ttl := max(r.TTL, minTTL)
	res, err := s.do(ctx, mvcc.Command{Grant: &mvcc.Lease{ID: r.ID, TTL: ttl}})
	if err != nil {
		return nil, err
	}
	return &pb.LeaseGrantResponse{Header: s.header(res.Revision), ID: res.Lease, TTL: ttl}, nil
}

func (s leaseServer) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if r.ID == 0 {
		return nil, reply(mvcc.ErrLeaseNotFound)
	}
	res, err := s.do(ctx, mvcc.Command{Revoke: r.ID})
	if err != nil {
		return nil, err
	}
	return &pb.LeaseRevokeResponse{Header: s.header(res.Revision)}, nil
}

// LeaseKeepAlive answers requests in order. A missing lease gets a TTL of 0, and no error.
func (s leaseServer) LeaseKeepAlive(stream grpc.BidiStreamingServer[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]) error {
	ctx := stream.Context()
	// Recv does not return when the leader is lost, so another goroutine calls it.
	requests, ended := make(chan *pb.LeaseKeepAliveRequest), make(chan error, 1)
	s.running.Go(func() { ended <- forward(stream, requests) })
	for {
		var r *pb.LeaseKeepAliveRequest
		select {
		case r = <-requests:
		case err := <-ended:
			return reply(err)
		case <-ctx.Done():
			return reply(ctx.Err())
		}
		// The revision is taken first: the lease existed at this one, and perhaps at no later one.
		revision, err := s.recent(ctx)
		if err != nil {
			return err
		}
		ttl, err := s.Service.Renew(ctx, s.Namespace, r.ID)
		if errors.Is(err, mvcc.ErrLeaseNotFound) {
			ttl, err = 0, nil
		}
		if err != nil {
			return reply(err)
		}
		if err := stream.Send(&pb.LeaseKeepAliveResponse{Header: s.header(revision), ID: r.ID, TTL: ttl}); err != nil {
			return err
		}
	}
}

// forward passes the requests of a stream on. It returns nil when the client has no more.
func forward(stream grpc.BidiStreamingServer[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse], to chan<- *pb.LeaseKeepAliveRequest) error {
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case to <- r:
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

func (s leaseServer) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	revision, err := s.recent(ctx)
	if err != nil {
		return nil, err
	}
	response := &pb.LeaseTimeToLiveResponse{Header: s.header(revision), ID: r.ID}
	if !r.Keys {
		ctx = service.WithFirstKeys(ctx)
	}
	lease, remaining, keys, err := s.Service.TimeToLive(ctx, s.Namespace, r.ID)
	switch {
	case errors.Is(err, mvcc.ErrLeaseNotFound):
		response.TTL = -1
		return response, nil
	case err != nil:
		return nil, reply(err)
	}
	response.TTL, response.GrantedTTL = remaining, lease.TTL
	if r.Keys {
		response.Keys = slices.Clone(keys)
	}
	return response, nil
}

func (s leaseServer) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	revision, err := s.recent(ctx)
	if err != nil {
		return nil, err
	}
	ids, err := s.Service.Leases(ctx, s.Namespace)
	if err != nil {
		return nil, reply(err)
	}
	response := &pb.LeaseLeasesResponse{Header: s.header(revision), Leases: make([]*pb.LeaseStatus, len(ids))}
	for i, id := range ids {
		response.Leases[i] = &pb.LeaseStatus{ID: id}
	}
	return response, nil
}
