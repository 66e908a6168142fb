package data_test

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

type (
	ctx   = context.Context
	row   = overlay.Pair[int, []int]
	set   = data.Set[int, []int]
	pair  = data.Joined[[]int, []int]
	emits = func(int, []int)
)

// The functions change their arguments and use memory again wherever the rules allow it.
var (
	family = data.NewFamily("test/v1")
	rekey  = data.MapWith(family, "rekey", func(_ ctx, keys, k int, v []int) (int, []int, error) { return (k + v[0]) % keys, v, nil })
	raise  = data.MapValues(family, "raise", func(_ ctx, _ int, v []int) ([]int, error) { v[0]++; return v, nil })
	odd    = data.Filter(family, "odd", func(_ int, v []int) bool { return v[0]%2 != 0 })
	twice  = data.FlatMap(family, "twice", func(_ ctx, k int, v []int, emit emits) error {
		first := v[0]
		emit(k, v)
		v[0] = first + 7
		emit(-k, v)
		return nil
	})
	hold = data.MapParts(family, "hold", func(_ ctx, rows iter.Seq2[int, []int], emit emits) error {
		var all []row
		for k, v := range rows {
			all = append(all, row{Key: k, Value: v})
		}
		for _, r := range all {
			emit(r.Key, r.Value)
		}
		return nil
	})
	add   = data.Reduce(family, "add", func(a, b []int) []int { b[0] += a[0]; return b })
	total = data.MapValues(family, "total", func(_ ctx, _ int, all [][]int) ([]int, error) { return totalOf(all), nil })
	merge = data.MapValues(family, "merge", func(_ ctx, _ int, p pair) ([]int, error) { return merged(p), nil })
)

func totalOf(all [][]int) []int {
	sum := 0
	for _, v := range all {
		sum += v[0]
	}
	return []int{sum}
}

func merged(p pair) []int {
	switch {
	case !p.HasLeft:
		return []int{p.Right[0] + 1000 + len(p.Left)}
	case p.HasRight:
		p.Right[0] *= 3
		p.Left[0] += p.Right[0]
	}
	return p.Left
}

// start starts a ring. Of several peers the first one runs no tasks. It would keep them all, since they take no virtual time.
func start(t testing.TB, peers int, limits *dataset.Limits) *overlaytest.Ring {
	ring := overlaytest.Start(t, peers, func(i int, c *overlay.Config) {
		if c.Funcs, c.Workers = []overlay.AnyFunc{family}, 2; i == 0 && peers > 1 && bubble.NetworkOf(t) != nil {
			c.Workers = -1
		}
	})
	for _, n := range ring.Nodes() {
		if limits != nil {
			peerOf(n).SetLimits(*limits)
		}
	}
	return ring
}

func peerOf(n *overlay.Node) *dataset.Peer {
	p, _ := dataset.PeerOf(n)
	return p
}

