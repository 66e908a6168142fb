package mvcc

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"runtime/debug"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// What stands in logs is read by every later release.
func TestGolden(t *testing.T) {
	id := RequestID{Client: 0x0102030405060708, Seq: 300, Done: 299, Known: 5}
	for _, tt := range []struct {
		name string
		c    Command
		want string
	}{
		{
			"put",
			Command{Namespace: "ns", Txn: &Txn{Then: []Op{put("k", "v")}}},
			"01 01 02 6e73 00 01 00 01 6b 01 76 00 00 00",
		},
		{
			"put of a client",
			Command{ID: id, Namespace: "ns", Txn: &Txn{Then: []Op{put("k", "v")}}},
			"01 81 0102030405060708 ac02 01 05 02 6e73 00 01 00 01 6b 01 76 00 00 00",
		},
		{
			"everything in a transaction",
			Command{Namespace: "ns", Txn: &Txn{
				If: []Compare{
					{Key: []byte("k"), End: []byte("l"), Target: TargetValue, Relation: NotEqual, Value: []byte("v")},
					{Key: []byte("k"), Target: TargetMod, Relation: Less, Number: 64},
				},
				Then: []Op{
					{Put: &Put{Key: []byte("k"), Lease: 9, IgnoreValue: true, Prev: true}},
					{Put: &Put{Key: []byte("j"), IgnoreLease: true}},
					{Delete: &Delete{Key: []byte("a"), End: []byte("b"), Prev: true}},
				},
				Else: []Op{
					{Range: &Range{Key: []byte("a"), End: []byte{0}, Revision: 3, Limit: 4, KeysOnly: true}},
					{Range: &Range{Key: []byte("a"), Descend: true, CountOnly: true, Sort: SortMod, MinMod: 1, MaxMod: 2, MinCreate: 3, MaxCreate: 4}},
					{Txn: &Txn{}},
				},
				Leases: []Lease{{ID: 9, TTL: 60}},
				Token:  &Token{Lock: []byte("L"), Revision: 7},
			}},
			"01 01 02 6e73" +
				"02 03 03 01 6b 01 6c 01 76  02 02 01 6b 00 8001" +
				"03 2c 01 6b 00 12  10 01 6a 00  05 01 61 01 62" +
				"03 06 01 61 01 00 06 08  3a 01 61 00 00 00 06 02 04 06 08  03 00 00 00" +
				"01 12 78  01 01 4c 0e",
		},
		{"compact", Command{Namespace: "ns", Compact: 5}, "01 02 02 6e73 0a"},
		{"grant", Command{Namespace: "ns", Grant: &Lease{ID: 3, TTL: 60}}, "01 03 02 6e73 06 78"},
		{"revoke", Command{Namespace: "ns", Revoke: 3}, "01 04 02 6e73 06"},
		{"expire", Command{Namespace: "ns", Expire: &Expiry{Lease: 3, Granted: 300, Term: 2}}, "01 05 02 6e73 06 ac02 02"},
		{"guard", Command{Namespace: "ns", Guard: &Guard{Prefix: []byte("p"), Lock: []byte("L")}}, "01 06 02 6e73 01 70 01 4c"},
		{"drop", Command{Namespace: "ns", Drop: true}, "01 07 02 6e73"},
		{"marker", Command{Marker: 300}, "01 08 ac02"},
		{"jump", Command{Jump: 64}, "01 09 8001"},
	} {
		want, err := hex.DecodeString(strings.ReplaceAll(tt.want, " ", ""))
		if err != nil {
			t.Fatal(tt.name, err)
		}
		if got := tt.c.AppendTo(nil); !bytes.Equal(got, want) {
			t.Errorf("%s is encoded as\n%x, want\n%x", tt.name, got, want)
		}
		if got, err := DecodeCommand(want); err != nil || !reflect.DeepEqual(got, tt.c) {
			t.Errorf("%s is decoded as %+v, error %v", tt.name, got, err)
		}
	}
}

// What lies on disks is read by every later release.
func TestGoldenStorage(t *testing.T) {
	t.Run("events", func(t *testing.T) { testGoldenStorage(t, 0, goldenStorage) })
	t.Run("blocks", func(t *testing.T) { testGoldenStorage(t, blockBytes, goldenBlocks) })
}

