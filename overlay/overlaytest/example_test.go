package overlaytest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// Diary is the program under test: it keeps an entry for each day in a ring.
type Diary struct{ node *overlay.Node }

// OpenDiary joins the ring that cfg leads to.
func OpenDiary(ctx context.Context, cfg overlay.Config) (*Diary, error) {
	node, err := overlay.Join(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &Diary{node}, nil
}

// Write stores the entry of a day, for ten minutes.
func (d *Diary) Write(ctx context.Context, day, text string) error {
	_, err := d.node.Put(ctx, "diary/"+day, []byte(text), overlay.WithTTL(10*time.Minute))
	return err
}

// Read returns the entry of a day; empty if there is none.
func (d *Diary) Read(ctx context.Context, day string) (string, error) {
	r, err := d.node.Get(ctx, "diary/"+day)
	if errors.Is(err, overlay.ErrNotFound) {
		return "", nil
	}
	return string(r.Value), err
}

// Close leaves the entries to the other nodes.
func (d *Diary) Close() error { return d.node.Close() }

// An entry that was written at one node is read at another one, also after a crash.
func TestDiary(t *testing.T) {
	tier.Real(t) // only for the test suite of Chorus; leave it out of yours
	ring := overlaytest.Start(t, 3)
	a, b := &Diary{ring.Nodes()[0]}, &Diary{ring.Nodes()[1]}
	if err := a.Write(t.Context(), "monday", "rain"); err != nil {
		t.Fatal(err)
	}
	ring.Nodes()[0].Kill()
	if text, err := b.Read(t.Context(), "monday"); err != nil || text != "rain" {
		t.Errorf("read %q, %v", text, err)
	}
}

// Entries expire, for which nobody waits in a bubble of synctest. The diary joins by itself.
func TestDiaryForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 3)
		diary, err := OpenDiary(t.Context(), ring.Config())
		if err != nil {
			t.Fatal(err)
		}
		defer diary.Close()
		if err := diary.Write(t.Context(), "monday", "rain"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(11 * time.Minute)
		if text, err := diary.Read(t.Context(), "monday"); err != nil || text != "" {
			t.Errorf("read %q, %v", text, err)
		}
	})
}