func collect[K, V any](t testing.TB, n *overlay.Node, s data.Set[K, V], options ...data.Option) []overlay.Pair[K, V] {
	t.Helper()
	rows, err := s.Collect(t.Context(), n, options...)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// twin is a set, and its rows as slow and obvious code computes them.
type twin struct {
	set  set
	rows [][2]int
}

func (w twin) each(s set, f func(k, v int) [][2]int) (out twin) {
	for _, r := range w.rows {
		out.rows = append(out.rows, f(r[0], r[1])...)
	}
	return twin{s, out.rows}
}

func (w twin) byKey() map[int][][]int {
	m := map[int][][]int{}
	for _, r := range w.rows {
		m[r[0]] = append(m[r[0]], []int{r[1]})
	}
	return m
}

func (w twin) sums(s set) twin {
	out := twin{set: s}
	for k, all := range w.byKey() {
		out.rows = append(out.rows, [2]int{k, totalOf(all)[0]})
	}
	return out
}

func (w twin) sorted() [][2]int {
	return slices.SortedFunc(slices.Values(w.rows), func(a, b [2]int) int { return slices.Compare(a[:], b[:]) })
}

func joinTwins(r *rand.Rand, a, b twin) twin {
	kind := r.IntN(3)
	joined := []func(set, set) data.Set[int, pair]{data.Join[int, []int, []int], data.LeftJoin[int, []int, []int], data.OuterJoin[int, []int, []int]}[kind](a.set, b.set)
	if r.IntN(2) == 0 {
		joined = joined.Keep() // the join then works on encoded values
	}
	out, left, right := twin{set: merge.Of(joined)}, a.byKey(), b.byKey()
	for _, l := range a.rows {
		for _, w := range right[l[0]] {
			out.rows = append(out.rows, [2]int{l[0], l[1] + 3*w[0]})
		}
		if kind > 0 && right[l[0]] == nil {
			out.rows = append(out.rows, l)
		}
	}
	for _, w := range b.rows {
		if kind == 2 && left[w[0]] == nil {
			out.rows = append(out.rows, [2]int{w[0], w[1] + 1000})
		}
	}
	return out
}

func randomRows(r *rand.Rand) (w twin) {
	keys := 1 + r.IntN(300)
	for range r.IntN(400) {
		w.rows = append(w.rows, [2]int{r.IntN(keys) - 9, r.IntN(20)})
	}
	w.set = data.From(func(yield func(int, []int) bool) {
		for _, r := range w.rows {
			yield(r[0], []int{r[1]})
		}
	}).Parts(1 + r.IntN(3))
	return w
}

func randomStep(r *rand.Rand, a, b twin) twin {
	switch r.IntN(14) {
	case 0:
		keys := 1 + r.IntN(200)
		return a.each(rekey.With(keys).Of(a.set), func(k, v int) [][2]int { return [][2]int{{(k + v) % keys, v}} })
	case 1:
		return a.each(raise.Of(a.set), func(k, v int) [][2]int { return [][2]int{{k, v + 1}} })
	case 2:
		return a.each(odd.Of(a.set), func(k, v int) [][2]int { return [][2]int{{k, v}}[:v&1] })
	case 3:
		return a.each(twice.Of(a.set), func(k, v int) [][2]int { return [][2]int{{k, v}, {-k, v + 7}} })
	case 4:
		return twin{hold.Of(a.set), a.rows}
	case 5:
		return a.sums(a.set.ReduceByKey(add))
	case 6:
		return a.sums(total.Of(data.Group(a.set)))
	case 7:
		return twin{a.set.Distinct(), slices.Compact(a.sorted())}
	case 8:
		return twin{a.set.Union(b.set), slices.Concat(a.rows, b.rows)}
	case 9:
		return twin{a.set.Sort(), a.rows}
	case 10:
		return twin{a.set.Parts(1 + r.IntN(4)), a.rows}
	case 11:
		return twin{a.set.Keep(), a.rows}
	default:
		return joinTwins(r, a, b)
	}
}

// Random plans give the rows of their twins. One peer with much memory and three peers that spill all the time give the same order, too.
func TestPlansAgainstTwin(t *testing.T) { bubble.Parallel(t, testPlansAgainstTwin) }

func testPlansAgainstTwin(t *testing.T) {
	r := seeded.Rand(t)
	one := start(t, 1, nil).Nodes()[0]
	others := start(t, 3, &dataset.Limits{Kept: 1 << 20, Work: 600, CombineKeys: 7}).Nodes()
	three := others[0]
	defer func() {
		for _, n := range others[1:] {
			if s, err := n.Status(t.Context()); err != nil || s.Tasks.StolenIn == 0 {
				t.Errorf("%s has taken no task: %v", n.Name(), err)
			}
		}
	}()
	plans := 40
	if testing.Short() {
		plans = 8
	}
	for plan := range plans {
		all := []twin{randomRows(r), randomRows(r)}
		for len(all) < 9 {
			if next := randomStep(r, all[len(all)-1-r.IntN(2)], all[r.IntN(len(all))]); len(next.rows) < 5000 {
				all = append(all, next)
			}
		}
		last := all[len(all)-1]
		if plan%4 == 0 {
			last.set = last.set.Sort()
		}
		text, _ := last.set.Explain(t.Context(), one)
		rows := collect(t, one, last.set)
		var got twin
		for _, row := range rows {
			got.rows = append(got.rows, [2]int{row.Key, row.Value[0]})
		}
		if !slices.Equal(got.sorted(), last.sorted()) {
			t.Fatalf("plan %d gives %d rows that differ from the %d of its twin:\n%s", plan, len(rows), len(last.rows), text)
		}
		if plan%4 == 0 && !slices.IsSortedFunc(rows, func(a, b row) int { return cmp.Compare(a.Key, b.Key) }) {
			t.Fatalf("plan %d is not sorted:\n%s", plan, text)
		}
		if fmt.Sprint(collect(t, three, last.set)) != fmt.Sprint(rows) {
			t.Fatalf("plan %d gives other rows at three peers:\n%s", plan, text)
		}
		n, err := last.set.Count(t.Context(), one) // from what the first run has kept
		if err != nil || n != int64(len(rows)) {
			t.Fatalf("plan %d: count is %d, %v, want %d", plan, n, err, len(rows))
		}
		sum, err := last.set.Reduce(t.Context(), one, add)
		if want := totalOf(slices.Concat(slices.Collect(maps.Values(last.byKey()))...)); err != nil || len(rows) > 0 && sum[0] != want[0] {
			t.Fatalf("plan %d: sum is %v, %v, want %v", plan, sum, err, want)
		}
	}
}
