package overlay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// orderedRing returns so many peers of a ring with the ordered namespace "bank".
func orderedRing(t *testing.T, size int) []*Node {
	t.Helper()
	nodes := []*Node{joinTest(t, nil, Config{Memory: NewMemory()})}
	if _, err := nodes[0].ChangeNamespace(t.Context(), Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	for len(nodes) < size {
		nodes = append(nodes, joinTest(t, nodes[0], Config{Memory: NewMemory()}))
	}
	wait.Until(t, "all shards have their replicas", func() error { return alike(nodes, min(size, 3)) })
	return nodes
}

// All keys of an ordered namespace are at the same peers, and a trace names them.
func TestTraceOrdered(t *testing.T) { virtual(t, testTraceOrdered) }

func testTraceOrdered(t *testing.T) {
	nodes := orderedRing(t, 1)
	if _, err := nodes[0].Put(t.Context(), "bank/ada", nil); err != nil {
		t.Fatal(err)
	}
	id, err := nodes[0].kv.OrderedShard(t.Context(), "bank")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"bank/ada", "bank/bob"} {
		trace, err := nodes[0].Trace(t.Context(), key)
		if c := nodes[0].replica.Shards.Config(id); err != nil || trace.Epoch != c.Epoch || trace.Shard != int(id.Index(trace.Shards)) || len(trace.Voters) != 1 {
			t.Errorf("%s: %+v, %v; want shard %d with %+v", key, trace, err, id, c)
		}
	}
}

// Those who wait for a lock get it in turn, at whichever peer they are, and their tokens rise.
func TestLockInTurn(t *testing.T) { virtual(t, testLockInTurn) }

func testLockInTurn(t *testing.T) {
	nodes := orderedRing(t, 3)
	ctx := t.Context()
	first, err := nodes[0].Lock(ctx, "bank/door")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[1].TryLock(ctx, "bank/door"); !errors.Is(err, ErrConflict) {
		t.Fatalf("a held lock was taken: %v", err)
	}
	const waiters = 6
	var (
		mu     sync.Mutex
		served []int
		tokens = []int64{first.Token().Revision}
		wg     sync.WaitGroup
	)
	for i := range waiters {
		wg.Go(func() {
			l, err := nodes[i%3].Lock(ctx, "bank/door")
			if err != nil {
				t.Error(err)
				return
			}
			mu.Lock()
			served, tokens = append(served, i), append(tokens, l.Token().Revision)
			mu.Unlock()
			if err := l.Unlock(ctx); err != nil {
				t.Error(err)
			}
		})
		wait.Until(t, "the waiter is in the queue", func() error { return queued(ctx, nodes[0], 2+i) })
	}
	if err := first.Unlock(ctx); err != nil {
		t.Fatal(err)
	}
	wg.Wait()
	if !slices.IsSorted(served) || len(served) != waiters || !slices.IsSorted(tokens) {
		t.Errorf("served %v with tokens %v", served, tokens)
	}
	if l, err := nodes[2].TryLock(ctx, "bank/door"); err != nil {
		t.Error(err)
	} else if err := l.Unlock(ctx); err != nil {
		t.Error(err)
	}
}

// queued returns an error unless so many hold the lock "bank/door" or wait for it.
func queued(ctx context.Context, n *Node, want int) error {
	keys, err := n.List(ctx, "bank/door/", "", 0)
	if err == nil && len(keys) != want {
		err = fmt.Errorf("the queue is %q, want %d", keys, want)
	}
	return err
}

// A lock whose peer was killed passes on when its time to live is over, and not before.
func TestLockOfDeadPeer(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testLockOfDeadPeer)
}

func testLockOfDeadPeer(t *testing.T) {
	nodes := orderedRing(t, 4)
	ctx := t.Context()
	const ttl = 10 * time.Second // a busy machine, whose disk stalls for seconds, renews it in time
	dead, err := nodes[3].Lock(ctx, "bank/door", WithTTL(ttl))
	if err != nil {
		t.Fatal(err)
	}
	held, until := dead.Context(ctx), dead.Until()
	next := make(chan time.Time, 1)
	go func() {
		l, err := nodes[1].Lock(ctx, "bank/door")
		if err != nil {
			t.Error(err)
		} else if l.Token().Revision <= dead.Token().Revision {
			t.Errorf("token %v follows %v", l.Token(), dead.Token())
		}
		next <- time.Now()
	}()
	wait.Until(t, "the other waits", func() error { return queued(ctx, nodes[0], 2) })
	wait.Until(t, "the lock is renewed", func() error {
		if more := dead.Until().Sub(until); more <= ttl/3 {
			return fmt.Errorf("it ends %v later than at first", more)
		}
		return nil
	})
	nodes[3].Kill()
	<-held.Done()
	if at := <-next; at.Before(dead.Until()) {
		t.Errorf("the lock passed on %v early", dead.Until().Sub(at))
	}
}

