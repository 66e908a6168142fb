package mvcc

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// commands draws commands that often concern the same few keys, leases and locks.
type commands struct {
	*rapid.T
	twin *twin
}

func (g commands) pick(label string, of ...string) string {
	return rapid.SampledFrom(of).Draw(g.T, label)
}

func (g commands) number(label string, from, to int) int64 {
	return int64(rapid.IntRange(from, to).Draw(g.T, label))
}

func (g commands) chance(label string, percent int) bool {
	return rapid.IntRange(0, 99).Draw(g.T, label) >= 100-percent // rapid prefers small numbers
}

func (g commands) key() []byte {
	return []byte(g.pick("key", "a", "b", "b\x00", "c", "\x00", "\xff", "L/", "L/1", "L/2", "L/3", "L/M/1", "\xff\xff"))
}

func (g commands) end() []byte {
	return []byte(g.pick("end", "", "", "\x00", "b", "c", "L0", "\xff", "\x01", "a"))
}

func (g commands) value() []byte {
	v := g.pick("value", "", "x", "y", strings.Repeat("z", inlineValue), strings.Repeat("long", 100))
	return []byte(v)
}

func (g commands) op(depth int) Op {
	switch n := g.number("operation", 0, 9); {
	case n < 4:
		p := &Put{Key: g.key(), Prev: g.chance("prev", 30)}
		if p.IgnoreValue = g.chance("ignore value", 10); !p.IgnoreValue {
			p.Value = g.value()
		}
		if p.IgnoreLease = g.chance("ignore lease", 10); !p.IgnoreLease && g.chance("with lease", 30) {
			p.Lease = g.number("lease", 1, 4)
		}
		return Op{Put: p}
	case n < 6:
		return Op{Delete: &Delete{Key: g.key(), End: g.end(), Prev: g.chance("prev", 30)}}
	case n < 9 || depth == 2:
		r := g.reading()
		return Op{Range: &r}
	default:
		return Op{Txn: g.txn(depth + 1)}
	}
}

func (g commands) reading() Range {
	r := Range{Key: g.key(), End: g.end()}
	if g.chance("plain", 50) {
		return r
	}
	r.Revision = g.number("revision", -20, 40)
	r.Revision = max(r.Revision, 0)
	r.Limit = g.number("limit", 0, 4)
	r.KeysOnly, r.CountOnly, r.Descend = g.chance("keys only", 20), g.chance("count only", 20), g.chance("descend", 20)
	if g.chance("sorted", 40) {
		r.Sort = Sort(g.number("sort", 0, 4))
	}
	if g.chance("bounds", 20) {
		r.MinMod, r.MaxMod = g.number("min mod", 0, 10), g.number("max mod", 0, 40)
		r.MinCreate, r.MaxCreate = g.number("min create", 0, 10), g.number("max create", 0, 40)
	}
	return r
}

func (g commands) txn(depth int) *Txn {
	t := &Txn{}
	for range g.number("comparisons", -2, 2) {
		c := Compare{Key: g.key(), End: g.end(), Target: Target(g.number("target", 0, 4)), Relation: Relation(g.number("relation", 0, 3))}
		if c.Target == TargetValue {
			c.Value = g.value()
		} else {
			c.Number = g.number("constant", 0, 10)
		}
		t.If = append(t.If, c)
	}
	for range g.number("then", 0, 3) {
		t.Then = append(t.Then, g.op(depth))
	}
	for range g.number("else", 0, 2) {
		t.Else = append(t.Else, g.op(depth))
	}
	return t
}

