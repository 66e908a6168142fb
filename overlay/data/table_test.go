package data_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

func rowKeys(t *testing.T, n *overlay.Node, table string) []string {
	t.Helper()
	keys, err := n.List(t.Context(), table+".rows/", "", 0)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestSaveAndLoad(t *testing.T) {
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

func TestFailedSaveLeavesNothing(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	err := data.From(slices.All([]string{"a", "b", "c", "caf\xe9"})).Save(t.Context(), n, "names")
	if _, info := n.TableInfo(t.Context(), "names"); err == nil || !errors.Is(info, overlay.ErrNotFound) || len(rowKeys(t, n, "names")) > 0 {
		t.Errorf("%v; then %v, and the keys %q", err, info, rowKeys(t, n, "names"))
	}
}

// The task that publishes may go on after its run was cancelled, so the files have to stay.
func TestSaveCancelledWhilePublishing(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := counting(8, 1).Parts(2).Save(ctx, n, "saved", data.WithProgress(func(s data.Stats) {
		if s.Step == s.Steps[len(s.Steps)-1].Step {
			cancel()
		}
	}))
	if keys := rowKeys(t, n, "saved"); ctx.Err() == nil || len(keys) != 2 {
		t.Errorf("%v; the keys are %q", err, keys)
	}
}

// Dropping a table also deletes the files of a first Save that has not published them. That Save then publishes nothing.
func TestDropBeforeFirstVersion(t *testing.T) {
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

func TestEventsAreRows(t *testing.T) {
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
	wantError(t, n, data.Table[struct{ Page int }]("clicks"), nil, "event 1")
	if err := counting(1, 1).Save(t.Context(), n, "clicks"); !errors.Is(err, overlay.ErrConflict) {
		t.Errorf("saving over events: %v", err)
	}
}

func TestSavedSetIsATableForSQL(t *testing.T) {
	if _, err := sql.Find(); err != nil {
		t.Skip("there is no SQL engine:", err)
	}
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
	q := sql.Question{Cache: t.TempDir(), SQL: `select min(key) as k, sum(total) as s, count("at") as a, max(year("at")) as y, sum(len(tags)) as l from sales`}
	for row, err := range overlay.Query[map[string]any](t.Context(), n, q) {
		got += fmt.Sprint(row, err)
	}
	if want := "map[a:2 k:a l:2 s:7.5 y:2026] <nil>"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
