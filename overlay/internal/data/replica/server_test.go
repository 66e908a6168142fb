package replica

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// damageNoted is a Syncer that notes what it is told, and restores nothing.
type damageNoted struct{ keys []string }

func (d *damageNoted) Damage(_ store.ShardID, keys ...string) { d.keys = append(d.keys, keys...) }

func (d *damageNoted) IsDamaged(store.ShardID) bool { return len(d.keys) > 0 }

func (d *damageNoted) CheckKey(id store.ShardID, ns, name string) error {
	return d.CheckRange(id, wire.SpanOf(store.JoinKey(ns, name)))
}

func (d *damageNoted) CheckRange(_ store.ShardID, keys wire.Span) error {
	if slices.ContainsFunc(d.keys, keys.Has) {
		return ErrDamaged
	}
	return nil
}

func (*damageNoted) PullFrom(context.Context, store.ShardID, store.Config, store.Voter) error {
	return errors.New("there is nobody to pull from")
}

// newServer returns the server of peer a, the only voter of shard 0, with its records in memory.
func newServer(t *testing.T) (*Server, *damageNoted) { return newServerOn(t, disk.NewMemoryDisk()) }

func newServerOn(t *testing.T, m *disk.MemoryDisk) (*Server, *damageNoted) {
	t.Helper()
	d, err := disk.Open(t.Context(), "", disk.Options{Engine: disk.Memory, Memory: m, Shards: 4, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	shards, syncer := NewShards(voterA, d, 4, nil), new(damageNoted)
	if _, err := shards.Learn(t.Context(), 0, store.Genesis(voterA)); err != nil {
		t.Fatal(err)
	}
	fences, err := loadFences(d, shards)
	if err != nil {
		t.Fatal(err)
	}
	return &Server{
		shards: shards, disk: d, fences: fences, Throttle: newThrottle(), promises: new(promises), now: time.Now, Syncer: syncer,
		clock:          NewClock(0, func(context.Context, uint64) error { return nil }),
		configChanged:  func(store.ShardID) {},
		checkSignature: func(store.View) error { return nil }, noteFailure: func(error) {},
	}, syncer
}

// recordOf returns the record of a put to "ns/name", which is age old. Its position is the first of shard 0.
func recordOf(ns, name string, age time.Duration) store.Record {
	return store.Record{Namespace: ns, Key: name, Value: []byte("v"), Position: store.ShardStart(0, 4), Version: store.Version{Clock: store.ClockAt(time.Now().Add(-age)), Writer: 1}}
}

func writeOf(r store.Record) store.WriteRequest {
	return store.WriteRequest{Target: store.Target{Incarnation: voterA.Incarnation}, Record: r.AppendTo(nil)}
}

// A write is answered by the epoch that it goes by, and by the versions that are held and settled.
func TestWrite(t *testing.T) {
	r, _ := newServer(t)
	write := func(what string, epoch uint64, rec store.Record, want store.Status) store.WriteReply {
		t.Helper()
		reply, err := r.Write(t.Context(), 0, epoch, writeOf(rec))
		if err != nil || reply.Status != want {
			t.Errorf("%s: answered %s, %v, want %s", what, reply.Status, err, want)
		}
		return reply
	}
	held := recordOf("k", "0", time.Minute)
	write("a first record", 1, held, store.StatusOK)
	if reply := write("an older one", 1, recordOf("k", "0", time.Hour), store.StatusSuperseded); reply.Version != held.Version {
		t.Errorf("superseded by %v, want %v", reply.Version, held.Version)
	}
	write("one of tomorrow", 1, recordOf("k", "0", -24*time.Hour), store.StatusSkewed)

	next := store.Config{Epoch: 2, Voters: []store.Voter{voterA}}
	if err := r.Learn(t.Context(), 0, next); err != nil {
		t.Fatal(err)
	}
	if reply := write("an old epoch", 1, recordOf("k", "1", 0), store.StatusReferral); !reply.Config.Equal(next) {
		t.Errorf("referred to %+v, want %+v", reply.Config, next)
	}

	horizon := store.ClockAt(time.Now().Add(-30 * time.Second))
	if reply, err := r.Horizon(t.Context(), 0, 2, store.HorizonRequest{Horizon: horizon}); err != nil || reply.Status != store.StatusOK {
		t.Fatalf("close the shard up to a horizon: %s, %v", reply.Status, err)
	}
	write("one below the horizon", 2, recordOf("k", "2", time.Minute), store.StatusStale)
	write("one above it", 2, recordOf("k", "2", 0), store.StatusOK)
}

// A key whose record is damaged is not answered for while it is being restored. Others are.
func TestReadWhileRestoring(t *testing.T) {
	r, syncer := newServer(t)
	for _, name := range []string{"0", "1"} {
		if _, err := r.Write(t.Context(), 0, 1, writeOf(recordOf("k", name, 0))); err != nil {
			t.Fatal(err)
		}
	}
	syncer.Damage(0, "k/0")
	read := func(name string) error {
		reply, err := r.Read(t.Context(), 0, 1, store.ReadRequest{Target: store.Target{Incarnation: voterA.Incarnation}, Namespace: "k", Key: name})
		if err == nil && len(reply.Record) == 0 {
			t.Errorf("key %s is not held", name)
		}
		return err
	}
	if err := read("0"); !errors.Is(err, ErrDamaged) {
		t.Errorf("read of a damaged key: %v", err)
	}
	if err := read("1"); err != nil {
		t.Errorf("read of another key: %v", err)
	}
}

// While the disk is checked after a fault, pages of keys are refused. They would take all workers, and another replica can answer.
func TestScanWhileChecking(t *testing.T) {
	m := disk.NewMemoryDisk()
	r, _ := newServerOn(t, m)
	write := func(name string) error {
		_, err := r.Write(t.Context(), 0, 1, writeOf(recordOf("k", name, 0)))
		return err
	}
	if err := write("0"); err != nil {
		t.Fatal(err)
	}
	m.Fail(errors.New("fault"))
	if err := write("1"); err == nil {
		t.Fatal("no fault")
	}
	m.Fail(nil)
	reading, end, written, scanned := make(chan struct{}), make(chan struct{}), make(chan error), make(chan error, 1)
	go func() { // this read holds up the check
		_, _ = r.disk.View(0, "k", "0", func(store.View) error {
			close(reading)
			<-end
			return nil
		})
	}()
	<-reading
	go func() { written <- write("1") }()
	for !r.disk.IsChecking() {
		runtime.Gosched()
	}
	go func() {
		_, err := r.Scan(t.Context(), 0, 1, store.ScanRequest{Target: store.Target{Incarnation: voterA.Incarnation}})
		scanned <- err
	}()
	select {
	case err := <-scanned:
		if !errors.Is(err, errChecking) {
			t.Error(err)
		}
	case <-time.After(wait.Patience):
		t.Error("a scan waits")
	}
	close(end)
	if err := <-written; err != nil {
		t.Error(err)
	}
}

// A read on the goroutine that reads a connection does not wait until old records are dropped. All other calls
// of that peer would wait with it, and it would take this one for dead.
func TestReadNowDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newServer(t)
		req := store.ReadRequest{Target: store.Target{Incarnation: voterA.Incarnation}, Namespace: "k", Key: "0"}
		if _, err := r.ReadNow(t.Context(), 0, 1, req); err != nil {
			t.Errorf("a read that need not wait: %v", err)
		}
		_, _, write, err := r.shards.BeginWrite(t.Context(), 0, voterA.Incarnation, 1)
		if err != nil {
			t.Fatal(err)
		}
		next := store.Config{Epoch: 3, Voters: []store.Voter{voterA}, Horizon: 1, Raised: 2}
		req.Push = next
		if _, err := r.ReadNow(t.Context(), 0, 3, req); !errors.Is(err, rpc.ErrWouldBlock) {
			t.Errorf("a read with a configuration that has yet to be saved: %v", err)
		}
		answered := make(chan error, 1)
		go func() {
			_, err := r.Read(t.Context(), 0, 3, req)
			answered <- err
		}()
		synctest.Wait() // the read waits for the write, which has to end before records are dropped
		req.Push = store.Config{}
		if _, err := r.ReadNow(t.Context(), 0, 3, req); !errors.Is(err, rpc.ErrWouldBlock) {
			t.Errorf("a read while the configuration is being saved: %v", err)
		}
		r.shards.EndWrite(0, write)
		if err := <-answered; err != nil {
			t.Error(err)
		}
		if _, err := r.ReadNow(t.Context(), 0, 3, req); err != nil {
			t.Errorf("a read after that: %v", err)
		}
		for why, want := range map[error]error{disk.ErrReopening: rpc.ErrWouldBlock, disk.ErrChecking: rpc.ErrBusy} {
			reopening := func(store.ShardID, string, string, func(store.View) error) (bool, error) { return false, why }
			if _, err := r.read(0, req, store.StatusOK, next, reopening); !errors.Is(err, want) {
				t.Errorf("a read while the %v: %v, want %v", why, err, want)
			}
		}
	})
}

