package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// A put of a key that exists reads storage once, and writes little.
func TestPutIsCheap(t *testing.T) {
	b := newBench(t)
	value := strings.Repeat("v", 100)
	b.txn(put("key", value))
	b.save()
	b.disk.gets, b.disk.walks = 0, 0
	b.txn(put("key", value))
	if b.disk.gets != 1 || b.disk.walks != 0 {
		t.Errorf("%d reads and %d walks, want one read", b.disk.gets, b.disk.walks)
	}
	size := 0
	batch := b.m.Unsaved()
	for _, c := range batch.Changes {
		size += len(c.Key) + len(c.Value)
	}
	if len(batch.Changes) != 4 || size > 300 { // the event, the current version, the namespace and the header
		t.Errorf("%d changes of %d bytes: %q", len(batch.Changes), size, batch.Changes)
	}
}

// Pages show each key once, count what is left, and look at each key a few times at most.
func TestPages(t *testing.T) {
	b := newRealBench(t)
	const keys = 30_000
	var ops []Op
	for i := range keys {
		if ops = append(ops, put(fmt.Sprintf("k%06d", i*7919%keys), "v")); len(ops) == MaxOps || i == keys-1 {
			b.txn(ops...)
			ops = nil
		}
	}
	b.save()
	for _, tt := range []struct {
		limit  int64
		writes bool // keys come and go between the pages
		pages  int
	}{{300, false, 100}, {0, false, 3}, {300, true, 100}} {
		b.disk.items = 0
		r := Range{Key: []byte("k"), End: []byte("l"), Limit: tt.limit}
		seen, pages := 0, 0
		for more := true; more; pages++ {
			res := b.get(r)
			if res.Count != int64(keys-seen) {
				t.Fatalf("%+v: %d keys are left after %d of %d", tt, res.Count, seen, keys)
			}
			for _, kv := range res.KVs {
				if want := fmt.Sprintf("k%06d", seen); string(kv.Key) != want {
					t.Fatalf("%+v: key %s, want %s", tt, kv.Key, want)
				}
				seen++
			}
			r.Key = append(res.KVs[len(res.KVs)-1].Key, 0)
			if pages == 0 {
				r.Revision = res.Revision
			}
			if more = res.More; tt.writes {
				b.txn(put(fmt.Sprintf("k%06dx", pages*keys/100), "new"), del(fmt.Sprintf("k%06d", keys-1-pages), ""))
				b.save()
			}
		}
		if pages != tt.pages || b.disk.items > 8*keys {
			t.Errorf("%+v: %d pages, and %d reads for %d keys", tt, pages, b.disk.items, keys)
		}
	}
	if err := b.m.check(); err != nil {
		t.Error(err)
	}
}

// A page ends before it has too many bytes, but has a key at least.
func TestPageBytes(t *testing.T) {
	b := newBench(t)
	value := strings.Repeat("v", MaxPageBytes/4)
	for i := range 6 {
		b.txn(put(fmt.Sprint(i), value))
	}
	for _, sort := range []Sort{SortKey, SortCreate, SortValue} {
		r := Range{Key: []byte{0}, End: []byte{0}, Sort: sort}
		if res := b.get(r); len(res.KVs) != 3 || !res.More || res.Count != 6 {
			t.Errorf("sort %d: %d of %d keys, more %t", sort, len(res.KVs), res.Count, res.More)
		}
		r.KeysOnly = true
		if res := b.get(r); len(res.KVs) != 6 || res.More {
			t.Errorf("sort %d: %d keys without values, more %t", sort, len(res.KVs), res.More)
		}
	}
	b.txn(put("0", strings.Repeat(value, 5)))
	if res := b.get(Range{Key: []byte{0}, End: []byte{0}}); len(res.KVs) != 1 || !res.More {
		t.Errorf("%d keys, more %t", len(res.KVs), res.More)
	}

	// A transaction has no next page.
	read := Op{Range: &Range{Key: []byte{0}, End: []byte{0}}}
	if res := b.do(Command{Txn: &Txn{Then: []Op{put("x", "y"), read}}}); !errors.Is(res.Err, ErrTooLarge) {
		t.Errorf("a transaction reads 2.5 MiB: %v", res.Err)
	}
	if res := b.get(Range{Key: []byte("x")}); res.Count != 0 {
		t.Error("it was refused, and yet has put a key")
	}
}

