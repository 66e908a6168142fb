package tablerows

import (
	"bytes"
	"encoding/json"
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/codec"
	"github.com/chorus-net/chorus/internal/dev/seeded"
)

type row[K, V any] struct {
	key   K
	value V
}

// layoutOf returns a layout as a task gets it: from the JSON of the shape.
func layoutOf(t rapid.TB, key, value reflect.Type) *Layout {
	t.Helper()
	shape, err := ShapeOf(key, value)
	if err != nil {
		t.Fatal(err)
	}
	b, _ := json.Marshal(shape)
	var sent Shape
	if err := json.Unmarshal(b, &sent); err != nil {
		t.Fatal(err)
	}
	l, err := sent.Layout()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func write[K, V any](t rapid.TB, rows ...row[K, V]) ([]byte, error) {
	keys, _ := codec.ForKey[K]()
	values, _ := codec.For[V]()
	var file bytes.Buffer
	w := layoutOf(t, reflect.TypeFor[K](), reflect.TypeFor[V]()).NewWriter(&file)
	for _, r := range rows {
		k, _ := keys.Append(nil, r.key)
		v, _ := values.Append(nil, r.value)
		if err := w.Write(k, v); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return file.Bytes(), err
}

func collect[K, V any](t rapid.TB, rows *[]row[K, V]) Emit {
	keys, _ := codec.ForKey[K]()
	values, _ := codec.For[V]()
	return func(key, value []byte) {
		k, keyErr := keys.Decode(key)
		v, valueErr := values.Decode(value)
		if keyErr != nil || valueErr != nil {
			t.Fatal(keyErr, valueErr)
		}
		*rows = append(*rows, row[K, V]{k, v})
	}
}

// readAs reads a file as rows whose keys are positions.
func readAs[V any](t rapid.TB, file []byte, share Share) (rows []row[int64, V], err error) {
	err = layoutOf(t, nil, reflect.TypeFor[V]()).Read(bytes.NewReader(file), int64(len(file)), 1, share, collect(t, &rows))
	return rows, err
}

func comesBack[K, V any](t rapid.TB, rows ...row[K, V]) {
	t.Helper()
	file, err := write(t, rows...)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := write(t, rows...); !bytes.Equal(again, file) {
		t.Error("the same rows give other bytes")
	}
	var got []row[K, V]
	err = layoutOf(t, reflect.TypeFor[K](), reflect.TypeFor[V]()).Read(bytes.NewReader(file), int64(len(file)), 1, Share{Of: 1}, collect(t, &got))
	if err != nil || len(got) != len(rows) || len(rows) > 0 && !reflect.DeepEqual(got, rows) {
		t.Errorf("%+v\ncome back as %+v, %v", rows, got, err)
	}
}

type point struct {
	X int16
	Y *uint32
}

type nested struct {
	Z      bool
	Small  int8
	Large  uint64
	Share  float32
	Bytes  []byte
	Lists  [][]int32
	Points []*point
	Pair   [2]point
	Maps   map[int8]map[uint16][]float64
	Inner  struct{ List []point }
}

func TestRowsComeBack(t *testing.T) {
	type place struct{ line, offset int }
	type event struct {
		place
		Name string `json:"title,omitempty"`
		At   time.Time
		End  *time.Time
		none struct{}
	}
	at := time.Unix(1700000000, 123456789).UTC()
	comesBack[string, int](t)
	comesBack(t, row[string, float64]{"ä", math.Inf(-1)}, row[string, float64]{"", 0})
	comesBack(t, row[[2]int, struct{}]{key: [2]int{1, -2}})
	comesBack(t, row[int, event]{1, event{place{2, 3}, "a", at, &at, struct{}{}}}, row[int, event]{})
	comesBack(t, row[int, [][]byte]{1, [][]byte{nil, {}, {255}}}, row[int, [][]byte]{2, [][]byte{}}, row[int, [][]byte]{})
	rapid.Check(seeded.Rapid(t), func(t *rapid.T) {
		var rows []row[uint8, nested]
		for i, v := range rapid.SliceOfN(rapid.Make[nested](), 0, 3).Draw(t, "values") {
			rows = append(rows, row[uint8, nested]{uint8(i), v})
		}
		comesBack(t, rows...)
	})
}

func TestSharesHaveEachRowOnce(t *testing.T) {
	rows := make([]row[int32, struct{}], 2*groupRows+1)
	for i := range rows {
		rows[i].key = int32(i + 1)
	}
	file, err := write(t, rows...)
	if err != nil {
		t.Fatal(err)
	}
	next, used := int64(1), 0
	for number := range 4 {
		got, err := readAs[struct{ Key int64 }](t, file, Share{number, 4})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range got {
			if r.key != next || r.value.Key != next {
				t.Fatalf("row %d is %v", next, r)
			}
			next++
		}
		used += min(len(got), 1)
	}
	if next != int64(len(rows))+1 || used != 3 {
		t.Errorf("%d rows in %d shares", next-1, used)
	}
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

func shapeErr[K, V any]() error {
	_, err := ShapeOf(reflect.TypeFor[K](), reflect.TypeFor[V]())
	return err
}

func TestWhatNoTableHolds(t *testing.T) {
	type tree struct{ Children []tree }
	fails(t, shapeErr[int, tree](), "tree.Children can be no column")
	fails(t, shapeErr[int, struct{ N *big.Int }](), "encodes itself")
	fails(t, shapeErr[int, map[string]any](), "SQL has no type")
	fails(t, shapeErr[int, *[]int](), "two ways to be null")
	fails(t, shapeErr[struct{ ID int }, struct{ id int }](), `two columns named "id"`)
	fails(t, shapeErr[struct{}, struct{}](), "needs a column")
	fails(t, shapeErr[int, []struct{}](), "column value has no fields")
	_, err := write(t, row[int, []string]{7, []string{"caf\xe9"}})
	fails(t, err, `at key "7", column value: "caf\xe9" is not UTF-8`)
	_, err = write(t, row[int, time.Time]{7, time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)})
	fails(t, err, "1678 to 2261")
}

func readErr[V any](t *testing.T, file []byte) error {
	_, err := readAs[V](t, file, Share{Of: 1})
	return err
}

func TestColumnsOfOtherWriters(t *testing.T) {
	type sale struct {
		Price int64   `parquet:"price,decimal(2:10)"`
		Day   int32   `parquet:"day,date"`
		At    int64   `parquet:"at,timestamp(microsecond)"`
		N     float64 `parquet:"n"`
		Large int64   `parquet:"large"`
		Note  *string `parquet:"note"`
	}
	var b bytes.Buffer
	if err := parquet.Write(&b, []sale{{-1250, 1, -1, 3, 1<<60 + 1, nil}}); err != nil {
		t.Fatal(err)
	}
	type got struct {
		Price   float64
		Day, At time.Time
		N       uint8
		Note    string
	}
	file := b.Bytes()
	rows, err := readAs[got](t, file, Share{Of: 1})
	if want := (got{-12.5, time.Unix(86400, 0).UTC(), time.UnixMicro(-1).UTC(), 3, ""}); err != nil || len(rows) != 1 || rows[0].value != want {
		t.Errorf("%+v, %v", rows, err)
	}
	if rows, err := readAs[struct{ Price string }](t, file, Share{Of: 1}); err != nil || rows[0].value.Price != "-12.50" {
		t.Errorf("%+v, %v", rows, err)
	}
	fails(t, readErr[struct{ Price int }](t, file), "row 1, column Price: -12.50 does not fit into the type int")
	fails(t, readErr[struct{ Large float64 }](t, file), "1152921504606846977 does not fit")
	fails(t, readErr[struct{ Large int32 }](t, file), "does not fit")
	fails(t, readErr[struct{ Day int }](t, file), "the type DATE")
	fails(t, readErr[struct{ Prize int }](t, file), `no column "Prize", only price, day`)
	if readErr[got](t, file[:len(file)-1]) == nil {
		t.Error("a file that is cut short was read")
	}
}

func TestEvents(t *testing.T) {
	type user struct {
		id int64
	}
	type click struct {
		user
		Page string `json:"url"`
		More json.RawMessage
	}
	var clicks []row[int64, click]
	l := layoutOf(t, nil, reflect.TypeFor[click]())
	event := `{"id":1152921504606846977,"url":"/","more":{"a":1},"other":0}`
	if err := l.Event(5, []byte(event), collect(t, &clicks)); err != nil {
		t.Fatal(err)
	}
	if want := []row[int64, click]{{5, click{user{1<<60 + 1}, "/", json.RawMessage(`{"a":1}`)}}}; !reflect.DeepEqual(clicks, want) {
		t.Errorf("%+v", clicks)
	}
	fails(t, l.Event(6, []byte(`{"id":"x"}`), nil), `event 6: "id" is a JSON string`)
	var texts []row[int64, string]
	if err := layoutOf(t, nil, reflect.TypeFor[string]()).Event(7, []byte(event), collect(t, &texts)); err != nil || texts[0].value != event {
		t.Errorf("%+v, %v", texts, err)
	}
}

func TestWholeNumbersWithAFraction(t *testing.T) {
	type click struct {
		User  int
		Sizes []uint8
		Share float64
		Note  string
	}
	var got []row[int64, click]
	l := layoutOf(t, nil, reflect.TypeFor[click]())
	err := l.Event(1, []byte(`{"note":"\"1.0, 2.0}","share":1.05,"sizes":[10.00,0.0],"user":-80.0}`), collect(t, &got))
	if want := []row[int64, click]{{1, click{-80, []uint8{10, 0}, 1.05, `"1.0, 2.0}`}}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	fails(t, l.Event(2, []byte(`{"user":8.05}`), nil), "8.05, which does not fit")
}

func TestFieldThatIsNoColumn(t *testing.T) {
	type user struct {
		Password string `json:"-"`
		Name     string
	}
	file, err := write(t, row[int, user]{1, user{"secret", "ada"}})
	if err != nil || bytes.Contains(file, []byte("secret")) || bytes.Contains(file, []byte("Password")) {
		t.Errorf("the file is %q, %v", file, err)
	}
	if got, err := readAs[user](t, file, Share{Of: 1}); err != nil || len(got) != 1 || got[0].value != (user{Name: "ada"}) {
		t.Errorf("%+v, %v", got, err)
	}
}

// A shape comes from another peer.
func FuzzShape(f *testing.F) {
	shape, _ := ShapeOf(reflect.TypeFor[string](), reflect.TypeFor[nested]())
	b, _ := json.Marshal(shape)
	f.Add(b)
	f.Add([]byte(`{"value":{"kind":"array","len":99999999999,"elem":{"kind":"int"}}}`))
	f.Add([]byte(`{"value":{"kind":"map","key":{"kind":"bytes"},"elem":{"kind":"ptr"}}}`))
	f.Fuzz(func(_ *testing.T, b []byte) {
		var s Shape
		if json.Unmarshal(b, &s) == nil {
			s.Layout()
		}
	})
}
