package data_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func rowKeys(t *testing.T, n *overlay.Node, table string) []string {
	t.Helper()
	keys, err := n.List(t.Context(), table+".rows/", "", 0)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestSaveAndLoad(t *testing.T) { bubble.Parallel(t, testSaveAndLoad) }

func testSaveAndLoad(t *testing.T) {
	nodes := start(t, 3, nil).Nodes()
	a, b := nodes[0], nodes[1]
	for version, options := range [][]data.Option{nil, {data.WithJob(overlay.JobSpec{Durable: true})}, nil} {
		rows := counting(40+version, 2).Parts(4)
		if err := rows.Save(t.Context(), a, "saved", options...); err != nil {
			t.Fatal(err)
		}
		wantRows(t, b, data.Load[int, []int]("saved").Parts(1+3*version), fmt.Sprint(collect(t, a, rows)))
	}
	keys := rowKeys(t, a, "saved")
	if info, err := b.TableInfo(t.Context(), "saved"); err != nil || info.Made.Rows != 42 || len(keys) != 8 {
		t.Errorf("%+v, %v; the last two versions have the keys %q", info.Made, err, keys)
	}
	wantError(t, b, data.Load[int, string]("saved"), nil, "column value")
	wantError(t, b, data.Load[int, int]("absent"), overlay.ErrNotFound, "absent")
	for _, key := range keys {
		if _, err := a.Put(t.Context(), key, []byte("other")); err != nil {
			t.Fatal(err)
		}
	}
	wantError(t, b, data.Load[int, []int]("saved"), nil, "overwritten")
	if err := counting(0, 0).Save(t.Context(), a, "saved"); err != nil {
		t.Fatal(err)
	}
	wantRows(t, b, data.Load[int, []int]("saved"), "[]")
	if err := b.DropTable(t.Context(), "saved"); err != nil || len(rowKeys(t, a, "saved")) > 0 {
		t.Errorf("%v; the keys %q are left", err, rowKeys(t, a, "saved"))
	}
}

func TestFailedSaveLeavesNothing(t *testing.T) { bubble.Parallel(t, testFailedSaveLeavesNothing) }

func testFailedSaveLeavesNothing(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	err := data.From(slices.All([]string{"a", "b", "c", "caf\xe9"})).Save(t.Context(), n, "names")
	if _, info := n.TableInfo(t.Context(), "names"); err == nil || !errors.Is(info, overlay.ErrNotFound) || len(rowKeys(t, n, "names")) > 0 {
		t.Errorf("%v; then %v, and the keys %q", err, info, rowKeys(t, n, "names"))
	}
}

// A Save that is cancelled at its last task has published all of its files, or leaves none.
func TestSaveCancelledWhilePublishing(t *testing.T) {
	bubble.Parallel(t, testSaveCancelledWhilePublishing)
}

func testSaveCancelledWhilePublishing(t *testing.T) {
	ring := overlaytest.Start(t, 1, oneWorker(family))
	n := ring.Nodes()[0]
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_ = counting(8, 1).Parts(2).Save(ctx, n, "saved", data.WithProgress(func(s data.Stats) {
		if s.Step == s.Steps[len(s.Steps)-1].Step {
			cancel()
		}
	}))
	if _, err := n.TableInfo(t.Context(), "saved"); err == nil {
		wantRows(t, n, data.Load[int, []int]("saved"), fmt.Sprint(collect(t, n, counting(8, 1))))
	} else if keys := rowKeys(t, n, "saved"); ctx.Err() == nil || len(keys) != 0 {
		t.Errorf("%v; the keys are %q", err, keys)
	}
}

// The ring deletes the files of a Save whose program has died, also of a first one. It leaves those of a slow Save, and of the last version.
func TestKilledSaveLeavesNothing(t *testing.T) { bubble.Parallel(t, testKilledSaveLeavesNothing) }

func testKilledSaveLeavesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	ring := overlaytest.Start(t, 3, oneWorker(family))
	for _, before := range []int{0, 2} { // files of the last version
		owner, other := ring.Nodes()[0], ring.Nodes()[1]
		killed := false
		err := counting(9, 1).Parts(3).Save(t.Context(), owner, "saved", data.WithProgress(func(s data.Stats) {
			if !killed && len(rowKeys(t, other, "saved")) == before+3 {
				killed = true
				owner.Kill()
			}
		}))
		if err == nil || !killed {
			t.Fatalf("Save gives %v", err)
		}
		wait.For(t, "only the last version is left", func() bool {
			time.Sleep(10 * time.Second)
			own, err := other.List(t.Context(), "saved/", "", 0)
			return err == nil && len(own) == before/2 && len(rowKeys(t, other, "saved")) == before
		})
		if before > 0 {
			wantRows(t, other, data.Load[int, []int]("saved"), "[{0 [0]} {1 [1]}]")
			break
		}
		slept := false
		err = counting(2, 1).Parts(2).Save(t.Context(), ring.Restart(owner), "saved", data.WithProgress(func(data.Stats) {
			if !slept && len(rowKeys(t, other, "saved")) == 2 {
				slept = true
				id := rowKeys(t, other, "saved")[0][len("saved.rows/"):][:16]
				keys, _ := other.List(t.Context(), "saved/", "", 0)
				lease, _ := other.Get(t.Context(), "saved/saving/"+id+"/lease")
				// Peers of other releases read these keys.
				if got := strings.ReplaceAll(fmt.Sprintf("%s %s", keys, lease.Value), id, "ID"); got != "[saved/saving saved/saving/ID saved/saving/ID/lease] save of a dataset, format 1" {
					t.Errorf("a Save has the keys %s", got)
				}
				time.Sleep(4 * time.Minute)
			}
		}))
		if err != nil || !slept {
			t.Fatalf("the slow Save gives %v", err)
		}
	}
}

