package overlay_test

import (
	"errors"
	"flag"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dstest "github.com/ipfs/go-datastore/test"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/overlaytest"
	"github.com/chorus-net/chorus/store"
)

var wholeSuite = flag.Bool("datastore.all", false, "run all of go-datastore's suite at its own sizes, which takes minutes")

// The suite of go-datastore holds over a ring. By default it runs with fewer
// keys and without its combinations, which package ipfs tests over a map.
func TestDatastoreSuite(t *testing.T) {
	tier.Real(t)
	if testing.Short() {
		t.Skip("starts a ring and writes thousands of keys")
	}
	d := overlaytest.Start(t, 3, func(_ int, c *overlay.Config) { c.Shards = 4 }).Nodes()[1].Datastore("suite")
	if !*wholeSuite {
		defer func(n int, tests []func(*testing.T, datastore.Datastore)) {
			dstest.ElemCount, dstest.BasicSubtests = n, tests
		}(dstest.ElemCount, dstest.BasicSubtests)
		dstest.ElemCount = 20
		dstest.BasicSubtests = slices.DeleteFunc(slices.Clone(dstest.BasicSubtests), func(f func(*testing.T, datastore.Datastore)) bool {
			return strings.HasSuffix(runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name(), ".SubtestCombinations")
		})
	}
	dstest.SubtestAll(t, d)
}

func keysOf(t *testing.T, d datastore.Datastore, q query.Query) []string {
	t.Helper()
	q.KeysOnly = true
	var keys []string
	for e, err := range datastore.QueryIter(t.Context(), d, q) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, e.Key)
	}
	return keys
}

// A namespace of more keys than a page of the ring holds is listed whole, and
// what a datastore cannot keep is refused.
func TestDatastoreBounds(t *testing.T) { bubble.Parallel(t, testDatastoreBounds) }

func testDatastoreBounds(t *testing.T) {
	if testing.Short() {
		t.Skip("writes thousands of keys")
	}
	node := overlaytest.Start(t, 1).Nodes()[0]
	d := node.Datastore("many")
	const n = 4096 + 100
	batch, err := d.Batch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for i := range n {
		k := fmt.Sprintf("/%05d", i)
		want = append(want, k)
		batch.Put(t.Context(), datastore.RawKey(k), []byte(k))
	}
	if err := batch.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := keysOf(t, d, query.Query{}); !slices.Equal(got, want) {
		t.Errorf("listed %d of %d keys", len(got), n)
	}
	if got, err := node.List(t.Context(), "many/", "", 1_000_000_000); err != nil || len(got) != store.MaxPage {
		t.Errorf("of a billion keys a caller gets %d at once, want %d: %v", len(got), store.MaxPage, err)
	}
	if got := keysOf(t, d, query.Query{Offset: 4090, Limit: 20}); !slices.Equal(got, want[4090:4110]) {
		t.Errorf("listed %q over the end of a page", got)
	}
	res, err := d.Query(t.Context(), query.Query{ReturnExpirations: true, Limit: 1, Offset: n})
	if err != nil {
		t.Fatal(err)
	}
	defer res.Close()
	if _, err := node.Put(t.Context(), "many/99999", []byte("soon"), overlay.WithTTL(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if r, ok := res.NextSync(); !ok || r.Error != nil || time.Until(r.Expiration) < time.Minute {
		t.Errorf("an entry that expires: %+v, %v", r, ok)
	}

	long := datastore.NewKey(strings.Repeat("k", 1025-len("many/")))
	for what, err := range map[string]error{
		"long key":      d.Put(t.Context(), long, nil),
		"not UTF-8":     d.Put(t.Context(), datastore.NewKey("\xff"), nil),
		"system's":      node.Datastore("_jobs").Put(t.Context(), datastore.NewKey("a"), nil),
		"value too big": d.Put(t.Context(), datastore.NewKey("big"), make([]byte, 32<<20+1)),
	} {
		if err == nil {
			t.Errorf("%s: accepted", what)
		}
	}
	batch.Put(t.Context(), datastore.NewKey("fine"), nil)
	batch.Put(t.Context(), long, nil)
	if err := batch.Commit(t.Context()); err == nil {
		t.Error("a batch with a long key: committed")
	}
	node.Close()
	if err := d.Put(t.Context(), datastore.NewKey("a"), nil); !errors.Is(err, overlay.ErrClosed) {
		t.Errorf("put after close: %v", err)
	}
	if res, err = d.Query(t.Context(), query.Query{}); err != nil {
		t.Fatal(err)
	}
	if _, err := res.Rest(); !errors.Is(err, overlay.ErrClosed) {
		t.Errorf("query after close: %v", err)
	}
}
