package overlay

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/store"
)

// What a namespace says holds for calls that do not, at every peer, and a
// change reaches those that use it.
func TestNamespaces(t *testing.T) { virtual(t, testNamespaces) }

func testNamespaces(t *testing.T) {
	nodes := trio(t, Config{})
	ctx := t.Context()
	if _, err := nodes[0].SetNamespace(ctx, Namespace{Name: "ledger", W: All, R: One, TTL: time.Hour}); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		r, err := n.Put(ctx, "ledger/1", []byte("v"))
		if err != nil || r.W != 3 || len(r.Acks) != 3 {
			t.Errorf("by the namespace: needed %d, %d acks, %v", r.W, len(r.Acks), err)
		}
		rec, err := n.Get(ctx, "ledger/1")
		if err != nil || rec.Replies != 1 || time.Until(rec.Expires) < 50*time.Minute {
			t.Errorf("by the namespace: %d replies, expires %v, %v", rec.Replies, rec.Expires, err)
		}
		if r, err = n.Put(ctx, "ledger/2", nil, WithW(One), WithoutTTL()); err != nil || r.W != 1 {
			t.Errorf("by the call: needed %d, %v", r.W, err)
		}
		if rec, err = n.Get(ctx, "ledger/2", WithR(All)); err != nil || rec.Replies != 3 || !rec.Expires.IsZero() {
			t.Errorf("by the call: %d replies, expires %v, %v", rec.Replies, rec.Expires, err)
		}
		if r, err := n.Put(ctx, "other/1", nil); err != nil || r.W != 2 {
			t.Errorf("another namespace: needed %d, %v", r.W, err)
		}
		if r, err := n.Delete(ctx, "ledger/1"); err != nil || r.W != 3 {
			t.Errorf("a delete: needed %d, %v", r.W, err)
		}
	}
	got, err := nodes[2].Namespace(ctx, "ledger")
	want := Namespace{Name: "ledger", W: All, R: One, TTL: time.Hour, Class: "eventual", Replicas: 3, Version: got.Version}
	if diff := cmp.Diff(want, got); diff != "" || err != nil || got.Version == "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}

	nodes[1].kv.Settings.MaxAge = time.Nanosecond // what it has read is too old by now
	if _, err := nodes[2].SetNamespace(ctx, Namespace{Name: "ledger", W: One}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Millisecond) // longer than MaxAge
	if r, err := nodes[1].Put(ctx, "ledger/1", nil); err != nil || r.W != 1 {
		t.Errorf("the first put after a change: needed %d, %v", r.W, err)
	}
	for _, name := range []string{"a", "b", "c"} {
		if _, err := nodes[0].SetNamespace(ctx, Namespace{Name: name, R: All, TTL: 900 * time.Microsecond}); err != nil {
			t.Fatal(err)
		}
	}
	if ns, err := nodes[1].Namespace(ctx, "a"); err != nil || ns.TTL != time.Millisecond {
		t.Errorf("a time to live of less than a millisecond: %v, %v", ns.TTL, err)
	}
	var names []string
	for after := ""; ; {
		page, err := nodes[1].Namespaces(ctx, after, 3)
		if err != nil {
			t.Fatal(err)
		}
		for _, ns := range page {
			names = append(names, ns.Name)
		}
		if len(page) < 3 {
			break
		}
		after = names[len(names)-1]
	}
	if diff := cmp.Diff([]string{"a", "b", "c", "ledger"}, names); diff != "" {
		t.Errorf("names (-want +got):\n%s", diff)
	}

	nodes[0].Kill()
	nodes[2].Kill()
	if ns, err := nodes[1].kv.Settings.Get(ctx, "ledger"); err != nil || ns.W != One {
		t.Errorf("where they cannot be read: %+v, %v", ns, err)
	}
}

func TestNamespacesRefuse(t *testing.T) { virtual(t, testNamespacesRefuse) }

func testNamespacesRefuse(t *testing.T) {
	n := joinTest(t, nil, Config{})
	ctx := t.Context()
	for _, name := range []string{"", "a/b", "_ns", "\xff"} {
		if _, err := n.SetNamespace(ctx, Namespace{Name: name}); codeOf(err) != string(client.CodeBadKey) {
			t.Errorf("name %q: %v", name, err)
		}
	}
	for _, ns := range []Namespace{{Name: "a", W: "most"}, {Name: "a", R: "most"}, {Name: "a", TTL: -1}} {
		if _, err := n.SetNamespace(ctx, ns); codeOf(err) != string(client.CodeUsage) {
			t.Errorf("%+v: %v", ns, err)
		}
	}
	// Settings that this release cannot read stop calls that depend on them, and
	// no others; also where it could read those before them.
	n.kv.Settings.MaxAge = time.Nanosecond
	if _, err := n.Put(ctx, "new/1", nil); err != nil {
		t.Fatal(err)
	}
	rec := store.Record{Namespace: kv.SettingsNamespace, Key: "new", Position: store.Route(kv.SettingsNamespace, "new"), Value: []byte(`{"format":2}`)}
	if _, err := n.kv.Write(ctx, "", rec, store.LevelQuorum); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Millisecond) // longer than MaxAge
	if _, err := n.Put(ctx, "new/1", nil); err == nil {
		t.Error("a put goes by settings of a later release")
	}
	if _, err := n.Put(ctx, "new/1", nil, WithW(Quorum), WithoutTTL()); err != nil {
		t.Error(err)
	}
	if _, err := n.Get(ctx, "new/1", WithR(Quorum)); err != nil {
		t.Error(err)
	}
	if _, err := n.Get(ctx, "new/none"); errors.Is(err, ErrNotFound) {
		t.Error("a get goes by settings of a later release")
	}
}

