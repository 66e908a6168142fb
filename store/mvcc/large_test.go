package mvcc

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// finish takes the steps of a long deletion, and returns how many.
func (b *bench) finish(ns string) (steps int) {
	for ; b.m.Busy(ns); steps++ {
		b.do(Command{Namespace: ns, Large: true, Resume: true})
	}
	return steps
}

// complete reads what a result omits, two ranges at a time.
func (b *bench) complete(c *Command, res *Result) error {
	return res.Complete(c.Txn, func(list []Range) (pages []RangeResult, err error) {
		for _, r := range list[:min(len(list), 2)] {
			page, err := b.m.Range(c.Namespace, r)
			if err != nil {
				return nil, err
			}
			pages = append(pages, page)
		}
		return pages, nil
	})
}

// large runs operations as a large command, and returns its whole answer.
func (b *bench) large(ops ...Op) Result {
	b.Helper()
	c := Command{Namespace: "ns", Large: true, Txn: &Txn{Then: ops}}
	res := b.do(c)
	b.finish("ns")
	if err := errors.Join(res.Err, b.complete(&c, &res)); err != nil {
		b.Fatal(err)
	}
	return res
}

// Large commands do what the twin does at once, wherever they omit answers or take steps, and whenever the machine crashes or its disk
// fails between the steps.
func TestLargeTwin(t *testing.T) {
	steps, omitted, leases := 0, 0, 0
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		b, w := newBench(t), newTwin()
		g := commands{rt, w}
		g.configure(b)
		for range 25 {
			g.vary(b, g.key())
			c := g.command()
			if g.chance("more keys", 30) {
				c = Command{Namespace: "one", Txn: &Txn{}}
				for _, key := range []string{"a", "b", "b\x00", "c", "L/1", "L/2", "\xff"} {
					c.Txn.Then = append(c.Txn.Then, Op{Put: &Put{Key: []byte(key), Value: g.value(), Lease: min(int64(len(w.space("one").leases)), 1)}})
				}
			}
			if c.Large, c.ID = true, (RequestID{Client: 1, Seq: uint64(len(b.log) + 1)}); c.Check() != nil {
				continue
			}
			b.m.stepWork, b.m.largeAnswer = int(g.number("step", 0, 200)), int(g.number("answer", 0, 400))
			got := b.do(c)
			want := w.apply(c, uint64(len(b.log)), 1)
			if b.m.Busy(c.Namespace) && c.Txn == nil {
				leases++
			}
			for ; b.m.Busy(c.Namespace); steps++ {
				g.between(b, c.Namespace)
			}
			if omits(got.Responses) {
				omitted++
			} else if g.chance("omit", 30) {
				got.Omit()
			}
			got, err := DecodeResult(got.AppendTo(nil))
			if err == nil {
				err = b.complete(&c, &got)
			}
			if want.Events = nil; err == nil {
				err = differ(got, want)
			}
			if err != nil {
				rt.Fatalf("%+v: %v", c, err)
			}
			g.compare(b)
		}
		for more := true; more; {
			more, _ = b.m.Collect(100)
		}
		b.save()
		g.room(b)
	})
	if steps == 0 || omitted == 0 || leases == 0 {
		t.Errorf("%d steps, %d omitted answers, %d leases that ended in steps", steps, omitted, leases)
	}
}

// between does something while a namespace is busy, and then takes a step.
func (g commands) between(b *bench, ns string) {
	step := Command{Namespace: ns, Large: true, Resume: true}
	switch g.number("between", 0, 4) {
	case 1:
		b.save()
		work := b.m.stepWork
		if g.chance("copy", 50) {
			b.expand()
		}
		g.configure(b)
		b.m.stepWork = work
	case 2:
		if res := b.do(Command{ID: RequestID{Client: 2, Seq: 1}, Namespace: ns, Drop: true}); !errors.Is(res.Err, ErrBusy) || b.m.clients[2] != nil {
			g.Fatalf("a command for a busy namespace: %v", res.Err)
		}
	case 3:
		b.disk.fails = int(g.number("reads until one fails", 1, 3))
		_, err := b.m.Apply(uint64(len(b.log)+1), 1, step.AppendTo(nil))
		if b.disk.fails = 0; err == nil {
			b.log = append(b.log, step.AppendTo(nil))
		}
	}
	b.do(step)
}

// changesTwice is the obvious way to find a key that a transaction changes twice. It also returns what either branch changes.
func changesTwice(t *Txn) (both []Op, twice bool) {
	for _, ops := range [2][]Op{t.Then, t.Else} {
		var list []Op
		for _, o := range ops {
			own := []Op{o}
			if o.Txn != nil {
				if own, twice = changesTwice(o.Txn); twice {
					return nil, true
				}
			}
			hits := func(p, q Op) bool {
				return p.Put != nil && (q.Put != nil && bytes.Equal(p.Put.Key, q.Put.Key) || q.Delete != nil && within(p.Put.Key, q.Delete.Key, q.Delete.End))
			}
			for _, p := range own {
				if slices.ContainsFunc(list, func(q Op) bool { return hits(p, q) || hits(q, p) }) {
					return nil, true
				}
			}
			list = append(list, own...)
		}
		both = append(both, list...)
	}
	return both, false
}

