package typed

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/codec"
)

type edge struct{ from, to int }

type cached struct {
	Name  string
	mu    sync.Mutex //nolint:unused // a field that cannot travel
	count int
	Token string `json:"-"`
}

type (
	inner  struct{ Name, Other string }
	shadow struct {
		inner
		Name string
	}
	stamped struct {
		time.Time
		Note string
	}
)

// echo sends a value to a task that returns it. It returns what a caller in Go gets, and the input and the output.
func echo[T any](t *testing.T, v T) (got T, in, out []byte, err error) {
	t.Helper()
	f := Task[T, T]{Name: "echo/v1", Func: func(_ context.Context, v T) (T, error) { return v, nil }}
	if err = f.Check(); err != nil {
		return got, nil, nil, err
	}
	if in, err = EncodeInput(v); err != nil {
		return got, nil, nil, err
	}
	if out, err = f.run(t.Context(), in); err == nil {
		err = DecodeOutput(out, &got)
	}
	return got, in, out, err
}

// arrivesExactly checks a value that JSON would change. shown is what readers of JSON get.
func arrivesExactly[T any](t *testing.T, v T, shown string) {
	t.Helper()
	got, in, out, err := echo(t, v)
	if err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("%#v arrives as %#v, %v", v, got, err)
	}
	if front, _, _ := codec.CutTrailer(out); string(front) != shown {
		t.Errorf("%#v shows as %s, want %s", v, front, shown)
	}
	// Earlier releases read both with json.Unmarshal.
	if json.Valid(in) || json.Valid(out) {
		t.Errorf("an older peer would take %q or %q for %#v", in, out, v)
	}
}

func TestValuesThatJSONWouldChange(t *testing.T) {
	arrivesExactly(t, edge{1, 5}, "{}")
	arrivesExactly(t, "caf\xe9.jpg", `"caf\ufffd.jpg"`)
	arrivesExactly(t, map[string][]string{"a": {"M\xfcller"}}, `{"a":["M\ufffdller"]}`)
	arrivesExactly(t, []float64{1, math.Inf(1)}, `"[1 +Inf]"`)
	arrivesExactly(t, map[edge]bool{{1, 2}: true}, `"map[{from:1 to:2}:true]"`)
	arrivesExactly(t, &cached{Name: "a", count: 3}, `{"Name":"a"}`)
	arrivesExactly(t, shadow{inner{"in", "o"}, "out"}, `{"Other":"o","Name":"out"}`)
	arrivesExactly(t, stamped{time.Unix(0, 0).UTC(), "note"}, `"1970-01-01T00:00:00Z"`)
	arrivesExactly(t, new([]int), "null")
	arrivesExactly(t, struct{ N big.Int }{*big.NewInt(5)}, `{"N":{}}`)
}

// staysJSON checks that a value travels as in earlier releases, and arrives as want.
func staysJSON[T any](t *testing.T, v, want T) {
	t.Helper()
	got, in, out, err := echo(t, v)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%#v arrives as %#v, %v", v, got, err)
	}
	if before, _ := json.Marshal(v); string(in) != string(before) || !json.Valid(out) {
		t.Errorf("%#v travels as %q and %q, not as %q", v, in, out, before)
	}
}

func TestOtherValuesStayJSON(t *testing.T) {
	staysJSON(t, pair{1, 2}, pair{1, 2})
	staysJSON(t, "\uFFFD \\ufffd", "\uFFFD \\ufffd")
	staysJSON(t, int64(1<<60+1), int64(1<<60+1))
	staysJSON(t, edge{}, edge{})
	staysJSON(t, &cached{Name: "a", Token: "secret"}, &cached{Name: "a"})
	staysJSON(t, shadow{inner{"", "o"}, "out"}, shadow{inner{"", "o"}, "out"})
	staysJSON(t, big.NewInt(1<<62+1), big.NewInt(1<<62+1))
	staysJSON(t, struct{ time.Time }{time.Unix(7, 0).UTC()}, struct{ time.Time }{time.Unix(7, 0).UTC()})
	staysJSON(t, json.RawMessage(`"\ufffd"`), json.RawMessage(`"\ufffd"`))
	staysJSON[any](t, nil, nil)
	staysJSON[any](t, []any{5, int64(1 << 60), 1e20, pair{1, 2}}, []any{5.0, float64(1 << 60), 1e20, map[string]any{"A": 1.0, "B": 2.0}})
}

func isRefused[T any](t *testing.T, v T, kind error, want string) {
	t.Helper()
	if got, _, _, err := echo(t, v); !errors.Is(err, kind) || !strings.Contains(err.Error(), want) {
		t.Errorf("%#v arrives as %#v, %v; want %q", v, got, err, want)
	}
}

func TestValuesThatCannotTravel(t *testing.T) {
	type row struct{ Cells map[string]any }
	isRefused[any](t, int64(1<<60+1), codec.ErrValue, "lose digits")
	isRefused(t, row{map[string]any{"id": []uint64{math.MaxUint64}}}, codec.ErrValue, `typed.row.Cells["id"][0] is 18446744073709551615`)
	isRefused[any](t, "caf\xe9", codec.ErrValue, "not UTF-8")
	isRefused[any](t, edge{1, 2}, codec.ErrValue, ".from is a field that JSON drops")
	isRefused[any](t, math.NaN(), codec.ErrValue, "NaN")
	isRefused(t, struct{ err error }{context.Canceled}, codec.ErrValue, ".err is a field")
	isRefused(t, struct{ Steps []struct{ Run func() } }{}, codec.ErrType, ".Steps.Run cannot travel")
	// From peer submit, or from an older peer.
	if err := decodeInput([]byte(`{"Cells":{"id":1152921504606846977}}`), new(row)); !errors.Is(err, codec.ErrValue) {
		t.Errorf("a large number for an any: %v", err)
	}
}

func TestOutputsOfOtherPeers(t *testing.T) {
	if err := DecodeOutput([]byte("{}"), new(edge)); !errors.Is(err, codec.ErrValue) || !strings.Contains(err.Error(), "typed.edge.to") {
		t.Errorf("an older peer has dropped private fields: %v", err)
	}
	if err := DecodeOutput([]byte(`["caf\ufffd"]`), new([]string)); !errors.Is(err, codec.ErrValue) {
		t.Errorf("an older peer has replaced a byte: %v", err)
	}
	in, _ := EncodeInput(edge{1, -2})
	if want := "\x00\xde\x16\x17\xc7\xb0\xfe\x1a>\x02\x03\x00\x00\x00\n\xffchorus\xfe\x01"; string(in) != want {
		t.Errorf("%q, want %q", in, want)
	}
	if err := decodeInput(in, new(struct{ to, from int })); !errors.Is(err, codec.ErrBytes) || !strings.Contains(err.Error(), "new version") {
		t.Errorf("a peer with another type: %v", err)
	}
}
