package ipfs

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

// Every combination of prefix, filter, order, offset and limit answers as the
// naive evaluation of the query does.
func TestQueries(t *testing.T) {
	facade, ring := newFacade(t)
	d, other := facade.Datastore("one"), facade.Datastore("on")
	var all []query.Entry
	batch, err := d.Batch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"/", "/a", "/a/b", "/a/b/c", "/ab", "/a!", "/0", "/prefix/ü", "/prefix/%2F", "/z"} {
		e := query.Entry{Key: name, Value: bytes.Repeat([]byte{byte(i * 7 % 10)}, i+1), Size: i + 1}
		all = append(all, e)
		if err := batch.Put(t.Context(), datastore.RawKey(e.Key), e.Value); err != nil {
			t.Fatal(err)
		}
	}
	if got := keysOf(t, d, query.Query{}); len(got) > 0 {
		t.Fatalf("before the commit %q is there", got)
	}
	if err := batch.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Neighbours that no query may show: another namespace's, and a key that no
	// datastore can have put.
	if err := other.Put(t.Context(), datastore.NewKey("e/a"), []byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := ring.Put(t.Context(), "one/a/", []byte("x")); err != nil {
		t.Fatal(err)
	}
	byValue := query.OrderByFunction(func(a, b query.Entry) int { return bytes.Compare(a.Value, b.Value) })
	for _, prefix := range []string{"", "/", "/a", "/a/b/", "prefix", "/none"} {
		for _, filters := range [][]query.Filter{nil, {query.FilterKeyCompare{Op: query.GreaterThan, Key: "/a"}}, {query.FilterValueCompare{Op: query.LessThan, Value: []byte{5}}}} {
			for _, orders := range [][]query.Order{nil, {query.OrderByKey{}}, {&query.OrderByKeyDescending{}}, {query.OrderByValueDescending{}}, {byValue}} {
				for _, page := range [][2]int{{0, 0}, {0, 1}, {2, 0}, {1, 3}, {20, 2}, {1, math.MaxInt}} {
					for _, keysOnly := range []bool{false, true} {
						q := query.Query{Prefix: prefix, Filters: filters, Orders: orders, Offset: page[0], Limit: page[1], KeysOnly: keysOnly}
						sorted := slices.Clone(all)
						query.Sort([]query.Order{query.OrderByKey{}}, sorted)
						want, err := query.NaiveQueryApply(q, query.ResultsWithEntries(q, sorted)).Rest()
						if err != nil {
							t.Fatal(err)
						}
						check(t, d, q, want)
					}
				}
			}
		}
	}
}

// check compares the answer to a query.
func check(t *testing.T, d datastore.Datastore, q query.Query, want []query.Entry) {
	t.Helper()
	res, err := d.Query(t.Context(), q)
	if err != nil {
		t.Fatalf("%v: %v", q, err)
	}
	got, err := res.Rest()
	if err != nil {
		t.Fatalf("%v: %v", q, err)
	}
	same := slices.EqualFunc(got, want, func(a, b query.Entry) bool {
		return a.Key == b.Key && (q.KeysOnly && a.Value == nil || !q.KeysOnly && bytes.Equal(a.Value, b.Value) && a.Size == b.Size)
	})
	if !same {
		t.Fatalf("%v:\n got %v\nwant %v", q, got, want)
	}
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
