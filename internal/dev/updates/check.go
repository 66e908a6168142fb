package updates

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// checkTime bounds one check.
const checkTime = time.Minute

// Verify repeats Check until the peer answers, and ends the test if an answer is wrong.
func (a *Account) Verify(t testing.TB, conn *grpc.ClientConn) {
	t.Helper()
	wait.Until(t, "the namespace has all that it has confirmed", func() error {
		err := a.Check(t.Context(), conn)
		if errors.Is(err, ErrWrong) {
			t.Fatal(err)
		}
		return err
	})
}

// Check compares the namespace with the account: all events since the last compaction with their previous values, the keys as they are
// now and at that compaction, and the leases. It reads events and keys from the peer's own replica, if that can answer.
func (a *Account) Check(ctx context.Context, conn *grpc.ClientConn) error {
	if a.fault != nil {
		return a.fault
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	kv := pb.NewKVClient(conn)
	head, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("none")})
	if err != nil {
		return fmt.Errorf("read the revision: %w", err)
	}
	now, least := head.Header.Revision, a.known
	for revision := range a.confirmed {
		least = max(least, revision)
	}
	if now < least {
		return wrongf("the revision is %d, and %d was confirmed", now, least)
	}
	if err := a.checkHistory(ctx, conn, now); err != nil {
		return err
	}
	for _, revision := range []int64{0, max(a.asked, 1)} {
		if err := a.checkKeys(ctx, kv, revision); err != nil {
			return err
		}
	}
	if a.compacted > 1 {
		if _, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("none"), Revision: a.compacted - 1}); err == nil {
			return wrongf("the compaction at %d is undone", a.compacted)
		} else if !errors.Is(err, rpctypes.ErrGRPCCompacted) {
			return fmt.Errorf("read before the compaction: %w", err)
		}
	}
	return a.checkLeases(ctx, conn)
}

// checkHistory watches from the last compaction up to the revision now.
func (a *Account) checkHistory(ctx context.Context, conn *grpc.ClientConn, now int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, seen := max(a.asked, 2), 0 // seen counts the events of a.history
	watch, err := pb.NewWatchClient(conn).Watch(ctx)
	if err == nil {
		create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: next, PrevKv: true}
		err = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	}
	for err == nil && next <= now {
		var r *pb.WatchResponse
		if r, err = watch.Recv(); r.GetCompactRevision() != 0 {
			return wrongf("the history begins at %d, and not at %d", r.CompactRevision, next)
		} else if r.GetCanceled() {
			err = errors.New(r.CancelReason)
		}
		for events := r.GetEvents(); len(events) > 0 && err == nil; next++ {
			n := slices.IndexFunc(events, func(e *mvccpb.Event) bool { return e.Kv.ModRevision != next })
			if n == 0 {
				return wrongf("the history has %s in place of revision %d", describe(events[0].Kv), next)
			} else if n < 0 {
				n = len(events)
			}
			if next > a.known {
				err = a.adopt(events[:n])
			}
			if err == nil {
				err = a.compare(events[:n], a.history[seen:])
			}
			events, seen = events[n:], seen+n
		}
	}
	if err != nil {
		return fmt.Errorf("watch revision %d of %d: %w", next, now, err)
	}
	return nil
}

// compare checks that the events of a revision are the first ones of want. Those at the compaction may lack their previous values.
func (a *Account) compare(events, want []*mvccpb.Event) error {
	revision := events[0].Kv.ModRevision
	if len(want) < len(events) || len(want) > len(events) && want[len(events)].Kv.ModRevision == revision {
		return wrongf("revision %d has %d events", revision, len(events))
	}
	for i, e := range events {
		switch w := want[i]; {
		case e.Type != w.Type || !proto.Equal(e.Kv, w.Kv):
			return wrongf("the history has %v %s, want %v %s", e.Type, describe(e.Kv), w.Type, describe(w.Kv))
		case !proto.Equal(e.PrevKv, w.PrevKv) && (e.PrevKv != nil || revision > a.asked):
			return wrongf("before %s was %s, want %s", describe(e.Kv), describe(e.PrevKv), describe(w.PrevKv))
		}
	}
	return nil
}

// checkKeys reads all keys at a revision, or the present ones if that is 0.
func (a *Account) checkKeys(ctx context.Context, kv pb.KVClient, revision int64) error {
	r, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision, Serializable: true})
	switch {
	case errors.Is(err, rpctypes.ErrGRPCCompacted):
		return wrongf("revision %d is compacted", revision)
	case err != nil:
		return fmt.Errorf("read the keys at %d: %w", revision, err)
	case revision == 0 && r.Header.Revision != a.known: // the replica lags, or a write without an answer has just taken effect
		return fmt.Errorf("the replica is at revision %d, and not at %d", r.Header.Revision, a.known)
	case revision == 0:
		revision = a.known
	}
	got, want := append(r.Kvs, nil), append(a.keysAt(revision), nil)
	for i := range min(len(got), len(want)) {
		if !proto.Equal(got[i], want[i]) {
			return wrongf("at revision %d there is %s, want %s", revision, describe(got[i]), describe(want[i]))
		}
	}
	return nil
}

func (a *Account) checkLeases(ctx context.Context, conn *grpc.ClientConn) error {
	leases := pb.NewLeaseClient(conn)
	all, err := leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		return fmt.Errorf("list the leases: %w", err)
	}
	for _, l := range all.Leases {
		if slices.Contains(a.revoked, l.ID) {
			return wrongf("lease %d is back after its revocation", l.ID)
		}
	}
	a.revoked = nil
	for _, id := range a.leases {
		l, err := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		if err != nil {
			return fmt.Errorf("read lease %d: %w", id, err)
		}
		if l.TTL <= 0 || len(l.Keys) != 1 || string(l.Keys[0]) != leased(id) {
			return wrongf("lease %d has %d s left, and the keys %q", id, l.TTL, l.Keys)
		}
	}
	return nil
}
