package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// A ring of one has all of an ordered namespace, and so has one of three at each of its peers. What the class cannot
// do is refused, and names the class that can.
func TestOrderedNamespace(t *testing.T) { virtual(t, testOrderedNamespace) }

func testOrderedNamespace(t *testing.T) {
	first := joinTest(t, nil, Config{Memory: NewMemory()})
	ctx := t.Context()
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	if ns, err := first.Namespace(ctx, "bank"); err != nil || ns.Class != client.ClassOrdered {
		t.Fatalf("%+v, %v", ns, err)
	}
	var last string
	for i := range 3 {
		r, err := first.Put(ctx, "bank/ada", fmt.Append(nil, i))
		if err != nil || r.Version == last {
			t.Fatalf("%+v, %v", r, err)
		}
		last = r.Version
	}
	if rec, err := first.Get(ctx, "bank/ada"); err != nil || string(rec.Value) != "2" || rec.Version != last {
		t.Fatalf("%+v, %v", rec, err)
	}
	nodes := []*Node{first, joinTest(t, first, Config{Memory: NewMemory()}), joinTest(t, first, Config{Memory: NewMemory()})}
	for i, n := range nodes {
		if rec, err := n.Get(ctx, "bank/ada"); err != nil || string(rec.Value) != fmt.Sprint(2+i) {
			t.Fatalf("peer %d: %+v, %v", i, rec, err)
		}
		r, err := n.Txn(ctx, Txn{
			If:   []Condition{{Key: "bank/ada", Value: fmt.Append(nil, 2+i)}, {Key: "bank/eve" + fmt.Sprint(i), Missing: true}},
			Then: []Step{{Do: "put", Key: "bank/ada", Value: fmt.Append(nil, 3+i)}, {Do: "put", Key: fmt.Sprint("bank/eve", i), Value: []byte("1")}},
		})
		if err != nil || !r.Succeeded {
			t.Fatalf("peer %d: %+v, %v", i, r, err)
		}
	}
	keys, err := nodes[2].List(ctx, "", "", 0)
	if want := "[bank/ada bank/eve0 bank/eve1 bank/eve2]"; err != nil || fmt.Sprint(keys) != want {
		t.Errorf("%v, %v, want %s", keys, err, want)
	}
	if _, err := nodes[1].Delete(ctx, "bank/eve0"); err != nil {
		t.Error(err)
	}
	if _, err := nodes[0].Get(ctx, "bank/eve0"); !errors.Is(err, ErrNotFound) {
		t.Errorf("a deleted key: %v", err)
	}
	if _, err := nodes[1].CompareAndSwap(ctx, "bank/lock", 0, []byte("x")); !errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
		t.Errorf("a register in an ordered namespace: %v", err)
	}
	if _, err := nodes[1].Txn(ctx, Txn{Then: []Step{{Do: "put", Key: "plain/a"}}}); !errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
		t.Errorf("a transaction in a namespace of class eventual: %v", err)
	}
}

// Writers count up together by compare and change, while peers join, are killed, restarted and leave. Each change that
// was confirmed counts, none counts twice, and a watch shows each revision once, in order.
func TestOrderedThroughMoves(t *testing.T) { virtual(t, testOrderedThroughMoves) }

func testOrderedThroughMoves(t *testing.T) {
	withDelay(t, 5*time.Millisecond)
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	cfg := func() Config {
		return Config{Home: t.TempDir(), ReplaceAfter: time.Second, RepairEvery: time.Second, SeatAfter: time.Second}
	}
	first := joinTest(t, nil, cfg())
	ctx := t.Context()
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	if _, err := first.Put(ctx, "bank/sum", []byte("0")); err != nil {
		t.Fatal(err)
	}
	w, err := first.Watch(ctx, client.WatchSpec{Prefix: "bank/"})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	stop, done := make(chan struct{}), make(chan int)
	const writers = 4
	for range writers {
		go func() {
			count := 0
			defer func() { done <- count }()
			for {
				select {
				case <-stop:
					return
				case <-time.After(5 * time.Millisecond):
				}
				rec, err := first.Get(ctx, "bank/sum")
				if err != nil {
					t.Errorf("get: %v", err)
					return
				}
				n, _ := strconv.Atoi(string(rec.Value))
				r, err := first.Txn(ctx, Txn{
					If:   []Condition{{Key: "bank/sum", Version: rec.Version}},
					Then: []Step{{Do: "put", Key: "bank/sum", Value: strconv.AppendInt(nil, int64(n+1), 10)}},
				})
				if err != nil {
					t.Errorf("txn: %v", err)
					return
				}
				if r.Succeeded {
					count++
				}
			}
		}()
	}
	second, third := joinTest(t, first, cfg()), joinTest(t, first, cfg())
	progress := func(what string) {
		t.Helper()
		rec, err := first.Get(ctx, "bank/sum")
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		wait.Until(t, what, func() error {
			now, err := first.Get(ctx, "bank/sum")
			if err == nil && now.Version == rec.Version {
				err = fmt.Errorf("no change since %s", now.Version)
			}
			return err
		})
	}
	progress("three peers")
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	home := third.cfg
	third.Kill()
	progress("one is killed")
	home.Create = false
	third = joinTest(t, nil, home)
	progress("it is back")
	fourth := joinTest(t, first, cfg())
	progress("a fourth peer")
	if err := second.Leave(ctx); err != nil {
		t.Errorf("leave: %v", err)
	}
	progress("one has left")
	_ = fourth
	close(stop)
	sum := 0
	for range writers {
		sum += <-done
	}
	for _, n := range []*Node{first, third, fourth} {
		if rec, err := n.Get(ctx, "bank/sum"); err != nil || string(rec.Value) != strconv.Itoa(sum) {
			t.Errorf("%q, %v, want %d", rec.Value, err, sum)
		}
	}
	last := int64(0)
	for i := range sum {
		e, err := w.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		v, _ := strconv.ParseInt(e.Version, 10, 64)
		if last != 0 && v != last+1 {
			t.Fatalf("event %d is of revision %d, behind %d", i, v, last)
		}
		last = v
	}
	t.Logf("%d changes", sum)
}

