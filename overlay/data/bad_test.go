package data_test

import (
	"errors"
	"fmt"
	"iter"
	"net/http/httptest"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// lookup is a parameter with a map inside.
type lookup struct {
	Table map[int]int
	Keep  bool // the function leaves what it writes
}

// scribble uses its parameter as room to work in. Unless it is told to keep what it wrote, it takes that out again.
var scribble = data.MapValuesWith(family, "scribble", func(_ ctx, p lookup, k int, v []int) ([]int, error) {
	for i := range 2000 {
		p.Table[-1-i] = k
	}
	runtime.Gosched()
	sum := v[0] + p.Table[k]
	for i := range 2000 {
		if sum += p.Table[-1-i] - k; !p.Keep {
			delete(p.Table, -1-i)
		}
	}
	return []int{sum}, nil
})

// Go ends a process in which two goroutines write to one map. With the small budget there is room for one copy only, so tasks wait.
func TestWritesToBroadcastMap(t *testing.T) { bubble.Parallel(t, testWritesToBroadcastMap) }

func testWritesToBroadcastMap(t *testing.T) {
	n := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.Funcs, c.Workers = []overlay.AnyFunc{family}, 4 }).Nodes()[0]
	tables := [2]map[int]int{{}, {}}
	for k := range 20_000 {
		tables[0][k], tables[1][k] = k, 2*k
	}
	rows, f, g := counting(64, 1).Parts(8), scribble.With(lookup{Table: tables[0]}), scribble.With(lookup{Table: tables[1]})
	for _, budget := range []int64{64 << 20, 700 << 10} {
		peerOf(n).SetLimits(dataset.Limits{Kept: budget, Work: 1 << 20, CombineKeys: 100})
		sum, err := f.Of(f.Of(rows)).Reduce(t.Context(), n, add, data.WithProgress(func(data.Stats) {
			if held := peerOf(n).Stats().Bytes; held > budget {
				t.Errorf("the peer holds %d bytes, and may hold %d", held, budget)
			}
		}))
		if err != nil || sum[0] != 3*63*32 {
			t.Errorf("sum is %v, %v", sum, err)
		}
		if sum, err := g.Of(f.Of(rows)).Union(f.Of(g.Of(rows))).Reduce(t.Context(), n, add); err != nil || sum[0] != 8*63*32 {
			t.Errorf("with two parameters the sum is %v, %v", sum, err)
		}
		wantError(t, n, scribble.With(lookup{tables[0], true}).Of(rows), nil, `"scribble" has changed its parameter`)
		holdsNothing(t, n)
	}
}

var product = data.Map(family, "product", func(_ ctx, k int, p data.Joined[int, int]) (int, []int, error) {
	return k % 7, []int{(p.Left + 1) * (p.Right + 1)}, nil
})

// Nine rows of ten have the key 0. Its pairs are made by several tasks, unless each of these would emit the rows without a match.
func TestHeavyKeyOnBothSides(t *testing.T) { bubble.Parallel(t, testHeavyKeyOnBothSides) }

func testHeavyKeyOnBothSides(t *testing.T) {
	const rows = 1000
	n := start(t, 2, &dataset.Limits{Kept: 1 << 20, Work: 2 << 10, CombineKeys: 100}).Nodes()[0]
	keyOf := func(i, side int) (key [8]int) { // a long key makes the part heavy with few pairs
		if i%10 == 0 {
			key[0] = 1 + i + side*10
		}
		return key
	}
	side := func(side int) data.Set[[8]int, int] {
		return data.From(func(yield func([8]int, int) bool) {
			for i := range rows {
				yield(keyOf(i, side), 1)
			}
		})
	}
	type joined = data.Set[[8]int, data.Joined[int, int]]
	const pairs = 900*900 + 99
	for name, c := range map[string]struct {
		set    joined
		rows   int64
		spread bool
	}{
		"inner": {data.Join(side(0), side(1)), pairs, true},
		"left":  {data.LeftJoin(side(0), side(1)), pairs + 1, true},
		"outer": {data.OuterJoin(side(0), side(1)), pairs + 2, false},
	} {
		tasks := 0
		got, err := c.set.Count(t.Context(), n, data.WithProgress(func(s data.Stats) { tasks = s.Steps[len(s.Steps)-1].Tasks }))
		if err != nil || got != c.rows || tasks > 8 != c.spread {
			t.Errorf("%s: %d rows of %d tasks, %v", name, got, tasks, err)
		}
	}
}