// A namespace is fenced off where none of its keys are, and nothing of it is written there from then on.
func TestFence(t *testing.T) {
	r, _ := newServer(t)
	if _, err := r.Write(t.Context(), 0, 1, writeOf(recordOf("full", "0", 0))); err != nil {
		t.Fatal(err)
	}
	fence := func(ns string) error {
		_, err := r.Fence(t.Context(), 0, 1, writeOf(recordOf(FenceNamespace, ns, 0)))
		return err
	}
	if err := fence("full"); !errors.Is(err, ErrHasKeys) {
		t.Errorf("fence off a namespace that has a key: %v", err)
	}
	if _, err := r.Write(t.Context(), 0, 1, writeOf(recordOf("full", "1", 0))); err != nil {
		t.Errorf("write after the fence was refused: %v", err)
	}
	if err := fence("empty"); err != nil {
		t.Fatal(err)
	}
	fences, err := loadFences(r.disk, r.shards) // as the next start does
	if err != nil || !fences.IsFenced(0, "empty", "0") || fences.IsFenced(0, "full", "0") {
		t.Errorf("fences on disk: %v, %v", fences.Count(), err)
	}
	r.fences = fences
	if _, err := r.Write(t.Context(), 0, 1, writeOf(recordOf("empty", "0", 0))); !errors.Is(err, ErrFenced) {
		t.Errorf("write into a namespace that is fenced off: %v", err)
	}
}

