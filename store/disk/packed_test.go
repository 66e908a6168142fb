package disk

import (
	"bytes"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/store"
)

// packedOf returns the engine's key of a record, and the record's two forms.
func packedOf(t interface{ Fatal(...any) }, r store.Record) (name string, whole, packed []byte) {
	v, err := store.OpenRecord(r.AppendTo(nil))
	if err != nil {
		t.Fatal(err)
	}
	return viewKey(3, v), v.Raw(), appendPacked(nil, v)
}

// usualRecord has no optional field, and unusualRecord has all.
var (
	usualRecord   = store.Record{Namespace: "ns", Key: "k/1", Position: store.Route("ns", "k/1"), Version: version(2), Dot: store.Dot{Actor: 7, Counter: 2}, Value: []byte("abc")}
	unusualRecord = store.Record{Class: store.ClassPaxos, Key: "k", Position: chord.ID{9}, Version: version(2), Dot: store.Dot{Actor: 5, Counter: 6}, Expires: 8, Large: true, Value: []byte("abc")}
)

// Golden bytes: what the next version must still read.
func TestPackedGolden(t *testing.T) {
	for want, r := range map[string]store.Record{
		"b10000009c658a68" + "00000000000000020000000000000007" + "616263": usualRecord,
		"b10102070d3cc17b" + "00000000000000020000000000000007" + "00000000000000050000000000000006" + "0000000000000008" +
			"09" + strings.Repeat("00", 31) + "616263": unusualRecord,
	} {
		if _, _, packed := packedOf(t, r); hex.EncodeToString(packed) != want {
			t.Errorf("%x, want %s", packed, want)
		}
	}
}

// A record that is unpacked is the same as before, byte for byte.
func TestPackedComesBack(t *testing.T) {
	var records opener
	rapid.Check(seeded.Rapid(t), func(t *rapid.T) {
		r := usualRecord
		r.Namespace, r.Key = store.SplitKey(rapid.StringMatching(`[ab/é]{0,200}x`).Draw(t, "key"))
		r.Position, r.Value = store.Route(r.Namespace, r.Key), rapid.SliceOfN(rapid.Byte(), 0, 50).Draw(t, "value")
		r.Position[0] += byte(rapid.IntRange(0, 1).Draw(t, "elsewhere"))
		r.Dot.Counter += uint64(rapid.IntRange(0, 1).Draw(t, "dot"))
		r.Expires, r.Tombstone = rapid.Int64Range(0, 1).Draw(t, "expires"), len(r.Value) == 0
		name, whole, packed := packedOf(t, r)
		if v, err := records.open(name, packed); err != nil || !bytes.Equal(v.Raw(), whole) {
			t.Fatalf("% x, %v; want % x", v.Raw(), err, whole)
		}
	})
}

// Each flipped bit is noticed, and so are a cut and another key.
func TestPackedHarmed(t *testing.T) {
	for _, r := range []store.Record{usualRecord, unusualRecord} {
		name, _, packed := packedOf(t, r)
		refused := func(name string, b []byte) {
			t.Helper()
			if _, err := new(opener).open(name, b); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%s is % x: %v", name, b, err)
			}
		}
		for i := range 8 * len(packed) {
			b := bytes.Clone(packed)
			b[i/8] ^= 1 << (i % 8)
			refused(name, b)
			refused(name, packed[:i/8])
		}
		for i := range len(name) {
			refused(name[:i], packed)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	for _, r := range []store.Record{usualRecord, unusualRecord} {
		name, _, packed := packedOf(f, r)
		f.Add(name, packed)
	}
	f.Fuzz(func(t *testing.T, name string, b []byte) {
		if _, err := new(opener).open(name, b); err != nil && !errors.Is(err, ErrCorrupt) {
			t.Fatal(err)
		}
	})
}

// A small record takes 24 bytes beside its value. One with a signature is stored whole, as earlier formats have all.
func TestRecordsArePacked(t *testing.T) {
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		signed := usualRecord
		signed.Version, signed.Owner = version(3), []byte(strings.Repeat("s", 64))
		for i, r := range []store.Record{usualRecord, signed} {
			shard, want := store.Shard(r.Position, testShards), []int{packedHead + len(r.Value), r.Size()}[i]
			h.apply(s, shard, r.AppendTo(nil))
			stored := 0
			if _, err := s.engine.view(recordKey(shard, r.Namespace, r.Key), func(b []byte) error { stored = len(b); return nil }); err != nil || stored != want {
				t.Errorf("%d bytes are stored, %v; want %d", stored, err, want)
			}
			if got, _, err := s.Get(shard, r.Namespace, r.Key); err != nil || !bytes.Equal(got.AppendTo(nil), r.AppendTo(nil)) {
				t.Errorf("%+v, %v; want %+v", got, err, r)
			}
			if got := s.Totals().Bytes; got != int64(r.Size()) {
				t.Errorf("it counts for %d bytes, want %d", got, r.Size())
			}
		}
	})
}
