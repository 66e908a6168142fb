package chord

import (
	"slices"
)

// Which positions a new peer takes. More positions mean a larger and more even share of the
// keys.

// DefaultWeight is the Weight of an ordinary peer.
const DefaultWeight = 100

// WeightedPositions returns how many positions a peer of the given weight takes if one of
// DefaultWeight takes k. The number is in proportion to the weight, at least 1 and at most
// MaxIndexes. Positions own about equal shares of the keys, so the peer's share is in proportion
// too.
func WeightedPositions(k int, weight uint32) int {
	// Adding half of the divisor rounds to the nearest number.
	n := (uint64(max(k, 0))*uint64(weight) + DefaultWeight/2) / DefaultWeight
	return int(min(max(n, 1), MaxIndexes))
}

// NewIndexes chooses the indexes of k positions for peer id, which is about to join the ring
// that v shows. For each position it tries eight candidates, and takes the one that splits the
// largest arc most evenly: the one whose smaller half is the largest. The peer keeps its
// positions and announces them in its record. k is cut to 1..MaxIndexes. The indexes are ascending.
func NewIndexes(v *View, id PeerID, k int) []uint32 { return ResizeIndexes(v, id, nil, k) }

// ResizeIndexes returns k indexes for a peer that has some from NewIndexes, after its weight has
// changed. It drops the last ones, or adds further ones as NewIndexes does. The others stay, so
// only the keys at the dropped or added positions move.
func ResizeIndexes(v *View, id PeerID, have []uint32, k int) []uint32 {
	const choices = 8
	k = min(max(k, 1), MaxIndexes)
	indexes := append(make([]uint32, 0, k), have[:min(k, len(have))]...)
	chosen := Peer{ID: id, Indexes: indexes}.Positions()
	slices.SortFunc(chosen, ID.Compare)
	j := 0
	if n := len(indexes); n > 0 {
		j = int(indexes[n-1])/choices + 1
	}
	for ; len(indexes) < k && j < MaxIndex/choices; j++ {
		best, bestAt, bestGain := uint32(0), ID{}, -1.0
		for c := range choices {
			i := uint32(j*choices + c)
			// Each position has candidates of its own, so no index is taken twice.
			at := Position(id, i)
			if gain := v.splitGain(id, chosen, at); gain > bestGain {
				best, bestAt, bestGain = i, at, gain
			}
		}
		indexes = append(indexes, best)
		n, _ := slices.BinarySearchFunc(chosen, bestAt, ID.Compare)
		chosen = slices.Insert(chosen, n, bestAt)
	}
	return indexes
}

// splitGain returns the smaller half of the arc that a new position would split. Only positions
// of other peers than id, and those in chosen, bound the arc. chosen is sorted.
func (v *View) splitGain(id PeerID, chosen []ID, at ID) float64 {
	prev, next, ok := v.around(id, at)
	// The positions that were just chosen bound the arc too, if they are closer.
	if n := len(chosen); n > 0 {
		i, _ := slices.BinarySearchFunc(chosen, at, ID.Compare)
		before, after := chosen[(i+n-1)%n], chosen[i%n]
		if !ok || distance(before, at).Less(distance(prev, at)) {
			prev = before
		}
		if !ok || distance(at, after).Less(distance(at, next)) {
			next = after
		}
	} else if !ok {
		return 1
	}
	return min(Arc{From: prev, To: at}.Fraction(), Arc{From: at, To: next}.Fraction())
}

// around returns the nearest positions of other peers than id: the one before a position, and
// the one at or after it. It reports false if there is no other peer.
func (v *View) around(id PeerID, at ID) (prev, next ID, ok bool) {
	if v.Len() == 0 {
		return prev, next, false
	}
	i := v.places.from(at)
	before := v.places.prev(i)
	for range v.places.count {
		if v.places.get(i).rec.ID != id {
			ok = true
			break
		}
		i = v.places.next(i)
	}
	for ok && v.places.get(before).rec.ID == id {
		before = v.places.prev(before)
	}
	return v.places.get(before).place().ID, v.places.get(i).place().ID, ok
}
