package mvcc

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
)

// Hole is a range of storage keys that a disk has damaged. A key there may be missing, old, or back after its removal. From is in
// the range, and To is not.
type Hole struct{ From, To string }

// Holes is a set of storage keys. Its ranges are sorted and do not touch, once Add has returned it.
type Holes []Hole

// EndOfKeys is above all storage keys.
const EndOfKeys = "\xff"

// under returns the range of the keys with a prefix, which begins with a letter.
func under(prefix []byte) Hole {
	end := slices.Clone(prefix)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return Hole{string(prefix), string(end)}
}

// only returns the range of one key.
func only(key string) Hole { return Hole{key, key + "\x00"} }

// Add returns the set with further ranges.
func (h Holes) Add(more ...Hole) (sum Holes) {
	all := slices.Concat(h, more)
	slices.SortFunc(all, func(a, b Hole) int { return cmp.Compare(a.From, b.From) })
	for _, r := range all {
		switch last := len(sum) - 1; {
		case r.From >= r.To:
		case last >= 0 && r.From <= sum[last].To:
			sum[last].To = max(sum[last].To, r.To)
		default:
			sum = append(sum, r)
		}
	}
	return sum
}

// Without returns the set less a range.
func (h Holes) Without(r Hole) Holes {
	return slices.Concat(h.In(Hole{"", r.From}), h.In(Hole{r.To, EndOfKeys}))
}

// In returns the part of the set that lies in a range.
func (h Holes) In(r Hole) (part Holes) {
	for _, o := range h[h.search(r.From):] {
		if o = (Hole{max(o.From, r.From), min(o.To, r.To)}); o.From >= o.To {
			break
		}
		part = append(part, o)
	}
	return part
}

// search returns the index of the first range that ends after a key.
func (h Holes) search(key string) int {
	return sort.Search(len(h), func(i int) bool { return h[i].To > key })
}

// Has reports whether a key is in the set.
func (h Holes) Has(key []byte) bool {
	i := h.search(string(key))
	return i < len(h) && h[i].From <= string(key)
}

// ofKind reports whether the set has keys of one of some kinds.
func (h Holes) ofKind(kinds ...byte) bool {
	return slices.ContainsFunc(kinds, func(kind byte) bool { return len(h.In(under([]byte{kind}))) > 0 })
}

// Mendable reports whether Mend can fill such holes from replicas at any index. It cannot if they touch the header, or the records of
// namespaces, leases, guards, clients or long deletions.
func (h Holes) Mendable() bool { return !h.ofKind(standing...) }

// Loss says what a hole that is left has cost a namespace: some keys, one value, or some of its history.
type Loss struct {
	Namespace string
	// The keys from Key up to End are lost, as in a Range. Key is nil if only history is lost.
	Key, End []byte
	// The revisions of the lost history, both included. For one value, both are the revision that wrote it. For keys both are 0.
	First, Last int64
}

func (l Loss) String() string {
	switch {
	case l.Key == nil:
		return fmt.Sprintf("the history of %q from revision %d to %d", l.Namespace, l.First, l.Last)
	case l.First > 0:
		return fmt.Sprintf("%q of revision %d", l.Namespace+"/"+string(l.Key), l.First)
	case l.End == nil:
		return fmt.Sprintf("%q", l.Namespace+"/"+string(l.Key))
	case isOpen(l.End):
		return fmt.Sprintf("the keys of %q from %q on", l.Namespace, l.Key)
	}
	return fmt.Sprintf("the keys of %q from %q up to %q", l.Namespace, l.Key, l.End)
}
