package typed

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// checkKeys encodes sorted keys: they are read back, and their bytes are in the same order.
func checkKeys[K any](t *testing.T, keys ...K) {
	t.Helper()
	var encoded [][]byte
	for _, key := range keys {
		b, err := AppendKey(nil, key)
		if err != nil {
			t.Fatal(err)
		}
		if back, err := KeyParserOf[K]()(b); err != nil || !cmp.Equal(back, key) {
			t.Errorf("%v reads back as %v, %v", key, back, err)
		}
		encoded = append(encoded, b)
	}
	if !slices.IsSortedFunc(encoded, bytes.Compare) {
		t.Errorf("%v are not sorted as %q", keys, encoded)
	}
}

func TestMapReduceKeys(t *testing.T) {
	checkKeys(t, "", "a", "b")
	checkKeys(t, []byte{}, []byte{0}, []byte{255})
	checkKeys(t, math.MinInt, -300, -1, 0, 1, 300, math.MaxInt)
	checkKeys(t, int64(math.MinInt64), -1, 0, math.MaxInt64)
	checkKeys(t, uint64(0), 255, 256, math.MaxUint64)
	checkKeys(t, struct{ Page, Day string }{"a", "1"}, struct{ Page, Day string }{"b", "0"})
	// All peers and releases agree on this.
	if b, err := AppendKey(nil, -2); err != nil || !bytes.Equal(b, []byte{0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe}) {
		t.Errorf("-2 is %x, %v", b, err)
	}
	if key, err := KeyParserOf[int]()([]byte("word")); err == nil {
		t.Errorf("a word reads as %d", key)
	}
}

func checkValues[V any](t *testing.T, values ...V) {
	t.Helper()
	for _, value := range values {
		b, err := AppendValue(nil, value)
		if err != nil {
			t.Fatal(err)
		}
		if back, err := ParserOf[V]()(b); err != nil || !cmp.Equal(back, value) {
			t.Errorf("%v is %q, and reads back as %v, %v", value, b, back, err)
		}
	}
}

func TestMapReduceValues(t *testing.T) {
	checkValues(t, "", "text")
	checkValues(t, []byte{}, []byte{0, 255})
	checkValues(t, math.MinInt, -123456789012345678, -1, 0, 99999999999999999, math.MaxInt)
	checkValues(t, int64(math.MinInt64), 7)
	checkValues(t, 0, 1.5, -3, 1e-7, 1e-6, 0.1+0.2, 1e20, 1e21, -math.Pi, math.SmallestNonzeroFloat64, math.MaxFloat64)
	checkValues(t, map[string]int{"a": 1}, nil)
	for _, v := range []float64{0, math.Copysign(0, -1), 1.5, 1e-6, 9.9e-7, 123456789.125, 1e20, 1e21, -7} {
		want, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := AppendValue(nil, v); err != nil || string(b) != string(want) {
			t.Errorf("%v is %q, %v; peers of other releases write %q", v, b, err, want)
		}
	}
	for _, bad := range []string{"", "-", "1.2.3", "0x1", "inf"} {
		if v, err := ParserOf[float64]()([]byte(bad)); err == nil {
			t.Errorf("%q reads as %v", bad, v)
		}
	}
	for _, bad := range []string{"", "-", "1a", "99999999999999999999"} {
		if v, err := ParserOf[int]()([]byte(bad)); err == nil {
			t.Errorf("%q reads as %d", bad, v)
		}
	}
}