func testGoldenStorage(t *testing.T, blocks int, golden string) {
	b := newBench(t)
	b.blocks = blocks
	b.open()
	b.do(Command{Grant: &Lease{ID: 9, TTL: 60}})
	b.do(Command{ID: RequestID{Client: 7, Seq: 2, Done: 1}, Txn: &Txn{Then: []Op{
		{Put: &Put{Key: []byte("a"), Value: []byte("1"), Lease: 9}},
		put("b", strings.Repeat("z", inlineValue+1)),
	}}})
	b.txn(put("a", "2"), del("b", ""))
	b.do(Command{Guard: &Guard{Prefix: []byte("p"), Lock: []byte("L")}})
	b.do(Command{Compact: 2})
	b.do(Command{Marker: 3})
	b.do(Command{Namespace: "gone", Grant: &Lease{ID: 5, TTL: 1}})
	b.do(Command{Namespace: "gone", Drop: true})
	var got strings.Builder
	for _, c := range b.m.Unsaved().Changes {
		value := strings.ReplaceAll(hex.EncodeToString(c.Value), strings.Repeat("7a", inlineValue+1), "...")
		got.WriteString(string(c.Key[:1]) + " " + hex.EncodeToString(c.Key[1:]) + " " + value + "\n")
	}
	want := strings.TrimLeft(golden, "\n")
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}

const goldenBlocks = `
b 00000001 01
c 0000000161 800300010232
c 0000000162 810301
d 00000002 01
e 00000001000000000000000300000001 81020007020001090161310002010704000101628102000300080801000102016132078202000001093103010529010101620784020100018102
g 0000000170 4c
h  03080302000000
k 00000001000000000000000961 
l 000000010000000000000009 3c010000
l 000000020000000000000005 
n 676f6e65 
n 6e73 01030200000102
r 0000000000000007 0201010101020003020000
v 00000001000000000000000200000001 ...
`

const goldenStorage = `
b 00000001 01
c 0000000161 000300010232
c 0000000162 010301
d 00000002 01
e 00000001000000000000000200000000 02000109016131
e 00000001000000000000000200000001 04000101628102
e 00000001000000000000000300000000 0801000102016132
e 00000001000000000000000300000001 2901010162
g 0000000170 4c
h  010803020000
k 00000001000000000000000961 
l 000000010000000000000009 3c010000
l 000000020000000000000005 
n 676f6e65 
n 6e73 01030200000102
r 0000000000000007 0201010101020003020000
v 00000001000000000000000200000001 ...
`

func TestCommandRoundTrip(t *testing.T) {
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		c := commands{rt, newTwin()}.command()
		if c.Check() != nil {
			return
		}
		b := c.AppendTo(nil)
		got, err := DecodeCommand(b)
		if err != nil {
			rt.Fatalf("%+v: %v", c, err)
		}
		if again := got.AppendTo(nil); !bytes.Equal(again, b) {
			rt.Fatalf("%x is encoded again as %x", b, again)
		}
		if _, err := DecodeCommand(b[:len(b)-1]); err == nil {
			rt.Fatalf("%x is accepted without its end", b)
		}
		if _, err := DecodeCommand(append(b, 0)); err == nil {
			rt.Fatalf("%x is accepted with a byte more", b)
		}
	})
}

// Results, pages, ranges and events go to other peers.
func TestResultRoundTrip(t *testing.T) {
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		b, g := newBench(t), commands{rt, newTwin()}
		for range 20 {
			c := g.command()
			if c.Check() != nil {
				continue
			}
			res := b.do(c)
			got, err := DecodeResult(res.AppendTo(nil))
			if err != nil {
				rt.Fatal(err)
			}
			events, err := DecodeEvents(AppendEvents(nil, res.Events))
			if err != nil {
				rt.Fatal(err)
			}
			if got.Events = events; got.Index != res.Index || code(res.Err) > 0 && !errors.Is(res.Err, got.Err) {
				rt.Fatalf("got %+v, want %+v", got, res)
			}
			if err := differ(got, res); err != nil {
				rt.Fatal(err)
			}
		}
		r := g.reading()
		again, err := DecodeRange(r.AppendTo(nil))
		if err != nil || !bytes.Equal(again.AppendTo(nil), r.AppendTo(nil)) {
			rt.Fatalf("got %+v, want %+v, error %v", again, r, err)
		}
		if page, err := b.m.Range("one", r); err == nil {
			got, err := DecodeRangeResult(page.AppendTo(nil))
			if err != nil {
				rt.Fatal(err)
			}
			if err := differ(got, page); err != nil {
				rt.Fatal(err)
			}
		}
	})
}

