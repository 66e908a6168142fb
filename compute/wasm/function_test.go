//go:build unix

package wasm_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/compute/wasm/batch"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// A module that maps and one that adds count words, with many records in one call.
func TestGoFunctions(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	pool, words := build(t, "./example/mapwords", asReactor)
	_, sum := build(t, "./example/sum", asReactor)
	calls := 0
	function := func(role batch.Role, module []byte) *wasm.Function {
		return wasm.NewFunction(role, func(input []byte) (wasm.Result, error) {
			calls++
			return pool.Run(t.Context(), wasm.Request{Module: module, Input: input})
		})
	}
	values := map[string][]string{}
	mapper := function(batch.Map, words)
	collect := func(key, value []byte) error {
		values[string(key)] = append(values[string(key)], string(value))
		return nil
	}
	for range 1000 {
		if err := mapper.Map([]byte("the cat and the dog"), collect); err != nil {
			t.Fatal(err)
		}
	}
	if err := mapper.Flush(collect); err != nil {
		t.Fatal(err)
	}
	for _, role := range []batch.Role{batch.Combine, batch.Reduce} {
		reducer := function(role, sum)
		var got []string
		show := func(key, value []byte) error {
			got = append(got, fmt.Sprintf("%s %s", key, value))
			return nil
		}
		for _, key := range []string{"and", "cat", "dog", "the"} {
			if err := reducer.Reduce([]byte(key), bytesOf(values[key]), show); err != nil {
				t.Fatal(err)
			}
		}
		if err := reducer.Flush(show); err != nil {
			t.Fatal(err)
		}
		if want := []string{"and 1000", "cat 1000", "dog 1000", "the 2000"}; !slices.Equal(got, want) {
			t.Errorf("%c: %q, want %q", role, got, want)
		}
	}
	if calls != 3 {
		t.Errorf("%d calls of modules, want 3", calls)
	}
	// A value that is no number is found among many.
	reducer := function(batch.Reduce, sum)
	bad := func() error {
		for i := range 100 {
			value := "1"
			if i == 77 {
				value = "one"
			}
			if err := reducer.Reduce(fmt.Appendf(nil, "key %02d", i), bytesOf([]string{"1", value}), collect); err != nil {
				return err
			}
		}
		return reducer.Flush(collect)
	}
	if err := bad(); err == nil || !strings.Contains(err.Error(), `key "key 77"`) || !strings.Contains(err.Error(), `parsing "one"`) {
		t.Errorf("%v, want one that names key 77 and its value", err)
	}
	// A module that is called for what it cannot do says so.
	mapper = function(batch.Map, sum)
	if err := errors.Join(mapper.Map([]byte("text"), collect), mapper.Flush(collect)); err == nil || !strings.Contains(err.Error(), "--reduce") {
		t.Errorf("a reduce function that is to map: %v", err)
	}
}

func bytesOf(values []string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, v := range values {
			if !yield([]byte(v)) {
				return
			}
		}
	}
}

// joins is a function in place of a module, which joins the values of a key. Its limit is on what it is called with.
func joins(limit int, calls *int) func([]byte) (wasm.Result, error) {
	return func(input []byte) (wasm.Result, error) {
		*calls++
		if len(input) > limit {
			return wasm.Result{}, &wasm.Error{Kind: wasm.KindOutput}
		}
		var out []byte
		for r := batch.NewReader(input[1:]); r.More(); {
			key := r.Bytes()
			if string(key) == "bad" {
				return wasm.Result{Log: []byte("started\npanic: boom\n\ngoroutine 1\n")}, &wasm.Error{Kind: wasm.KindTrap}
			}
			var all []byte
			for v := range r.Values() {
				all = append(all, v...)
			}
			out = batch.AppendPair(out, key, all)
		}
		return wasm.Result{Output: out}, nil
	}
}