// Several fences in one call are answered one by one, and one that is refused leaves nothing behind.
func TestFencesApart(t *testing.T) {
	r, _ := newServer(t)
	if _, err := r.Write(t.Context(), 0, 1, writeOf(recordOf("full", "0", 0))); err != nil {
		t.Fatal(err)
	}
	fence := func(shard store.ShardID, epoch uint64, ns string) wire.Write {
		return wire.Write{Shard: shard, Epoch: epoch, Request: writeOf(recordOf(FenceNamespace, ns, 0))}
	}
	elsewhere := store.ShardID(0).In(1, r.shards.perBank)
	noFence := wire.Write{Epoch: 1, Request: writeOf(recordOf("plain", "0", 0))}
	got := r.Fences(t.Context(), []wire.Write{
		fence(0, 1, "one"), fence(0, 1, "full"), fence(0, 1, "two"), fence(elsewhere, 1, "three"), noFence, fence(0, 9, "four"), fence(0, 1, "five"),
	})
	for i, want := range []error{nil, ErrHasKeys, nil, ErrNoShard, store.ErrBadPeer, nil, nil} {
		if !errors.Is(got[i].Err, want) || want == nil && (got[i].Reply.Status == store.StatusOK) != (i != 5) {
			t.Errorf("fence %d: %s, %v; want %v", i, got[i].Reply.Status, got[i].Err, want)
		}
	}
	onDisk, err := loadFences(r.disk, r.shards)
	if err != nil {
		t.Fatal(err)
	}
	for ns, want := range map[string]bool{"one": true, "two": true, "five": true, "full": false, "three": false, "four": false, "plain": false} {
		if has := onDisk.IsFenced(0, ns, "0"); has != want {
			t.Errorf("%s is fenced off: %v, want %v", ns, has, want)
		}
	}
}

// A configuration that has records dropped waits for the writes that were admitted before it. The other writes of
// the same call must not wait for that configuration in turn.
func TestWritesDoNotWaitForThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newServer(t)
		writes := make([]wire.Write, 2)
		for i := range writes {
			rec := recordOf("k", "0", 0)
			rec.Version.Writer = uint64(1 + i)
			writes[i] = wire.Write{Shard: 0, Epoch: 1, Request: writeOf(rec)}
		}
		next := store.Config{Epoch: 3, Voters: []store.Voter{voterA}, Horizon: 1, Raised: 2}
		looked, learned := 0, make(chan error, 1)
		r.checkSignature = func(store.View) error {
			if looked++; looked == 2 { // the first is admitted
				go func() { learned <- r.Learn(t.Context(), 0, next) }()
				synctest.Wait()
				if r.shards.Config(0).Epoch != next.Epoch {
					t.Error("the next configuration is not known")
				}
			}
			return nil
		}
		results := r.Writes(t.Context(), writes)
		if err := errors.Join(<-learned, results[0].Err, results[1].Err); err != nil {
			t.Fatal(err)
		}
		if a, b := results[0].Reply.Status, results[1].Reply.Status; a != store.StatusOK || b != store.StatusReferral {
			t.Errorf("answered %s and %s", a, b)
		}
	})
}
