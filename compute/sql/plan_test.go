package sql

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestDivide(t *testing.T) {
	tier.Real(t)
	q := newQuery(t, "part", "region,amount\nx,1\n")
	plan, why, err := Divide(t.Context(), q)
	if err != nil || why != "" || plan == nil || *plan != (Plan{"a.csv", "part of x", "join of x", 3}) {
		t.Errorf("%+v %q %v", plan, why, err)
	}
	q.SQL = "whole"
	if plan, why, err = Divide(t.Context(), q); err != nil || why != "as asked" || plan != nil {
		t.Errorf("%+v %q %v, want a reason", plan, why, err)
	}
	q.SQL = "refuse"
	var e *Error
	if _, _, err = Divide(t.Context(), q); !errors.As(err, &e) {
		t.Errorf("%v, want the error of the engine", err)
	}
	if left, _ := filepath.Glob(filepath.Join(q.Cache, "run-*")); len(left) != 0 {
		t.Errorf("%v is left", left)
	}
}