func (g commands) command() Command {
	c := Command{Namespace: g.pick("namespace", "one", "two")}
	s := g.twin.space(c.Namespace)
	switch n := g.number("command", 0, 15); {
	case n < 8:
		c.Txn = g.txn(0)
		if g.chance("leases", 10) {
			c.Txn.Leases = []Lease{{ID: g.number("lease", 1, 4), TTL: 5}}
		}
		if g.chance("token", 20) {
			c.Txn.Token = &Token{Lock: []byte(g.pick("lock", "L", "L/M"))}
			for _, kv := range s.keys(s.now(), []byte("L/"), []byte("L0")) {
				if c.Txn.Token.Revision == 0 || kv.Create < c.Txn.Token.Revision || g.chance("a later one", 20) {
					c.Txn.Token.Revision = kv.Create
				}
			}
		}
	case n < 10:
		c.Compact = max(s.revision()+1-g.number("compact", 0, 20), 1)
	case n < 12:
		c.Grant = &Lease{ID: g.number("lease", 1, 4), TTL: 5}
	case n == 12:
		c.Revoke = g.number("lease", 1, 4)
	case n == 13:
		c.Expire = &Expiry{Lease: g.number("lease", 1, 4), Term: uint64(g.number("term", 1, 2))}
		if l := s.leases[c.Expire.Lease]; l != nil && g.chance("granted", 80) {
			c.Expire.Granted = l.Granted
		}
	case n == 14 || g.chance("guard", 50):
		c.Guard = &Guard{Prefix: []byte(g.pick("prefix", "", "a", "b", "L")), Lock: []byte(g.pick("lock", "", "L", "L/M"))}
	case g.chance("drop", 50):
		c.Drop = true
	default:
		c = Command{Jump: g.number("jump", 1, 3)}
	}
	return c
}

// A machine does what its twin does, whenever it is saved, collects, starts again, or changes its layout or its cache.
func TestTwin(t *testing.T) {
	refused, done, failed, cached := map[byte]int{}, 0, 0, 0
	met := coverage{}
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		b, w := newBench(t), newTwin()
		g := commands{rt, w}
		b.lean = g.chance("lean", 30)
		g.configure(b)
		var open []Command
		var told []Result
		var batches []Batch // on their way to the disk
		for range rapid.SampledFrom([]int{30, 60, 90, 3, 10}).Draw(rt, "steps") {
			switch step := 19 - g.number("step", 0, 19); {
			case step == 0:
				if len(batches) < 4 {
					batches = append(batches, b.m.Unsaved())
				}
			case step <= 2 && len(batches) > 0: // the first of them is written, of which the machine may hear late
				b.disk.write(batches[0])
				if g.chance("told", 80) {
					b.m.Saved(batches[0])
				}
				batches = batches[1:]
			case step <= 2:
				b.open()
				batches = nil
			case step == 3:
				if _, err := b.m.Collect(int(30 - g.number("items", 0, 29))); err != nil {
					rt.Fatal(err)
				}
			case step == 4 && len(open) > 0: // a command comes again
				i := int(g.number("again", 0, len(open)-1))
				c := open[i]
				b.log = append(b.log, c.AppendTo(nil))
				got, err := b.m.Apply(uint64(len(b.log)), 1, b.log[len(b.log)-1])
				if err != nil {
					rt.Fatal(err)
				}
				want := told[i]
				if want.Events = nil; c.Txn != nil && c.Txn.reads() {
					continue
				}
				if err := differ(got, want); err != nil {
					rt.Fatalf("repeated %+v: %v", c, err)
				}
			default:
				c := g.command()
				c.ID = RequestID{Client: uint64(g.number("client", 0, 2)), Seq: uint64(len(b.log) + 1)}
				if c.ID.Client == 0 {
					c.ID = RequestID{}
				}
				entry := c.AppendTo(nil)
				if err := c.Check(); err != nil {
					if !errors.Is(err, ErrDuplicateKey) {
						rt.Fatalf("%+v: %v", c, err)
					}
					continue
				}
				b.log = append(b.log, entry)
				index := uint64(len(b.log))
				b.disk.fails = int(max(g.number("reads until one fails", -20, 5), 0))
				got, err := b.m.Apply(index, 1, entry)
				if b.disk.fails = 0; errors.Is(err, errBroken) {
					failed++
					g.compare(b) // nothing has changed, not even half of it
					got, err = b.m.Apply(index, 1, entry)
				}
				if err != nil {
					rt.Fatal(err)
				}
				want := w.apply(c, index, 1)
				if b.lean {
					want.Events = withoutPrev(want.Events)
				} else {
					clear(entry) // the machine may keep nothing of it
				}
				b.log[index-1] = c.AppendTo(nil)
				if err := differ(got, want); err != nil {
					rt.Fatalf("%+v: %v", c, err)
				}
				if refused[code(got.Err)]++; got.Err == nil {
					done++
				}
				if c.ID.Client != 0 {
					open, told = append(open, c), append(told, want)
				}
			}
			if g.vary(b, g.key(), batches...) {
				batches = nil
			}
			g.compare(b)
			met.note(b)
			for _, sp := range b.m.spaces {
				for _, c := range sp.counts {
					cached += len(c.live)
				}
			}
		}
		for more := true; more; {
			var err error
			if more, err = b.m.Collect(7); err != nil {
				rt.Fatal(err)
			}
		}
		for _, batch := range batches {
			b.disk.write(batch)
		}
		b.save()
		g.compare(b)
		b.open()
		g.compare(b)
		g.room(b)
	})
	for _, err := range []error{
		ErrKeyNotFound, ErrCompacted, ErrFutureRevision, ErrLeaseNotFound, ErrLeaseExists, ErrStaleExpiry, ErrTokenLost, ErrGuarded,
	} {
		if refused[code(err)] == 0 {
			t.Errorf("no command was refused with %q", err)
		}
	}
	if failed == 0 {
		t.Error("no command met a disk that fails")
	}
	if cached == 0 {
		t.Error("no sparse count had a key")
	}
	met.demand(t, "cached keys", "cached value", "cached block", "mixed layout", "compaction in a block")
	t.Logf("%d commands done, with %d keys in sparse counts", done, cached)
}

