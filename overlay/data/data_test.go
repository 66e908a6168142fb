package data_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

var (
	numbers = data.FlatMap(family, "numbers", func(_ ctx, _ data.Place, line string, emit func(string, int)) error {
		for word := range strings.FieldsSeq(line) {
			n, err := strconv.Atoi(word)
			if err != nil {
				return errors.New("no number")
			}
			emit(word, 100/n)
		}
		return nil
	})
	fraction = data.Map(family, "fraction", func(_ ctx, k int, _ []int) (int, float64, error) { return k % 20_000, 1 / float64(k+3), nil })
	addFloat = data.Reduce(family, "add floats", func(a, b float64) float64 { return a + b })
	lookUp   = data.MapValuesWith(family, "look up", func(_ ctx, table []int, k int, _ []int) (int, error) {
		if table[0] < 0 {
			table[1]++
		}
		return table[k], nil
	})
)

// counting returns the rows 0: {0, 0, ...}, 1: {1, 1, ...} and so on.
func counting(rows, width int) set {
	return data.From(func(yield func(int, []int) bool) {
		for i := range rows {
			yield(i, slices.Repeat([]int{i}, width))
		}
	})
}

func file(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "in.txt")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantRows[K, V any](t *testing.T, n *overlay.Node, s data.Set[K, V], want string) {
	t.Helper()
	if got := fmt.Sprint(collect(t, n, s)); got != want {
		t.Errorf("rows are %s, want %s", got, want)
	}
}

func wantError[K, V any](t *testing.T, n *overlay.Node, s data.Set[K, V], is error, text string) {
	t.Helper()
	if _, err := s.Collect(t.Context(), n); err == nil || is != nil && !errors.Is(err, is) || !strings.Contains(err.Error(), text) {
		t.Errorf("error is %v, want %v with %q", err, is, text)
	}
}

func holdsNothing(t *testing.T, nodes ...*overlay.Node) {
	t.Helper()
	wait.For(t, "the peers hold nothing", func() bool {
		return !slices.ContainsFunc(nodes, func(n *overlay.Node) bool { s := peerOf(n).Stats(); return s.Bytes != 0 || s.Parts != 0 })
	})
}

func TestSources(t *testing.T) { bubble.Parallel(t, testSources) }

func testSources(t *testing.T) {
	n, path := start(t, 1, nil).Nodes()[0], file(t, "a\r\nb")
	if _, err := n.Put(t.Context(), "in/1", []byte("x\ny\n")); err != nil {
		t.Fatal(err)
	}
	wantRows(t, n, data.Lines(path), fmt.Sprintf("[{{%s 0} a} {{%[1]s 3} b}]", path))
	wantRows(t, n, data.Files(path), fmt.Sprintf("[{%s [97 13 10 98]}]", path))
	wantRows(t, n, data.Keys("in/"), "[{in/1 [120 10 121 10]}]")
	wantRows(t, n, data.KeyLines("in/"), "[{{in/1 0} x} {{in/1 2} y}]")
	wantRows(t, n, data.Lines(file(t, "")).Sort(), "[]")
	wantRows(t, n, data.Group(data.From(slices.All([]struct{}{{}}))), "[{0 [{}]}]")
	wantError(t, n, data.Keys("none/"), overlay.ErrNotFound, "none/")
	wantError(t, n, data.Lines(path+"*x"), nil, "no file matches")
	wantError(t, n, data.Lines(path).Parts(0), nil, "1 to 1024")
	wantError(t, n, raise.Of(set{}), nil, "zero Set")

	var stats data.Stats
	collect(t, n, data.Lines(file(t, strings.Repeat("slow\n", 400))).Parts(10), data.WithProgress(func(s data.Stats) { stats = s }))
	if len(stats.Steps) != 1 || stats.Steps[0].Tasks != 10 || stats.Steps[0].Rows != 400 {
		t.Errorf("400 lines in 10 parts ran as %+v", stats.Steps)
	}
}

