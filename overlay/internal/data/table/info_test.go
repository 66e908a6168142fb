package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// readError returns the error that ends the reading of a table.
func readError(t *testing.T, ts *Tables, name string) error {
	for _, err := range ts.Read(t.Context(), client.ReadTableSpec{Table: name}) {
		if err != nil {
			return err
		}
	}
	return nil
}

// Whatever is damaged, readers are told so, the other tables are listed, and the table can be dropped and made again.
func TestDamagedTable(t *testing.T) {
	t.Parallel()
	oops := []byte("oops")
	for name, c := range map[string]struct {
		damage func(m *memory, batches []string)
		listed bool // the list knows of the damage
	}{
		"head":             {func(m *memory, _ []string) { m.put("t/head", oops) }, true},
		"no head":          {func(m *memory, _ []string) { delete(m.keys, "t/head") }, true},
		"kept":             {func(m *memory, _ []string) { m.put("t/kept", oops) }, true},
		"head and kept":    {func(m *memory, _ []string) { m.put("t/head", oops); m.put("t/kept", oops) }, true},
		"a stray key":      {func(m *memory, _ []string) { m.put("t/e/note", oops) }, true},
		"a short position": {func(m *memory, _ []string) { m.put("t/e/1-1-1-1", oops) }, true},
		"a batch":          {func(m *memory, batches []string) { m.put(batches[1], oops) }, false},
		"no last batch":    {func(m *memory, batches []string) { delete(m.keys, batches[2]) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m, ts := laid(t, 10, 0, 0, 0)
				if _, err := ts.Make(t.Context(), "u"); err != nil {
					t.Fatal(err)
				}
				c.damage(m, m.list("t/e/", "", 3))
				list, err := ts.List(t.Context())
				if err != nil || len(list) != 2 || list[0].Name != "t" || list[0].Damaged != c.listed || (list[0].Fix != "") != c.listed || list[1].Problem != "" {
					t.Errorf("%+v, %v", list, err)
				}
				if err := readError(t, ts, "t"); !errors.Is(err, client.ErrDamaged) {
					t.Errorf("read: %v", err)
				}
				if err := ts.Drop(t.Context(), "t"); err != nil || len(m.list("t", "", 10)) > 0 {
					t.Fatalf("drop: %v, and %v are left", err, m.list("t", "", 10))
				}
				if info, err := ts.Make(t.Context(), "t"); err != nil || info.Next != 1 {
					t.Errorf("%+v, %v", info, err)
				}
			})
		})
	}
}

// A program's own namespace may have keys with the names that a table has. It is no table, and all of its keys stay free.
func TestOwnKeysAreNoTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &memory{keys: make(map[string]client.Record)}
		ts := peer(t, &mortal{m, -1})
		for _, key := range []string{"git/head", "git/kept", "git/made", "git/e/1"} {
			m.put(key, []byte(`{"first":"Ada"}`))
			if err := ts.CheckWrite(t.Context(), key, false); err != nil {
				t.Errorf("%s: %v", key, err)
			}
		}
		if list, err := ts.List(t.Context()); err != nil || len(list) > 0 {
			t.Errorf("%+v, %v", list, err)
		}
		if err := ts.Drop(t.Context(), "git"); !errors.Is(err, client.ErrNotFound) || len(m.keys) != 4 {
			t.Errorf("drop: %v, and %d keys are left", err, len(m.keys))
		}
	})
}

// Each call knows a table that a query has made, also when it is damaged.
func TestMadeTableIsKnown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &memory{keys: make(map[string]client.Record)}
		ts, ctx := peer(t, &mortal{m, -1}), t.Context()
		refresh(t, ts, "daily")
		if info, err := ts.Info(ctx, "daily"); err != nil || info.Made == nil {
			t.Errorf("%+v, %v", info, err)
		}
		_, appended := ts.Append(ctx, one("daily"))
		_, kept := ts.Keep(ctx, "daily", client.TableKeep{})
		_, made := ts.Make(ctx, "daily")
		for call, err := range map[string]error{"read": readError(t, ts, "daily"), "append": appended, "keep": kept, "make": made} {
			if e := client.AsError(err); e == nil || e.Code != client.CodeWrongClass || e.Fix != `peer sql 'from "daily"'` {
				t.Errorf("%s: %+v", call, e)
			}
		}
		if err := ts.CheckWrite(ctx, "daily/made", false); err == nil {
			t.Error("its key may be written")
		}
		m.put("daily/made", []byte("oops"))
		if list, err := ts.List(ctx); err != nil || len(list) != 1 || !list[0].Damaged {
			t.Errorf("%+v, %v", list, err)
		}
		if err := ts.Drop(ctx, "daily"); err != nil || len(m.keys) > 0 {
			t.Errorf("drop: %v, and %v are left", err, m.list("", "", 10))
		}
	})
}

// silent is a way to a memory in which the namespace "t" does not answer.
type silent struct{ mortal }

func (s *silent) Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error) {
	if strings.HasPrefix(key, "t/") {
		<-ctx.Done()
		return client.Record{}, client.ErrQuorum
	}
	return s.mortal.Get(ctx, key, opts...)
}

// The list has all tables, however many pages of namespaces there are, and although one has no majority.
func TestListIsWhole(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, ts := laid(t, 10)
		const more = 2*namespacePage + 1
		for i := range more {
			if _, err := ts.Make(t.Context(), fmt.Sprint("u", i)); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		list, err := peer(t, &silent{mortal{m, -1}}).List(ctx)
		if err != nil || len(list) != 1+more || list[0].Problem == "" || list[0].Damaged {
			t.Fatalf("%d tables, %v", len(list), err)
		}
		if i := slices.IndexFunc(list[1:], func(info client.TableInfo) bool { return info.Problem != "" || info.Next != 1 }); i >= 0 {
			t.Errorf("%+v", list[1+i])
		}
	})
}
