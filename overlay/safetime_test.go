package overlay

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// followedUntil returns until when a watch's cursor says that all is followed.
func followedUntil(t *testing.T, w *Watch) (oldest time.Time) {
	t.Helper()
	quiet(w)
	var cursor struct {
		Since     int64               `json:"t"`
		Positions []struct{ T int64 } `json:"v"`
	}
	text, err := base64.RawURLEncoding.DecodeString(w.Cursor())
	if err == nil {
		err = json.Unmarshal(text, &cursor)
	}
	if err != nil || cursor.Since != 0 {
		t.Fatalf("shards that are not followed since %d, %v", cursor.Since, err)
	}
	for _, p := range cursor.Positions {
		if when := time.UnixMilli(p.T); oldest.IsZero() || when.Before(oldest) {
			oldest = when
		}
	}
	return oldest
}

// A voter that is cut off tells its own changes only: a watch that follows it is as
// far as the voter was when it last held all that others do.
func TestWatchIsNoFurtherThanItsVoter(t *testing.T) { virtual(t, testWatchIsNoFurtherThanItsVoter) }

func testWatchIsNoFurtherThanItsVoter(t *testing.T) {
	nodes := trio(t, Config{RepairEvery: 200 * time.Millisecond, ReplaceAfter: time.Hour})
	n := nodes[2]
	w := watching(t, n, client.WatchSpec{Prefix: "w/"}) // at the voter that it runs on
	began := time.Now()
	i := 0
	change := func() {
		t.Helper()
		rec := store.Record{Key: fmt.Sprint(i), Namespace: "w", Value: []byte("v")}
		rec.Position = store.Route(rec.Namespace, rec.Key)
		if err := n.kv.Stamp(t.Context(), &rec); err != nil {
			t.Fatal(err)
		}
		if _, err := n.replica.Disk.Apply(t.Context(), store.Shard(rec.Position, n.mesh.Ring.Shards), rec.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		gather(t, w, map[string]string{"w/" + rec.Key: client.EventPut})
		i++
	}
	wait.Until(t, "the watch gets on", func() error {
		change()
		if at := followedUntil(t, w); !at.After(began) {
			return fmt.Errorf("followed until %v before it began", began.Sub(at))
		}
		return nil
	})
	nodes[0].Kill()
	nodes[1].Kill()
	cut := time.Now()
	for range 3 {
		change()
		if at := followedUntil(t, w); at.After(cut) {
			t.Fatalf("followed until %v after the voter was cut off", at.Sub(cut))
		}
	}
}