func TestBadRows(t *testing.T) { bubble.Parallel(t, testBadRows) }

func testBadRows(t *testing.T) {
	n, path := start(t, 1, nil).Nodes()[0], file(t, "1 2\n4 x\n5\n")
	wantError(t, n, numbers.Of(data.Lines(path)), nil, `"numbers", at line 2 of `+path+` ("4 x"): no number`)
	wantError(t, n, numbers.Of(data.Lines(path)), nil, `step "lines 1" (lines, numbers): `)
	good, bad := numbers.Try(data.Lines(path))
	wantRows(t, n, good, "[{1 100} {2 50} {5 20}]")
	wantRows(t, n, bad, fmt.Sprintf("[{{%s 4} {4 x no number}}]", path))
	good, _ = numbers.Try(data.Lines(file(t, "1\n0\n")))
	wantError(t, n, data.Join(good, good), nil, `divide by zero, in function "numbers", at line 2 of`)
}

func TestFamilyIsChecked(t *testing.T) {
	t.Parallel()
	f := data.NewFamily("bad/v1")
	data.Reduce(f, "channels", func(a, _ chan int) chan int { return a })
	data.Filter[int, int](f, "missing", nil)
	for range 2 {
		data.Reduce(f, "twice", func(a, _ int) int { return a })
	}
	_, err := overlay.Join(t.Context(), overlay.Config{Create: true, Funcs: []overlay.AnyFunc{f}})
	for _, want := range []string{`"channels"`, `"missing"`, "two functions of this name"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error is %v, want one with %s", err, want)
		}
	}
}

func TestPeerWithOtherTypes(t *testing.T) { bubble.Parallel(t, testPeerWithOtherTypes) }

func testPeerWithOtherTypes(t *testing.T) {
	other := data.NewFamily("test/v1")
	data.MapValues(other, "raise", func(_ ctx, _ int, v []uint) ([]uint, error) { return v, nil })
	ring := overlaytest.Start(t, 2, func(i int, c *overlay.Config) {
		if c.Funcs = []overlay.AnyFunc{other}; i == 0 {
			c.Funcs, c.Workers = []overlay.AnyFunc{family}, -1
		}
	})
	wantError(t, ring.Nodes()[0], raise.Of(counting(1, 1)), nil, `"raise" of test/v1 has other types`)
}

// A set of four times the budget gives the same sums, bit for bit, and the peer stays within the budget.
func TestBeyondTheBudget(t *testing.T) { bubble.Parallel(t, testBeyondTheBudget) }

func testBeyondTheBudget(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	const rows, budget = 60_000, 60_000 * (8 + 24 + 8*8) / 4
	kept := counting(rows, 8).Parts(8).Keep()
	sums := fraction.Of(kept).ReduceByKey(addFloat)
	want := collect(t, start(t, 2, nil).Nodes()[0], sums)
	n := start(t, 1, nil).Nodes()[0]
	peerOf(n).SetLimits(dataset.Limits{Kept: budget, Work: 8 << 10, CombineKeys: peerOf(n).Limits().CombineKeys})
	for range 3 {
		spilled := int64(0)
		got := collect(t, n, sums, data.WithProgress(func(s data.Stats) {
			if held := peerOf(n).Stats().Bytes; held > budget {
				t.Errorf("the peer holds %d bytes, and may hold %d", held, budget)
			}
			if len(s.Steps) > 0 {
				spilled = s.Steps[len(s.Steps)-1].Spilled
			}
		}))
		if !slices.Equal(got, want) || spilled == 0 {
			t.Fatalf("the sums differ, or nothing was spilled (%d bytes)", spilled)
		}
	}
	if s := peerOf(n).Stats(); s.Hits == 0 || s.Misses <= 8 {
		t.Errorf("some parts should come from memory and some from disk: %+v", s)
	}
	kept.Drop()
	holdsNothing(t, n)
	if !slices.Equal(collect(t, n, sums), want) {
		t.Error("the sums differ after Drop")
	}
}

