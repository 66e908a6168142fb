package etcd

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/store/mvcc"
)

// lockServer is etcd's Lock service. Its waiters share a queue with those of etcd's Go client.
type lockServer struct {
	*Server
	v3lockpb.UnsafeLockServer
}

var _ v3lockpb.LockServer = lockServer{}

var errSessionExpired = status.Error(codes.Unknown, "mutex: session is expired")

// Lock waits until the caller has the lock. The client keeps the lease alive meanwhile.
func (s lockServer) Lock(ctx context.Context, r *v3lockpb.LockRequest) (*v3lockpb.LockResponse, error) {
	t, err := s.enter(ctx, r.Name, r.Lease, nil)
	if err != nil {
		return nil, err
	}
	revision, err := s.awaitTurn(ctx, t)
	if err != nil {
		s.leave(ctx, t)
		return nil, err
	}
	return &v3lockpb.LockResponse{Header: s.header(revision), Key: t.key}, nil
}

func (s lockServer) Unlock(ctx context.Context, r *v3lockpb.UnlockRequest) (*v3lockpb.UnlockResponse, error) {
	if len(r.Key) == 0 {
		return nil, reply(mvcc.ErrEmptyKey)
	}
	res, err := s.change(ctx, mvcc.Op{Delete: &mvcc.Delete{Key: r.Key}})
	if err != nil {
		return nil, err
	}
	return &v3lockpb.UnlockResponse{Header: s.header(res.Revision)}, nil
}

// ticket is a place in the queue of a lock or an election: the key "NAME/LEASE", with the lease's ID in hex. The oldest key
// holds the lock, or leads. The key is attached to the lease, so a dead client's place expires with it.
type ticket struct {
	prefix, key []byte // "NAME/", and the whole key
	lease       int64
	created     int64 // create revision of the key
	existed     bool  // the key existed already, as after a retry
	// revision is the key's mod revision. A later call with the same lease rewrites the key, and so takes the place over. The
	// earlier call must then not delete it.
	revision int64
	first    bool      // the key was the first one at that revision
	began    time.Time // before the lease was renewed for this call
}

// sessionTTL is the time to live, in seconds, of the lease for a caller that brings none. As in etcd, nobody renews it.
const sessionTTL = 60

// enter joins the queue. If the lease has a place already, enter takes it over and sets its value.
func (s *Server) enter(ctx context.Context, name []byte, lease int64, value []byte) (*ticket, error) {
	began := time.Now()
	if lease == 0 {
		granted, err := s.do(ctx, mvcc.Command{Grant: &mvcc.Lease{TTL: sessionTTL}})
		if err != nil {
			return nil, err
		}
		lease = granted.Lease
	} else if _, err := s.Service.Renew(ctx, s.Namespace, lease); err != nil {
		return nil, reply(err)
	}
	t := &ticket{prefix: append(name[:len(name):len(name)], '/'), lease: lease, began: began}
	t.key = strconv.AppendUint(t.prefix[:len(t.prefix):len(t.prefix)], uint64(lease), 16)
	own := mvcc.Op{Put: &mvcc.Put{Key: t.key, Value: value, IgnoreLease: true, Prev: true}}
	first := mvcc.Op{Range: &mvcc.Range{Key: t.prefix, End: endOf(t.prefix), Sort: mvcc.SortCreate, Limit: 1, KeysOnly: true}}
	longer, cancel := outlast(ctx)
	defer cancel()
	res, err := s.do(longer, mvcc.Command{Txn: &mvcc.Txn{
		If:   []mvcc.Compare{{Key: t.key, Target: mvcc.TargetCreate}},
		Then: []mvcc.Op{{Put: &mvcc.Put{Key: t.key, Value: value, Lease: lease}}, first},
		Else: []mvcc.Op{own, first},
	}})
	if err != nil {
		return nil, err
	}
	t.created, t.revision = res.Revision, res.Revision
	if t.existed = !res.Succeeded; t.existed {
		t.created = res.Responses[0].Prev[0].Create
	}
	t.first = res.Responses[1].Range.KVs[0].Create == t.created
	if err := ctx.Err(); err != nil {
		s.leave(ctx, t)
		return nil, reply(err)
	}
	return t, nil
}

