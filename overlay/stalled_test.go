package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// stall has the disk of a peer take writes without syncing them, until resume is called or the test ends.
func stall(t *testing.T, n *Node) (resume func()) {
	t.Helper()
	resume, err := n.replica.Disk.Stall()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(resume)
	return resume
}

// Thousands of callers write one key at all peers. Each write succeeds or is refused by name, and the newest one stays.
func TestOneKeyByThousands(t *testing.T) { virtual(t, testOneKeyByThousands) }

func testOneKeyByThousands(t *testing.T) {
	nodes := trio(t, Config{})
	receipts := make([]Receipt, 3000)
	var callers sync.WaitGroup
	for i := range receipts {
		callers.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), giveUp)
			defer cancel()
			var err error
			receipts[i], err = nodes[i%len(nodes)].Put(ctx, "hot", fmt.Append(nil, i))
			if e := new(client.Error); err != nil && !errors.As(err, &e) {
				t.Errorf("an error without a code: %v", err)
			}
		})
	}
	callers.Wait()
	var newest store.Version
	last, stored := -1, 0
	for i, r := range receipts {
		if v, err := store.ParseVersion(r.Version); err == nil && r.Version != "" {
			if stored++; newest.Less(v) {
				newest, last = v, i
			}
		}
	}
	t.Logf("%d of %d writes were acknowledged", stored, len(receipts))
	for _, n := range nodes {
		got, err := n.Get(t.Context(), "hot")
		if err != nil || last < 0 {
			t.Fatal(stored, err)
		}
		// A write that was refused may have been stored all the same.
		if v, _ := store.ParseVersion(got.Version); v.Less(newest) || v == newest && string(got.Value) != fmt.Sprint(last) {
			t.Errorf("%s has %q at %v, and write %d was acknowledged at %v", n.Name(), got.Value, v, last, newest)
		}
	}
}

// One disk that stands still holds up no write of a quorum. With two of three nothing is acknowledged, and the error names
// them. When they go on, all replicas get everything.
func TestDisksThatStall(t *testing.T) { virtual(t, testDisksThatStall) }

func testDisksThatStall(t *testing.T) {
	nodes := trio(t, Config{})
	resumeOne := stall(t, nodes[1])
	for i := range 50 {
		r, err := nodes[0].Put(t.Context(), fmt.Sprint("k", i), []byte("v"))
		if err != nil || slices.ContainsFunc(r.Acks, func(a client.Ack) bool { return a.Peer == nodes[1].ID() }) {
			t.Fatalf("%+v, %v", r, err)
		}
	}
	resumeTwo := stall(t, nodes[2])
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	r, err := nodes[0].Put(ctx, "late", []byte("v"))
	if e := new(client.Error); !errors.As(err, &e) || !strings.Contains(e.Message, nodes[1].Name()) || !strings.Contains(e.Message, nodes[2].Name()) {
		t.Errorf("while two disks stand still: %+v, %v", r, err)
	}
	resumeOne()
	resumeTwo()
	wait.Until(t, "all have everything", func() error { return alike(nodes, 3) })
	for i := range 50 {
		if _, err := nodes[1].Get(t.Context(), fmt.Sprint("k", i), WithR(One)); err != nil {
			t.Error(err)
		}
	}
}

// A peer that takes chunks and never syncs them holds up no upload, and gets the value when its disk goes on.
func TestPeerThatNeverSyncs(t *testing.T) { virtual(t, testPeerThatNeverSyncs) }

func testPeerThatNeverSyncs(t *testing.T) {
	nodes := trio(t, Config{})
	resume := stall(t, nodes[2])
	value := func() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{1}), 32*chunk.Size) }
	// On a busy machine an answer can take longer than an upload waits for it, and that chunk is stored again.
	for _, reuses := range []bool{false, true} {
		r, err := nodes[0].PutStream(t.Context(), "k", value())
		if err != nil || r.Reused > 0 != reuses || len(r.Acks) != 2 {
			t.Fatalf("%+v, %v", r, err)
		}
	}
	resume()
	wait.Until(t, "all have everything", func() error { return alike(nodes, 3) })
	nodes[0].Kill()
	want, _ := io.ReadAll(value())
	if got, err := getAll(t, nodes[2], "k"); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

// To find out which chunks of a value are there already takes a few calls, however many chunks it has.
func TestOneQuestionForManyChunks(t *testing.T) { virtual(t, testOneQuestionForManyChunks) }

func testOneQuestionForManyChunks(t *testing.T) {
	nodes := trio(t, Config{})
	const chunks = 120
	value := noise(1, chunks*chunk.Size)
	if _, err := nodes[0].PutStream(t.Context(), "k", bytes.NewReader(value), WithW(All)); err != nil {
		t.Fatal(err)
	}
	copy(value[100*chunk.Size:], "another chunk")
	before := nodes[1].mesh.Host.Stats().Calls
	r, err := nodes[1].PutStream(t.Context(), "k", bytes.NewReader(value))
	if calls := nodes[1].mesh.Host.Stats().Calls - before; err != nil || r.Reused != chunks-1 || calls > chunks {
		t.Errorf("%d of %d chunks were found there, by %d calls; %v", r.Reused, chunks, calls, err)
	}
	if got, err := getAll(t, nodes[2], "k"); err != nil || !bytes.Equal(got, value) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}