func TestChangedKeptValue(t *testing.T) { bubble.Parallel(t, testChangedKeptValue) }

func testChangedKeptValue(t *testing.T) {
	n, kept := start(t, 1, nil).Nodes()[0], counting(20_000, 4).Parts(2).Keep()
	for range 3 {
		if sum, err := raise.Of(kept).Reduce(t.Context(), n, add); err != nil || sum[0] != 20_000*20_001/2 {
			t.Fatalf("sum is %v, %v", sum, err)
		}
	}
	if s := peerOf(n).Stats(); s.Changed == 0 {
		t.Errorf("no change was noticed: %+v", s)
	}
}

func TestBroadcast(t *testing.T) { bubble.Parallel(t, testBroadcast) }

func testBroadcast(t *testing.T) {
	nodes := start(t, 2, &dataset.Limits{Kept: 1 << 20, Work: 1 << 20, CombineKeys: 100}).Nodes()
	table := slices.Repeat([]int{5, 6, 7}, 20_000)
	f := lookUp.With(table)
	table[0] = -1 // f has a copy
	wantRows(t, nodes[0], f.Of(counting(3, 1)), "[{0 5} {1 6} {2 7}]")
	wantError(t, nodes[0], lookUp.With(table).Of(counting(3, 1)), nil, "has changed its parameter")
	wantError(t, nodes[0], lookUp.With(table[:3]).Of(counting(3, 1)), nil, "has changed its parameter")
	wantError(t, nodes[0], lookUp.With(make([]int, 2<<20)).Of(counting(1, 1)), overlay.ErrTooLarge, "join with it")
	wantError(t, nodes[0], lookUp.With(make([]int, 200_000)).Of(counting(1, 1)), overlay.ErrTooLarge, "join with it") // only once it is decoded
	holdsNothing(t, nodes...)
}

// A parameter that is too large to come with its tasks is decoded once, and one that was changed does not stay.
func TestSharedBroadcast(t *testing.T) { bubble.Parallel(t, testSharedBroadcast) }

func testSharedBroadcast(t *testing.T) {
	n, table := start(t, 1, nil).Nodes()[0], slices.Repeat([]int{5, 6, 7}, 40_000)
	wantRows(t, n, lookUp.With(table).Of(counting(4, 1)), "[{0 5} {1 6} {2 7} {3 5}]")
	table[0] = -1
	wantError(t, n, lookUp.With(table).Of(counting(1, 1)), nil, "has changed its parameter")
	if s := peerOf(n).Stats(); s.Changed == 0 {
		t.Errorf("no shared value was dropped: %+v", s)
	}
	holdsNothing(t, n)
}

// copies has the first element of each decoded parameter that noteCopy has seen.
var (
	copies   sync.Map
	noteCopy = data.MapValuesWith(family, "note copy", func(_ ctx, table []int, k int, _ []int) (int, error) {
		copies.Store(&table[0], true)
		return table[k], nil
	})
)

// A broadcast that runs use again is decoded for the first two of them only. It goes a while after the last one, and comes back with the next.
func TestBroadcastOfManyRuns(t *testing.T) { bubble.Parallel(t, testBroadcastOfManyRuns) }

func testBroadcastOfManyRuns(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	f := noteCopy.With(slices.Repeat([]int{5, 6, 7}, 40_000))
	for _, want := range []int{2, 1} {
		copies.Clear()
		for range 5 {
			wantRows(t, n, f.Of(counting(4, 1)), "[{0 5} {1 6} {2 7} {3 5}]")
		}
		decoded := 0
		for range copies.Range {
			decoded++
		}
		if decoded != want {
			t.Errorf("five runs have decoded it %d times, want %d", decoded, want)
		}
		time.Sleep(time.Minute)
		holdsNothing(t, n)
	}
}

