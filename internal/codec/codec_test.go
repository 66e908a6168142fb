package codec

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

type edge struct{ from, to int }

type tree struct {
	Name     string
	Children []tree
	Next     *tree
}

// stamped gets MarshalBinary from its embedded field.
type stamped struct {
	time.Time
	note string
}

// everything has each form that rapid can make.
type everything struct {
	B      bool
	I8     int8
	I16    int16
	I      int
	U32    uint32
	U      uint64
	F32    float32
	F      float64
	S      string
	Bytes  []byte
	Ints   []int32
	Floats []float64
	Flags  []bool
	Empty  []struct{}
	Array  [3]uint16
	Nested [][]string
	Map    map[string][]int
	Set    map[int8]struct{}
	P      **int
}

func must[T any](c *Codec[T], err error) *Codec[T] {
	if err != nil {
		panic(err)
	}
	return c
}

func encode[T any](t rapid.TB, c *Codec[T], v T) []byte {
	t.Helper()
	b, err := c.Append(nil, v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// arrives checks that v is decoded as it was, and that no shorter or longer bytes are.
func arrives[T any](t rapid.TB, v T) {
	t.Helper()
	c := must(For[T]())
	b := encode(t, c, v)
	for n := range min(len(b), 200) {
		if _, err := c.Decode(b[:n]); !errors.Is(err, ErrBytes) {
			t.Errorf("%d of the %d bytes of %#v: %v", n, len(b), v, err)
		}
	}
	if _, err := c.Decode(append(b, 0)); !errors.Is(err, ErrBytes) {
		t.Errorf("%#v with a byte more: %v", v, err)
	}
	got, err := c.Decode(b)
	clear(b)
	if err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("%#v arrives as %#v, %v", v, got, err)
	}
}

func TestValuesArrive(t *testing.T) {
	arrives(t, edge{1, -5})
	arrives(t, "caf\xe9.jpg")
	arrives(t, struct{}{})
	arrives(t, []float64{math.Inf(1), math.Inf(-1), math.SmallestNonzeroFloat64})
	arrives(t, complex(1, -2))
	arrives(t, [][]int{nil, {}, {math.MinInt, math.MaxInt}})
	arrives(t, []map[edge]bool{nil, {}, {{1, 2}: true, {0, 3}: false}})
	arrives(t, map[struct{}]struct{}{{}: {}})
	arrives(t, tree{"a", []tree{{Name: "b", Next: &tree{Name: "c"}}}, nil})
	arrives[any](t, int64(1<<60+1))
	arrives[any](t, map[string]any{"a": []any{nil, 1, "x", []byte{}, 2.5, time.Second}})
	arrives(t, stamped{time.Unix(5, 6).UTC(), "kept"})
	arrives(t, []time.Time{{}, time.Unix(1, 2), time.Unix(1, 2).In(time.FixedZone("odd", 3601)), time.Date(12000, 1, 1, 0, 0, 0, 0, time.UTC)})
	arrives(t, new(big.Int).Lsh(big.NewInt(-3), 200))
	arrives(t, netip.MustParseAddrPort("[fe80::1%eth0]:80"))
	arrives(t, url.URL{Scheme: "https", User: url.UserPassword("a", "b"), Host: "example.org"})
	rapid.Check(seeded.Rapid(t), func(t *rapid.T) { arrives(t, rapid.Make[everything]().Draw(t, "value")) })

	floats := must(For[float64]())
	for _, bits := range []uint64{1 << 63, 0x7ff8000000000123} {
		if got, err := floats.Decode(encode(t, floats, math.Float64frombits(bits))); err != nil || math.Float64bits(got) != bits {
			t.Errorf("%x arrives as %x, %v", bits, math.Float64bits(got), err)
		}
	}
}

func TestTimeKeepsTheRulesOfItsZone(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	c := must(For[time.Time]())
	b := encode(t, c, time.Date(2026, 1, 1, 12, 0, 0, 0, berlin))
	got, err := c.Decode(b)
	if summer := got.AddDate(0, 6, 0).Format(time.RFC3339); err != nil || summer != "2026-07-01T12:00:00+02:00" {
		t.Errorf("half a year later it is %s, %v", summer, err)
	}
	if again, _ := c.Decode(b); again != got {
		t.Error("the same time is decoded as two keys of a map")
	}
	if _, err := c.Decode(bytes.Replace(b, []byte("Berlin"), []byte("Nowher"), 1)); err == nil || !strings.Contains(err.Error(), "time/tzdata") {
		t.Errorf("an unknown zone: %v", err)
	}
}

func refused[T any](t *testing.T, build func() (*Codec[T], error), want string) {
	t.Helper()
	if _, err := build(); !errors.Is(err, ErrType) || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", reflect.TypeFor[T](), err, want)
	}
}