// outlast returns a context that ends leaveTimeout after ctx. A caller may give up while its key is being written. If nobody
// saw the outcome, the key would block the lock for as long as the client renews the lease.
func outlast(ctx context.Context) (context.Context, context.CancelFunc) {
	var cancel context.CancelFunc
	longer := context.WithoutCancel(ctx)
	if end, ok := ctx.Deadline(); ok {
		longer, cancel = context.WithDeadline(longer, end.Add(leaveTimeout))
	} else {
		longer, cancel = context.WithCancel(longer)
	}
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(leaveTimeout, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}

// endOf returns the end of the range of all keys that begin with prefix, whose last byte is '/'.
func endOf(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	end[len(end)-1]++
	return end
}

// shortestLease is the least time to live that a lease can have.
const shortestLease = time.Second

// awaitTurn blocks until t is first, and returns a revision at which it is. Each caller watches only its predecessor, so a
// release wakes one waiter.
func (s *Server) awaitTurn(ctx context.Context, t *ticket) (int64, error) {
	if t.first && time.Since(t.began) < shortestLease { // otherwise the lease may have ended before the answer came
		return t.revision, nil
	}
	for {
		// Read t's own key and its predecessor.
		res, err := s.read(ctx, mvcc.Range{
			Key: t.prefix, End: endOf(t.prefix), Sort: mvcc.SortCreate, Descend: true, Limit: 2, MaxCreate: t.created, KeysOnly: true,
		}, false)
		switch {
		case err != nil:
			return 0, err
		case len(res.KVs) == 0 || res.KVs[0].Create != t.created:
			return 0, errSessionExpired
		case len(res.KVs) == 1:
			return res.Revision, nil
		}
		if err := s.awaitDelete(ctx, res.KVs[1].Key, t.key, res.Revision+1); err != nil {
			return 0, err
		}
	}
}

// awaitDelete blocks until key a or b is deleted, at revision from or later. It also returns if it may have missed that, so the
// caller must check again.
func (s *Server) awaitDelete(ctx context.Context, a, b []byte, from int64) error {
	now, err := s.feed.present(ctx)
	if err != nil {
		return err
	}
	st := newStream(ctx, s.feed)
	defer st.close()
	for _, key := range [2][]byte{a, b} {
		w := &watch{stream: st, key: key, next: from, noPut: true}
		if err := s.feed.reserve(w); err != nil {
			return reply(err)
		}
		s.feed.begin(w, now)
	}
	if _, err := st.take(); err != nil {
		return reply(err)
	}
	return nil
}

// leaveTimeout bounds the cleanup for a caller that has given up. After that its key expires with its lease.
const leaveTimeout = 5 * time.Second

// leave gives up t's place, even if ctx has ended. If a later call has taken the place over, or an earlier call may hold the
// lock with it, leaveLast decides.
func (s *Server) leave(ctx context.Context, t *ticket) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	err := error(nil)
	left := mvcc.Result{}
	if !t.existed || !t.first { // otherwise an earlier call may have the lock
		left, err = s.resign(ctx, mvcc.Compare{Key: t.key, Target: mvcc.TargetMod, Number: t.revision})
	}
	if err == nil && !left.Succeeded {
		err = s.leaveLast(ctx, t)
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		s.Log.Debug("leaving the queue of a lock", "err", err)
	}
}

// leaveLast gives up a place that several calls share, and deletes the key once all have given up. Each call wrote the key
// once, so its version counts them. They may be at different peers, so those that give up count themselves with numbered
// leases, which are not visible as keys and expire by themselves.
func (s *Server) leaveLast(ctx context.Context, t *ticket) error {
	given := int64(1)
	for {
		mark := fnv.New64a()
		_, _ = fmt.Fprintf(mark, "%s %d %d %d", t.key, t.lease, t.created, given) // never fails
		res, err := s.Service.Do(ctx, mvcc.Command{Namespace: s.Namespace, Grant: &mvcc.Lease{ID: int64(mark.Sum64()>>1) | 1, TTL: sessionTTL}})
		if err = errors.Join(err, res.Err); err == nil {
			break
		} else if !errors.Is(err, mvcc.ErrLeaseExists) {
			return err
		}
		given++
	}
	now, err := s.read(ctx, mvcc.Range{Key: t.key, KeysOnly: true}, false)
	if err != nil || len(now.KVs) == 0 || now.KVs[0].Create != t.created || now.KVs[0].Version != given {
		return err
	}
	_, err = s.resign(ctx, mvcc.Compare{Key: t.key, Target: mvcc.TargetMod, Number: now.KVs[0].Mod})
	return err
}

// resign deletes the key of a comparison if the comparison holds.
func (s *Server) resign(ctx context.Context, still mvcc.Compare) (mvcc.Result, error) {
	return s.do(ctx, mvcc.Command{Txn: &mvcc.Txn{If: []mvcc.Compare{still}, Then: []mvcc.Op{{Delete: &mvcc.Delete{Key: still.Key}}}}})
}