func TestNewerFormat(t *testing.T) {
	entry := (&Command{Namespace: "ns", Drop: true}).AppendTo(nil)
	entry[0] = commandFormat + 1
	b := newBench(t)
	if _, err := b.m.Apply(1, 1, entry); !errors.Is(err, ErrNewer) || b.m.Applied() != 0 {
		t.Errorf("an entry of a newer release: applied %d, error %v", b.m.Applied(), err)
	}
	entry[0] = 0xff
	if res, err := b.m.Apply(1, 1, entry); err != nil || !errors.Is(res.Err, ErrBadCommand) || b.m.Applied() != 1 {
		t.Errorf("an entry of garbage: applied %d, result %+v, error %v", b.m.Applied(), res, err)
	}
	b.save()
	b.disk.table.put([]byte{atHeader}, []byte{saveFormat + 1})
	if _, err := Open(b.disk); !errors.Is(err, ErrNewer) {
		t.Errorf("storage of a newer release: %v", err)
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, c := range []Command{
		{Namespace: "ns", Txn: &Txn{Then: []Op{put("k", "v"), del("a", "b")}, Leases: []Lease{{ID: 1, TTL: 1}}}},
		{Namespace: "ns", Txn: &Txn{If: []Compare{{Key: []byte("k")}}, Else: []Op{{Txn: &Txn{Then: []Op{put("k", "v")}}}}}},
		{Namespace: "ns", Txn: &Txn{Then: []Op{{Range: &Range{Key: []byte("a"), End: []byte{0}, Sort: SortMod}}}}},
		{ID: RequestID{Client: 1, Seq: 2, Done: 1}, Namespace: "ns", Grant: &Lease{TTL: 5}},
		{Namespace: "ns", Guard: &Guard{Lock: []byte("L")}},
		{Jump: 1},
	} {
		f.Add(c.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		b := newBench(t)
		b.txn(put("k", "1"), put("a", "2"), put("L/1", ""))
		c, refusal := DecodeCommand(entry)
		res, err := b.m.Apply(2, 1, entry)
		if refusal != nil && len(entry) > 0 && err == nil && res.Err == nil {
			t.Fatalf("decoding says %v, and yet it was applied", refusal)
		}
		if err := b.m.check(); err != nil {
			t.Fatal(err)
		}
		if refusal != nil {
			return
		}
		again, err := DecodeCommand(c.AppendTo(nil))
		if err != nil || !reflect.DeepEqual(c, again) {
			t.Fatalf("%+v becomes %+v, error %v", c, again, err)
		}
	})
}

func FuzzDecodeResult(f *testing.F) {
	f.Add((&Result{Err: ErrGuarded, Revision: 3, Responses: []Response{{Range: &RangeResult{KVs: []KV{{Key: []byte("k")}}}}}}).AppendTo(nil))
	f.Add(AppendEvents(nil, []Event{{KV: KV{Key: []byte("k")}, Prev: &KV{}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if res, err := DecodeResult(b); err == nil {
			if again, err := DecodeResult(res.AppendTo(nil)); err != nil || !reflect.DeepEqual(res, again) {
				t.Fatalf("%+v becomes %+v, error %v", res, again, err)
			}
		}
		if events, err := DecodeEvents(b); err == nil {
			if again, err := DecodeEvents(AppendEvents(nil, events)); err != nil || !reflect.DeepEqual(events, again) {
				t.Fatalf("%+v becomes %+v, error %v", events, again, err)
			}
		}
		_, _ = DecodeRangeResult(b)
		_, _ = DecodeRange(b)
	})
}

// What is no range is refused before it is read, however deep its parts lie in each other.
func TestRangeOfNestedTransactions(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(8 << 20))
	b := bytes.Repeat([]byte{opTxn, 0, 1}, MaxCommand/3)
	if _, err := DecodeRange(b); !errors.Is(err, ErrBadCommand) {
		t.Error(err)
	}
}