var (
	thrice = data.FlatMap(family, "thrice", func(_ ctx, k int, v []int, emit emits) error {
		for range 3 {
			emit(k, v)
		}
		return nil
	})
	constant = data.MapValuesWith(family, "constant", func(_ ctx, p []int, _ int, _ []int) ([]int, error) { return p, nil })
	explode  = data.Reduce(family, "explode", func([]int, []int) []int { panic("boom") })
)

// A function may change its value, also if the function before it emits that value again, or has it from its parameter.
func TestChangedValueIsNotShared(t *testing.T) { bubble.Parallel(t, testChangedValueIsNotShared) }

func testChangedValueIsNotShared(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	wantRows(t, n, raise.Of(thrice.Of(counting(1, 1))), "[{0 [1]} {0 [1]} {0 [1]}]")
	wantRows(t, n, raise.Of(constant.With([]int{5}).Of(counting(2, 1).Parts(1))), "[{0 [6]} {1 [6]}]")
}

// Each part has one row, so only the caller's goroutine calls the reducer.
func TestReducerPanicsAtTheCaller(t *testing.T) { bubble.Parallel(t, testReducerPanicsAtTheCaller) }

func testReducerPanicsAtTheCaller(t *testing.T) {
	_, err := counting(2, 1).Parts(2).Reduce(t.Context(), start(t, 1, nil).Nodes()[0], explode)
	if err == nil || !strings.Contains(err.Error(), `boom, in function "explode"`) {
		t.Errorf("error is %v", err)
	}
}

func TestOneInstantIsOneKey(t *testing.T) { bubble.Parallel(t, testOneInstantIsOneKey) }

func testOneInstantIsOneKey(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	at := func(zone *time.Location) data.Set[time.Time, int] {
		return data.From(maps.All(map[time.Time]int{noon.In(zone): 1}))
	}
	joined := data.Join(at(time.Local), at(time.FixedZone("CET", 3600)))
	wantRows(t, start(t, 1, nil).Nodes()[0], joined, "[{2026-03-01 12:00:00 +0000 UTC {1 1 true true}}]")
}

func TestPartsOfASortedSet(t *testing.T) { bubble.Parallel(t, testPartsOfASortedSet) }

func testPartsOfASortedSet(t *testing.T) {
	n, sorted := start(t, 1, nil).Nodes()[0], raise.Of(counting(50, 1).Sort().Keep())
	wantRows(t, n, sorted.Parts(3), fmt.Sprint(collect(t, n, sorted)))
}

func TestSetsDividedAlikeDoNotMove(t *testing.T) { bubble.Parallel(t, testSetsDividedAlikeDoNotMove) }

func testSetsDividedAlikeDoNotMove(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	a, b := counting(50, 1).ReduceByKey(add).Keep(), raise.Of(counting(70, 1).Distinct()).Keep()
	collect(t, n, a.Union(b))
	got, err := merge.Of(data.Join(odd.Of(a), b)).ReduceByKey(add).Explain(t.Context(), n)
	if want := "1: odd, join, merge, reduce by add; reads a kept set in place; reads a kept set in place\n"; err != nil || got != want {
		t.Errorf("plan is %q, %v, want %q", got, err, want)
	}
}

func TestLostPeers(t *testing.T) { bubble.Parallel(t, testLostPeers) }

func testLostPeers(t *testing.T) {
	nodes := start(t, 3, nil).Nodes()
	kept := raise.Of(counting(60_000, 4).Parts(12)).Keep()
	sums := fraction.Of(kept).ReduceByKey(addFloat)
	want := collect(t, nodes[0], sums)
	victim := slices.MaxFunc(nodes[1:], func(a, b *overlay.Node) int { return peerOf(a).Stats().Parts - peerOf(b).Stats().Parts })
	if peerOf(victim).Stats().Parts == 0 {
		t.Fatal("no worker keeps a part")
	}
	victim.Kill()
	if !slices.Equal(collect(t, nodes[0], sums), want) {
		t.Error("the sums differ after a peer was lost")
	}
}

