package overlaytest

import (
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

// Rules says what [CheckDataset] allows.
type Rules struct {
	// Ordered allows reducers that depend on the order of their values, as one that joins strings does. Values always come in the order of
	// their rows.
	Ordered bool
}

// CheckDataset runs the plan of a set on sample rows, and fails the test if a function of the family breaks a rule. It finds:
//
//   - a function that gives other rows when it is called again, as one does that is random, reads the clock, or ranges over a map
//   - a reducer that depends on the grouping or the order of its values. Floats may differ in their last digits
//   - a function that changes its parameter, or a value of a kept set, which then has to be decoded again for each use
//
// It calls each function several times for each row, so take a few rows, and several for some key.
//
//	func TestWords(t *testing.T) {
//		overlaytest.CheckDataset(t, words, split.Of(data.Lines("testdata/*.txt")).ReduceByKey(add), overlaytest.Rules{})
//	}
func CheckDataset[K, V any](t testing.TB, family *data.Family, set data.Set[K, V], rules Rules) {
	t.Helper()
	if err := checkDataset(t, family, set, rules); err != nil {
		t.Error(err)
	}
}

func checkDataset[K, V any](t testing.TB, family *data.Family, set data.Set[K, V], rules Rules) error {
	if err := family.Err(); err != nil {
		return err
	}
	// Each run has a ring of its own, so that the second computes kept sets anew.
	var rows [2][]overlay.Pair[K, V]
	for i := range rows {
		node := Start(t, 1, func(_ int, c *overlay.Config) { c.Funcs, c.Workers = []overlay.AnyFunc{family}, 1 }).Nodes()[0]
		peer, err := dataset.PeerOf(node)
		if err != nil {
			return err
		}
		if i == 0 {
			limits := peer.Limits()
			limits.Rules = &dataset.Rules{Ordered: rules.Ordered}
			peer.SetLimits(limits)
		}
		if rows[i], err = set.Collect(t.Context(), node); err != nil {
			return err
		}
	}
	for i := range max(len(rows[0]), len(rows[1])) {
		if i >= min(len(rows[0]), len(rows[1])) {
			return fmt.Errorf("a function of %s depends on more than its arguments: one run gave %d rows, and another %d", family.Name(), len(rows[0]), len(rows[1]))
		}
		if !dataset.Alike(rows[0][i], rows[1][i]) {
			return fmt.Errorf("a function of %s depends on more than its arguments: row %d was %v, and in another run %v", family.Name(), i+1, rows[0][i], rows[1][i])
		}
	}
	return nil
}
