package overlay

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// mute makes a peer take requests of its shards and answer none until the test ends, or
// speak is called.
func mute(t *testing.T, n *Node) (speak func()) {
	t.Helper()
	var muted []func()
	speak = sync.OnceFunc(func() {
		for _, f := range muted {
			f()
		}
	})
	t.Cleanup(speak)
	var all []*replica.Shard
	for id := range n.replica.Shards.All() {
		all = append(all, n.replica.Shards.At(id))
	}
	wait.Until(t, "no shard changes", func() error { return takeAll(all) })
	for _, sh := range all {
		sh.Mu.Lock()
		saved := sh.SavedEpoch
		sh.SavedEpoch = 0 // as if the disk were still at it
		sh.Mu.Unlock()
		muted = append(muted, func() {
			sh.Mu.Lock()
			sh.SavedEpoch = saved
			sh.Mu.Unlock()
			<-sh.Change
		})
	}
	return speak
}

// takeAll takes the change tokens of all shards or of none: whoever holds one may wait for a
// write that waits for another.
func takeAll(all []*replica.Shard) error {
	for i, sh := range all {
		select {
		case sh.Change <- struct{}{}:
		default:
			for _, taken := range all[:i] {
				<-taken.Change
			}
			return errors.New("a shard is being changed")
		}
	}
	return nil
}

// An operation whose replicas do not answer ends with its caller's patience, or after its own
// limit if its caller sets none, and says whom it waited for, to callers over the socket, too.
func TestWaitNamesReplicas(t *testing.T) { virtual(t, testWaitNamesReplicas) }

func testWaitNamesReplicas(t *testing.T) {
	home := t.TempDir()
	first := joinTest(t, nil, Config{Home: home})
	second := joinTest(t, first, Config{})
	wait.Until(t, "two voters", func() error { return alike([]*Node{first, second}, 2) })
	if _, err := first.Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	cl, err := client.Dial(t.Context(), home)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	mute(t, second)
	named := func(err error) error {
		var e *client.Error
		if !errors.As(err, &e) || e.Code != client.CodeQuorumLost || !strings.Contains(e.Message, second.Name()) || e.Fix == "" {
			return fmt.Errorf("not told who did not answer: %w", err)
		}
		return nil
	}
	within := func(patience time.Duration, op func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		return op(ctx)
	}
	for name, op := range map[string]func(context.Context) error{
		"put":                 func(ctx context.Context) error { _, err := first.Put(ctx, "k", nil); return err },
		"get":                 func(ctx context.Context) error { _, err := first.Get(ctx, "k"); return err },
		"put over the socket": func(ctx context.Context) error { _, err := cl.Put(ctx, "k", nil); return err },
		"get over the socket": func(ctx context.Context) error { _, err := cl.Get(ctx, "k"); return err },
	} {
		if err := named(within(time.Second, op)); err != nil {
			t.Errorf("%s, short of patience: %v", name, err)
		}
		if err := named(op(t.Context())); err != nil {
			t.Errorf("%s, without a limit of its caller's: %v", name, err)
		}
	}
}

// An operation that one dead replica ends names that one, once, and none that was not waited for.
func TestDeadReplicaIsNamedAlone(t *testing.T) { virtual(t, testDeadReplicaIsNamedAlone) }

func testDeadReplicaIsNamedAlone(t *testing.T) {
	first := joinTest(t, nil, Config{Name: "ada"})
	second := joinTest(t, first, Config{Name: "bob"})
	third := joinTest(t, first, Config{Name: "cyd"})
	wait.Until(t, "three voters", func() error { return alike([]*Node{first, second, third}, 3) })
	mute(t, second)
	third.Kill()
	_, err := first.Get(t.Context(), "k", WithR(All))
	if !errors.Is(err, ErrQuorum) || strings.Count(err.Error(), "cyd") != 1 {
		t.Errorf("not told once who is dead: %v", err)
	}
	for _, n := range []*Node{second, third} {
		if strings.Contains(err.Error(), n.ID()) || n == second && strings.Contains(err.Error(), n.Name()) {
			t.Errorf("names %s: %v", n.ID(), err)
		}
	}
}

// A ping of a peer that died a moment ago says so, and does not speak of time.
func TestPingOfDeadPeer(t *testing.T) { virtual(t, testPingOfDeadPeer) }

func testPingOfDeadPeer(t *testing.T) {
	first := joinTest(t, nil, Config{Name: "ada"})
	second := joinTest(t, first, Config{Name: "bob"})
	wait.Until(t, "two peers", func() error { return alike([]*Node{first, second}, 2) })
	held, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	first.mesh.Group.Start(func() {
		_ = first.ring.Driver.Do(first.mesh.Ctx, func(*chord.Ring, time.Time) chord.Output { // so that the dead one stays in the view
			close(held)
			<-release
			return chord.Output{}
		})
	})
	<-held
	second.Kill()
	_, err := first.Ping(t.Context(), second.ID())
	if codeOf(err) != string(client.CodeNoAnswer) || strings.Count(err.Error(), "bob") != 1 || strings.Contains(err.Error(), second.ID()) {
		t.Errorf("ping: %s: %v", codeOf(err), err)
	}
}

// A caller that has more patience than an operation's own limit gets what it waits for.
func TestWaitAsLongAsTold(t *testing.T) { virtual(t, testWaitAsLongAsTold) }

func testWaitAsLongAsTold(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for longer than an operation does by itself")
	}
	home := t.TempDir()
	first := joinTest(t, nil, Config{Home: home, RepairEvery: time.Hour})
	second := joinTest(t, first, Config{RepairEvery: time.Hour})
	wait.Until(t, "two voters", func() error { return alike([]*Node{first, second}, 2) })
	if _, err := first.Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	data := noise(1, chunk.Size)
	hash := chunk.Hash(sha256.Sum256(data))
	if _, err := first.blob.PutChunk(t.Context(), blob.Chunk{Key: "c", Hash: sha256.Sum256(data), Data: data}, All); err != nil {
		t.Fatal(err)
	}
	holdPulls(first, second)
	plant(t, first, "c", hash, noise(2, chunk.Size)) // the only right one is at the second
	cl, err := client.Dial(t.Context(), home)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	speak := mute(t, second)
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	type end struct {
		op  string
		err error
	}
	ends := make(chan end)
	ops := map[string]func() error{
		"put":                 func() error { _, err := first.Put(ctx, "k", nil); return err },
		"get":                 func() error { _, err := first.Get(ctx, "k"); return err },
		"list":                func() error { _, err := first.List(ctx, "", "", 0); return err },
		"swap":                func() error { _, err := first.CompareAndSwap(ctx, "r", 0, nil); return err },
		"chunk":               func() error { _, err := first.blob.GetChunk(ctx, "c", hash, len(data)); return err },
		"put over the socket": func() error { _, err := cl.Put(ctx, "k", nil); return err },
	}
	for name, op := range ops {
		go func() { ends <- end{name, op()} }()
	}
	more := time.After(mesh.OpTimeout * 3 / 2)
	for waiting := len(ops); waiting > 0; {
		select {
		case <-more:
			more = nil
			speak()
		case e := <-ends:
			waiting--
			if e.err != nil || more != nil {
				t.Errorf("%s: %v, with a replica that answers late: %t", e.op, e.err, more == nil)
			}
		}
	}
}