// Overwriting a few keys for long takes no more room than doing so for a while: past revisions are compacted, and
// their room comes back by itself.
func TestOrderedRoom(t *testing.T) { virtual(t, testOrderedRoom) }

func testOrderedRoom(t *testing.T) {
	n := joinTest(t, nil, Config{})
	n.ordered.Keep.Written, n.ordered.Keep.Every = 256<<10, time.Millisecond
	ctx := t.Context()
	if _, err := n.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	const live = 20
	value := make([]byte, 8<<10)
	for i := range 50 * live {
		time.Sleep(time.Millisecond) // the leader samples its history by the clock
		if _, err := n.Put(ctx, fmt.Sprint("bank/", i%live), value); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "little is left", func() error {
		left := 0
		for id := range n.replica.Shards.All() {
			if !id.HasLog(n.mesh.Ring.Shards) {
				continue
			}
			if err := n.replica.Disk.WalkValues(id, []byte("s"), nil, func(_, v []byte) bool { left += len(v); return true }); err != nil {
				return err
			}
		}
		if most := live*len(value) + 512<<10; left > most {
			return fmt.Errorf("%d bytes of %d", left, most)
		}
		_, err := n.Put(ctx, "bank/last", nil) // a leader looks back when there is something to do
		return err
	})
	if keys, err := n.List(ctx, "bank/", "", 0); err != nil || len(keys) != live+1 {
		t.Errorf("%d keys, %v", len(keys), err)
	}
}

// When most voters are gone for good, the operator has the namespace go on with what the survivor has. Revisions jump
// forward, and what was before counts as compacted. A peer that returns after all takes over what counts now.
func TestOrderedForce(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testOrderedForce)
}

func testOrderedForce(t *testing.T) {
	cfg := func(name string) Config {
		return Config{Memory: NewMemory(), Name: name, ReplaceAfter: time.Minute, RepairEvery: time.Second}
	}
	first := joinTest(t, nil, cfg("ada"))
	ctx := t.Context()
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	second, third := joinTest(t, first, cfg("bob")), joinTest(t, first, cfg("eve"))
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	before, err := first.Put(ctx, "bank/sum", []byte("1"))
	if err != nil {
		t.Fatal(err)
	}
	home := third.cfg
	second.Kill()
	third.Kill()
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := first.Put(short, "bank/sum", []byte("2")); !errors.Is(err, ErrQuorum) {
		t.Errorf("a put without a majority: %v", err)
	}
	if _, err := first.ForgetAll(ctx, client.ForgetAllSpec{Peers: []string{"bob", "eve"}, Force: true}); err != nil {
		t.Fatal(err)
	}
	var after Receipt
	wait.Until(t, "the survivor goes on", func() (err error) {
		after, err = first.Put(ctx, "bank/sum", []byte("2")) // it may be in the log already, since the put above
		return err
	})
	was, _ := strconv.ParseInt(before.Version, 10, 64)
	if is, _ := strconv.ParseInt(after.Version, 10, 64); is < was+1<<32 {
		t.Errorf("version %s follows %s", after.Version, before.Version)
	}
	if _, err := first.Put(ctx, "bank/sum", []byte("3")); err != nil {
		t.Fatal(err)
	}
	home.Create, home.Peers = false, first.Addrs()
	third = joinTest(t, first, home)
	wait.Until(t, "a peer that is back reads what counts", func() error {
		rec, err := third.Get(ctx, "bank/sum")
		if err == nil && string(rec.Value) != "3" {
			err = fmt.Errorf("%q", rec.Value)
		}
		return err
	})
}

