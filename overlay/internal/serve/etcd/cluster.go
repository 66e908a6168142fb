package etcd

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store/mvcc"
)

// clusterServer is etcd's Cluster service. It refuses changes of members, since peers join and leave by themselves.
type clusterServer struct {
	*Server
	pb.UnimplementedClusterServer
}

// MemberList names the peers that serve the namespace. It answers without a majority even if the client asks for a linearizable
// list, since a client needs the other addresses most then.
func (s clusterServer) MemberList(ctx context.Context, _ *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	response := &pb.MemberListResponse{Header: s.header(0)} // as in etcd
	local := s.localAddr(ctx)
	for _, m := range s.Cluster.Members(local) {
		if len(m.Addrs) == 0 {
			m.Addrs = []string{usedAddr(ctx, local.String())}
		}
		scheme := "http://"
		if m.TLS {
			scheme = "https://"
		}
		urls := make([]string, len(m.Addrs))
		for i, addr := range m.Addrs {
			urls[i] = scheme + addr
		}
		response.Members = append(response.Members, &pb.Member{ID: m.ID, Name: m.Name, PeerURLs: urls, ClientURLs: urls})
	}
	return response, nil
}

// localAddrKey is the metadata in which the gateway tells where the connection of its client ends.
const localAddrKey = "chorus-local-addr"

func tellLocalAddr(ctx context.Context, _ *http.Request) metadata.MD {
	return metadata.Pairs(localAddrKey, ctx.Value(remoteAddr{}).(clientAddr).conn.LocalAddr().String())
}

// localAddr returns the address of this machine at which the caller's connection ends.
func (s *Server) localAddr(ctx context.Context) net.Addr {
	if p, ok := peer.FromContext(ctx); ok && p.LocalAddr != nil && p.LocalAddr.Network() == "tcp" {
		return p.LocalAddr
	}
	if told := metadata.ValueFromIncomingContext(ctx, localAddrKey); len(told) > 0 {
		if addr, err := netip.ParseAddrPort(told[len(told)-1]); err == nil { // the gateway's comes after any of the client's
			return net.TCPAddrFromAddrPort(addr)
		}
	}
	return s.mux.Addr()
}

// usedAddr returns the address that the caller has used for this server, or else local. A client with several addresses may
// name its first one on all connections, so this is only for a server that is alone.
func usedAddr(ctx context.Context, local string) string {
	for _, from := range []string{"x-forwarded-host", ":authority"} { // of JSON, and of gRPC
		named := metadata.ValueFromIncomingContext(ctx, from)
		if len(named) == 0 || named[0] == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(named[0]); err == nil {
			return named[0]
		}
		if _, port, err := net.SplitHostPort(local); err == nil {
			return net.JoinHostPort(named[0], port)
		}
	}
	return local
}

// maintenanceServer is etcd's Maintenance service. It refuses the calls for what the ring does by itself.
type maintenanceServer struct {
	*Server
	pb.UnimplementedMaintenanceServer
}

// Status answers without a leader too, as etcd does.
func (s maintenanceServer) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	at, err := s.standing(ctx, s.localAddr(ctx))
	if err != nil {
		return nil, reply(err)
	}
	response := &pb.StatusResponse{
		Header: s.header(at.Revision), Version: version.Version, StorageVersion: clusterVersion,
		Leader: at.Leader, RaftTerm: at.Term, RaftIndex: at.Index, RaftAppliedIndex: at.Applied, DbSize: at.Bytes, DbSizeInUse: at.Bytes,
		DowngradeInfo: &pb.DowngradeInfo{},
	}
	if response.Header.RaftTerm = at.Term; at.Leader == 0 {
		response.Errors = []string{rpctypes.ErrNoLeader.Error()}
	}
	for _, alarm := range s.alarms(ctx) {
		response.Errors = append(response.Errors, alarm.String())
	}
	return response, nil
}

// standing is what Status and /metrics tell of the namespace.
type standing struct {
	mvcc.Status
	members.Log
	sized bool // Status is known, and not only its revision
}

// standing asks the leader. If there is none, it goes by this peer's replica.
//
// The leader may be a peer that the client at local does not find in its member list. Then the first member that is not away
// stands in for it, since tools expect one leader among the members.
func (s *Server) standing(ctx context.Context, local net.Addr) (at standing, err error) {
	at.Status, err = s.ledStatus(ctx)
	if err != nil && !errors.Is(err, members.ErrNoLeader) {
		return at, err
	}
	if at.Log, at.sized = s.Cluster.Log(ctx), true; err != nil {
		at.Status, at.sized = s.Cluster.Replica()
		at.Leader, at.Revision = 0, max(at.Revision, s.revision.Load())
		return at, nil
	}
	list := s.Cluster.Members(local)
	if !slices.ContainsFunc(list, func(m members.Member) bool { return m.ID == at.Leader }) {
		at.Leader = list[slices.IndexFunc(list, func(m members.Member) bool { return !m.Away })].ID
	}
	return at, nil
}

// alarms returns NOSPACE while the namespace is full. It names this member, since the full replicas need not be members.
func (s *Server) alarms(ctx context.Context) []*pb.AlarmMember {
	if !s.Cluster.Full(ctx) {
		return nil
	}
	return []*pb.AlarmMember{{MemberID: s.member, Alarm: pb.AlarmType_NOSPACE}}
}

// Alarm lists the alarms. A client can neither raise nor clear one: NOSPACE ends by itself once there is room.
func (s maintenanceServer) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.Action == pb.AlarmRequest_ACTIVATE {
		return nil, rpctypes.ErrGRPCNotCapable
	}
	revision, err := s.recent(ctx)
	if err != nil {
		return nil, err
	}
	response := &pb.AlarmResponse{Header: s.header(revision)}
	if r.Alarm != pb.AlarmType_CORRUPT {
		response.Alarms = s.alarms(ctx)
	}
	if r.Action == pb.AlarmRequest_DEACTIVATE && len(response.Alarms) > 0 {
		return nil, rpctypes.ErrGRPCNoSpace
	}
	return response, nil
}