func TestBackupHasSavedSets(t *testing.T) { bubble.Parallel(t, testBackupHasSavedSets) }

func testBackupHasSavedSets(t *testing.T) {
	from, to, rows := start(t, 2, nil).Nodes()[0], start(t, 1, nil).Nodes()[0], counting(500, 3).Parts(4)
	var file bytes.Buffer
	for _, s := range []set{counting(5, 1), rows} {
		if err := s.Save(t.Context(), from, "saved"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := from.Backup(t.Context(), &file, client.BackupOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := to.Restore(t.Context(), bytes.NewReader(file.Bytes()), client.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	wantRows(t, to, data.Load[int, []int]("saved"), fmt.Sprint(collect(t, from, rows)))
	if err := raise.Of(data.Load[int, []int]("saved")).Save(t.Context(), to, "saved"); err != nil {
		t.Errorf("saving over the restored set: %v", err)
	}
}

// A Save beyond the quota is refused by name, and leaves the last version and none of its own files.
func TestSaveBeyondTheQuota(t *testing.T) { bubble.Parallel(t, testSaveBeyondTheQuota) }

func testSaveBeyondTheQuota(t *testing.T) {
	n := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.Funcs, c.Quota = []overlay.AnyFunc{family}, 1<<20 }).Nodes()[0]
	if err := counting(1, 1).Save(t.Context(), n, "saved"); err != nil {
		t.Fatal(err)
	}
	err := noise.With(200).Of(counting(12, 1).Parts(12)).Save(t.Context(), n, "saved")
	if err == nil || !strings.Contains(err.Error(), "quota") {
		t.Errorf("error is %v", err)
	}
	wait.For(t, "only the last version is left", func() bool { return len(rowKeys(t, n, "saved")) == 1 })
	wantRows(t, n, data.Load[int, []int]("saved"), "[{0 [0]}]")
}

// Dropping a table also deletes the files of a first Save that has not published them. That Save then publishes nothing.
func TestDropBeforeFirstVersion(t *testing.T) { bubble.Parallel(t, testDropBeforeFirstVersion) }

func testDropBeforeFirstVersion(t *testing.T) {
	n, dropped := start(t, 1, nil).Nodes()[0], false
	err := counting(8, 1).Parts(2).Save(t.Context(), n, "saved", data.WithProgress(func(s data.Stats) {
		if dropped || s.Step != s.Steps[len(s.Steps)-1].Step {
			return
		}
		dropped = true
		if err := n.DropTable(t.Context(), "saved"); err != nil || len(rowKeys(t, n, "saved")) > 0 {
			t.Errorf("%v; the keys %q are left", err, rowKeys(t, n, "saved"))
		}
	}))
	if again := n.DropTable(t.Context(), "saved"); !errors.Is(err, overlay.ErrConflict) || !errors.Is(again, overlay.ErrNotFound) {
		t.Errorf("Save gives %v, and a second drop %v", err, again)
	}
}

func TestEventsAreRows(t *testing.T) { bubble.Parallel(t, testEventsAreRows) }

func testEventsAreRows(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	events := [][]byte{[]byte(`{"page":"/","user":7}`), []byte(`{"page":"/help"}`), []byte(`{"page":"/","user":9}`)}
	if _, err := n.Append(t.Context(), overlay.AppendSpec{Table: "clicks", Events: events}); err != nil {
		t.Fatal(err)
	}
	type click struct {
		Page string
		User int
	}
	wantRows(t, n, data.Table[click]("clicks").Parts(2), "[{1 {/ 7}} {2 {/help 0}} {3 {/ 9}}]")
	wantError(t, n, data.Table[struct{ Page int }]("clicks").Parts(1), nil, `event 1: "Page" is a JSON string`)
	wantError(t, n, data.Table[map[string]string]("clicks").Parts(1), nil, "event 1: a value in it is a JSON number")
	wantError(t, n, data.Load[int, click]("clicks"), nil, "is no saved set")
	if err := counting(1, 1).Save(t.Context(), n, "clicks"); !errors.Is(err, overlay.ErrConflict) {
		t.Errorf("saving over events: %v", err)
	}
}

func TestSavedSetIsATableForSQL(t *testing.T) {
	tier.Real(t)
	engine := programs.SQL(t)
	type sale struct {
		Amount float64 `json:"total"`
		At     time.Time
		Tags   []string
	}
	n, at := start(t, 1, nil).Nodes()[0], time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	sales := data.From(maps.All(map[string]sale{"a": {1.5, at, []string{"x", "y"}}, "b": {Amount: 2}, "c": {4, at, []string{}}}))
	if err := sales.Save(t.Context(), n, "sales"); err != nil {
		t.Fatal(err)
	}
	got := ""
	q := sql.Question{Engine: engine, Cache: t.TempDir(), SQL: `select min(key) as k, sum(total) as s, count("at") as a, max(year("at")) as y, sum(len(tags)) as l from sales`}
	for row, err := range overlay.Query[map[string]any](t.Context(), n, q) {
		got += fmt.Sprint(row, err)
	}
	if want := "map[a:2 k:a l:2 s:7.5 y:2026] <nil>"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
