package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// markedValue returns a value that lies in a value log, where flipMarked finds it.
func markedValue(key string) []byte { return append([]byte("<"+key+">"), make([]byte, 40<<10)...) }

// flipMarked flips a bit of each copy of a markedValue in the value logs of a data folder.
func flipMarked(t *testing.T, data, key string) {
	t.Helper()
	flipped := 0
	for _, name := range valueOf(filepath.Glob(filepath.Join(data, "*", "*.seg")))(t) {
		b := valueOf(os.ReadFile(name))(t)
		f := valueOf(os.OpenFile(name, os.O_WRONLY, 0))(t)
		for at := bytes.Index(b, []byte("<"+key+">")); at >= 0; at = bytes.Index(b, []byte("<"+key+">")) {
			b[at] ^= 1
			valueOf(f.WriteAt(b[at:at+1], int64(at)))(t)
			flipped++
		}
		f.Close()
	}
	if flipped == 0 {
		t.Fatalf("%s has no value of %s", data, key)
	}
}

// The background scrub keeps to its rate and its period, goes on after a restart, and has damage repaired that nobody reads.
func TestScrubInBackground(t *testing.T) { virtual(t, testScrubInBackground) }

func testScrubInBackground(t *testing.T) {
	const keys, rate, every = 50, 40 << 10, 2 * time.Minute
	cfg := Config{Home: t.TempDir(), Shards: 1, ScrubEvery: every, ScrubRate: rate}
	other := joinTest(t, nil, Config{Shards: 1})
	n := joinTest(t, other, cfg)
	wait.Until(t, "both keep all shards", func() error { return alike([]*Node{n, other}, 2) })
	for i := range keys {
		key := fmt.Sprint("k/", i)
		valueOf(n.Put(t.Context(), key, markedValue(key)))(t)
	}
	flipMarked(t, filepath.Join(cfg.Home, bootstrap.DataDir), "k/1")
	size := n.replica.Disk.Totals().Bytes
	wait.Within(2*every).For(t, "half is read", func() bool { return n.scrub.Report().Bytes > size/2 })
	wait.For(t, "what is found so far is repaired", func() bool { return n.scrub.Report().Unrepaired == 0 })
	before := n.scrub.Report()
	if took, least := time.Since(before.Began), time.Duration(size/2-300<<10)*time.Second/rate; took < least {
		t.Errorf("half of %d bytes took %v, want at least %v", size, took, least)
	}

	wait.NoError(t, n.Close())
	n = joinTest(t, other, cfg)
	if now := n.scrub.Report(); !now.Began.Equal(before.Began) || now.Bytes < before.Bytes || !now.Reading {
		t.Errorf("before the restart %+v, after it %+v", before, now)
	}
	wait.Within(every).For(t, "all is read and repaired", func() bool {
		r := n.scrub.Report()
		return !r.Ended.IsZero() && r.Unrepaired == 0
	})
	first := n.scrub.Report()
	wait.Within(2*every).For(t, "the next scrub ends", func() bool { return n.scrub.Report().Ended.After(first.Ended) })
	if r := n.scrub.Report(); r.Began.Sub(first.Began) != every || r.Damaged != 1 || r.Unrepaired != 0 {
		t.Errorf("the first scrub %+v, the second %+v", first, r)
	}
}

// Verify finds damage of records and of ordered namespaces, and waits for its repair. Callers may share a pass, or give up.
func TestVerify(t *testing.T) { virtual(t, testVerify) }

func testVerify(t *testing.T) {
	homes := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	nodes := ringWith(t, 3, func(i int) Config { return Config{Home: homes[i], Name: fmt.Sprint("p", i), Shards: 4, ScrubEvery: -1} })
	unusedLog(t, nodes)
	for _, key := range []string{"k/a", "k/b", "app/c"} {
		valueOf(nodes[0].Put(t.Context(), key, markedValue(key)))(t)
	}
	wait.Until(t, "all have the keys", func() error { return alike(nodes, 3) })
	if v := valueOf(nodes[0].Verify(t.Context(), client.VerifyOptions{}))(t); len(v.Peers) != 1 || !v.Intact() || v.Peers[0].Bytes < 120<<10 {
		t.Fatalf("an intact peer: %+v", v)
	}

	flipMarked(t, filepath.Join(homes[1], bootstrap.DataDir), "k/a")
	second := make(chan error, 1)
	go func() {
		v, err := nodes[2].Verify(t.Context(), client.VerifyOptions{Peers: []string{"p1"}})
		if err == nil && !v.Intact() {
			err = fmt.Errorf("%+v", v)
		}
		second <- err
	}()
	v := valueOf(nodes[0].Verify(t.Context(), client.VerifyOptions{All: true}))(t)
	wait.NoError(t, <-second)
	if r := nodes[1].scrub.Report(); len(v.Peers) != 3 || !v.Intact() || v.Peers[0].Damaged+v.Peers[2].Damaged > 0 || r.Damaged != 1 {
		t.Fatalf("a damaged record: %+v, and %+v", v, r)
	}

	ctx, cancel := context.WithCancel(t.Context())
	if _, err := nodes[0].Verify(ctx, client.VerifyOptions{Progress: func(client.Verification) { cancel() }}); !errors.Is(err, context.Canceled) {
		t.Errorf("a caller that gives up: %v", err)
	}

	flipMarked(t, filepath.Join(homes[2], bootstrap.DataDir), "app/c")
	v = valueOf(nodes[0].Verify(t.Context(), client.VerifyOptions{Peers: []string{"p2"}}))(t)
	if p := v.Peers[0]; !v.Intact() || p.Damaged == 0 || !p.Named[0].Repaired || len(v.Logs) != 1 || len(v.Logs[0].Equal) != 3 {
		t.Fatalf("a damaged value of an ordered namespace: %+v", v)
	}

	wait.NoError(t, nodes[2].Close())
	v = valueOf(nodes[0].Verify(t.Context(), client.VerifyOptions{Peers: []string{"p1", nodes[2].ID()}}))(t)
	if len(v.Peers) != 2 || v.Intact() || !v.Peers[0].Intact() || v.Peers[0].Damaged != 0 || !strings.Contains(v.Peers[1].Error, "does not answer") {
		t.Errorf("with a peer that is down: %+v", v)
	}
}

// Verify names a replica of an ordered namespace that differs, and waits until it is replaced.
func TestVerifyCompares(t *testing.T) { virtual(t, testVerifyCompares) }

func testVerifyCompares(t *testing.T) {
	nodes, _ := comparedRing(t, 3, 0)
	falsify(t, nodes[1], "fake")
	v := valueOf(nodes[2].Verify(t.Context(), client.VerifyOptions{All: true}))(t)
	name := nodes[2].mesh.DisplayName(nodes[1].mesh.Self.Peer)
	if len(v.Logs) != 1 || !slices.Equal(v.Logs[0].Differ, []string{name}) || !v.Logs[0].Replaced || !v.Intact() || ownAda(t, nodes[1]) != "true" {
		t.Errorf("%+v", v)
	}
}
