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

// lockServer is etcd's service for locks. Its waiters stand in one queue with those of etcd's Go client.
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

// ticket is a place in the queue of a lock or an election: the key "NAME/LEASE", with the lease's ID in hex. Whose key was created
// first has the lock, or leads. The key goes with the lease, so the place of a client that has died is free when that ends.
type ticket struct {
	prefix, key []byte // "NAME/", and the whole key
	lease       int64
	created     int64 // create revision of the key
	existed     bool  // the lease had the place before, as after a repeated call
	// revision is the mod revision of the key. Whoever finds the place of an earlier call writes the key again, and so raises it.
	// Then the place is no longer that of the earlier call, which must not leave it.
	revision int64
	first    bool      // the key was the first one at that revision
	began    time.Time // before the lease was renewed for this call
}

// sessionTTL is the time to live of a lease for those who bring none, in seconds. It is etcd's, and nobody renews it.
const sessionTTL = 60

// enter takes a place in the queue, or takes over the one that the lease has, which gets the value too.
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

// outlast returns a context that goes on for leaveTimeout after ctx. A caller may give up while its place in the queue is
// being taken. If nobody learned that it was taken, it would block the lock for as long as the client keeps the lease alive.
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

// awaitTurn waits until t is the first, and returns a revision at which it is. Each caller waits for the one before it alone, so
// a lock that is passed on wakes one of them.
func (s *Server) awaitTurn(ctx context.Context, t *ticket) (int64, error) {
	if t.first && time.Since(t.began) < shortestLease { // otherwise the lease may have ended before the answer came
		return t.revision, nil
	}
	for {
		// The two newest keys up to that of t: its own, and whom it waits for.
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

// awaitDelete returns when one of two keys is deleted at a revision or later, or when that may have been missed. The caller looks
// again in any case.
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

// leaveTimeout bounds how long a caller that has given up is still busy with its place in the queue. After that the key
// goes with its lease.
const leaveTimeout = 5 * time.Second

// leave gives up the place of t, also where the caller's time is over. It leaves a place alone that a later call has taken over,
// and one that may be the lock of an earlier call. Such a place goes with the last call that gives it up.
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

// leaveLast gives up a place that several calls have had, and deletes its key if all of them have given it up. Each call wrote the
// key once, so its version counts them. They may be at different gateways. Therefore each that gives up grants the next free one of
// some leases, which nobody else sees among the keys, and which end by themselves.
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

// resign deletes the key of a place in the queue if a comparison holds, which is about that key.
func (s *Server) resign(ctx context.Context, still mvcc.Compare) (mvcc.Result, error) {
	return s.do(ctx, mvcc.Command{Txn: &mvcc.Txn{If: []mvcc.Compare{still}, Then: []mvcc.Op{{Delete: &mvcc.Delete{Key: still.Key}}}}})
}