func TestBadCommands(t *testing.T) {
	key := []byte("k")
	many := make([]Op, MaxOps+1)
	for i := range many {
		many[i] = put(fmt.Sprint(i), "")
	}
	deep := &Txn{}
	for range MaxOps + 1 {
		deep = &Txn{Then: []Op{{Txn: deep}}}
	}
	txn := func(ops ...Op) Command { return Command{Namespace: "ns", Txn: &Txn{Then: ops}} }
	for _, tt := range []struct {
		name string
		c    Command
		want error
	}{
		{"nothing", Command{Namespace: "ns"}, ErrBadCommand},
		{"two things", Command{Namespace: "ns", Revoke: 1, Drop: true}, ErrBadCommand},
		{"no namespace", Command{Drop: true}, ErrBadCommand},
		{"long namespace", Command{Namespace: strings.Repeat("n", MaxNamespace+1), Drop: true}, ErrTooLarge},
		{"request without a number", Command{ID: RequestID{Client: 1}, Namespace: "ns", Drop: true}, ErrBadCommand},
		{"many operations", txn(many...), ErrTooManyOps},
		{"nested too deep", Command{Namespace: "ns", Txn: deep}, ErrTooManyOps},
		{"many nested", txn(Op{Txn: &Txn{Then: many[:100]}}, Op{Txn: &Txn{Else: many[100:]}}), ErrTooManyOps},
		{"empty operation", txn(Op{}), ErrBadCommand},
		{"empty key", txn(put("", "v")), ErrEmptyKey},
		{"empty key read", txn(Op{Range: &Range{}}), ErrEmptyKey},
		{"long key", txn(put(strings.Repeat("k", MaxKey+1), "")), ErrTooLarge},
		{"key put twice", txn(put("k", "1"), put("k", "2")), ErrDuplicateKey},
		{"key put and deleted", txn(put("k", "1"), del("a", "z")), ErrDuplicateKey},
		{"key put twice, nested", txn(put("k", "1"), Op{Txn: &Txn{Else: []Op{put("k", "2")}}}), ErrDuplicateKey},
		{"key deleted, nested, and put", txn(Op{Txn: &Txn{Else: []Op{del("a", "\x00")}}}, Op{Txn: &Txn{Else: []Op{put("k", "2")}}}), ErrDuplicateKey},
		{"either of two puts", txn(Op{Txn: &Txn{Then: []Op{put("k", "1")}, Else: []Op{put("k", "2")}}}), nil},
		{"value to ignore", txn(Op{Put: &Put{Key: key, Value: key, IgnoreValue: true}}), ErrValueProvided},
		{"lease to ignore", txn(Op{Put: &Put{Key: key, Lease: 1, IgnoreLease: true}}), ErrLeaseProvided},
		{"nested token", txn(Op{Txn: &Txn{Token: &Token{Lock: key}}}), ErrBadCommand},
		{"token of no lock", Command{Namespace: "ns", Txn: &Txn{Token: &Token{}}}, ErrBadCommand},
		{"lease without ID", Command{Namespace: "ns", Txn: &Txn{Leases: []Lease{{TTL: 1}}}}, ErrBadCommand},
		{"no time to live", Command{Namespace: "ns", Grant: &Lease{ID: 1}}, ErrBadTTL},
		{"300 years", Command{Namespace: "ns", Grant: &Lease{ID: 1, TTL: 300 * 365 * 86400}}, ErrBadTTL},
		{"negative revision", Command{Namespace: "ns", Compact: -1}, ErrBadCommand},
		{"long jump", Command{Jump: maxJump + 1}, ErrBadCommand},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := tt.c.Check(); !errors.Is(err, tt.want) {
				t.Errorf("Check: %v, want %v", err, tt.want)
			}
			if tt.want == nil {
				return
			}
			b := newBench(t)
			if res := b.do(Command{Namespace: "other", Txn: &Txn{Then: []Op{put("k", "v")}}}); res.Err != nil {
				t.Fatal(res.Err)
			}
			if tt.c.Txn != nil && len(tt.c.Txn.Then) > 0 && tt.c.Txn.Then[0] == (Op{}) {
				return // it has no encoding
			}
			entry := tt.c.AppendTo(nil)
			if _, err := DecodeCommand(entry); err != nil { // else what is bad has no encoding
				res, err := b.m.Apply(2, 1, entry)
				if err != nil || res.Err == nil || b.m.Applied() != 2 || len(b.m.Namespaces()) != 1 {
					t.Errorf("applied: %v, %v", res.Err, err)
				}
			}
		})
	}
	if _, err := DecodeCommand(bytes.Repeat([]byte{1}, MaxCommand+1)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("command of more than %d bytes: %v", MaxCommand, err)
	}
}

func TestLeaseBounds(t *testing.T) {
	b := newBench(t)
	for range MaxLeases {
		if res := b.do(Command{Grant: &Lease{TTL: 1}}); res.Err != nil || res.Lease <= 0 {
			t.Fatal(res)
		}
	}
	if res := b.do(Command{Grant: &Lease{TTL: 1}}); !errors.Is(res.Err, ErrTooManyLeases) {
		t.Errorf("one lease more: %v", res.Err)
	}
	if res := b.do(Command{Txn: &Txn{Leases: []Lease{{ID: 1, TTL: 1}}}}); !errors.Is(res.Err, ErrTooManyLeases) {
		t.Errorf("one lease more, by a transaction: %v", res.Err)
	}
	n := 0
	b.m.Leases(func(string, Lease) bool { n++; return true })
	if n != MaxLeases {
		t.Errorf("%d leases, want %d", n, MaxLeases)
	}
}