func withoutPrev(events []Event) []Event {
	events = slices.Clone(events)
	for i := range events {
		events[i].Prev = nil
	}
	return events
}

// configure opens the machine again, with or without blocks, and with any cache.
func (g commands) configure(b *bench) {
	b.blocks = rapid.SampledFrom([]int{blockBytes, 0, 100, 0, 1}).Draw(g.T, "block")
	b.cache = g.cacheLimit()
	b.open()
}

func (g commands) cacheLimit() int {
	return rapid.SampledFrom([]int{1 << 20, 0, 3000, 1000, 1}).Draw(g.T, "cache")
}

// vary may do something that must change no result. It reports whether it has written the batches, and all later changes.
func (g commands) vary(b *bench, key []byte, batches ...Batch) (saved bool) {
	switch n := g.number("vary", 0, 29); {
	case n < 8:
		for _, ns := range b.m.Namespaces() {
			b.m.NoteRead(ns, key)
		}
	case n == 8:
		b.m.AgeCache()
	case n == 9:
		b.m.SetCacheLimit(g.cacheLimit())
	case n < 12:
		for _, batch := range batches {
			b.disk.write(batch)
		}
		if b.save(); n == 11 {
			b.expand()
		}
		g.configure(b)
		return true
	}
	return false
}

// coverage counts the rarer states that a run has met.
type coverage map[string]int

func (c coverage) note(b *bench) {
	c["cached value"] += len(b.m.cache.values)
	for _, sp := range b.m.spaces {
		c["cached block"] += len(sp.recent)
		for _, count := range sp.counts {
			if count.cached != nil {
				c["cached keys"] += len(count.cached.keys)
			}
		}
		single, inside := false, false
		b.m.events(sp, place{}, func(e *event) bool {
			if single = single || !e.inBlock; single && e.inBlock {
				c["mixed layout"]++
			}
			if inside && !e.at.less(sp.collected) {
				c["compaction in a block"]++
			}
			inside = e.inBlock && !e.endsBlock && e.at.less(sp.collected)
			return true
		})
	}
}

