package ipfs

import (
	"bytes"
	"errors"
	"net/url"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/chorus-net/chorus/store"
)

func TestRoutingKey(t *testing.T) {
	if got := RoutingKey("/v/hello"); got != "routing//v/hello" {
		t.Errorf("got %q", got)
	}
	all := make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}
	seen := make(map[string]string)
	for _, key := range []string{string(all), "a/b", "/a/b", "a%2Fb", "a b", "a+b", "é", "\xe9", "%", "%25"} {
		stored := RoutingKey(key)
		ns, name := store.SplitKey(stored)
		if ns != "routing" || !utf8.ValidString(stored) {
			t.Errorf("%q is kept as %q", key, stored)
		}
		if back, err := url.PathUnescape(name); err != nil || back != key {
			t.Errorf("%q is kept as %q, which reads %q, %v", key, stored, back, err)
		}
		if other, ok := seen[stored]; ok {
			t.Errorf("%q and %q are kept as %q", key, other, stored)
		}
		seen[stored] = key
	}
}

// newest is a validator of values that are decimal digits. The highest digit is the best.
type newest struct{}

func (newest) Validate(_ string, value []byte) error {
	if len(value) != 1 || value[0] < '0' || value[0] > '9' {
		return errors.New("not a digit")
	}
	return nil
}

func (newest) Select(_ string, values [][]byte) (int, error) {
	return slices.IndexFunc(values, func(v []byte) bool { return bytes.Equal(v, slices.MaxFunc(values, bytes.Compare)) }), nil
}

// A validator keeps out values that are bad or older than the present one, and hides those that went bad.
func TestValidator(t *testing.T) {
	facade, ring := newFacade(t)
	r, ctx := facade.NewRouting(newest{}), t.Context()
	for _, put := range []struct {
		value string
		ok    bool
	}{{"x", false}, {"5", true}, {"5", true}, {"4", false}, {"6", true}} {
		if err := r.PutValue(ctx, "/n/k", []byte(put.value)); (err == nil) != put.ok {
			t.Errorf("put %s: %v", put.value, err)
		}
	}
	if value, err := r.GetValue(ctx, "/n/k"); err != nil || string(value) != "6" {
		t.Errorf("get: %q, %v", value, err)
	}
	if _, err := ring.Put(ctx, RoutingKey("/n/k"), []byte("bad")); err != nil {
		t.Fatal(err)
	}
	if value, err := r.GetValue(ctx, "/n/k"); !errors.Is(err, routing.ErrNotFound) {
		t.Errorf("get of a value that went bad: %q, %v", value, err)
	}
	if err := r.PutValue(ctx, "/n/k", []byte("1")); err != nil {
		t.Errorf("a bad value cannot be replaced: %v", err)
	}
	if _, err := r.GetValue(ctx, ""); err == nil {
		t.Error("a key may be empty")
	}
}
