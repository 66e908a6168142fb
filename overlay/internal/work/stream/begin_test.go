package stream

import (
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
)

// A failed window whose first events the table has deleted stays aside, also after the last result: it would be too small.
func TestCountAgain(t *testing.T) {
	failed := map[int64]failedRow{}
	for start, from := range map[int64]int64{10: 1, 20: 7, 40: 2, 50: 9} {
		failed[start] = failedRow{resultRow: resultRow{time.UnixMicro(start), time.UnixMicro(start + 10)}, From: from}
	}
	last := int64(40)
	st := state{Windows: window.State{From: 5, Next: 5}, progress: progress{Last: &last}}
	st.countAgain(failed)
	if !slices.Equal(st.Windows.Again, []int64{20, 50}) || *st.Windows.Given != 50 || st.Failed != 4 {
		t.Errorf("%+v, given up to %d", st, *st.Windows.Given)
	}
}

// Events that the table has deleted during a stop are counted as lost. The positions in a table that was dropped mean nothing.
func TestTakeOver(t *testing.T) {
	old := state{Windows: window.State{From: 10, Next: 20}, progress: progress{Late: 3}}
	for replaced, want := range map[bool][2]int64{false: {20, 15}, true: {0, 0}} {
		st := state{Windows: window.State{From: 25, Next: 25}}
		err := new(runner).takeOver(t.Context(), &st, &stopped{State: old, Replaced: replaced}, client.TableInfo{}, 30)
		if got := [2]int64{st.Read, st.Lost}; err != nil || got != want || st.Late != 3 {
			t.Errorf("replaced %v: %+v, %v", replaced, st.progress, err)
		}
	}
}
