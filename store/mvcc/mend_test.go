package mvcc

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// holed is a disk with holes. As a Storage it refuses to read them.
type holed struct {
	*disk
	holes Holes
}

func (h holed) Get(key []byte) ([]byte, bool, error) {
	if h.holes.Has(key) {
		return nil, false, errHole
	}
	return h.disk.Get(key)
}

func (h holed) Walk(prefix, from []byte, fn func(key, value []byte) bool) error {
	ahead := h.holes.In(Hole{max(string(prefix), string(from)), under(prefix).To})
	err := h.disk.Walk(prefix, from, func(key, value []byte) bool {
		if len(ahead) > 0 && string(key) >= ahead[0].From {
			return false
		}
		if !fn(key, value) {
			ahead = nil
			return false
		}
		return true
	})
	if err == nil && len(ahead) > 0 {
		err = errHole
	}
	return err
}

type remains struct{ *disk }

func (r remains) Walk(prefix, from []byte, fn func(key, value []byte, damaged bool) bool) error {
	return r.disk.Walk(prefix, from, func(key, value []byte) bool { return fn(key, value, false) })
}

func (r remains) Write(changes []Change) error {
	r.write(Batch{Changes: changes})
	return nil
}

// keys returns the storage keys of some kinds.
func (d *disk) keys(kinds string) (keys []string) {
	_ = d.Walk(nil, nil, func(key, _ []byte) bool {
		if strings.IndexByte(kinds, key[0]) >= 0 {
			keys = append(keys, string(key))
		}
		return true
	})
	return keys
}

// punch removes the keys of holes.
func (d *disk) punch(holes Holes) {
	for _, key := range d.keys("abcdeghklnruv") {
		if holes.Has([]byte(key)) {
			d.table.put([]byte(key), nil)
		}
	}
}

func lenderOf(s Storage) Lender {
	return func(request []byte) ([]byte, error) { return Lend(s, request) }
}

// hole returns a hole around some stored keys.
func (g commands) hole(d *disk) Hole {
	kinds := g.pick("kinds", "c", "e", "v", "abcde", "k", "ce", "ghklnru")
	keys := append(d.keys(kinds), kinds[:1], under([]byte(kinds[len(kinds)-1:])).To)
	a, b := g.pick("from", keys...), g.pick("to", keys...)
	if a, b = min(a, b), max(a, b); g.chance("one key", 30) && len(a) > 1 {
		return only(a)
	}
	return Hole{a, b}
}

// A mended state does what the twin does, whatever layout and index the other replica has, and after copies and compactions.
func TestMend(t *testing.T) {
	met := map[string]int{}
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		b, other, w := newBench(t), newBench(t), newTwin()
		g := commands{rt, w}
		g.configure(b)
		g.configure(other)
		follow := func(b *bench, entry []byte) {
			b.log = append(b.log, entry)
			if _, err := b.m.Apply(uint64(len(b.log)), 1, entry); err != nil {
				rt.Fatal(err)
			}
			if _, err := b.m.Collect(int(max(g.number("items", -20, 20), 0))); err != nil {
				rt.Fatal(err)
			}
			g.vary(b, g.key())
		}
		draw := func(n int64) (list []Command) {
			for range n {
				if c := g.command(); c.Check() == nil {
					list = append(list, c)
				}
			}
			return list
		}
		run := func(list []Command) {
			for _, c := range list {
				follow(b, c.AppendTo(nil))
				w.apply(c, uint64(len(b.log)), 1)
			}
		}
		catchUp := func(to int) {
			for len(other.log) < to {
				follow(other, b.log[len(other.log)])
			}
		}
		for range 3 {
			for range g.number("commands", 5, 30) {
				run(draw(1))
			}
			var later []Command
			skew := g.number("skew", -3, 3)
			if catchUp(len(b.log) + int(min(skew, 0))); skew > 0 {
				later = draw(skew)
				for _, c := range later {
					follow(other, c.AppendTo(nil))
				}
			}
			b.save()
			holes := Holes{}.Add(g.hole(b.disk), g.hole(b.disk))
			same, hash := lenderOf(b.disk.clone()), b.hash("", 0)
			b.disk.punch(holes)
			left, _, err := Mend(remains{b.disk}, b.m.Applied(), holes, []Lender{other.m.Lend})
			if met[fmt.Sprint(min(max(skew, -1), 1), len(left) == 0)]++; err == nil && len(left) > 0 {
				if len(other.log) == len(b.log) {
					rt.Fatalf("%q is left of %q at the same index", left, holes)
				}
				left, _, err = Mend(remains{b.disk}, b.m.Applied(), left, []Lender{same})
			}
			if err != nil || len(left) > 0 {
				rt.Fatalf("%q is left of %q: %v", left, holes, err)
			}
			if b.open(); b.hash("", 0) != hash {
				rt.Fatalf("the state has another hash after %q was mended", holes)
			}
			b.m.survey(1 << 20)
			g.compare(b)
			run(later)
			g.compare(b)
			b.save()
			b.expand()
			g.compare(b)
		}
	})
	for _, state := range []string{"-1 true", "0 true", "1 true", "-1 false"} {
		if met[state] == 0 {
			t.Errorf("no case of %q in %v", state, met)
		}
	}
}

