package codec

import (
	"bytes"
	"cmp"
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

type sortable struct {
	S string
	L []string
	B []byte
	A [2]int8
	F float32
}

func (a sortable) compare(b sortable) int {
	return cmp.Or(cmp.Compare(a.S, b.S), slices.Compare(a.L, b.L), bytes.Compare(a.B, b.B), slices.Compare(a.A[:], b.A[:]), cmp.Compare(a.F, b.F))
}

// sorts checks that each pair of keys compares as its bytes do, and that each key is read back.
func sorts[K any](t rapid.TB, compare func(a, b K) int, keys ...K) {
	t.Helper()
	c := must(ForKey[K]())
	for _, a := range keys {
		if got, rest, err := c.Read(append(encode(t, c, a), 0)); err != nil || len(rest) != 1 || compare(got, a) != 0 {
			t.Errorf("%#v arrives as %#v, %v", a, got, err)
		}
		for _, b := range keys {
			if got, want := bytes.Compare(encode(t, c, a), encode(t, c, b)), compare(a, b); got != want {
				t.Errorf("%#v and %#v compare as %d, want %d", a, b, got, want)
			}
		}
	}
}

func sortsAny[K cmp.Ordered](t *rapid.T) {
	sorts(t, cmp.Compare[K], rapid.SliceOfN(rapid.Make[K](), 4, 4).Draw(t, "keys")...)
}

func TestKeysSortByValue(t *testing.T) {
	type id int
	nan, inf := math.NaN(), math.Inf(1)
	sorts(t, cmp.Compare, id(10), 2, 9, -1, math.MinInt, math.MaxInt)
	sorts(t, cmp.Compare, nan, -nan, -inf, -1, math.Copysign(0, -1), 0, math.SmallestNonzeroFloat64, 2, 10, inf)
	sorts(t, cmp.Compare, float32(nan), float32(-inf), -1, float32(math.Copysign(0, -1)), 0, 2, 10)
	sorts(t, time.Time.Compare, time.Time{}, time.Unix(-1, 5), time.Unix(0, 0).UTC(), time.Unix(0, 1).In(time.FixedZone("", -7200)))
	sorts(t, netip.Addr.Compare, netip.Addr{}, netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("9.0.0.1"), netip.MustParseAddr("::1%a"))
	// Few letters, so that keys often begin alike.
	text := rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 255}), 0, 2), func(b []byte) string { return string(b) })
	key := rapid.Custom(func(t *rapid.T) sortable {
		return sortable{
			text.Draw(t, "s"), rapid.SliceOfN(text, 0, 2).Draw(t, "l"), []byte(text.Draw(t, "b")),
			rapid.Make[[2]int8]().Draw(t, "a"), rapid.Float32().Draw(t, "f"),
		}
	})
	rapid.Check(seeded.Rapid(t), func(t *rapid.T) {
		sorts(t, sortable.compare, rapid.SliceOfN(key, 8, 8).Draw(t, "keys")...)
		for _, check := range []func(*rapid.T){
			sortsAny[int8], sortsAny[int16], sortsAny[int32], sortsAny[int64], sortsAny[uint8], sortsAny[uint16], sortsAny[uint32],
			sortsAny[uint], sortsAny[float32], sortsAny[float64], sortsAny[string],
		} {
			check(t)
		}
	})
}

func TestTimesAsKeys(t *testing.T) {
	local, zoned, instants := time.Unix(1700000000, 5), must(ForKey[time.Time]()), must(With[time.Time](Options{Key: true, UTC: true}))
	_, offset := local.Zone()
	parsedElsewhere, other := local.In(time.FixedZone("", offset)), local.In(time.FixedZone("", offset+3600))
	if !bytes.Equal(encode(t, zoned, local), encode(t, zoned, parsedElsewhere)) {
		t.Error("a key depends on the zone of the peer that has parsed it")
	}
	if got, err := zoned.Decode(encode(t, zoned, other)); err != nil || got.Format(time.RFC3339Nano) != other.Format(time.RFC3339Nano) {
		t.Errorf("%v arrives as %v, %v", other, got, err)
	}
	if want := encode(t, zoned, local.UTC()); !bytes.Equal(encode(t, instants, local), want) || !bytes.Equal(encode(t, instants, other), want) {
		t.Error("one instant is several keys")
	}
}
