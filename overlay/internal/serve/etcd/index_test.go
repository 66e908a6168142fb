package etcd

import (
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/store/mvcc"
)

// While watches come and go, the index finds those that a look at each of them finds.
func TestIndex(t *testing.T) {
	rng := seeded.Rand(t)
	x, all := &index{}, []*watch{}
	key := func() []byte { return fmt.Appendf(nil, "%03d", rng.IntN(1000)) }
	for range 20_000 {
		switch n := rng.IntN(10); {
		case n < 4 || len(all) < 200:
			w := &watch{key: key()}
			switch end := key(); {
			case rng.IntN(20) == 0:
				w.end = []byte{0} // all keys from w.key on
			case string(end) > string(w.key):
				w.end = end
			}
			x.add(w)
			all = append(all, w)
		case n < 8:
			i := rng.IntN(len(all))
			x.remove(all[i])
			all[i] = all[len(all)-1]
			all = all[:len(all)-1]
		default:
			k, found := key(), map[*watch]int{}
			x.match(k, func(w *watch) { found[w]++ })
			for _, w := range all {
				want := 0
				if wants(w, string(k)) {
					want = 1
				}
				if found[w] != want {
					t.Fatalf("watch of %s to %s was found %d times for %s, want %d", w.key, w.end, found[w], k, want)
				}
				delete(found, w)
			}
			if len(found) > 0 {
				t.Fatalf("%d watches were found that have gone", len(found))
			}
		}
	}
	if x.size != len(all) {
		t.Errorf("%d watches, want %d", x.size, len(all))
	}
}

func wants(w *watch, key string) bool {
	from, end := string(w.key), string(w.end)
	if end == "" {
		return key == from
	}
	return from <= key && (end == "\x00" || key < end)
}

// BenchmarkIndexChurn has a watch begin and end between two changes, beside n others of other ranges.
func BenchmarkIndexChurn(b *testing.B) {
	for _, n := range []int{1000, 20_000} {
		b.Run(fmt.Sprintf("n=%d", n), func(b *testing.B) {
			x := &index{}
			for i := range n {
				x.add(&watch{key: fmt.Appendf(nil, "k%06d/", i), end: fmt.Appendf(nil, "k%06d0", i)})
			}
			events := []mvcc.Event{{KV: mvcc.KV{Key: []byte("k000500/a"), Mod: 2}}}
			for i := 0; b.Loop(); i++ {
				w := &watch{key: fmt.Appendf(nil, "n%06d/", i), end: fmt.Appendf(nil, "n%06d0", i)}
				x.add(w)
				if m := matchAll(x, events, 1); len(m.watches) != 1 {
					b.Fatalf("%d watches are told", len(m.watches))
				}
				x.remove(w)
			}
		})
	}
}