// frozen is a connection to a peer by which nothing comes any more: to a program behind it, the world stands still.
type frozen struct {
	client.Conn
	now chan struct{} // closed when it freezes
}

// Call implements client.Conn.
func (f frozen) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	select {
	case <-f.now:
		<-ctx.Done()
		return nil, ctx.Err()
	default:
		return f.Conn.Call(ctx, h, payload)
	}
}

// A holder that stands still for longer than its time to live cannot change what the lock protects: its writes
// are refused if they bear its token, or if the lock guards the key. Without both they are taken.
func TestStaleHolder(t *testing.T) { virtual(t, testStaleHolder) }

func testStaleHolder(t *testing.T) {
	nodes := orderedRing(t, 3)
	ctx := t.Context()
	if _, err := nodes[0].Put(ctx, "bank/safe/gold", []byte("old")); err != nil {
		t.Fatal(err)
	}
	stop := frozen{nodes[1].control.Conn(), make(chan struct{})}
	stale, err := client.New(stop).Lock(ctx, "bank/door", WithTTL(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[1].Put(ctx, "bank/safe/gold", []byte("held"), WithToken(stale.Token())); err != nil {
		t.Fatalf("the holder's write: %v", err)
	}
	held := stale.Context(ctx)
	close(stop.now)
	fresh, err := nodes[2].Lock(ctx, "bank/door")
	if err != nil {
		t.Fatal(err)
	}
	if held.Err() == nil || !errors.Is(context.Cause(held), ErrTokenLost) {
		t.Errorf("the lock passed on while its holder counted on it: %v", context.Cause(held))
	}
	put := func(opts ...PutOption) error {
		_, err := nodes[1].Put(ctx, "bank/safe/gold", []byte("new"), opts...)
		return err
	}
	if err := put(WithToken(stale.Token())); !errors.Is(err, ErrTokenLost) {
		t.Errorf("a stale token: %v", err)
	}
	if _, err := nodes[1].Delete(ctx, "bank/safe/gold", WithToken(stale.Token())); !errors.Is(err, ErrTokenLost) {
		t.Errorf("a delete with a stale token: %v", err)
	}
	token := stale.Token()
	if _, err := nodes[1].Txn(ctx, Txn{Then: []Step{{Do: "put", Key: "bank/safe/gold"}}, Token: &token}); !errors.Is(err, ErrTokenLost) {
		t.Errorf("a transaction with a stale token: %v", err)
	}
	if err := put(); err != nil {
		t.Errorf("without a token, and without a guard, everybody writes: %v", err)
	}
	if err := nodes[0].Guard(ctx, "bank/safe/", "bank/door"); err != nil {
		t.Fatal(err)
	}
	if err := put(); !errors.Is(err, ErrTokenLost) {
		t.Errorf("a write without a token to a guarded key: %v", err)
	}
	if err := put(WithToken(fresh.Token())); err != nil {
		t.Errorf("the holder's write to a guarded key: %v", err)
	}
	if err := nodes[0].Guard(ctx, "bank/safe/", ""); err != nil {
		t.Fatal(err)
	}
	if err := put(); err != nil {
		t.Errorf("after the guard has ended: %v", err)
	}
	if err := put(WithToken(Token{Lock: "other/door", Revision: 1})); err == nil {
		t.Error("a token of another namespace was taken")
	}
	if _, err := nodes[1].Put(ctx, "plain/a", nil, WithToken(Token{Lock: "plain/door", Revision: 1})); !errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
		t.Errorf("a token in a namespace of class eventual: %v", err)
	}
	if err := fresh.Unlock(ctx); err != nil {
		t.Error(err)
	}
}

// Candidates lead in turn, and others follow who does.
func TestElection(t *testing.T) { virtual(t, testElection) }

func testElection(t *testing.T) {
	nodes := orderedRing(t, 3)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := nodes[0].Leader(ctx, "bank/head"); !errors.Is(err, ErrNotFound) {
		t.Errorf("nobody leads: %v", err)
	}
	seen := make(chan string)
	go func() {
		defer close(seen)
		for l, err := range nodes[2].Leaders(ctx, "bank/head") {
			if err != nil {
				if !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
				return
			}
			seen <- string(l.Value)
		}
	}()
	expect := func(want string) {
		t.Helper()
		if got := <-seen; got != want {
			t.Fatalf("leader %q, want %q", got, want)
		}
	}
	expect("")
	ada, err := nodes[0].Elect(ctx, "bank/head", []byte("ada"))
	if err != nil {
		t.Fatal(err)
	}
	expect("ada")
	next := make(chan *Lock, 1)
	go func() {
		l, err := nodes[1].Elect(ctx, "bank/head", []byte("bob"))
		if err != nil {
			t.Error(err)
		}
		next <- l
	}()
	wait.Until(t, "the second candidate waits", func() error {
		keys, err := nodes[0].List(ctx, "bank/head/", "", 0)
		if err == nil && len(keys) != 2 {
			err = fmt.Errorf("candidates: %q", keys)
		}
		return err
	})
	if l, err := nodes[1].Leader(ctx, "bank/head"); err != nil || string(l.Value) != "ada" || l.Token != ada.Token() {
		t.Errorf("%+v, %v", l, err)
	}
	if err := ada.Unlock(ctx); err != nil {
		t.Error(err)
	}
	expect("bob")
	if err := (<-next).Unlock(ctx); err != nil {
		t.Error(err)
	}
	expect("")
	cancel()
	for range seen {
	}
}

// Whoever gives up waiting makes room at once.
func TestLockGivenUp(t *testing.T) { virtual(t, testLockGivenUp) }

func testLockGivenUp(t *testing.T) {
	n := orderedRing(t, 1)[0]
	ctx := t.Context()
	l, err := n.Lock(ctx, "bank/door")
	if err != nil {
		t.Fatal(err)
	}
	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if _, err := n.Lock(brief, "bank/door"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a wait with an end: %v", err)
	}
	if err := queued(ctx, n, 1); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"", "door", "bank/", "plain/door"} {
		if _, err := n.TryLock(ctx, name); err == nil {
			t.Errorf("lock %q was taken", name)
		}
	}
	if _, err := n.TryLock(ctx, "bank/x", WithW(All)); err == nil {
		t.Error("a lock with a level was taken")
	}
	if _, err := n.Delete(ctx, "bank/door/"+fmt.Sprintf("%x", 1)); err != nil {
		t.Error(err)
	}
	if err := l.Unlock(ctx); err != nil {
		t.Error(err)
	}
	if err := l.Unlock(ctx); !errors.Is(err, ErrTokenLost) {
		t.Errorf("a lock was given back twice: %v", err)
	}
}