// Writes go on while new peers copy a state that takes long to copy.
func TestOrderedNewcomersCopyFirst(t *testing.T) { virtual(t, testOrderedNewcomersCopyFirst) }

func testOrderedNewcomersCopyFirst(t *testing.T) {
	bubble.NetworkOf(t).Link(0, 0, memnet.Line{Delay: time.Millisecond, Rate: 50_000_000})
	first := joinTest(t, nil, Config{Home: t.TempDir(), Shards: 4})
	ctx := t.Context()
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	value := make([]byte, 64<<10)
	const keys = 100
	for i := range keys {
		if _, err := first.Put(ctx, fmt.Sprint("bank/", i), value); err != nil {
			t.Fatal(err)
		}
	}
	stop, done := make(chan struct{}), make(chan time.Duration)
	go func() {
		longest := time.Duration(0)
		defer func() { done <- longest }()
		for {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			began := time.Now()
			if _, err := first.Put(ctx, "bank/now", nil); err != nil {
				t.Errorf("put: %v", err)
				return
			}
			longest = max(longest, time.Since(began))
		}
	}()
	second, third := joinTest(t, first, Config{Home: t.TempDir(), Shards: 4}), joinTest(t, first, Config{Home: t.TempDir(), Shards: 4})
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Error(err)
	}
	close(stop)
	t.Logf("longest put: %v", <-done)
	first.Kill()
	for _, n := range []*Node{second, third} {
		list, err := n.List(ctx, "bank/", "", 0)
		if err != nil || len(list) != keys+1 {
			t.Errorf("%d keys, %v", len(list), err)
		}
	}
}

// Values of the largest size come through, alone and many in one answer. What is larger is refused at once.
func TestOrderedLargeValues(t *testing.T) { virtual(t, testOrderedLargeValues) }

func testOrderedLargeValues(t *testing.T) {
	first := joinTest(t, nil, Config{})
	ctx := t.Context()
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	nodes := []*Node{first, joinTest(t, first, Config{}), joinTest(t, first, Config{})}
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	w, err := nodes[2].Watch(ctx, client.WatchSpec{Prefix: "bank/"})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	value := bytes.Repeat([]byte("x"), 3<<19)
	for i := range 3 {
		if _, err := nodes[i%3].Put(ctx, fmt.Sprint("bank/", i), value); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3 {
		if e, err := w.Next(ctx); err != nil || e.Key != fmt.Sprint("bank/", i) {
			t.Errorf("%+v, %v", e, err)
		}
		if rec, err := nodes[i%3].Get(ctx, fmt.Sprint("bank/", i)); err != nil || !bytes.Equal(rec.Value, value) {
			t.Errorf("%d bytes, %v", len(rec.Value), err)
		}
	}
	if _, err := first.Put(ctx, "bank/large", append(value, 'x')); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a value that is too large: %v", err)
	}
	half := value[:len(value)/2-len("bank/a")]
	two := Txn{Then: []Step{{Do: "put", Key: "bank/a", Value: half}, {Do: "put", Key: "bank/b", Value: half}}}
	if _, err := first.control.Client().Txn(ctx, two); err != nil {
		t.Errorf("the largest transaction: %v", err)
	}
	reads := Txn{Then: []Step{{Do: "get", Key: "bank/0"}, {Do: "get", Key: "bank/1"}, {Do: "get", Key: "bank/2"}}}
	if r, err := nodes[1].Txn(ctx, reads); err != nil || len(r.Records) != 3 || !bytes.Equal(r.Records[2].Value, value) {
		t.Errorf("a transaction reads %d values, error %v", len(r.Records), err)
	}
	two.Then[1].Key += "x"
	if _, err := first.Txn(ctx, two); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a transaction that is too large: %v", err)
	}
}

// The lead moves to the peer by which all requests come, also while somebody there holds a lock.
func TestOrderedLeaderFollowsCallers(t *testing.T) { virtual(t, testOrderedLeaderFollowsCallers) }

func testOrderedLeaderFollowsCallers(t *testing.T) {
	withDelay(t, 2*time.Millisecond)
	if testing.Short() {
		t.Skip("takes seconds")
	}
	nodes := orderedRing(t, 3)
	ctx := t.Context()
	if _, err := nodes[0].WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	leader := func(by *Node) string {
		t.Helper()
		r, err := by.Put(ctx, "bank/ada", nil)
		if err != nil {
			t.Fatal(err)
		}
		return r.Acks[0].Peer
	}
	first := leader(nodes[0])
	caller := nodes[slices.IndexFunc(nodes, func(n *Node) bool { return n.ID() != first })]
	lock, err := caller.Lock(ctx, "bank/door")
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(time.Minute); leader(caller) != caller.ID(); { // without a pause: the lead moves to a busy caller
		if time.Now().After(end) {
			t.Fatalf("the lead has not moved")
		}
	}
	if err := lock.Unlock(ctx); err != nil {
		t.Fatal(err)
	}
}
