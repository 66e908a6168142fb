package overlay

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// A peer whose home was replaced by an old copy no longer votes as the replica that it was. It sets the old data aside,
// and the others fill its new disk.
func TestOldCopyOfHome(t *testing.T) { virtual(t, testOldCopyOfHome) }

func testOldCopyOfHome(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	cfg := func() Config {
		return Config{Home: t.TempDir(), ReplaceAfter: time.Second, RepairEvery: time.Second, SeatAfter: time.Second, markEvery: 20 * time.Millisecond}
	}
	first := joinTest(t, nil, cfg())
	ctx := t.Context()
	second, third := joinTest(t, first, cfg()), joinTest(t, first, cfg())
	mayStop(t, first, second, third)
	home := third.cfg
	home.Create = false
	if err := third.Close(); err != nil {
		t.Fatal(err)
	}
	data, old := filepath.Join(home.Home, bootstrap.DataDir), t.TempDir()
	if err := os.CopyFS(old, os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
	third = joinTest(t, nil, home)
	was, copied := third.replica.Disk.Incarnation(), third.replica.Disk.Commits()
	count := 0
	wait.Until(t, "the ring knows more than the copy has", func() error {
		for range 10 {
			if _, err := first.Put(ctx, "late/"+strconv.Itoa(count), []byte("x")); err != nil {
				return err
			}
			count++
		}
		rec, err := first.kv.LookUp(ctx, "_disk", p2p.FormatPeerID(third.mesh.Self.Peer), store.LevelQuorum)
		if err == nil && binary.BigEndian.Uint64(rec.Value[8:]) <= copied {
			err = errors.New("the record is old")
		}
		return err
	})
	mayStop(t, first, second, third)
	if err := errors.Join(third.Close(), os.RemoveAll(data), os.CopyFS(data, os.DirFS(old))); err != nil {
		t.Fatal(err)
	}
	third = joinTest(t, nil, home)
	if third.replica.Disk.Incarnation() == was {
		t.Error("the old data are in use")
	}
	if _, err := os.Stat(data + replica.OutdatedSuffix); err != nil {
		t.Error(err)
	}
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	for i := range count {
		if _, err := third.Get(ctx, "late/"+strconv.Itoa(i)); err != nil {
			t.Fatal(err)
		}
	}

	// The next start finds nothing wrong.
	was = third.replica.Disk.Incarnation()
	if err := third.Close(); err != nil {
		t.Fatal(err)
	}
	if third = joinTest(t, nil, home); third.replica.Disk.Incarnation() != was {
		t.Error("the data were set aside again")
	}
}