// What a newer release wrote beside what this one knows survives changes by this one, in the record of
// settings and in the register that decides the number of replicas.
func TestSettingsOfNewerReleasesStay(t *testing.T) { virtual(t, testSettingsOfNewerReleasesStay) }

func testSettingsOfNewerReleasesStay(t *testing.T) {
	n := joinTest(t, nil, Config{})
	ctx := t.Context()
	const name = "songs"
	rec := store.Record{Namespace: kv.SettingsNamespace, Key: name, Position: store.Route(kv.SettingsNamespace, name), Value: []byte(`{"format":1,"r":"one","quiet":"22:00"}`)}
	if _, err := n.kv.Write(ctx, "", rec, store.LevelQuorum); err != nil {
		t.Fatal(err)
	}
	register := store.JoinKey(kv.SettingsNamespace, name)
	if _, _, err := n.kv.CAS(ctx, "swap", register, store.Change{Value: []byte(`{"format":1,"at":1,"class":{"is":"ordered"}}`)}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.ChangeNamespace(ctx, Namespace{Name: name, W: All, Replicas: 1}, "w", "n"); err != nil {
		t.Fatal(err)
	}
	if _, err := n.SetNamespace(ctx, Namespace{Name: name, W: One, R: One}); err != nil { // as earlier releases do
		t.Fatal(err)
	}
	file, _ := backUp(t, n, client.BackupOptions{})
	restored := joinTest(t, nil, Config{})
	if _, done, err := restored.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{}); err != nil || done.Settings != 1 {
		t.Errorf("restored %+v, %v", done, err)
	}
	for where, n := range map[string]*Node{"changed": n, "restored": restored} {
		got, err := n.kv.LookUp(ctx, kv.SettingsNamespace, name, store.LevelQuorum)
		if want := `{"format":1,"n":1,"quiet":"22:00","r":"one","w":"one"}`; err != nil || string(got.Value) != want {
			t.Errorf("%s: settings %s, %v, want %s", where, got.Value, err, want)
		}
	}
	_, state, err := n.kv.CAS(ctx, "read", register, store.Change{Read: true})
	if err != nil || !strings.Contains(string(state.Value), `"n":1`) || !strings.Contains(string(state.Value), `"class":{"is":"ordered"}`) {
		t.Errorf("register %s, %v", state.Value, err)
	}

	_, err = n.ChangeNamespace(ctx, Namespace{Name: name, W: Quorum}, "w", "loud")
	if codeOf(err) != string(client.CodeNotAvailable) || !strings.Contains(err.Error(), `"loud"`) {
		t.Errorf("a setting that nobody knows: %v", err)
	}
	if _, err := n.ChangeNamespace(ctx, Namespace{Name: name}); codeOf(err) != string(client.CodeUsage) {
		t.Errorf("no setting: %v", err)
	}
	if ns, err := n.Namespace(ctx, name); err != nil || ns.W != One {
		t.Errorf("after a refusal: %+v, %v", ns, err)
	}
}

// A setting that limits values does so for all kinds of puts.
func TestSettingsAreAskedBeforePuts(t *testing.T) { bubble.Run(t, testSettingsAreAskedBeforePuts) }

func testSettingsAreAskedBeforePuts(t *testing.T) {
	table := namespace.Settings
	t.Cleanup(func() { namespace.Settings = table }) // when the node is closed, which reads the table
	refused := errors.New("too large for its namespace")
	namespace.Settings = append(slices.Clone(table), namespace.Setting{
		Field: func(ns *Namespace) any { return &ns.Name },
		Put: func(ns Namespace, o *client.PutOptions) error {
			if ns.Name == "small" && o.Size > 10 {
				return refused
			}
			return nil
		},
	})
	n := joinTest(t, nil, Config{})
	const key = "small/key"
	value := noise(1, 11)
	for what, put := range map[string]func(value []byte) error{
		"put": func(v []byte) error { _, err := n.Put(t.Context(), key, v); return err },
		"put that leaves nothing open": func(v []byte) error {
			_, err := n.Put(t.Context(), key, v, WithW(One), WithoutTTL())
			return err
		},
		"sloppy put": func(v []byte) error { _, err := n.Put(t.Context(), key, v, WithW(client.LevelSloppy)); return err },
		"stream":     func(v []byte) error { _, err := n.PutStream(t.Context(), key, bytes.NewReader(v)); return err },
		"register": func(v []byte) error {
			_, err := n.Update(t.Context(), key, func([]byte, bool) ([]byte, error) { return v, nil })
			return err
		},
	} {
		if err := put(value[:10]); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if err := put(value); !errors.Is(err, refused) {
			t.Errorf("%s of a value that is too large: %v", what, err)
		}
	}
	large := noise(2, store.MaxValue+1)
	if _, err := n.PutStream(t.Context(), key, bytes.NewReader(large)); !errors.Is(err, refused) {
		t.Errorf("stream of unknown length: %v", err)
	}
	if _, err := n.blob.Begin(t.Context(), key, []PutOption{WithSize(int64(len(large)))}); !errors.Is(err, refused) {
		t.Errorf("stream of known length, before its first chunk: %v", err)
	}
	if _, err := n.Delete(t.Context(), key); err != nil {
		t.Error(err)
	}
}