func TestTypesAreRefused(t *testing.T) {
	type job struct{ Steps []struct{ run func() } }
	type guarded struct{ mu sync.Mutex } //nolint:unused // its type is what counts
	refused(t, For[job], "codec.job.Steps[i].run cannot travel between peers, since a func is no data: leave the field out")
	refused(t, For[*guarded], "guarded.mu")
	refused(t, For[map[string]chan int], "chan")
	refused(t, For[struct{ Err error }], ".Err")
	refused(t, ForKey[struct{ P *int }], ".P")
	refused(t, ForKey[any], "order")
	refused(t, ForKey[big.Int], "do not sort")

	type tagged struct {
		N    int
		Run  func() `chorus:"-"`
		Hash string
	}
	isHash := func(f reflect.StructField) bool { return f.Name == "Hash" }
	v := tagged{1, func() {}, "h"}
	if all, public := encode(t, must(For[tagged]()), v), encode(t, must(With[tagged](Options{LeaveOut: isHash})), v); string(all) != "\x02\x01h" || string(public) != "\x02" {
		t.Errorf("fields with tags give %q and %q", all, public)
	}
}

func TestValuesAreRefused(t *testing.T) {
	circle := &tree{}
	circle.Next, circle.Children = circle, []tree{{Next: circle}}
	trees := must(For[*tree]())
	if b, err := trees.Append([]byte("x"), circle); !errors.Is(err, ErrValue) || string(b) != "x" {
		t.Errorf("a circle gives %d bytes, %v", len(b), err)
	}
	if trees.Size(circle) <= 0 {
		t.Error("a circle has no size")
	}
	if _, err := must(For[[]any]()).Append(nil, []any{edge{}}); !errors.Is(err, ErrValue) || !strings.Contains(err.Error(), "codec.edge") {
		t.Errorf("a struct in an any: %v", err)
	}
}