func (c coverage) demand(t *testing.T, states ...string) {
	for _, s := range states {
		if c[s] == 0 {
			t.Errorf("no run has met this state: %s", s)
		}
	}
}

// compare reads from both.
func (g commands) compare(b *bench) {
	g.Helper()
	if err := b.m.check(); err != nil {
		g.Fatal(err)
	}
	for _, ns := range []string{"one", "two"} {
		s := g.twin.space(ns)
		st, exists := b.m.Status(ns)
		if _, want := g.twin.spaces[ns]; exists != want || st.Revision != s.revision() || st.Compacted != s.compacted || st.Keys != int64(len(s.now())) {
			g.Fatalf("%s: status %+v, exists %t; want revision %d, compacted %d, %d keys", ns, st, exists, s.revision(), s.compacted, len(s.now()))
		}
		r := g.reading()
		want, refusal := s.read(&r, s.now())
		got, err := b.m.Range(ns, r)
		if code(err) != code(refusal) {
			g.Fatalf("%s: %+v: error %v, want %v", ns, r, err, refusal)
		}
		if err := differ(got, want); refusal == nil && err != nil {
			g.Fatalf("%s: %+v: %v", ns, r, err)
		}
		from := g.number("from", 0, int(s.revision())+2)
		g.history(b, ns, from)
	}
}

// history reads all events from a revision on, in pages.
func (g commands) history(b *bench, ns string, from int64) {
	g.Helper()
	s := g.twin.space(ns)
	var got []Event
	next := from
	for {
		events, then, err := b.m.History(ns, next, int(g.number("events", 0, 5)))
		if from < s.compacted {
			if !errors.Is(err, ErrCompacted) {
				g.Fatalf("%s: history from %d: %v", ns, from, err)
			}
			return
		}
		if err != nil {
			g.Fatal(err)
		}
		got = append(got, events...)
		if next = then; next > s.revision() {
			break
		}
	}
	var want []Event
	for r := from; r <= s.revision(); r++ {
		want = append(want, slices.Clone(s.events[r])...)
	}
	for _, events := range [][]Event{got, want} {
		for i := range events {
			if events[i].KV.Mod == s.compacted {
				events[i].Prev = nil // it may be collected
			}
		}
	}
	if err := differ(got, want); err != nil {
		g.Fatalf("%s: history from %d: %v", ns, from, err)
	}
}

// room demands that storage has nothing superfluous, once all is collected.
func (g commands) room(b *bench) {
	g.Helper()
	for _, sp := range b.m.spaces {
		b.m.records(sp, place{}, func(last place, value []byte) bool {
			if isBlock(value) && last.revision < sp.compacted {
				g.Errorf("a block of revision %d is left, and %d is compacted", last.revision, sp.compacted)
			}
			return true
		})
	}
	b.expand() // so that each event is a record
	want := map[byte]int{atSpace: len(g.twin.spaces), atClient: len(b.m.clients)}
	for _, s := range g.twin.spaces {
		events, values := s.needed()
		want[atEvent] += events
		want[atValue] += values
		want[atCurrent] += len(s.now())
		want[atLease] += len(s.leases)
		want[atGuard] += len(s.guards)
		for _, kv := range s.now() {
			if kv.Lease != 0 {
				want[atLeased]++
			}
		}
	}
	got := map[byte]int{}
	if err := b.disk.Walk(nil, nil, func(key, _ []byte) bool {
		if key[0] != atAnswer && key[0] != atCount && key[0] != atHeader {
			got[key[0]]++
		}
		return true
	}); err != nil {
		g.Fatal(err)
	}
	for kind := range 256 {
		// Deletions after the compaction are under atCurrent too.
		if n := got[byte(kind)]; n != want[byte(kind)] && (kind != atCurrent || n < want[atCurrent]) {
			g.Errorf("storage has %d records %c, want %d", n, kind, want[byte(kind)])
		}
	}
}