func TestDuplicateKeys(t *testing.T) {
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		g := commands{rt, newTwin()}
		for range 30 {
			txn := &Txn{Then: []Op{{Txn: g.txn(1)}, g.op(1)}}
			if _, want := changesTwice(txn); errors.Is(txn.check(false), ErrDuplicateKey) != want {
				rt.Fatalf("a key is changed twice: %t, and Check says %v", want, txn.check(false))
			}
		}
	})
}

func unhex(t *testing.T, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestGoldenLarge(t *testing.T) {
	plain := Command{ID: RequestID{Client: 7, Seq: 2, Done: 2}, Large: true, Namespace: "ns", Txn: &Txn{Then: []Op{put("k", "v")}}}
	for want, c := range map[string]Command{
		"03 81 0000000000000007 02 00 00 02 6e73 00 01 00 01 6b 01 76 00 00 00": plain,
		"03 01 02 6e73 00 01 40 01 6b 00 06 00 00 00":                           {Large: true, Namespace: "ns", Txn: &Txn{Then: []Op{{Put: &Put{Key: []byte("k"), Versions: 3}}}}},
		"03 0b 02 6e73": {Large: true, Namespace: "ns", Resume: true},
	} {
		if got, err := DecodeCommand(unhex(t, want)); err != nil || !reflect.DeepEqual(got, c) || !bytes.Equal(c.AppendTo(nil), unhex(t, want)) {
			t.Errorf("%s is decoded as %+v, error %v, and encoded as %x", want, got, err, c.AppendTo(nil))
		}
	}
	// The compressor may change, so only its reader is pinned: this is one stored block.
	packed := unhex(t, "03 c1 0000000000000007 02 00 00  01 0d00 f2ff  02 6e73 00 01 00 01 6b 01 76 00 00 00")
	if got, err := DecodeCommand(packed); err != nil || !reflect.DeepEqual(got, plain) {
		t.Errorf("a compressed command is decoded as %+v, error %v", got, err)
	}
	for _, bad := range [][]byte{packed[:len(packed)-1], append(bytes.Clone(packed), 0), append([]byte{1}, packed[1:]...)} {
		if _, err := DecodeCommand(bad); !errors.Is(err, ErrBadCommand) {
			t.Errorf("%x: %v", bad, err)
		}
	}

	res := Result{Index: 1, Revision: 2, Succeeded: true, Responses: []Response{{Deleted: 3, Omitted: true}}}
	if got := res.AppendTo(nil); !bytes.Equal(got, unhex(t, "02 01 01 04 00 01 22 06")) {
		t.Errorf("a result that omits a response is %x", got)
	}

	b := newBench(t)
	b.txn(put("a", strings.Repeat("z", 300)), put("b", ""))
	if b.save(); b.m.Large() {
		t.Error("the state has the newer format before a large command")
	}
	b.m.stepWork = 0
	b.do(Command{Large: true, Txn: &Txn{Then: []Op{put("c", ""), del("a", "c"), put("d", strings.Repeat("z", valuePart+2))}}})
	b.save()
	for key, want := range map[string]string{
		"68":          "02 02 00 01 00 00",
		"75 00000001": "06 00 01 61 01 63 01",
		"76 00000001 0000000000000003 00000003 2b": "7a7a",
	} {
		if got, _, _ := b.disk.Get(unhex(t, key)); !bytes.Equal(got, unhex(t, want)) {
			t.Errorf("storage has %x at %s, want %s", got, key, want)
		}
	}
}

func TestLargeBounds(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds under the race detector")
	}
	deep := &Txn{}
	for range MaxOps {
		deep = &Txn{Then: []Op{{Txn: deep}}}
	}
	value := make([]byte, MaxValue+1)
	values := make([]Op, maxUnpacked/MaxValue+1)
	for i := range values {
		values[i].Put = &Put{Key: []byte{byte(i)}, Value: value[1:]}
	}
	for name, tt := range map[string]struct {
		txn  *Txn
		want error
	}{
		"deepest":        {deep, nil},
		"too deep":       {&Txn{Then: []Op{{Txn: deep}}}, ErrTooManyOps},
		"longest value":  {&Txn{Then: values[:1]}, nil},
		"too long":       {&Txn{Then: []Op{{Put: &Put{Key: value[:1], Value: value}}}}, ErrTooLarge},
		"too many bytes": {&Txn{Then: values}, ErrTooLarge},
		"too many":       {&Txn{Then: slices.Repeat([]Op{del("k", "")}, MaxLargeOps+1)}, ErrTooManyOps},
	} {
		if res := newBench(t).do(Command{Large: true, Txn: tt.txn}); !errors.Is(res.Err, tt.want) {
			t.Errorf("%s: %v, want %v", name, res.Err, tt.want)
		}
	}
}