// All peers and releases agree on these bytes.
func TestGoldenBytes(t *testing.T) {
	type value struct {
		B bool
		I int
		U uint16
		F float32
		S string
		L []int8
		M map[string]*uint8
		A any
		T time.Time
	}
	type key struct {
		I int16
		U uint
		F float32
		S string
		L []bool
		T time.Time
	}
	at := time.Unix(1, 2).In(time.FixedZone("Z", 60))
	values, keys := must(For[value]()), must(ForKey[key]())
	for _, tt := range []struct {
		got  []byte
		want string
	}{
		{
			encode(t, values, value{true, -2, 300, 1, "é", []int8{-1}, map[string]*uint8{"b": nil, "a": new(uint8(7))}, int64(1), at}),
			"01 03 ac02 0000803f 02c3a9 02ff 03 01610107 016200 0702 020201015a78",
		},
		{
			encode(t, keys, key{-2, 3, -1, "a\x00", []bool{true}, at}),
			"7ffe 0000000000000003 407fffff 6100ff0001 010100 80000000000000010000000201015a78",
		},
	} {
		if got := hex.EncodeToString(tt.got); got != strings.ReplaceAll(tt.want, " ", "") {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
	if v, k := values.Fingerprint(), keys.Fingerprint(); v != 0x41cd6dfa63e8a651 || k != 0x0a1b94063f358294 {
		t.Errorf("the fingerprints are %#x and %#x", v, k)
	}
}

func fingerprint[T any]() uint64 { return must(For[T]()).Fingerprint() }

func TestFingerprints(t *testing.T) {
	type id int
	if fingerprint[edge]() != fingerprint[struct {
		from id
		to   int
	}]() {
		t.Error("the name of a type changes the fingerprint")
	}
	seen := map[uint64]int{}
	for i, f := range []uint64{
		fingerprint[edge](), fingerprint[struct{ to, from int }](), fingerprint[struct{ from, to int32 }](), fingerprint[[2]int](),
		fingerprint[[3]int](), fingerprint[[]int](), fingerprint[*int](), fingerprint[int](), fingerprint[int8](), fingerprint[uint8](),
		fingerprint[map[int]string](), fingerprint[map[string]int](), fingerprint[tree](), fingerprint[big.Int](), fingerprint[big.Rat](),
		must(ForKey[int]()).Fingerprint(),
	} {
		if j, ok := seen[f]; ok {
			t.Errorf("types %d and %d have one fingerprint", j, i)
		}
		seen[f] = i
	}
}

func allocations[T any](t *testing.T, c *Codec[T], v T, decoding float64) {
	t.Helper()
	b := encode(t, c, v)
	if n := testing.AllocsPerRun(10, func() { c.Append(b[:0], v); c.Size(v) }); n != 0 {
		t.Errorf("encoding a %T allocates %v times", v, n)
	}
	if n := testing.AllocsPerRun(10, func() { c.Decode(b) }); n != decoding {
		t.Errorf("decoding a %T allocates %v times, want %v", v, n, decoding)
	}
}

func TestAllocations(t *testing.T) {
	allocations(t, must(For[float64]()), 1.5, 0)
	allocations(t, must(For[edge]()), edge{1000, 2000}, 0)
	allocations(t, must(ForKey[edge]()), edge{1000, 2000}, 0)
	allocations(t, must(For[[4]float64]()), [4]float64{1, 2, 3, 4}, 0)
	allocations(t, must(ForKey[string]()), "word", 1)
	allocations(t, must(For[[]int32]()), []int32{1, 2, 3}, 1)
}

func TestFlat(t *testing.T) {
	if !must(For[[2]stamped]()).Flat() || must(For[tree]()).Flat() || must(For[[1]big.Int]()).Flat() || must(ForKey[[]byte]()).Flat() {
		t.Error("times and strings are flat; slices and pointers are not")
	}
}

func TestAppendLen(t *testing.T) {
	if got, want := append(AppendLen(nil, 2, 2), 2, 4), encode(t, must(For[[]int]()), []int{1, 2}); !bytes.Equal(got, want) {
		t.Errorf("numbers: %x, want %x", got, want)
	}
	if got, err := must(For[[]struct{}]()).Decode(AppendLen(nil, 3, 0)); len(got) != 3 || err != nil {
		t.Errorf("empty elements: %v, %v", got, err)
	}
}

func TestTrailer(t *testing.T) {
	b := AppendTrailer([]byte("text"), []byte{1, 2})
	if string(b) != "text\x00\x01\x02\x00\x00\x00\x02\xffchorus\xfe\x01" {
		t.Errorf("%q", b)
	}
	if front, trailer, ok := CutTrailer(b); string(front) != "text" || string(trailer) != "\x01\x02" || !ok {
		t.Errorf("%q, %q, %v", front, trailer, ok)
	}
	for _, other := range [][]byte{nil, b[:len(b)-1], b[5:], b[8:]} {
		if front, _, ok := CutTrailer(other); ok || !bytes.Equal(front, other) {
			t.Errorf("%q has a trailer after %q", other, front)
		}
	}
}

func TestSize(t *testing.T) {
	v := tree{Name: "abc", Children: make([]tree, 1, 2), Next: &tree{Name: "de"}}
	if got, want := must(For[tree]()).Size(v), 4*int(reflect.TypeFor[tree]().Size())+5; got != want {
		t.Errorf("size %d, want %d", got, want)
	}
	if got := must(For[map[string]any]()).Size(map[string]any{"a": strings.Repeat("x", 1000), "b": nil}); got < 1000 || got > 1300 {
		t.Errorf("a map with 1000 bytes has size %d", got)
	}
}

// Each of many lengths within each other claims all bytes that are left.
func TestLengthsCannotClaimBytesTwice(t *testing.T) {
	type nest []nest
	c, b := must(For[nest]()), bytes.Repeat([]byte{0xff, 0x7f}, 1<<14)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := c.Decode(b)
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; err == nil || n > 50*uint64(len(b)) {
		t.Errorf("%d bytes allocate %d: %v", len(b), n, err)
	}
	if _, err := c.Decode(append(bytes.Repeat([]byte{2}, 2*maxDepth), 0)); !errors.Is(err, ErrBytes) {
		t.Errorf("a value that is too deep: %v", err)
	}
}

// stable checks that bytes which are accepted give a value whose own encoding is read and written without change.
func stable[T any](t *testing.T, c *Codec[T], b []byte) {
	v, _, err := c.Read(b)
	if err != nil {
		return
	}
	first := encode(t, c, v)
	again, err := c.Decode(first)
	if err != nil || len(encode(t, c, again)) != len(first) {
		t.Errorf("%x is read as %#v, and that as %#v, %v", b, v, again, err)
	}
}

func FuzzDecode(f *testing.F) {
	type odd struct {
		Any  any
		Keys map[any]bool
		Tree tree
		At   time.Time
		Big  *big.Int
	}
	plain, odds, keys := must(For[everything]()), must(For[odd]()), must(ForKey[sortable]())
	f.Add(encode(f, plain, everything{S: "s", Ints: []int32{1}, Map: map[string][]int{"a": {1}}}))
	f.Add(encode(f, odds, odd{Any: []any{1, "a"}, Keys: map[any]bool{1: true}, At: time.Unix(1, 0), Big: big.NewInt(5)}))
	f.Add([]byte{0, 2, 16, 1, 1}) // a slice as the key of a map
	f.Add(encode(f, keys, sortable{S: "a\x00", L: []string{"b"}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		CutTrailer(b)
		stable(t, plain, b)
		stable(t, odds, b)
		stable(t, keys, b)
	})
}

func benchmark[T any](b *testing.B, name string, c *Codec[T], v T) {
	buf := encode(b, c, v)
	b.Run(name+"/append", func(b *testing.B) {
		for b.Loop() {
			c.Append(buf[:0], v)
		}
	})
	b.Run(name+"/decode", func(b *testing.B) {
		for b.Loop() {
			c.Decode(buf)
		}
	})
}

func BenchmarkCodec(b *testing.B) {
	benchmark(b, "key", must(ForKey[int32]()), 70000)
	benchmark(b, "float", must(For[float64]()), 0.15)
	benchmark(b, "point", must(For[[4]float64]()), [4]float64{1, 2, 3, 4})
	benchmark(b, "links", must(For[[]int32]()), []int32{1, 70000, 3, 90000, 5, 60000, 7, 80000, 1, 70000, 3, 90000, 5, 60000, 7, 80000})
}
