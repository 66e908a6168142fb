package etcd

import (
	"bytes"
	"context"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/store/mvcc"
)

// electionServer is etcd's Election service. An election is a lock whose holder, the leader, has a value.
type electionServer struct {
	*Server
	v3electionpb.UnsafeElectionServer
}

var _ v3electionpb.ElectionServer = electionServer{}

var (
	errNotLeader     = status.Error(codes.Unknown, "election: not leader")
	errNoLeader      = status.Error(codes.Unknown, "election: no leader")
	errMissingLeader = status.Error(codes.Unknown, `"leader" field must be provided`)
)

// Campaign waits until the caller leads.
func (s electionServer) Campaign(ctx context.Context, r *v3electionpb.CampaignRequest) (*v3electionpb.CampaignResponse, error) {
	t, err := s.enter(ctx, r.Name, r.Lease, r.Value)
	if err != nil {
		return nil, err
	}
	revision, err := s.awaitTurn(ctx, t)
	if err != nil {
		s.leave(ctx, t)
		return nil, err
	}
	return &v3electionpb.CampaignResponse{
		Header: s.header(revision), Leader: &v3electionpb.LeaderKey{Name: r.Name, Key: t.key, Rev: t.created, Lease: t.lease},
	}, nil
}

// proclaim changes a candidate's value, if its key still has the create revision created.
func (s *Server) proclaim(ctx context.Context, key []byte, created, lease int64, value []byte) (int64, error) {
	res, err := s.do(ctx, mvcc.Command{Txn: &mvcc.Txn{
		If:   []mvcc.Compare{{Key: key, Target: mvcc.TargetCreate, Number: created}},
		Then: []mvcc.Op{{Put: &mvcc.Put{Key: key, Value: value, Lease: lease}}},
	}})
	if err == nil && !res.Succeeded {
		err = errNotLeader
	}
	return res.Revision, err
}

func (s electionServer) Proclaim(ctx context.Context, r *v3electionpb.ProclaimRequest) (*v3electionpb.ProclaimResponse, error) {
	if r.Leader == nil {
		return nil, errMissingLeader
	}
	if len(r.Leader.Key) == 0 {
		return nil, reply(mvcc.ErrEmptyKey)
	}
	revision, err := s.proclaim(ctx, r.Leader.Key, r.Leader.Rev, r.Leader.Lease, r.Value)
	if err != nil {
		return nil, err
	}
	return &v3electionpb.ProclaimResponse{Header: s.header(revision)}, nil
}

func (s electionServer) Resign(ctx context.Context, r *v3electionpb.ResignRequest) (*v3electionpb.ResignResponse, error) {
	if r.Leader == nil {
		return nil, errMissingLeader
	}
	if len(r.Leader.Key) == 0 {
		return nil, reply(mvcc.ErrEmptyKey)
	}
	res, err := s.resign(ctx, mvcc.Compare{Key: r.Leader.Key, Target: mvcc.TargetCreate, Number: r.Leader.Rev})
	if err != nil {
		return nil, err
	}
	return &v3electionpb.ResignResponse{Header: s.header(res.Revision)}, nil
}

func (s electionServer) Leader(ctx context.Context, r *v3electionpb.LeaderRequest) (*v3electionpb.LeaderResponse, error) {
	leader, revision, err := s.leader(ctx, r.Name)
	if err != nil {
		return nil, err
	}
	if leader == nil {
		return nil, errNoLeader
	}
	return &v3electionpb.LeaderResponse{Header: s.header(revision), Kv: keyValue(leader)}, nil
}

// leader returns the leader's key, or nil, and the revision of the read.
func (s *Server) leader(ctx context.Context, name []byte) (*mvcc.KV, int64, error) {
	prefix := append(name[:len(name):len(name)], '/')
	res, err := s.read(ctx, mvcc.Range{Key: prefix, End: endOf(prefix), Sort: mvcc.SortCreate, Limit: 1}, false)
	if err != nil || len(res.KVs) == 0 {
		return nil, res.Revision, err
	}
	return &res.KVs[0], res.Revision, nil
}

// Observe sends the leader, and then each new leader or value.
func (s electionServer) Observe(r *v3electionpb.LeaderRequest, client grpc.ServerStreamingServer[v3electionpb.LeaderResponse]) error {
	ctx := client.Context()
	now, err := s.feed.present(ctx)
	if err != nil {
		return err
	}
	prefix := append(r.Name[:len(r.Name):len(r.Name)], '/')
	st := newStream(ctx, s.feed)
	defer st.close()
	var told mvcc.KV // the leader and value that were sent last
	for watching := false; ; {
		leader, revision, err := s.leader(ctx, r.Name)
		if err != nil {
			return err
		}
		// Compare for a difference: a new leader's mod revision may be lower than the previous leader's.
		if leader != nil && (leader.Mod != told.Mod || !bytes.Equal(leader.Key, told.Key)) {
			told = *leader
			if err := client.Send(&v3electionpb.LeaderResponse{Header: s.header(revision), Kv: keyValue(leader)}); err != nil {
				return err
			}
		}
		if !watching {
			w := &watch{stream: st, key: prefix, end: endOf(prefix), next: revision + 1}
			if err := s.feed.reserve(w); err != nil {
				return reply(err)
			}
			s.feed.begin(w, now)
		}
		if watching, err = st.awaitChange(leader); err != nil {
			return reply(err)
		}
	}
}

// awaitChange blocks until the leader or its value may have changed, and ignores the waiters' changes. It returns false if the
// watch has ended because events were missed.
func (st *stream) awaitChange(leader *mvcc.KV) (bool, error) {
	for {
		m, err := st.take()
		if err != nil || m.response != nil {
			return false, err
		}
		for _, c := range m.changes {
			if leader == nil || bytes.Equal(c.plain.Kv.Key, leader.Key) {
				return true, nil
			}
		}
	}
}
