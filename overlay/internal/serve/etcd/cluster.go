package etcd

import (
	"context"
	"net"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// clusterServer is etcd's Cluster service. It refuses changes of members, since peers join and leave by themselves.
type clusterServer struct {
	*Server
	pb.UnimplementedClusterServer
}

// MemberList names only this server, at the address that the client used. Clients switch to the listed addresses, and this
// server does not know which other peers serve etcd's API.
func (s clusterServer) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.Linearizable {
		if _, err := s.current(ctx); err != nil {
			return nil, err
		}
	}
	header := s.header(0) // as in etcd
	url := s.url(ctx)
	return &pb.MemberListResponse{Header: header, Members: []*pb.Member{
		{ID: s.member, Name: s.Name, PeerURLs: []string{url}, ClientURLs: []string{url}},
	}}, nil
}

// url returns the address at which the caller reaches this server.
func (s *Server) url(ctx context.Context) string {
	scheme := "http://"
	if s.TLS != nil {
		scheme = "https://"
	}
	local := s.mux.Addr().String()
	if p, ok := peer.FromContext(ctx); ok && p.LocalAddr != nil && p.LocalAddr.Network() == "tcp" {
		local = p.LocalAddr.String()
	}
	for _, from := range []string{"x-forwarded-host", ":authority"} { // of JSON, and of gRPC
		named := metadata.ValueFromIncomingContext(ctx, from)
		if len(named) == 0 || named[0] == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(named[0]); err == nil {
			return scheme + named[0]
		}
		if _, port, err := net.SplitHostPort(local); err == nil {
			return scheme + net.JoinHostPort(named[0], port)
		}
	}
	return scheme + local
}

// maintenanceServer is etcd's Maintenance service. It refuses the calls for what the ring does by itself.
type maintenanceServer struct {
	*Server
	pb.UnimplementedMaintenanceServer
}

// Status shows this server as the leader of its cluster of one.
func (s maintenanceServer) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	status, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	index := uint64(status.Revision)
	return &pb.StatusResponse{
		Header: s.header(status.Revision), Version: version.Version, StorageVersion: version.Cluster(version.Version) + ".0",
		Leader: s.member, RaftTerm: s.Term(), RaftIndex: index, RaftAppliedIndex: index, DbSize: status.Bytes, DbSizeInUse: status.Bytes,
		DowngradeInfo: &pb.DowngradeInfo{},
	}, nil
}

// Alarm lists no alarms, and has none to clear: a full namespace takes writes again once there is room.
func (s maintenanceServer) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.Action == pb.AlarmRequest_ACTIVATE {
		return nil, rpctypes.ErrGRPCNotCapable
	}
	revision, err := s.recent(ctx)
	if err != nil {
		return nil, err
	}
	return &pb.AlarmResponse{Header: s.header(revision)}, nil
}