// A value that lies in two parts is read, kept by a put that ignores it, told to watches, and collected.
func TestLongestValue(t *testing.T) {
	b := newBench(t)
	value := strings.Repeat("0123456789ab", MaxValue/12)
	b.large(put("k", value))
	res := b.txn(Op{Put: &Put{Key: []byte("k"), IgnoreValue: true, Prev: true}})
	b.save()
	b.open()
	events, _, err := b.m.History("ns", 3, 1)
	if err != nil {
		t.Fatal(err)
	}
	for i, kv := range []KV{res.Responses[0].Prev[0], b.get(Range{Key: []byte("k")}).KVs[0], events[0].KV, *events[0].Prev} {
		if string(kv.Value) != value {
			t.Errorf("value %d has %d bytes of %d", i, len(kv.Value), len(value))
		}
	}
	stored := func() (n int) {
		b.save()
		_ = b.disk.Walk([]byte{atValue}, []byte{atValue}, func(_, value []byte) bool {
			if n++; len(value) > valuePart {
				t.Errorf("storage has a value of %d bytes", len(value))
			}
			return true
		})
		return n
	}
	before := stored()
	b.do(Command{Compact: b.txn(put("k", "short")).Revision})
	if _, err := b.m.Collect(100); err != nil || before != 4 || stored() != 0 {
		t.Errorf("%d parts are left of %d, error %v", stored(), before, err)
	}
}

// One transaction puts very many keys, and another reads and deletes them. No step has much in memory, the revision comes in pages, and a
// duplicate gets the whole answer.
func TestManyKeys(t *testing.T) {
	tier.Long(t)
	keys := 40_000
	b := newRealBench(t)
	ops := make([]Op, keys)
	for i := range ops {
		ops[i] = put(fmt.Sprintf("k/%060d", i*7919%keys), "v")
	}
	b.large(ops...)
	b.save()

	c := Command{ID: RequestID{Client: 1, Seq: 1}, Namespace: "ns", Txn: &Txn{Then: []Op{
		{Range: &Range{Key: []byte("k/"), End: []byte("k0"), Descend: true, Limit: int64(keys - 1)}},
		{Delete: &Delete{Key: []byte("k/"), End: []byte("k0"), Prev: true}},
		put("z", ""),
		{Range: &Range{Key: []byte("a"), End: []byte{0}}},
	}}}
	if !b.m.IsLong(&c) {
		t.Error("the deletion does not count as long")
	}
	c.Large = true
	first := b.do(c)
	for b.m.Busy("ns") {
		if size := b.m.UnsavedBytes(); size > 8*stepWork {
			t.Fatalf("a step has changed %d bytes", size)
		}
		b.save()
		if res := b.do(Command{Namespace: "other", Txn: &Txn{Then: ops[:1]}}); res.Err != nil {
			t.Fatalf("another namespace: %v", res.Err)
		}
		b.do(Command{Large: true, Resume: true})
	}
	for _, res := range []Result{first, b.do(c)} {
		if err := errors.Join(res.Err, b.complete(&c, &res)); err != nil {
			t.Fatal(err)
		}
		before, deleted, after := res.Responses[0].Range, res.Responses[1], res.Responses[3].Range
		if len(before.KVs) != keys-1 || !before.More || before.Count != int64(keys) || !bytes.Equal(before.KVs[0].Key, deleted.Prev[keys-1].Key) ||
			deleted.Deleted != int64(keys) || len(deleted.Prev) != keys || after.Count != 1 || len(after.KVs) != 1 {
			t.Errorf("%d keys before, %d and %d deleted, %d after", len(before.KVs), deleted.Deleted, len(deleted.Prev), after.Count)
		}
	}

	var all []Event
	for from, skip := first.Revision, int64(0); from == first.Revision; {
		events, next, nextSkip, err := b.m.Changes("ns", from, skip, 1000, MaxPageBytes)
		if size := len(AppendEvents(nil, events)); err != nil || size > MaxPageBytes {
			t.Fatalf("a page of %d bytes, error %v", size, err)
		}
		all, from, skip = append(all, events...), next, nextSkip
	}
	if len(all) != keys+1 || !slices.IsSortedFunc(all, func(a, b Event) int { return bytes.Compare(a.KV.Key, b.KV.Key) }) {
		t.Errorf("%d events, want %d in the order of the operations", len(all), keys+1)
	}

	b.do(Command{Compact: first.Revision})
	if res := b.do(c); !errors.Is(b.complete(&c, &res), ErrAnswerLost) || res.Responses != nil {
		t.Errorf("after a compaction the answer has %d responses", len(res.Responses))
	}
}

