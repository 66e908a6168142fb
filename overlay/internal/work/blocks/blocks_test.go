package blocks

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// open returns the blocks of a peer without a network.
func open(t *testing.T, cfg Config) *Blocks {
	t.Helper()
	peer := mesh.New("", time.Now, slog.New(slog.DiscardHandler))
	peer.Self.Peer = "this"
	b := New(peer)
	if cfg.Budget == 0 {
		cfg.Budget = DefaultBudget
	}
	if err := b.Open(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// write writes a block.
func write(t *testing.T, b *Blocks, run wire.RunID, name wire.BlockName, data []byte) {
	t.Helper()
	f, err := b.Create(run, "other")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Keep(name), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// Ranges of many blocks come in order, whatever their sizes are beside that of a message.
func TestReadRanges(t *testing.T) {
	b := open(t, Config{})
	run := wire.RunID{1}
	random := rand.NewChaCha8([32]byte{})
	var ranges []wire.BlockRange
	want := make([][]byte, 0, 40)
	for i := range 40 {
		data := make([]byte, 1+i*i*4000)
		random.Read(data)
		name := wire.BlockName{byte(i)}
		write(t, b, run, name, data)
		from := len(data) / 3
		ranges = append(ranges, wire.BlockRange{Name: name, At: int64(from), Size: int64(len(data) - from)})
		want = append(want, data[from:])
	}
	got := make([][]byte, len(ranges))
	err := b.Read(t.Context(), "this", run, ranges, func(i int, p []byte) error {
		got[i] = append(got[i], p...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for i := range want {
		if !bytes.Equal(got[i], want[i]) {
			t.Errorf("range %d: %d bytes are not the %d that were written", i, len(got[i]), len(want[i]))
		}
	}
	for _, r := range []wire.BlockRange{{Name: wire.BlockName{99}, Size: 1}, {Name: wire.BlockName{1}, Size: 1 << 40}} {
		if err := b.Read(t.Context(), "this", run, []wire.BlockRange{r}, func(int, []byte) error { return nil }); err == nil {
			t.Errorf("%+v was read", r)
		}
	}
	if err := b.ReadFull(t.Context(), "this", wire.RunID{2}, wire.BlockName{1}, make([]byte, 1), 0); !errors.Is(err, ErrGone) {
		t.Errorf("a block of another run: %v", err)
	}
}

// Beyond the budget, or on a full disk, a task is told so, and what it wrote is gone.
func TestNoRoom(t *testing.T) {
	free := int64(1 << 40)
	b := open(t, Config{Budget: 5 << 20, Dir: filepath.Join(t.TempDir(), "blocks"), Free: func() (int64, bool) { return free, true }})
	run := wire.RunID{1}
	write(t, b, run, wire.BlockName{1}, make([]byte, 3<<20))
	f, err := b.Create(run, "other")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(make([]byte, 2<<20)); err != nil {
		t.Errorf("there is room for it: %v", err)
	}
	if _, err := f.Write(make([]byte, 1)); !errors.Is(err, ErrNoRoom) {
		t.Errorf("beyond the budget: %v", err)
	}
	f.Close()
	if runs, size := b.Size(); runs != 1 || size != 3<<20 {
		t.Errorf("%d bytes of %d runs are left", size, runs)
	}
	free = leastFree
	f, err = b.Create(run, "other")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, 1)); !errors.Is(err, ErrNoRoom) {
		t.Errorf("on a full disk: %v", err)
	}
}

// Blocks go when their owner says so, when it does not know their run, and when it is silent for long.
func TestRunsEnd(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "blocks")
	b := open(t, Config{Dir: dir})
	files := func(want int) {
		t.Helper()
		list, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		if runs, _ := b.Size(); runs != want || len(list) != want {
			t.Errorf("%d runs with %d files, want %d of each", runs, len(list), want)
		}
	}
	now := time.Now()
	ids := []wire.RunID{{1}, {2}, {3}}
	for _, id := range ids {
		write(t, b, id, wire.BlockName{1}, []byte("block"))
	}
	files(3)
	ended := &rpc.Request{From: "stranger", Payload: wire.AppendRuns(nil, ids[:1])}
	if _, err := b.ServeEnded(t.Context(), ended); err != nil {
		t.Fatal(err)
	}
	files(3)
	ended.From = "other"
	if _, err := b.ServeEnded(t.Context(), ended); err != nil {
		t.Fatal(err)
	}
	files(2)
	b.settle("other", ids, ids[2:], nil, now)
	files(1)
	b.settle("other", ids, nil, io.EOF, now.Add(ownerSilence))
	files(1)
	b.settle("other", ids, nil, io.EOF, now.Add(ownerSilence+time.Second))
	files(0)
}

// What an earlier process has left is gone when a peer starts.
func TestOpenRemovesOldBlocks(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "blocks")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	old := filepath.Join(dir, "1")
	if err := os.WriteFile(old, []byte("block"), 0o600); err != nil {
		t.Fatal(err)
	}
	b := open(t, Config{Dir: dir})
	if _, err := os.Stat(old); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the old block is there: %v", err)
	}
	write(t, b, wire.RunID{1}, wire.BlockName{1}, []byte("new"))
}

// A run of this peer has its sources until it ends, and no task can write for it afterwards.
func TestOwnRun(t *testing.T) {
	b := open(t, Config{})
	id := b.Begin()
	name := wire.BlockName{7}
	b.AddSource(id, name, text("some text"))
	p := make([]byte, 4)
	if err := b.ReadFull(t.Context(), "this", id, name, p, 5); err != nil || string(p) != "text" {
		t.Errorf("read %q, %v", p, err)
	}
	b.End(id, nil)
	if err := b.ReadFull(t.Context(), "this", id, name, p, 5); !errors.Is(err, ErrGone) {
		t.Errorf("after the end: %v", err)
	}
	if _, err := b.Create(id, "this"); !errors.Is(err, ErrOver) {
		t.Errorf("a late task: %v", err)
	}
}

// text is a source.
type text string

func (s text) ReadRange(_ context.Context, p []byte, at int64) error {
	copy(p, s[at:])
	return nil
}

// Another peer takes a run over. The blocks stay for it, and the first owner cannot end the run any more.
func TestTakeOver(t *testing.T) {
	b := open(t, Config{})
	held, unknown, own := wire.RunID{1}, wire.RunID{2}, b.Begin()
	write(t, b, held, wire.BlockName{1}, []byte("block"))
	write(t, b, own, wire.BlockName{1}, []byte("block"))
	taken, err := b.ServeTaken(t.Context(), &rpc.Request{From: "next", Payload: wire.AppendRuns(nil, []wire.RunID{held, unknown, own})})
	if err != nil || !bytes.Equal(taken, wire.AppendRuns(nil, []wire.RunID{held, own})) {
		t.Errorf("taken: %x, %v", taken, err)
	}
	if _, err := b.ServeEnded(t.Context(), &rpc.Request{From: "other", Payload: wire.AppendRuns(nil, []wire.RunID{held})}); err != nil {
		t.Fatal(err)
	}
	b.Release(own, "next")
	b.End(own, nil)
	// The next owner has not told all holders yet: one of them asks the first owner, and this peer the next one.
	goesOn := func() []byte {
		t.Helper()
		live, err := b.ServeRuns(t.Context(), &rpc.Request{From: "holder", Payload: wire.AppendRuns(nil, []wire.RunID{own})})
		if err != nil {
			t.Fatal(err)
		}
		return live
	}
	b.opened = b.opened.Add(-time.Hour)
	if live := goesOn(); !bytes.Equal(live, wire.AppendRuns(nil, []wire.RunID{own})) {
		t.Errorf("a holder was told that the run is over: %x", live)
	}
	b.settle("next", []wire.RunID{own}, nil, nil, time.Now())
	b.settle("other", []wire.RunID{held}, nil, nil, time.Now())
	if runs, _ := b.Size(); runs != 2 {
		t.Errorf("%d runs are left of 2 that another peer owns", runs)
	}
	b.Take(held) // and back
	if has, err := b.TakeFrom(t.Context(), held, "this"); !has || err != nil {
		t.Errorf("its own blocks: %t, %v", has, err)
	}
	b.Release(held, "last")
	later := time.Now().Add(youngFor + time.Second)
	b.settle("last", []wire.RunID{held}, nil, nil, later)
	b.runs[own].gaveUp = b.runs[own].gaveUp.Add(-2 * youngFor)
	if live := goesOn(); !bytes.Equal(live, wire.AppendRuns(nil, nil)) {
		t.Errorf("a minute later the first owner still speaks for the run: %x", live)
	}
	b.settle("next", []wire.RunID{own}, nil, nil, time.Now())
	if runs, size := b.Size(); runs != 0 || size != 0 {
		t.Errorf("%d bytes of %d runs are left", size, runs)
	}
}

// The owner of a run dies. A task of the next one uses a block here of which that one does not know, so it stays until that one says no.
func TestUsedByNextOwner(t *testing.T) {
	b := open(t, Config{})
	id, name := wire.RunID{1}, wire.BlockName{1}
	write(t, b, id, name, []byte("block"))
	later := time.Now().Add(ownerSilence + time.Second)
	if _, ok := b.Local(id, "next", name); !ok {
		t.Fatal("there is no block")
	}
	b.settle("other", []wire.RunID{id}, nil, io.EOF, later)
	b.settle("next", []wire.RunID{id}, []wire.RunID{id}, nil, later)
	if _, ok := b.Local(id, "next", name); !ok {
		t.Error("the block went with the first owner")
	}
	b.settle("next", []wire.RunID{id}, nil, nil, later)
	if runs, size := b.Size(); runs != 0 || size != 0 {
		t.Errorf("%d bytes of %d runs are left", size, runs)
	}
}

// An owner that has started again does not give up runs that it may take over.
func TestYoungOwner(t *testing.T) {
	b := open(t, Config{})
	ended := b.Begin()
	b.End(ended, nil)
	ask := func(id wire.RunID) error {
		_, err := b.ServeRuns(t.Context(), &rpc.Request{From: "other", Payload: wire.AppendRuns(nil, []wire.RunID{id})})
		return err
	}
	if err := ask(ended); err != nil {
		t.Errorf("a run that has ended: %v", err)
	}
	if err := ask(wire.RunID{1}); !errors.Is(err, errYoung) {
		t.Errorf("a run of an earlier process: %v", err)
	}
	b.opened = b.opened.Add(-youngFor)
	if err := ask(wire.RunID{1}); err != nil {
		t.Errorf("half a minute later: %v", err)
	}
}
