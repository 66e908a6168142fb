package typed_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

type privateEdge struct{ from, to int }

// nodeWith returns a ring's node that has functions, and the lines of a text under the key "in".
func nodeWith(t *testing.T, text string, funcs ...overlay.AnyFunc) *overlay.Node {
	t.Helper()
	n := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.Funcs, c.Workers = funcs, 2 }).Nodes()[0]
	if _, err := n.Put(t.Context(), "in", []byte(text)); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestTaskKeepsPrivateFields(t *testing.T) { bubble.Parallel(t, testTaskKeepsPrivateFields) }

func testTaskKeepsPrivateFields(t *testing.T) {
	type path struct {
		Name  string
		edges []privateEdge
	}
	f := overlay.Func("same/v1", func(_ context.Context, p path) (path, error) { return p, nil })
	n, want := nodeWith(t, "", f), path{"caf\xe9", []privateEdge{{1, 5}}}
	for _, durable := range []bool{false, true} {
		job, err := f.SubmitWith(t.Context(), n, overlay.JobSpec{Durable: durable}, want)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := job.Wait(t.Context()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%#v, %v", got, err)
		}
		if all, err := n.Wait(t.Context(), job.ID()); err != nil || string(all.Results[0].Output) != `{"Name":"caf\ufffd"}` {
			t.Errorf("readers of JSON get %+v, %v", all.Results, err)
		}
	}
}

// keysComeSorted emits keys backwards, with values that JSON cannot hold. They must come back in order.
func keysComeSorted[K any](t *testing.T, keys ...K) {
	t.Helper()
	m := overlay.MapReduce("keys/v1", func(_ context.Context, _ overlay.Line, emit func(K, float64)) error {
		for _, key := range slices.Backward(keys) {
			emit(key, math.Inf(1))
		}
		return nil
	}, func(_ context.Context, _ K, values iter.Seq[float64], emit func([]float64)) error {
		emit(slices.Collect(values))
		return nil
	})
	n := nodeWith(t, "line\n", m)
	for _, durable := range []bool{false, true} {
		var got []K
		for row, err := range m.Run(t.Context(), n, overlay.Inputs{Keys: []string{"in"}, Durable: durable}) {
			if err != nil || !slices.Equal(row.Value, []float64{math.Inf(1)}) {
				t.Fatalf("%v, %v", row, err)
			}
			got = append(got, row.Key)
		}
		if !reflect.DeepEqual(got, keys) {
			t.Errorf("%#v, want %#v", got, keys)
		}
	}
}

func TestMapReduceSortsKeysByValue(t *testing.T) { bubble.Parallel(t, testMapReduceSortsKeysByValue) }

func testMapReduceSortsKeysByValue(t *testing.T) {
	type id int32
	keysComeSorted[id](t, -1, 2, 9, 10)
	keysComeSorted(t, math.Inf(-1), 2, 9.5, 10)
	keysComeSorted(t, privateEdge{1, 2}, privateEdge{1, 10}, privateEdge{3, 0})
	keysComeSorted(t, [2]string{"M\xf6ller", "x"}, [2]string{"M\xfcller", "x"})
}

// lastDigits counts numbers by their last digit. It emits before it fails.
var lastDigits = overlay.MapReduce("digits/v1", func(_ context.Context, line overlay.Line, emit func(int, int)) error {
	emit(-1, 1)
	n, err := strconv.Atoi(line.Text())
	emit(n%10, 2*n/(n+n)) // 1, or a panic for 0
	return err
}, func(_ context.Context, _ int, ones iter.Seq[int], emit func(int)) error {
	emit(len(slices.Collect(ones)))
	return nil
})

func TestMapReduceSetsBadRecordsAside(t *testing.T) {
	bubble.Parallel(t, testMapReduceSetsBadRecordsAside)
}

func testMapReduceSetsBadRecordsAside(t *testing.T) {
	n := nodeWith(t, "11\n0\n21\n99999999999999999999\n2\n", lastDigits)
	var got []string
	var stats overlay.MapReduceStats
	for row, err := range lastDigits.Run(t.Context(), n, overlay.Inputs{Keys: []string{"in"}, SkipBad: true, Maps: 3, Progress: func(s overlay.MapReduceStats) { stats = s }}) {
		if bad := new(overlay.BadRecord); errors.As(err, &bad) {
			got = append(got, fmt.Sprintf("%s %d %s %.14s", bad.Input, bad.Offset, bad.Data, bad.Reason))
		} else {
			got = append(got, fmt.Sprint(row, err))
		}
	}
	want := []string{"{-1 3} <nil>", "{1 2} <nil>", "{2 1} <nil>", "in 3 0 panic: runtime", "in 8 99999999999999999999 strconv.Atoi: "}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if stats.Maps != 3 || stats.Heaviest != "-1" || stats.HeaviestRecords != 3 {
		t.Errorf("%d map tasks; the heaviest key is %q with %d", stats.Maps, stats.Heaviest, stats.HeaviestRecords)
	}
}

func TestMapReduceSharesAShortList(t *testing.T) { bubble.Parallel(t, testMapReduceSharesAShortList) }

func testMapReduceSharesAShortList(t *testing.T) {
	n := nodeWith(t, strings.Repeat("1234567890123457\n", 600), lastDigits)
	maps := 0
	for _, err := range lastDigits.Run(t.Context(), n, overlay.Inputs{Keys: []string{"in"}, Progress: func(s overlay.MapReduceStats) { maps = s.Maps }}) {
		if err != nil {
			t.Fatal(err)
		}
	}
	if maps < 8 {
		t.Errorf("%d map tasks", maps)
	}
	for _, err := range lastDigits.Run(t.Context(), n, overlay.Inputs{Keys: []string{"in"}, Maps: 5000}) {
		if !errors.Is(err, &client.Error{Code: client.CodeUsage}) {
			t.Errorf("too many map tasks: %v", err)
		}
	}
}