// A heavy part that is spread gives the same rows in the same order on any ring, also through a later shuffle.
func TestSpreadJoinIsRepeatable(t *testing.T) { bubble.Parallel(t, testSpreadJoinIsRepeatable) }

func testSpreadJoinIsRepeatable(t *testing.T) {
	many := data.From(func(yield func(int, int) bool) {
		for i := range 20_000 {
			yield(i%10/9*i, i)
		}
	})
	few := data.From(func(yield func(int, int) bool) { _ = yield(0, 1) && yield(0, 2) && yield(9, 3) })
	joined, tasks := data.Join(few, many), 0
	one, three := start(t, 1, nil).Nodes()[0], start(t, 3, nil).Nodes()[0]
	want := collect(t, one, joined, data.WithProgress(func(s data.Stats) { tasks = s.Steps[len(s.Steps)-1].Tasks }))
	if tasks <= 8 || len(want) != 2*18_000+1 || !slices.Equal(collect(t, three, joined, data.WithJob(overlay.JobSpec{Durable: true})), want) {
		t.Errorf("%d rows of %d tasks, or three peers give others", len(want), tasks)
	}
	sums := map[int]int{}
	for _, r := range want {
		sums[r.Key%7] += (r.Value.Left + 1) * (r.Value.Right + 1)
	}
	wantRows(t, three, product.Of(joined).ReduceByKey(add).Sort(), fmt.Sprintf("[{0 [%d]} {2 [%d]}]", sums[0], sums[2]))
	if groups := collect(t, three, data.Group(joined).Sort()); len(groups) != 2 || len(groups[0].Value) != 2*18_000 {
		t.Errorf("%d groups", len(groups))
	}
}

var (
	refuse = data.MapParts(family, "refuse", func(_ ctx, lines iter.Seq2[data.Place, string], _ emits) error {
		for _, line := range lines {
			if line == "x" {
				return errors.New("no x")
			}
			if line == "y" {
				panic("no y")
			}
		}
		return errors.New("no end")
	})
	burst = data.Reduce(family, "burst", func(int, int) int { panic("boom") })
)

func TestErrorsNameTheRow(t *testing.T) { bubble.Parallel(t, testErrorsNameTheRow) }

func testErrorsNameTheRow(t *testing.T) {
	n := start(t, 1, nil).Nodes()[0]
	for _, end := range []string{"\n", "\r\n", "\r"} {
		path := file(t, "\xef\xbb\xbf"+strings.Repeat("1 2"+end, 776)+"x"+end+"3"+end)
		for _, parts := range []int{1, 7} {
			wantError(t, n, numbers.Of(data.Lines(path).Parts(parts)), nil, `"numbers", at line 777 of `+path+` ("x"): no number`)
		}
		good, _ := numbers.Try(data.Lines(path).Parts(7))
		if count, err := good.Count(t.Context(), n); err != nil || count != 2*776+1 {
			t.Errorf("%d numbers in lines that end with %q: %v", count, end, err)
		}
	}
	// The task has a further file after the one at which its function panics.
	wantError(t, n, numbers.Of(data.Lines(file(t, "1\n0\n"), file(t, "1\n"))), nil, `divide by zero, in function "numbers", at line 2 of`)
	path := file(t, "a\nx\nb\n")
	wantError(t, n, numbers.Of(data.Lines(path).Sort()), nil, `"numbers", at byte 0 of `+path)
	wantError(t, n, refuse.Of(data.Lines(path)), nil, `"refuse", at line 2 of `+path+` ("x"): no x`)
	wantError(t, n, refuse.Of(data.Lines(file(t, "a\ny\nb\n"))), nil, `no y, in function "refuse", at line 2 of`)
	wantError(t, n, refuse.Of(data.Lines(file(t, "a\n"))), nil, `"refuse": no end`)
	for _, parts := range []int{1, 3} { // before and after the shuffle
		words := numbers.Of(data.Lines(file(t, "25\n10\n25\n")).Parts(parts))
		wantError(t, n, words.ReduceByKey(burst), nil, `boom, in function "burst", at key "25"`)
	}
}

