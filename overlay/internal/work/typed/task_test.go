package typed

import (
	"context"
	"errors"
	"strings"
	"testing"
)

type pair struct{ A, B int }

func TestTaskCarriesValues(t *testing.T) {
	sum := Task[pair, int]{Name: "sum/v1", Func: func(_ context.Context, p pair) (int, error) {
		if p.A < 0 {
			return 0, errors.New("negative")
		}
		return p.A + p.B, nil
	}}
	raw := Task[[]byte, []byte]{Name: "raw/v1", Func: func(_ context.Context, b []byte) ([]byte, error) { return append(b, 0xff), nil }}
	bad := Task[string, chan int]{Name: "bad/v1", Func: func(context.Context, string) (chan int, error) { return make(chan int), nil }}
	for _, tt := range []struct {
		name    string
		run     func(context.Context, []byte) ([]byte, error)
		in, out string
		err     string
	}{
		{name: sum.Name, run: sum.run, in: `{"A":2,"B":3}`, out: "5"},
		{name: sum.Name, run: sum.run, in: `{"A":-1}`, err: "negative"},
		{name: sum.Name, run: sum.run, in: `{`, err: "read input of sum/v1: want typed.pair as JSON"},
		{name: bad.Name, run: bad.run, in: `plain`, err: `read input of bad/v1: want string as JSON, where text is in quotes, as in "text": invalid character 'p'`},
		{name: raw.Name, run: raw.run, in: "\x00\x01", out: "\x00\x01\xff"}, // as it is, not as JSON
		{name: raw.Name, run: raw.run, in: "", out: "\xff"},
		{name: bad.Name, run: bad.run, in: `""`, err: "write output of bad/v1"},
	} {
		out, err := tt.run(t.Context(), []byte(tt.in))
		switch {
		case tt.err == "" && err != nil, tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err)):
			t.Errorf("%s(%q): %v, want %q", tt.name, tt.in, err, tt.err)
		case string(out) != tt.out:
			t.Errorf("%s(%q) = %q, want %q", tt.name, tt.in, out, tt.out)
		}
	}
}

func TestDividedTaskCarriesValues(t *testing.T) {
	sum := Task[pair, int]{Name: "sum/v1", Work: func(_ context.Context, p pair) (int, []pair, error) {
		switch {
		case p.A < 0:
			return 0, nil, errors.New("negative")
		case p.B-p.A < 2:
			return p.A, nil, nil
		}
		return p.A, []pair{{p.A + 1, p.B}}, nil
	}, Join: func(_ context.Context, own int, parts []int) (int, error) {
		for _, n := range parts {
			own += n
		}
		return own, nil
	}}
	out, parts, err := sum.runWork(t.Context(), []byte(`{"A":3,"B":6}`))
	if string(out) != "3" || len(parts) != 1 || string(parts[0]) != `{"A":4,"B":6}` || err != nil {
		t.Errorf("work gave %q, %q, %v", out, parts, err)
	}
	if out, parts, err := sum.runWork(t.Context(), []byte(`{"A":5,"B":6}`)); string(out) != "5" || len(parts) != 0 || err != nil {
		t.Errorf("work that is not divided gave %q, %q, %v", out, parts, err)
	}
	if _, _, err := sum.runWork(t.Context(), []byte(`{"A":-1}`)); err == nil || err.Error() != "negative" {
		t.Errorf("work failed with %v", err)
	}
	if out, err := sum.runJoin(t.Context(), out, [][]byte{[]byte("9"), []byte("1")}); string(out) != "13" || err != nil {
		t.Errorf("join gave %q, %v", out, err)
	}
	if _, err := sum.runJoin(t.Context(), out, [][]byte{[]byte("x")}); err == nil || !strings.Contains(err.Error(), "output of part 0 of sum/v1") {
		t.Errorf("join of what is no number: %v", err)
	}
}
