package etcd

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// serveLocal returns a server of a namespace in memory, and a client of it.
func serveLocal(t *testing.T) (*Server, *clientv3.Client) {
	t.Helper()
	s, addr := serve(t, Config{Service: newLocal(t)})
	return s, dial(t, clientv3.Config{Endpoints: []string{addr}})
}

func newLocal(t *testing.T) service.Service {
	local := mvcctest.New()
	t.Cleanup(func() { local.Close() })
	return local
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// etcd's Go client and its lock service share one queue, and let one in at a time.
func TestLocks(t *testing.T) {
	_, c := serveLocal(t)
	ctx := t.Context()
	service := v3lockpb.NewLockClient(c.ActiveConnection())
	inside, total := 0, 0
	var callers sync.WaitGroup
	enter := func() {
		if inside++; inside != 1 {
			t.Errorf("%d callers have the lock", inside)
		}
		total++
		inside--
	}
	for i := range 8 {
		callers.Go(func() {
			session, err := concurrency.NewSession(c)
			if err != nil {
				t.Error(err)
				return
			}
			defer session.Close()
			for range 10 {
				if i%2 == 0 {
					m := concurrency.NewMutex(session, "lock")
					if err := m.Lock(ctx); err != nil {
						t.Error(err)
						return
					}
					enter()
					if err := m.Unlock(ctx); err != nil {
						t.Error(err)
					}
					continue
				}
				held, err := service.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(session.Lease())})
				if err != nil {
					t.Error(err)
					return
				}
				enter()
				if _, err := service.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()
	if total != 80 {
		t.Errorf("%d turns, want 80", total)
	}
}

// Who gives up waiting leaves the queue.
func TestLockGivenUp(t *testing.T) {
	_, c := serveLocal(t)
	service := v3lockpb.NewLockClient(c.ActiveConnection())
	held, err := service.Lock(t.Context(), &v3lockpb.LockRequest{Name: []byte("lock")})
	check(t, err)
	lease, err := c.Grant(t.Context(), 60)
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := service.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(lease.ID)})
		done <- err
	}()
	awaitKeys(t, c, "lock/", 2)
	cancel()
	if err := <-done; err == nil {
		t.Error("a second caller has the lock")
	}
	awaitKeys(t, c, "lock/", 1)
	_, err = service.Unlock(t.Context(), &v3lockpb.UnlockRequest{Key: held.Key})
	check(t, err)
	awaitKeys(t, c, "lock/", 0)
}

// awaitKeys returns when a prefix has so many keys.
func awaitKeys(t *testing.T, c *clientv3.Client, prefix string, want int64) {
	t.Helper()
	wait.Until(t, "the keys below "+prefix, func() error {
		res, err := c.Get(t.Context(), prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		check(t, err)
		if res.Count != want {
			return fmt.Errorf("%d, want %d", res.Count, want)
		}
		return nil
	})
}

// Whoever observes an election sees each leader in turn, by the client's recipe and by the service.
func TestElections(t *testing.T) {
	_, c := serveLocal(t)
	ctx := t.Context()
	service := v3electionpb.NewElectionClient(c.ActiveConnection())
	if _, err := service.Leader(ctx, &v3electionpb.LeaderRequest{Name: []byte("chair")}); err == nil {
		t.Error("there is a leader before the first election")
	}
	observer, err := service.Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte("chair")})
	check(t, err)
	expect := func(want string) {
		t.Helper()
		res, err := observer.Recv()
		check(t, err)
		if string(res.Kv.Value) != want {
			t.Errorf("leader %q, want %q", res.Kv.Value, want)
		}
	}
	session, err := concurrency.NewSession(c)
	check(t, err)
	defer session.Close()
	first := concurrency.NewElection(session, "chair")
	check(t, first.Campaign(ctx, "ann"))
	expect("ann")
	check(t, first.Proclaim(ctx, "anna"))
	expect("anna")
	won := make(chan *v3electionpb.CampaignResponse)
	go func() {
		res, err := service.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("chair"), Value: []byte("bob")})
		if err != nil {
			t.Error(err)
		}
		won <- res
	}()
	awaitKeys(t, c, "chair/", 2)
	check(t, first.Resign(ctx))
	expect("bob")
	leader := (<-won).Leader
	_, err = service.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: leader, Value: []byte("bobby")})
	check(t, err)
	expect("bobby")
	_, err = service.Resign(ctx, &v3electionpb.ResignRequest{Leader: leader})
	check(t, err)
	if _, err := service.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: leader}); err == nil {
		t.Error("one who has resigned still leads")
	}
}

// The next leader shows, also if its value is older than the last one of the leader before.
func TestLeaderAfterProclaim(t *testing.T) {
	_, c := serveLocal(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	service := v3electionpb.NewElectionClient(c.ActiveConnection())
	first, err := service.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("chair"), Value: []byte("ann")})
	check(t, err)
	go service.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("chair"), Value: []byte("bob")})
	awaitKeys(t, c, "chair/", 2)
	_, err = service.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: first.Leader, Value: []byte("anna")})
	check(t, err)
	observer, err := service.Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte("chair")})
	check(t, err)
	for _, want := range []string{"anna", "bob"} {
		res, err := observer.Recv()
		check(t, err)
		if string(res.Kv.Value) != want {
			t.Errorf("leader %q, want %q", res.Kv.Value, want)
		}
		_, err = service.Resign(ctx, &v3electionpb.ResignRequest{Leader: first.Leader})
		check(t, err)
	}
}

