package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/netsim/cluster/checker"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// writers put keys all the time.
type writers struct {
	wg   sync.WaitGroup
	stop context.CancelFunc
	keys []checker.Key
}

func startWriters(ctx context.Context, node *overlay.Node, keys int) *writers {
	ctx, stop := context.WithCancel(ctx)
	w := &writers{stop: stop, keys: make([]checker.Key, keys)}
	for i := range w.keys {
		k := &w.keys[i]
		k.Name = fmt.Sprintf("busy/%d", i)
		w.wg.Go(func() {
			for ctx.Err() == nil {
				_, _ = k.Put(ctx, node) // it fails while a peer dies
				time.Sleep(seeded.Duration(usualPause))
			}
		})
	}
	return w
}

// TestBackupUnderLoad makes a backup while keys are written and a peer dies, and makes the ring anew of it. Then the old
// peers come back with what they have that is newer.
func TestBackupUnderLoad(t *testing.T) { bubble.Parallel(t, testBackupUnderLoad) }

func testBackupUnderLoad(t *testing.T) {
	long(t)
	const still, busy = 500, 8
	dir := t.TempDir()
	c, ctx := start(t, cluster.Settings{Peers: 5, Dir: dir})
	nodes := c.Nodes()
	put(t, ctx, nodes, "still/", still)
	large := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	if _, err := nodes[1].PutStream(ctx, "film", bytes.NewReader(large)); err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[2].CompareAndSwap(ctx, "leader", 0, []byte("ada")); err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[3].SetNamespace(ctx, overlay.Namespace{Name: "own", Replicas: 5, TTL: time.Hour}); err != nil {
		t.Fatal(err)
	}
	put(t, ctx, nodes, "own/", 20)

	listen := make([][]string, len(nodes))
	for i, n := range nodes {
		for _, addr := range n.Addrs() {
			at, _, _ := strings.Cut(addr, "/p2p/")
			listen[i] = append(listen[i], at)
		}
	}

	w := startWriters(ctx, nodes[0], busy)
	wait.Until(t, "all busy keys are written", func() error {
		for i := range w.keys {
			if k := &w.keys[i]; k.Acked() == 0 {
				return fmt.Errorf("%s is not", k.Name)
			}
		}
		return nil
	})
	before := make([]int64, busy)
	for i := range before {
		before[i] = w.keys[i].Acked()
	}
	var file bytes.Buffer
	var once sync.Once
	sum, err := nodes[0].Backup(ctx, &file, client.BackupOptions{Progress: func(p client.BackupProgress) {
		if p.Part > 0.3 {
			once.Do(func() {
				if err := c.Kill(4); err != nil {
					t.Error(err)
				}
			})
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	if sum.Keys != still+busy+1+20 || sum.Registers != 1 || sum.Large != 1 {
		t.Errorf("the backup has %+v", sum.BackupTotals)
	}
	w.stop()
	w.wg.Wait()
	if _, err := nodes[0].Put(ctx, "late", []byte("news")); err != nil {
		t.Fatal(err)
	}

	home := filepath.Join(dir, "restored")
	spec := overlay.RestoreSpec{Home: home}
	if _, _, err := overlay.RestoreHome(ctx, bytes.NewReader(file.Bytes()), spec); !errors.Is(err, &client.Error{Code: client.CodeRingInUse}) {
		t.Errorf("restore of a ring that runs: %v", err)
	}
	for i := range 4 {
		if err := c.Kill(i); err != nil {
			t.Fatal(err)
		}
	}
	if _, done, err := overlay.RestoreHome(ctx, bytes.NewReader(file.Bytes()), spec); err != nil || done.Keys != sum.Keys {
		t.Fatalf("restored %+v, %v", done, err)
	}
	again := func(host *memnet.Host, home string, listen ...string) (*overlay.Node, error) {
		return overlay.Join(ctx, on(host, overlay.Config{Home: home, Listen: listen, ReplaceAfter: 2 * time.Second, RepairEvery: time.Second}))
	}
	n, err := again(bubble.NetworkOf(t).NewHost(), home)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	readAll(t, ctx, n, "still/", still)
	readAll(t, ctx, n, "own/", 20)
	for i, least := range before {
		rec, err := n.Get(ctx, w.keys[i].Name)
		if err := acked.Counter(rec.Value, err, least, math.MaxInt64); err != nil {
			t.Errorf("%s in the backup: %v", w.keys[i].Name, err)
		}
	}
	if reg, err := n.ReadRegister(ctx, "leader"); err != nil || reg.Version != 1 || string(reg.Value) != "ada" {
		t.Errorf("register %+v, %v", reg, err)
	}
	film, err := n.GetStream(ctx, "film")
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if _, err := got.ReadFrom(film); err != nil || !bytes.Equal(got.Bytes(), large) {
		t.Errorf("the large value came back as %d bytes, %v", got.Len(), err)
	}
	film.Close()

	// The old homes turn up, where they were. They do not know the new peer, which looks for them.
	var old *overlay.Node
	for i := range 3 {
		if old, err = again(bubble.NetworkOf(t).Host(i), c.Home(i), listen[i]...); err != nil {
			t.Fatal(err)
		}
		defer old.Close()
	}
	wait.Until(t, "the old peers brought what is newer", func() error {
		rec, err := n.Get(ctx, "late")
		if err == nil && string(rec.Value) != "news" {
			err = fmt.Errorf("it is %q", rec.Value)
		}
		return err
	})
	wait.Until(t, "an old peer reads all", func() error {
		for i := range w.keys {
			if err := w.keys[i].Get(ctx, old); err != nil {
				return err
			}
		}
		return nil
	})
}
