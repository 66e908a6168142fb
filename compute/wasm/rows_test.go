//go:build unix

package wasm_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/compute/wasm/batch"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// A question in SQL learns what a module emits for each row.
func TestRows(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	pool, words := build(t, "./example/mapwords", asReactor)
	_, sum := build(t, "./example/sum", asReactor)
	calls := 0
	rows := func(module []byte) *wasm.Rows {
		return wasm.NewRows(func(ctx context.Context, r wasm.Request) (wasm.Result, error) {
			calls++
			return pool.Run(ctx, r)
		}, wasm.Request{Module: module})
	}
	key := func(b []byte, key string, values ...string) []byte {
		b = batch.AppendKey(b, []byte(key))
		for _, v := range values {
			b = batch.AppendValue(b, []byte(v))
		}
		return batch.EndKey(b)
	}
	records := []byte{byte(batch.MapRows)}
	for _, text := range []string{"to be", "", "or"} {
		records = batch.AppendRecord(records, []byte(text))
	}
	keys := key(key([]byte{byte(batch.ReduceRows)}, "a", "1", "2"), "b", "3")
	for _, c := range []struct {
		module      []byte
		input       []byte
		want, wrong string
	}{
		{words, records, "\x02to\x011\x02be\x011\x80\x00\x80\x00\x02or\x011\x80\x00", ""},
		{sum, keys, "\x01a\x013\x80\x00\x01b\x013\x80\x00", ""},
		{sum, key(keys, "c", "1", "one"), "", `key "c": wasm: exit`},
		{sum, records, "", "in SQL a key and a list of values"},
		{words, keys, "", "in SQL one text"},
	} {
		out, err := rows(c.module).Call(t.Context(), c.input)
		if string(out) != c.want || (err == nil) != (c.wrong == "") || err != nil && !strings.Contains(err.Error(), c.wrong) {
			t.Errorf("%q: %q %v, want %q %s", c.input, out, err, c.want, c.wrong)
		}
	}
	if calls > 10 {
		t.Errorf("%d calls", calls)
	}
}

// A module that loops, or takes all memory, at some row is ended, and the error names the row.
func TestRowsThatFail(t *testing.T) {
	for _, kind := range []wasm.Kind{wasm.KindTime, wasm.KindMemory, wasm.KindTrap} {
		rows := wasm.NewRows(func(_ context.Context, r wasm.Request) (wasm.Result, error) {
			if r.Limits.Time <= 0 || r.Limits.Memory <= 0 || r.Limits.Output <= 0 {
				t.Errorf("limits %+v", r.Limits)
			}
			if bytes.Contains(r.Input, []byte("bad")) {
				return wasm.Result{}, &wasm.Error{Kind: kind}
			}
			return wasm.Result{}, nil
		}, wasm.Request{})
		input := []byte("M")
		for _, text := range []string{"a", "bad", "c"} {
			input = batch.AppendRecord(input, []byte(text))
		}
		if _, err := rows.Call(t.Context(), input); err == nil || err.Error() != `record "bad": wasm: `+string(kind) {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// A module that does not know how rows end is called with one at a time, and after the first input at once.
func TestRowsOfOtherModules(t *testing.T) {
	for name, unknown := range map[string]func(role byte) bool{
		"refuses": func(role byte) bool { return role != 'm' },
		"ignores": func(byte) bool { return false },
	} {
		calls := 0
		rows := wasm.NewRows(func(_ context.Context, r wasm.Request) (wasm.Result, error) {
			calls++
			if unknown(r.Input[0]) {
				return wasm.Result{}, &wasm.Error{Kind: wasm.KindExit}
			}
			var out []byte
			for in := batch.NewReader(r.Input[1:]); in.More(); {
				out = batch.AppendPair(out, in.Bytes(), []byte("x"))
			}
			return wasm.Result{Output: out}, nil
		}, wasm.Request{})
		input := batch.AppendRecord(batch.AppendRecord([]byte("M"), []byte("a")), []byte("b"))
		for range 3 {
			if out, err := rows.Call(t.Context(), input); string(out) != "\x01a\x01x\x80\x00\x01b\x01x\x80\x00" || err != nil {
				t.Errorf("%s: %q %v", name, out, err)
			}
		}
		if calls != 7 {
			t.Errorf("%s: %d calls, want 7", name, calls)
		}
	}
}