// Whatever has no room in one call is divided, and keeps its order.
func TestFunctionDivides(t *testing.T) {
	letters := strings.Split("abcdefghijklmnopqrstuvwxyz", "")
	for _, limit := range []int{12, 40, 1 << 20} {
		calls := 0
		f := wasm.NewFunction(batch.Combine, joins(limit, &calls))
		var got []string
		emit := func(key, value []byte) error {
			got = append(got, fmt.Sprintf("%s:%s", key, value))
			return nil
		}
		for _, key := range letters {
			if err := f.Reduce([]byte(key), bytesOf([]string{key, "2", "3"}), emit); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Flush(emit); err != nil {
			t.Fatal(err)
		}
		var want []string
		for _, key := range letters {
			want = append(want, key+":"+key+"23")
		}
		if !slices.Equal(got, want) {
			t.Errorf("limit %d: %q, want %q", limit, got, want)
		}
		t.Logf("limit %d: %d calls", limit, calls)
	}
}

func TestFunctionFailures(t *testing.T) {
	nothing := func(_, _ []byte) error { return nil }
	reduce := func(f *wasm.Function, keys ...string) error {
		for _, key := range keys {
			if err := f.Reduce([]byte(key), bytesOf([]string{"1"}), nothing); err != nil {
				return err
			}
		}
		return f.Flush(nothing)
	}
	calls := 0
	err := reduce(wasm.NewFunction(batch.Reduce, joins(1<<20, &calls)), "a", "b", "bad", "c")
	if err == nil || err.Error() != `key "bad": wasm: trap: panic: boom` {
		t.Errorf("%v, want the key and the panic", err)
	}
	puts := func(out []byte) func([]byte) (wasm.Result, error) {
		return func([]byte) (wasm.Result, error) { return wasm.Result{Output: out}, nil }
	}
	if err := reduce(wasm.NewFunction(batch.Combine, puts(batch.AppendPair(nil, []byte("z"), nil))), "a", "b"); err == nil || !strings.Contains(err.Error(), `"z"`) {
		t.Errorf("another key: %v", err)
	}
	backwards := batch.AppendPair(batch.AppendPair(nil, []byte("b"), nil), []byte("a"), nil)
	if err := reduce(wasm.NewFunction(batch.Combine, puts(backwards)), "a", "b"); err == nil || !strings.Contains(err.Error(), "order") {
		t.Errorf("keys in another order: %v", err)
	}
	if err := reduce(wasm.NewFunction(batch.Reduce, puts([]byte{200})), "a"); !errors.Is(err, batch.ErrMalformed) {
		t.Errorf("malformed output: %v", err)
	}
	calls = 0
	ended := func([]byte) (wasm.Result, error) { calls++; return wasm.Result{}, context.Canceled }
	if err := reduce(wasm.NewFunction(batch.Reduce, ended), "a", "b", "c"); !errors.Is(err, context.Canceled) || calls != 1 {
		t.Errorf("%v after %d calls, want the error of the context after one", err, calls)
	}
}

// BenchmarkGoFunction maps text to words.
func BenchmarkGoFunction(b *testing.B) {
	pool, words := build(b, "./example/mapwords", asReactor)
	text := bytes.Repeat([]byte("func (t *table) add(key, value []byte, room int64) (bool, error) {"), 15_000)
	hash := sha256.Sum256(words)
	var busy, memory int64
	f := wasm.NewFunction(batch.Map, func(input []byte) (wasm.Result, error) {
		result, err := pool.Run(b.Context(), wasm.Request{Module: words, Hash: hash, Input: input})
		busy += int64(result.Elapsed)
		memory = max(memory, result.Memory)
		return result, err
	})
	pairs := 0
	count := func(_, _ []byte) error { pairs++; return nil }
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		for line := range slices.Chunk(text, 66) {
			if err := f.Map(line, count); err != nil {
				b.Fatal(err)
			}
		}
		if err := f.Flush(count); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(busy)/1e6/float64(b.N), "module-ms/op")
	b.ReportMetric(float64(pairs)/float64(b.N), "pairs/op")
	b.ReportMetric(float64(memory>>20), "MiB")
}