// A call that takes a place in the queue of a lock may come twice, as when its answer was lost. The place stays the same.
func TestLockEnteredTwice(t *testing.T) { virtual(t, testLockEnteredTwice) }

func testLockEnteredTwice(t *testing.T) {
	n := orderedRing(t, 1)[0]
	for _, do := range []string{wire.LockEnter, wire.LockTry} {
		in := wire.ControlLock{Do: do, Lock: "bank/" + do, Lease: 5, TTL: 15}
		if do == wire.LockTry {
			in.Lease = 6
		}
		first, _, err := n.ordered.Lock(t.Context(), in, nil)
		if err != nil {
			t.Fatal(err)
		}
		again, _, err := n.ordered.Lock(t.Context(), in, nil)
		if err != nil || again != first {
			t.Errorf("%s: %+v, %v, and at first %+v", do, again, err, first)
		}
	}
}

// Names that would make a lock or a guard useless are refused at once.
func TestLockNamesThatClash(t *testing.T) { virtual(t, testLockNamesThatClash) }

func testLockNamesThatClash(t *testing.T) {
	n, ctx := orderedRing(t, 1)[0], t.Context()
	refused := func(what string, err error, code client.ErrorCode, text string) {
		t.Helper()
		if !errors.Is(err, &client.Error{Code: code}) || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: got %v, want %s with %q", what, err, code, text)
		}
	}
	refused("a guard under its own lock", n.Guard(ctx, "bank/orders/", "bank/orders"), client.CodeUsage, "its own name")

	if _, err := n.Put(ctx, "bank/users/1", nil); err != nil {
		t.Fatal(err)
	}
	_, err := n.Lock(ctx, "bank/users")
	refused("a lock above a key", err, client.CodeBadKey, "bank/users/1")
	_, err = n.TryLock(ctx, "bank/users")
	refused("a try above a key", err, client.CodeBadKey, "bank/users/1")
	_, err = n.Leader(ctx, "bank/users")
	refused("the leader above a key", err, client.CodeBadKey, "bank/users/1")
	if _, err := n.Delete(ctx, "bank/users/1"); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Leader(ctx, "bank/users"); !errors.Is(err, ErrNotFound) {
		t.Errorf("a refused caller has stayed in the queue: %v", err)
	}

	if err := n.Guard(ctx, "bank/", "bank/door"); err != nil {
		t.Fatal(err)
	}
	_, err = n.Lock(ctx, "bank/other")
	refused("a lock under a guard", err, client.CodeBadKey, "another lock guards")

	if _, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: events("a", 0, 1)}); err != nil {
		t.Fatal(err)
	}
	refused("a guard of a table", n.Guard(ctx, "clicks/", "clicks/door"), client.CodeBadKey, "the table clicks")
	refused("a guard of a namespace that is not ordered", n.Guard(ctx, "plain/", "plain/door"), client.CodeWrongClass, "plain")
}
