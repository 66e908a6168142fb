package overlay

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

var wholeNamespace = mvcc.Range{Key: []byte{0}, End: []byte{0}}

// valueOf returns a function that returns v, or ends the test with err.
func valueOf[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		wait.NoError(t, err)
		return v
	}
}

// importOf returns an import into "app" that takes several steps, and its keys. It calls halfway after the first steps were sent.
func importOf(halfway func() error) (client.Import, []mvcc.KV) {
	var kvs []mvcc.KV
	for i := range int64(8) {
		kvs = append(kvs, mvcc.KV{Key: fmt.Append(nil, i), Value: make([]byte, 100<<10), Create: 5, Mod: 10 + i/3, Version: 1 + i})
	}
	kvs[0].Lease = 7
	return client.Import{Namespace: "app", Revision: 20, Leases: []mvcc.Lease{{ID: 7, TTL: 20}}, Events: func(yield func(mvcc.Event, error) bool) {
		for i, kv := range kvs {
			var err error
			if i == 6 && halfway != nil {
				err = halfway()
			}
			if !yield(mvcc.Event{KV: kv}, err) {
				return
			}
		}
	}}, kvs
}

// An import appears at once. Its leases begin only then, however long it took, and whoever led meanwhile.
func TestImport(t *testing.T) { virtual(t, testImport) }

func testImport(t *testing.T) {
	ctx, nodes := t.Context(), ringWithQuotas(t, 0, 0, 0)
	valueOf(nodes[0].ordered.Status(ctx, "app"))(t)
	leader, n := nodes[0], nodes[1]
	for i, one := range nodes {
		if one.mesh.Self.Peer == nodes[0].ordered.LastLeader(ctx, "app") {
			leader, n = one, nodes[(i+1)%3]
		}
	}
	in, want := importOf(func() error {
		time.Sleep(5 * time.Second) // the steps so far are done
		if err := leader.Close(); err != nil {
			return err
		}
		time.Sleep(40 * time.Second)
		if page := valueOf(n.ordered.Range(ctx, "app", wholeNamespace, false))(t); page.Count != 0 {
			t.Errorf("%d keys are there already", page.Count)
		}
		return nil
	})
	if revision := valueOf(n.Import(ctx, in))(t); revision != 20 {
		t.Errorf("the namespace continues at %d", revision)
	}
	got := valueOf(n.ordered.Range(ctx, "app", wholeNamespace, false))(t)
	if diff := cmp.Diff(want, got.KVs, cmp.Transformer("size", func(b []byte) int { return len(b) })); diff != "" || got.Revision != 20 {
		t.Errorf("at revision %d (-want +got):\n%s", got.Revision, diff)
	}
	if ns := valueOf(n.Namespace(ctx, "app"))(t); ns.History != client.HistoryManual {
		t.Errorf("the history is %q", ns.History)
	}
	if _, err := n.Import(ctx, in); !errors.Is(err, &client.Error{Code: client.CodeConflict}) {
		t.Errorf("once more: %v", err)
	}
	time.Sleep(20 * time.Second)
	wait.For(t, "the lease has ended", func() bool {
		_, err := n.Get(ctx, "app/0")
		return errors.Is(err, client.ErrNotFound)
	})
}

// An import that fails leaves no key, and takes none of the quota.
func TestImportIsWholeOrNothing(t *testing.T) { virtual(t, testImportIsWholeOrNothing) }

func testImportIsWholeOrNothing(t *testing.T) {
	ctx := t.Context()
	fails := func(n *Node, halfway func() error, want error, keys int64) {
		t.Helper()
		in, _ := importOf(halfway)
		if _, err := n.Import(ctx, in); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
		if s := valueOf(n.ordered.Status(ctx, "app"))(t); s.Keys != keys {
			t.Errorf("after %v: %+v", want, s)
		}
		wait.For(t, "the hidden keys are gone", func() bool { return n.replica.Disk.Totals().Bytes < 50<<10 })
	}
	small := ringWithQuotas(t, 500<<10)[0]
	fails(small, func() error { // steps that are under way together may all find room
		wait.For(t, "the first steps are charged", func() bool { return small.replica.Disk.Totals().Bytes > 400<<10 })
		return nil
	}, &client.Error{Code: client.CodeQuotaExceeded}, 0)
	n, broken := ringWithQuotas(t, 0)[0], errors.New("the source breaks off")
	fails(n, func() error { return broken }, broken, 0)
	fails(n, func() error { _, err := n.Put(ctx, "app/early", nil); return err }, &client.Error{Code: client.CodeConflict}, 1)

	valueOf(n.Put(ctx, "plain/key", nil))(t)
	if _, err := n.Import(ctx, client.Import{Namespace: "plain"}); err == nil || !strings.Contains(err.Error(), "plain/key") {
		t.Errorf("into a namespace with plain keys: %v", err)
	}
}

// A dry run finds out that an import exceeds the quota, and says how much it needs.
func TestImportDryRun(t *testing.T) { virtual(t, testImportDryRun) }

func testImportDryRun(t *testing.T) {
	n := ringWithQuotas(t, 2<<20)[0]
	valueOf(n.Import(t.Context(), client.Import{Namespace: "app", DryRun: true, Bytes: 1 << 20}))(t)
	_, err := n.Import(t.Context(), client.Import{Namespace: "app", DryRun: true, Bytes: 3 << 20})
	if !errors.Is(err, &client.Error{Code: client.CodeQuotaExceeded}) || !strings.Contains(client.AsError(err).Fix, "3 MiB") {
		t.Errorf("beyond the quota: %v", err)
	}
}
