package repair

import (
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// spans is a set of full keys: ranges in order, which do not overlap.
type spans []wire.Span

// unite returns the keys of some ranges. A single key stays a range of its own, unless another range has it too.
func unite(list ...wire.Span) (all spans) {
	list = slices.SortedFunc(slices.Values(list), func(a, b wire.Span) int { return strings.Compare(a.From, b.From) })
	for _, s := range list {
		if len(all) == 0 || !all[len(all)-1].Has(s.From) {
			all = append(all, s)
		} else if last := &all[len(all)-1]; s.To == "" || last.To != "" && last.To < s.To {
			last.To = s.To
		}
	}
	return all
}

// spanOf returns the range of a doubt.
func spanOf(d disk.Doubt) wire.Span { return wire.Span{From: d.From, To: d.To} }

// spansOf returns the keys of the records that are in doubt.
func spansOf(doubts []disk.Doubt) spans {
	var list []wire.Span
	for _, d := range doubts {
		if d.Space == disk.Records {
			list = append(list, spanOf(d))
		}
	}
	return unite(list...)
}

// doubtsOf returns ranges as doubts about the records of a shard.
func doubtsOf(id store.ShardID, list []wire.Span) (doubts []disk.Doubt) {
	for _, s := range list {
		doubts = append(doubts, disk.Doubt{Shard: id, Space: disk.Records, From: s.From, To: s.To})
	}
	return doubts
}

// from returns the ranges that have key or later ones.
func (s spans) from(key string) spans {
	return s[sort.Search(len(s), func(i int) bool { return s[i].To == "" || key < s[i].To }):]
}

// has reports whether a key is in the set.
func (s spans) has(key string) bool {
	s = s.from(key)
	return len(s) > 0 && s[0].Has(key)
}

// cut splits the ranges wherever one of by begins or ends. So each part is within a range of by, or wholly outside of it.
func (s spans) cut(by []wire.Span) (parts spans) {
	var points []string
	for _, b := range by {
		points = append(points, b.From, b.To)
	}
	slices.Sort(points)
	for _, rest := range s {
		for ; len(points) > 0 && (rest.To == "" || points[0] < rest.To); points = points[1:] {
			if at := points[0]; at > rest.From {
				parts, rest.From = append(parts, wire.Span{From: rest.From, To: at}), at
			}
		}
		parts = append(parts, rest)
	}
	return parts
}

// without returns the parts of a range that are not in the set.
func (s spans) without(of wire.Span) spans {
	s = s.from(of.From)
	s = s[:sort.Search(len(s), func(i int) bool { return !s[i].Overlaps(of) })]
	return slices.DeleteFunc(spans{of}.cut(s), func(part wire.Span) bool { return s.has(part.From) })
}

// fitting returns how many of the first ranges fit into a message.
func (s spans) fitting() int {
	size := 0
	for i, one := range s {
		if size += one.Size(); size > wire.MaxSpanBytes {
			return i
		}
	}
	return len(s)
}

// justBefore returns a valid key that comes before from, and close to it. Pages begin after a key, while ranges begin with one,
// which may be any bytes.
func justBefore(from string) string {
	key := from[:min(len(from), store.MaxKey-utf8.UTFMax)]
	for !utf8.ValidString(key) {
		key = key[:len(key)-1]
	}
	if key != from || key == "" {
		return key
	}
	last, size := utf8.DecodeLastRuneInString(key)
	if key = key[:len(key)-size]; last > 1 && utf8.ValidRune(last-1) {
		key += string(last-1) + string(utf8.MaxRune)
	}
	return key
}