func (d *disk) clone() *disk {
	to := &disk{}
	_ = d.Walk(nil, nil, func(key, value []byte) bool {
		to.table.put(bytes.Clone(key), bytes.Clone(value))
		return true
	})
	return to
}

// Replicas with holes of their own give what they have. What none has is named, and the rest of its hole is mended.
func TestMendFromDamagedReplicas(t *testing.T) {
	b := newBlockBench(t)
	for i := range 30 {
		b.txn(put(fmt.Sprintf("k%02d", i), strings.Repeat("v", 300+i)))
	}
	b.do(Command{Compact: 31})
	b.save()
	keys, values := b.disk.keys("c"), b.disk.keys("v")
	hurt := func(holes ...Hole) holed {
		h := holed{b.disk.clone(), Holes{}.Add(holes...)}
		h.punch(h.holes)
		return h
	}
	own := hurt(Hole{keys[5], keys[25]}, Hole{values[0], values[20]})
	one, two := hurt(Hole{keys[2], keys[9]}, only(values[7])), hurt(Hole{keys[20], keys[28]}, Hole{values[6], values[9]})
	left, lost, err := Mend(remains{own.disk}, b.m.Applied(), own.holes, []Lender{lenderOf(one), lenderOf(two)})
	if err != nil || !slices.Equal(left, Holes{only(values[7])}) || fmt.Sprint(lost) != `["ns/k07" of revision 9]` {
		t.Fatalf("%q is left, which is %v: %v", left, lost, err)
	}
	b.disk = own.disk
	b.open()
	if got := b.get(Range{Key: []byte("k08"), End: []byte{0}}); len(got.KVs) != 22 || len(got.KVs[0].Value) != 308 {
		t.Errorf("%d keys", len(got.KVs))
	}

	// Once no read can ask for the value, it is no loss.
	b.txn(put("k07", "new"))
	b.do(Command{Compact: 32})
	b.save()
	if left, lost, err = Mend(remains{b.disk}, b.m.Applied(), left, nil); err != nil || len(left)+len(lost) > 0 {
		t.Errorf("%q is left, which is %v: %v", left, lost, err)
	}
}

// FuzzLend takes any bytes as a request, and as each reply.
func FuzzLend(f *testing.F) {
	b := newBlockBench(f)
	b.txn(put("a", strings.Repeat("v", 300)), put("b", "1"))
	b.txn(del("b", ""))
	b.save()
	for _, kind := range []byte{loanKeys, loanEvents} {
		request := (&loan{kind: kind, name: "ns", id: 1, revision: 3, end: []byte{0}, hi: place{revision: 4}}).encode()
		reply, err := b.m.Lend(request)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(request)
		f.Add(reply)
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		_, _ = b.m.Lend(data)
		_, _, _ = Mend(remains{b.disk.clone()}, 2, Holes{{"a", "f"}, {"u", "w"}}, []Lender{func([]byte) ([]byte, error) { return data, nil }})
	})
}