// A forced recovery between the steps of a deletion leaves neither keys nor garbage.
func TestJumpInDeletion(t *testing.T) {
	b := newBench(t)
	b.txn(put("a", "1"), put("b", "2"), put("c", "3"))
	b.m.stepWork = 0
	b.do(Command{Large: true, Txn: &Txn{Then: []Op{del("a", "z")}}})
	b.do(Command{Jump: 10})
	for more := true; more; {
		more = b.m.Busy("ns")
		if _, err := b.m.Collect(100); err != nil {
			t.Fatal(err)
		}
		b.do(Command{Large: true, Resume: true})
	}
	b.save()
	left := 0
	_ = b.disk.Walk([]byte{atEvent}, []byte{atEvent}, func(_, _ []byte) bool { left++; return true })
	if s, _ := b.m.Status("ns"); s.Keys != 0 || s.Revision != 13 || left != 0 {
		t.Errorf("%d events are left, and the status is %+v", left, s)
	}
}

// A page of changes counts the previous values too, or it might not fit into a message.
func TestChangesOfLongValues(t *testing.T) {
	b := newBench(t)
	for i := range 6 {
		b.txn(put(fmt.Sprint(i), strings.Repeat("z", 800<<10)))
	}
	for i := range 6 {
		b.txn(del(fmt.Sprint(i), ""))
	}
	if events, next, skip, err := b.m.Changes("ns", 8, 0, 1000, 2<<20); err != nil || len(events) != 2 || events[1].Prev == nil || next != 10 || skip != 0 {
		t.Errorf("%d events, then event %d of revision %d, error %v", len(events), skip, next, err)
	}
}

// The answer of a command that is not large is read again for its duplicate, although it was too long to keep.
func TestLostAnswerIsRecalled(t *testing.T) {
	b := newBench(t)
	long := strings.Repeat("z", longAnswer)
	b.txn(put("a", long), put("b", long), put("c", long))
	for i, txn := range []*Txn{
		{If: []Compare{{Key: []byte("a")}}, Then: []Op{put("a", "")}, Else: []Op{{Range: &Range{Key: []byte("a")}}}},
		{Then: []Op{{Put: &Put{Key: []byte("a"), Prev: true}}, {Range: &Range{Key: []byte("a"), End: []byte("c")}}, put("b", long)}},
		{Then: []Op{{Delete: &Delete{Key: []byte("a"), End: []byte("z"), Prev: true}}}},
	} {
		c := Command{ID: RequestID{Client: 1, Seq: uint64(i + 1)}, Namespace: "ns", Txn: txn}
		want, got := b.do(c), b.do(c)
		if want.Events = nil; !errors.Is(got.Err, ErrAnswerLost) {
			t.Fatalf("transaction %d was kept: %v", i, got.Err)
		}
		if err := errors.Join(b.complete(&c, &got), differ(got, want)); err != nil {
			t.Errorf("transaction %d: %v", i, err)
		}
	}
}

func TestVersions(t *testing.T) {
	b := newBench(t)
	raise := Op{Put: &Put{Key: []byte("k"), Versions: 5}}
	if res := b.do(Command{Txn: &Txn{Then: []Op{raise}}}); !errors.Is(res.Err, ErrTooManyOps) {
		t.Errorf("without Large: %v", res.Err)
	}
	for _, want := range []int64{5, 10} {
		page := b.large(raise, Op{Range: &Range{Key: []byte("a"), End: []byte("z"), CountOnly: true}}).Responses[1].Range
		if got := b.get(Range{Key: []byte("k")}).KVs[0].Version; got != want || page.Count != 1 || b.m.check() != nil {
			t.Errorf("version %d, want %d; %d keys; %v", got, want, page.Count, b.m.check())
		}
	}
}

func TestAfter(t *testing.T) {
	long := strings.Repeat("k", MaxKey-2)
	for key, want := range map[string]string{"a": "a\x00", long + "ab": long + "ac", long + "a\xff": long + "b", strings.Repeat("\xff", MaxKey): ""} {
		if got := After([]byte(key)); string(got) != want {
			t.Errorf("a key of %d bytes is followed by one of %d, want %d", len(key), len(got), len(want))
		}
	}
	b := newBench(t)
	b.txn(put(long+"ab", ""), put("l", ""))
	if page := b.get(Range{Key: []byte(long + "ab\x00"), End: []byte{0}}); len(page.KVs) != 1 {
		t.Errorf("the page after the longest key has %d keys", len(page.KVs))
	}
}