var (
	throws atomic.Uint64
	dice   = data.MapValues(family, "dice", func(ctx, int, []int) (uint64, error) { return throws.Add(1), nil })
)

// The only worker loses what it kept, and cannot make the same again.
func TestRandomFunction(t *testing.T) { bubble.Parallel(t, testRandomFunction) }

func testRandomFunction(t *testing.T) {
	ring := overlaytest.Start(t, 2, func(i int, c *overlay.Config) { c.Funcs, c.Workers = []overlay.AnyFunc{family}, 3*i-1 })
	kept := dice.Of(counting(20_000, 1).Parts(1)).Keep()
	if _, err := kept.Count(t.Context(), ring.Nodes()[0]); err != nil {
		t.Fatal(err)
	}
	ring.Nodes()[1].Kill()
	ring.Restart(ring.Nodes()[1])
	wantError(t, ring.Nodes()[0], kept, data.ErrNotRepeatable, "")
}

// Peers wait a minute for an owner that is gone, and then drop its sets.
func TestProgramEndsWithoutDrop(t *testing.T) { bubble.Parallel(t, testProgramEndsWithoutDrop) }

func testProgramEndsWithoutDrop(t *testing.T) {
	nodes := overlaytest.Start(t, 2, func(i int, c *overlay.Config) { c.Funcs, c.Workers = []overlay.AnyFunc{family}, 3*i-1 }).Nodes()
	collect(t, nodes[0], fraction.Of(counting(20_000, 4).Parts(2).Keep()))
	if peerOf(nodes[1]).Stats().Parts != 2 {
		t.Fatalf("the worker holds %+v", peerOf(nodes[1]).Stats())
	}
	nodes[0].Close()
	holdsNothing(t, nodes[1])
}

func TestDurableRun(t *testing.T) { bubble.Parallel(t, testDurableRun) }

func testDurableRun(t *testing.T) {
	nodes := start(t, 3, nil).Nodes()
	words := numbers.Of(data.Lines(file(t, "1 2\n2 4\n"))).Keep()
	plan := data.LeftJoin(data.Group(words), data.From(maps.All(map[string]bool{"2": true}))).Sort()
	want := fmt.Sprint(collect(t, nodes[0], plan))
	job, err := plan.Start(t.Context(), nodes[0])
	if err != nil {
		t.Fatal(err)
	}
	nodes[0].Kill()
	var got []overlay.Pair[string, data.Joined[[]int, bool]]
	for row, err := range data.Result[string, data.Joined[[]int, bool]](t.Context(), nodes[1], job) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, row)
	}
	if fmt.Sprint(got) != want || want != "[{1 {[100] false true false}} {2 {[50 50] true true true}} {4 {[25] false true false}}]" {
		t.Errorf("rows are %v, and %s without the ring", got, want)
	}
	for _, err := range data.Result[string, int](t.Context(), nodes[2], job) {
		if err == nil || !strings.Contains(err.Error(), "other types") {
			t.Errorf("with other types: %v", err)
		}
	}
}

// A task with many keys combines them in batches, which must not change the order of a key's values.
func TestManyKeysAddUpInOrder(t *testing.T) { bubble.Parallel(t, testManyKeysAddUpInOrder) }

func testManyKeysAddUpInOrder(t *testing.T) {
	const rows, keys = 100_003, 20_000
	want := make([]float64, keys)
	for k := range rows {
		want[k%keys] += 1 / float64(k+3)
	}
	got := collect(t, start(t, 1, nil).Nodes()[0], fraction.Of(counting(rows, 1).Parts(1)).ReduceByKey(addFloat))
	if len(got) != keys || slices.ContainsFunc(got, func(r overlay.Pair[int, float64]) bool { return r.Value != want[r.Key] }) {
		t.Errorf("%d sums, which differ from those of a loop", len(got))
	}
}