func TestInputOfAKeptSetHasChanged(t *testing.T) { bubble.Parallel(t, testInputOfAKeptSetHasChanged) }

func testInputOfAKeptSetHasChanged(t *testing.T) {
	ring := overlaytest.Start(t, 2, func(i int, c *overlay.Config) { c.Funcs, c.Workers = []overlay.AnyFunc{family}, 3*i-1 })
	path := file(t, strings.Repeat("1 2 3\n", 10_000))
	kept := numbers.Of(data.Lines(path)).Keep()
	collect(t, ring.Nodes()[0], kept)
	ring.Nodes()[1].Kill()
	ring.Restart(ring.Nodes()[1])
	wait.NoError(t, os.WriteFile(path, []byte("4\n"), 0o600))
	wantError(t, ring.Nodes()[0], kept, nil, "a part of a kept set was lost, and cannot be computed again")
}

func TestGuestIsRefused(t *testing.T) { bubble.Parallel(t, testGuestIsRefused) }

func testGuestIsRefused(t *testing.T) {
	ring := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.Open = false })
	invitation, err := ring.Nodes()[0].Invite(t.Context(), client.InviteSpec{Role: "submit"})
	if err != nil {
		t.Fatal(err)
	}
	config := ring.Config()
	config.Peers = []string{invitation.Token}
	guest, err := overlay.Join(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer guest.Close()
	wantError(t, guest, counting(1, 1), &client.Error{Code: client.CodeRefused}, "this node is a guest")
}

// A peer without room for a set leaves it to another one. If there is none, the run fails by name, and leaves nothing.
func TestNoRoomOnDisk(t *testing.T) { bubble.Parallel(t, testNoRoomOnDisk) }

func testNoRoomOnDisk(t *testing.T) {
	ring := func(scratch ...int64) []*overlay.Node {
		return overlaytest.Start(t, len(scratch), func(i int, c *overlay.Config) {
			c.Funcs, c.Scratch, c.Metrics = []overlay.AnyFunc{family}, scratch[i], true
		}).Nodes()
	}
	hasFiles := func(n *overlay.Node) bool {
		answer := httptest.NewRecorder()
		n.Metrics().ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
		return !strings.Contains(answer.Body.String(), "\nchorus_scratch_bytes 0\n")
	}
	kept := noise.With(200).Of(counting(8, 1)).Keep()
	n := ring(500 << 10)[0]
	if _, err := kept.Count(t.Context(), n); err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("error is %v", err)
	}
	wait.For(t, "the files are gone", func() bool { return !hasFiles(n) })
	nodes := ring(500<<10, 0)
	if count, err := kept.Count(t.Context(), nodes[0]); err != nil || count != 8*200 || !hasFiles(nodes[1]) {
		t.Errorf("%d rows, %v", count, err)
	}
	kept.Drop()
	wait.For(t, "the files are gone", func() bool { return !slices.ContainsFunc(nodes, hasFiles) })
}

// The doctor at any peer tells of a peer whose kept sets do not fit into its memory.
func TestDoctorFindsTooLittleMemory(t *testing.T) { bubble.Parallel(t, testDoctorFindsTooLittleMemory) }

func testDoctorFindsTooLittleMemory(t *testing.T) {
	nodes := overlaytest.Start(t, 2, func(i int, c *overlay.Config) { c.Funcs, c.Workers = []overlay.AnyFunc{family}, 3*i-1 }).Nodes()
	peerOf(nodes[1]).SetLimits(dataset.Limits{Kept: 1, Work: 1 << 20, CombineKeys: 100})
	kept := noise.With(40).Of(counting(50, 1).Parts(50)).Keep()
	for range 2 {
		collect(t, nodes[0], firstByte.Of(kept))
	}
	d, err := nodes[0].Doctor(t.Context())
	if err != nil || !slices.ContainsFunc(d.Checks, func(c client.Check) bool { return c.Name == "datasets" && strings.Contains(c.Detail, "100 of 100") }) {
		t.Errorf("%+v, %v", d.Checks, err)
	}
}
