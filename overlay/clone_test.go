package overlay

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

// cloneHome copies the home of a peer that is stopped, as the clone of a machine would.
func cloneHome(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		info, err := d.Info()
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return os.MkdirAll(filepath.Join(to, rel), info.Mode())
		case !info.Mode().IsRegular():
			return nil
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, rel), b, info.Mode())
	})
	if err != nil {
		t.Fatal(err)
	}
	return to
}

// A copy of a home does not start beside its original, which goes on, and the neighbours tell of it.
func TestCopiedHomeIsRefused(t *testing.T) { virtual(t, testCopiedHomeIsRefused) }

func testCopiedHomeIsRefused(t *testing.T) {
	first := joinTest(t, nil, Config{})
	second := joinTest(t, first, Config{})
	cfg := Config{Home: t.TempDir()}
	original := joinTest(t, first, cfg)
	if err := original.Close(); err != nil {
		t.Fatal(err)
	}
	clone := cloneHome(t, cfg.Home)
	original = joinTest(t, first, cfg)
	if _, err := original.Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	_, err := Join(ctx, listening(t, Config{Home: clone}))
	if codeOf(err) != string(client.CodeTwin) {
		t.Fatalf("a copy of a home that is in use starts: %v", err)
	}
	wait.Until(t, "a neighbour tells of it", func() error {
		seen := append(first.clone.Sightings()[original.mesh.Self.Peer].Addrs, second.clone.Sightings()[original.mesh.Self.Peer].Addrs...)
		if len(seen) < 2 {
			return fmt.Errorf("seen at %q", seen)
		}
		return nil
	})
	wait.Until(t, "the original goes on", func() error {
		if _, err := first.Ping(t.Context(), original.ID()); err != nil {
			return err
		}
		_, err := original.Get(t.Context(), "k")
		return err
	})
	if err := original.Err(); err != nil {
		t.Errorf("the original would stop: %v", err)
	}
}

// A peer that finds out late that it is a copy takes no acknowledged write with it when it stops.
func TestCopyHandsOverWhatItTook(t *testing.T) { virtual(t, testCopyHandsOverWhatItTook) }

func testCopyHandsOverWhatItTook(t *testing.T) {
	first := joinTest(t, nil, Config{Replicas: 3})
	joinTest(t, first, Config{})
	cfg := Config{Home: t.TempDir()}
	n := joinTest(t, first, cfg)
	if _, err := first.SetNamespace(t.Context(), client.Namespace{Name: "solo", Replicas: 1}); err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	original := cloneHome(t, cfg.Home)
	n = joinTest(t, first, cfg) // the copy, while the original is away
	var keys []string
	for i := range 30 {
		keys = append(keys, fmt.Sprintf("k%d", i), fmt.Sprintf("solo/%d", i))
	}
	for _, key := range keys {
		if _, err := n.Put(t.Context(), key, []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	n.clone.Yield(t.Context(), &p2p.Clone{Addr: "/ip4/192.0.2.1/tcp/4747", Started: time.Now()})
	<-n.Done()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if e := new(client.Error); !errors.As(n.Err(), &e) || e.Code != client.CodeTwin {
		t.Errorf("it stopped because of %v", n.Err())
	}
	n = joinTest(t, first, Config{Home: original})
	for _, key := range keys {
		wait.Until(t, key, func() error {
			_, err := n.Get(t.Context(), key)
			return err
		})
	}
}