// All keys of a lease go in one revision, so there is a bound.
func TestLeaseKeys(t *testing.T) {
	b := newBench(t)
	b.do(Command{Grant: &Lease{ID: 1, TTL: 1}})
	var ops []Op
	for i := range MaxLeaseKeys {
		ops = append(ops, Op{Put: &Put{Key: fmt.Append(nil, i), Lease: 1}})
		if len(ops) == MaxOps || i == MaxLeaseKeys-1 {
			b.txn(ops...)
			ops = nil
		}
	}
	if res := b.do(Command{Txn: &Txn{Then: []Op{{Put: &Put{Key: []byte("more"), Lease: 1}}}}}); !errors.Is(res.Err, ErrLeaseFull) {
		t.Errorf("one key more: %v", res.Err)
	}
	before, _ := b.m.Status("ns")
	if res := b.do(Command{Revoke: 1}); res.Err != nil || len(res.Events) != MaxLeaseKeys || res.Revision != before.Revision+1 {
		t.Errorf("revoked: %d events, revision %d after %d, error %v", len(res.Events), res.Revision, before.Revision, res.Err)
	}
	if after, _ := b.m.Status("ns"); after.Keys != 0 || after.Bytes != 0 {
		t.Errorf("nothing should be left: %+v", after)
	}
}

func TestGuardBounds(t *testing.T) {
	b := newBench(t)
	for i := range MaxGuards + 1 {
		res := b.do(Command{Guard: &Guard{Prefix: fmt.Append(nil, i), Lock: []byte("L")}})
		if full := errors.Is(res.Err, ErrTooManyGuards); full != (i == MaxGuards) {
			t.Fatalf("guard %d: %v", i, res.Err)
		}
	}
}

// Damaged storage gives errors, or wrong answers, but no panic.
func TestDamage(t *testing.T) {
	t.Run("events", func(t *testing.T) { testDamage(t, 0) })
	t.Run("blocks", func(t *testing.T) { testDamage(t, blockBytes) })
}

func testDamage(t *testing.T, blocks int) {
	whole := newBench(t)
	whole.blocks = blocks
	whole.open()
	whole.do(Command{Grant: &Lease{ID: 9, TTL: 60}})
	whole.ask(RequestID{Client: 7, Seq: 2, Done: 1}, Op{Put: &Put{Key: []byte("a"), Value: []byte("1"), Lease: 9}}, put("b", strings.Repeat("z", 300)))
	whole.txn(put("a", "2"), del("b", ""), put("c", strings.Repeat("z", 300)))
	whole.do(Command{Guard: &Guard{Prefix: []byte("p"), Lock: []byte("L")}})
	whole.do(Command{Compact: 2})
	batch := whole.m.Unsaved()
	failed := 0
	for _, c := range batch.Changes {
		for at := -1; at < min(len(c.Value), 100); at++ {
			for _, with := range []byte{0, 1, 0x7f, 0xff} {
				d := &disk{}
				d.write(batch)
				if at < 0 {
					d.table.put(c.Key, c.Value[:len(c.Value)*int(with)/256])
				} else {
					harmed := bytes.Clone(c.Value)
					harmed[at] = with
					d.table.put(c.Key, harmed)
				}
				m, err := Open(d)
				if err != nil {
					failed++
					continue
				}
				x := m.Expander()
				d.Walk(nil, nil, func(key, value []byte) bool { return x.Expand(key, value, func(_, _ []byte) {}) == nil })
				m.SetCacheLimit(1 << 20)
				m.cacheAfter = 1
				commands := []Command{
					{ID: RequestID{Client: 7, Seq: 2}, Namespace: "ns", Txn: &Txn{Then: []Op{put("x", "")}}},
					{Namespace: "ns", Txn: &Txn{Then: []Op{put("a", "3"), {Range: &Range{Key: []byte("a"), End: []byte("z"), Revision: 2}}}}},
					{Namespace: "ns", Revoke: 9},
					{Namespace: "ns", Txn: &Txn{Then: []Op{del("\x00", "\x00")}}},
				}
				for _, c := range commands {
					if _, err := m.Apply(m.Applied()+1, 1, c.AppendTo(nil)); err != nil {
						failed++
					}
				}
				if _, _, err := m.History("ns", 2, 100); err != nil {
					failed++
				}
				if _, err := m.Collect(100); err != nil {
					failed++
				}
			}
		}
	}
	if failed == 0 {
		t.Error("nothing was noticed")
	}
}
