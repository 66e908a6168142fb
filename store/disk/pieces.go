package disk

import (
	"iter"
	"slices"
	"strings"
)

const (
	// pieceOps is how many changes a piece usually has.
	pieceOps = 256
	// maxPieceBytes and maxPieceOps bound a piece by what Badger takes in one transaction: 15% of a memtable, and about
	// 13,000 changes. A batch of the applier stays below both.
	maxPieceBytes = maxGroupBytes + 2*maxMoveOver
	maxPieceOps   = maxApplied + maxGroupOps + maxMoveEntries
)

// pieces sorts the changes of a batch, each of which has another key, and returns them in pieces for one transaction each.
//
// Badger inserts the changes of a transaction into its memtable in random order, and most steps of such an insert miss the
// processor's cache. The keys of a piece lie close together, so that their inserts take nearly the same path.
//
// Only a journal makes up for the loss of atomicity: it has the whole batch until Badger has. Two rules keep the checks of
// an opening true:
//
//   - commitKey comes last, so that Badger has a commit's number only if it has all of the commit.
//   - Each piece writes a value. A compaction may drop a transaction that only removes keys. The tables would then seem to
//     end before it, and verifyBadger4 would take that for damage.
func pieces(ops []op) iter.Seq[[]op] {
	sorted := ops
	if i := slices.IndexFunc(ops, func(o op) bool { return o.key == commitKey }); i >= 0 {
		sorted = ops[:len(ops)-1]
		ops[i], ops[len(sorted)] = ops[len(sorted)], ops[i]
	}
	slices.SortFunc(sorted, func(a, b op) int { return strings.Compare(a.key, b.key) })
	lastValue := len(ops) - 1
	for lastValue >= 0 && ops[lastValue].value == nil {
		lastValue--
	}
	return func(yield func([]op) bool) {
		from, size, writes := 0, 0, false
		for i, o := range ops {
			full := size+o.size() > maxPieceBytes || i-from >= maxPieceOps
			if i > from && (full || i-from >= pieceOps && writes && i <= lastValue) {
				if !yield(ops[from:i]) {
					return
				}
				from, size, writes = i, 0, false
			}
			size, writes = size+o.size(), writes || o.value != nil
		}
		if from < len(ops) {
			yield(ops[from:])
		}
	}
}
