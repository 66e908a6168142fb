package etcd

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// slow is a namespace that carries out transactions when it is told to, also those whose callers have gone.
type slow struct {
	service.Service
	txns chan func()
}

func (s slow) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if c.Txn == nil {
		return s.Service.Do(ctx, c)
	}
	type answer struct {
		res mvcc.Result
		err error
	}
	done := make(chan answer, 1)
	s.txns <- func() {
		res, err := s.Service.Do(context.WithoutCancel(ctx), c)
		done <- answer{res, err}
	}
	select {
	case a := <-done:
		return a.res, a.err
	case <-ctx.Done():
		return mvcc.Result{}, ctx.Err()
	}
}

// Who gives up before the namespace has answered must not get the lock later: nobody would unlock it, while the client
// keeps the lease alive.
func TestLockGivenUpEarly(t *testing.T) {
	ns := slow{newLocal(t), make(chan func(), 1)}
	s, _ := serve(t, Config{Service: ns})
	granted, err := ns.Do(t.Context(), mvcc.Command{Namespace: "app", Grant: &mvcc.Lease{TTL: 600}})
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := lockServer{Server: s}.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: granted.Lease})
		done <- err
	}()
	enter := <-ns.txns
	cancel()
	enter()
	(<-ns.txns)()
	if err := <-done; err == nil {
		t.Error("a caller that has gone has the lock")
	}
	all, err := ns.Range(t.Context(), "app", mvcc.Range{Key: []byte{0}, End: []byte{0}}, false)
	check(t, err)
	if len(all.KVs) != 0 {
		t.Errorf("%q is left", all.KVs[0].Key)
	}
}

// A client that gives up may try again at once, with the same lease. Then the place is that of the second call, and the first
// must not leave it.
func TestLockTakenOver(t *testing.T) {
	ns := slow{newLocal(t), make(chan func(), 1)}
	s, _ := serve(t, Config{Service: ns})
	granted, err := ns.Do(t.Context(), mvcc.Command{Namespace: "app", Grant: &mvcc.Lease{TTL: 600}})
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	lock := func(ctx context.Context) {
		_, err := lockServer{Server: s}.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: granted.Lease})
		done <- err
	}
	go lock(ctx)
	enter := <-ns.txns
	cancel()
	enter()
	leave := <-ns.txns
	go lock(t.Context())
	(<-ns.txns)()
	check(t, <-done)
	leave()
	if err := <-done; err == nil {
		t.Error("a caller that has gone has the lock")
	}
	all, err := ns.Range(t.Context(), "app", mvcc.Range{Key: []byte{0}, End: []byte{0}}, false)
	check(t, err)
	if len(all.KVs) != 1 {
		t.Error("the second caller has lost the lock")
	}
}

// Two calls with one lease give up in a row, and the second has taken over the place of the first. Whoever of them is told last
// leaves it. The same place stays if the first call got the lock.
func TestLockGivenUpTwice(t *testing.T) {
	for _, order := range []string{"first call leaves first", "second call leaves first", "first call has the lock"} {
		t.Run(order, func(t *testing.T) {
			ns := slow{newLocal(t), make(chan func(), 1)}
			s, _ := serve(t, Config{Service: ns})
			granted, err := ns.Do(t.Context(), mvcc.Command{Namespace: "app", Grant: &mvcc.Lease{TTL: 600}})
			check(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			done := make(chan error, 2)
			lock := func() {
				_, err := lockServer{Server: s}.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: granted.Lease})
				done <- err
			}
			finish := func(calls int) {
				for calls > 0 {
					select {
					case txn := <-ns.txns:
						txn()
					case err := <-done:
						if calls--; err == nil {
							t.Error("a caller that has gone has the lock")
						}
					}
				}
			}
			left := 0
			go lock()
			enter := <-ns.txns
			if order == "first call has the lock" {
				enter()
				check(t, <-done)
				go lock()
				enter = <-ns.txns
				cancel()
				enter()
				finish(1)
				left = 1
			} else {
				go lock()
				second := <-ns.txns
				cancel()
				enter()
				leave := <-ns.txns // of the first call, which waits
				second()
				if order == "first call leaves first" {
					leave()
					finish(2)
				} else {
					finish(1)
					leave()
					finish(1)
				}
			}
			all, err := ns.Range(t.Context(), "app", mvcc.Range{Key: []byte{0}, End: []byte{0}}, false)
			check(t, err)
			if len(all.KVs) != left {
				t.Errorf("%d keys are left, want %d", len(all.KVs), left)
			}
		})
	}
}

// The answer that a place is the first one comes after the lease has ended. Then another client may have the lock.
func TestLockToldLate(t *testing.T) {
	s, _ := serve(t, Config{Service: newLocal(t)})
	place := &ticket{prefix: []byte("lock/"), key: []byte("lock/1"), lease: 1, created: 2, revision: 2, first: true, began: time.Now().Add(-time.Minute)}
	if _, err := s.awaitTurn(t.Context(), place); !errors.Is(err, errSessionExpired) {
		t.Errorf("got the lock of a lease that has ended: %v", err)
	}
}

// A candidate who campaigns again with another value, and gives up meanwhile, leaves the queue.
func TestCampaignGivenUp(t *testing.T) {
	ns := slow{newLocal(t), make(chan func(), 1)}
	s, _ := serve(t, Config{Service: ns})
	granted, err := ns.Do(t.Context(), mvcc.Command{Namespace: "app", Grant: &mvcc.Lease{TTL: 600}})
	check(t, err)
	place := strconv.AppendInt([]byte("chair/"), granted.Lease, 16)
	for _, op := range []mvcc.Put{{Key: []byte("chair/leader")}, {Key: place, Value: []byte("ann"), Lease: granted.Lease}} {
		res, err := ns.Service.Do(t.Context(), mvcc.Command{Namespace: "app", Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &op}}}})
		check(t, errors.Join(err, res.Err))
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := electionServer{Server: s}.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("chair"), Value: []byte("anna"), Lease: granted.Lease})
		done <- err
	}()
	(<-ns.txns)()
	cancel()
	for err = nil; err == nil; {
		select {
		case txn := <-ns.txns:
			txn()
		case err = <-done:
			if err == nil {
				t.Fatal("the candidate leads")
			}
		}
	}
	all, err := ns.Range(t.Context(), "app", mvcc.Range{Key: []byte{0}, End: []byte{0}}, false)
	check(t, err)
	if len(all.KVs) != 1 {
		t.Errorf("%d candidates are left, want the leader alone", len(all.KVs))
	}
}