// Software transactional memory moves amounts between accounts, and loses none.
func TestTransactionalMemory(t *testing.T) {
	_, c := serveLocal(t)
	const accounts, each = 5, 100
	for i := range accounts {
		_, err := c.Put(t.Context(), account(i), strconv.Itoa(each))
		check(t, err)
	}
	var callers sync.WaitGroup
	for i := range 6 {
		callers.Go(func() {
			for j := range 20 {
				from, to := account((i+j)%accounts), account((i*j+1)%accounts)
				_, err := concurrency.NewSTM(c, func(s concurrency.STM) error {
					a, _ := strconv.Atoi(s.Get(from))
					s.Put(from, strconv.Itoa(a-1))
					b, _ := strconv.Atoi(s.Get(to))
					s.Put(to, strconv.Itoa(b+1))
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()
	res, err := c.Get(t.Context(), "account/", clientv3.WithPrefix())
	check(t, err)
	sum := 0
	for _, kv := range res.Kvs {
		n, _ := strconv.Atoi(string(kv.Value))
		sum += n
	}
	if sum != accounts*each {
		t.Errorf("accounts have %d, want %d", sum, accounts*each)
	}
}

func account(i int) string { return fmt.Sprintf("account/%d", i) }

// A lease that nobody renews takes its keys with it, and a watch tells so.
func TestLeaseEnds(t *testing.T) { bubble.Run(t, testLeaseEnds) }

func testLeaseEnds(t *testing.T) {
	_, c := serveLocal(t)
	ctx := t.Context()
	short, err := c.Grant(ctx, 1)
	check(t, err)
	long, err := c.Grant(ctx, 1)
	check(t, err)
	if short.TTL != minTTL {
		t.Errorf("time to live of %d s, want %d", short.TTL, minTTL)
	}
	alive, err := c.KeepAlive(ctx, long.ID)
	check(t, err)
	// The Watch of etcd's client waits on a global channel, which stops the virtual clock.
	watch := openWatch(t, c, &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}})
	receive(t, watch)
	_, err = c.Put(ctx, "short", "", clientv3.WithLease(short.ID))
	check(t, err)
	_, err = c.Put(ctx, "long", "", clientv3.WithLease(long.ID))
	check(t, err)
	if got := receive(t, watch).Events[0]; string(got.Kv.Key) != "short" {
		t.Errorf("%s was deleted first, want short", got.Kv.Key)
	}
	if (<-alive).TTL != minTTL {
		t.Error("a renewal tells no time to live")
	}
	if _, err := c.KeepAliveOnce(ctx, short.ID); err == nil {
		t.Error("a lease was renewed after its end")
	}
	keys, err := c.TimeToLive(ctx, long.ID, clientv3.WithAttachedKeys())
	check(t, err)
	if len(keys.Keys) != 1 || string(keys.Keys[0]) != "long" {
		t.Errorf("lease has keys %q, want long", keys.Keys)
	}
}

// Responses are as large as etcd's, though a page of the namespace is not.
func TestLargeRanges(t *testing.T) {
	_, c := serveLocal(t)
	ctx := t.Context()
	const keys = 11_000
	for i := 0; i < keys; i += 100 {
		var ops []clientv3.Op
		for j := i; j < i+100; j++ {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("k%06d", j), fmt.Sprintf("%0200d", keys-j)))
		}
		_, err := c.Txn(ctx).Then(ops...).Commit()
		check(t, err)
	}
	all, err := c.Get(ctx, "k", clientv3.WithPrefix())
	check(t, err)
	if len(all.Kvs) != keys || all.More || all.Count != keys {
		t.Errorf("%d keys, more: %t, count %d", len(all.Kvs), all.More, all.Count)
	}
	some, err := c.Get(ctx, "k", clientv3.WithPrefix(), clientv3.WithLimit(10_500))
	check(t, err)
	if len(some.Kvs) != 10_500 || !some.More || some.Count != keys {
		t.Errorf("%d keys, more: %t, count %d", len(some.Kvs), some.More, some.Count)
	}
	sorted, err := c.Get(ctx, "k", clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByValue, clientv3.SortAscend), clientv3.WithLimit(10_200))
	check(t, err)
	for i, kv := range sorted.Kvs {
		if want := fmt.Sprintf("k%06d", keys-1-i); string(kv.Key) != want {
			t.Fatalf("key %d by value is %s, want %s", i, kv.Key, want)
		}
	}
	streamed := 0
	stream, err := c.GetStream(ctx, "k", clientv3.WithPrefix())
	check(t, err)
	for res := range stream {
		check(t, res.Err())
		streamed += len(res.Kvs)
	}
	if streamed != keys {
		t.Errorf("%d keys came as a stream, want %d", streamed, keys)
	}
}
