package mvcc

import (
	"bytes"
	"slices"
)

// span is a range of keys, with key and end as in Range.
type span struct{ key, end []byte }

// within reports whether key lies in the range from from to end, see Range.
func within(key, from, end []byte) bool {
	switch {
	case len(end) == 0:
		return bytes.Equal(key, from)
	case isOpen(end):
		return bytes.Compare(key, from) >= 0
	}
	return bytes.Compare(key, from) >= 0 && bytes.Compare(key, end) < 0
}

// isOpen reports whether a range with this end has all keys from its first on.
func isOpen(end []byte) bool { return len(end) == 1 && end[0] == 0 }

// touches reports whether two spans share a key.
func (s span) touches(o span) bool {
	if bytes.Compare(s.key, o.key) > 0 {
		s, o = o, s
	}
	return within(o.key, s.key, s.end) && within(o.key, o.key, o.end)
}

// limit returns the first key after the span, or nil if there is none.
func (s span) limit() []byte {
	switch {
	case len(s.end) == 0:
		return After(s.key)
	case isOpen(s.end):
		return nil
	}
	return s.end
}

// without returns the parts of s that lie in none of the cuts, in order.
func (s span) without(cuts []span) (parts []span) {
	var inside []span
	for _, cut := range cuts {
		if s.touches(cut) {
			inside = append(inside, cut)
		}
	}
	slices.SortFunc(inside, func(a, b span) int { return bytes.Compare(a.key, b.key) })
	for _, cut := range inside {
		if bytes.Compare(s.key, cut.key) < 0 {
			parts = append(parts, span{s.key, cut.key})
		}
		next := cut.limit()
		if bytes.Compare(next, s.key) <= 0 && next != nil {
			continue
		}
		if next == nil || !within(next, s.key, s.end) {
			return parts
		}
		s.key = next
	}
	return append(parts, s)
}

// After returns the lowest key above key that a namespace can have, at which the next page begins. It returns nil if there is
// none.
func After(key []byte) []byte {
	if len(key) < MaxKey {
		return append(key[:len(key):len(key)], 0)
	}
	for n := len(key); n > 0; n-- {
		if key[n-1] != 0xff {
			return append(key[:n-1:n-1], key[n-1]+1)
		}
	}
	return nil
}
