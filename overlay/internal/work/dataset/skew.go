package dataset

import "github.com/chorus-net/chorus/overlay/internal/work/steps"

// heavyBytes is steps.Step.Heavy for joins. It is small, since the pairs of a key grow with the square of its rows: the engine's own
// measure would leave a part in one task that has 10^12 of them.
const heavyBytes = 16 << 10

// spread lets the engine divide the heavy parts of a join among several tasks. Each gets some blocks of one side, and all of the other.
//
// The caller ends the chain with a shuffle or with the result, so nothing relies on one task having all pairs of a key. Within the chain,
// only operators that do not rely on that may follow the join.
func spread(c chain) chain {
	e := c.rows
	for e.Op == opApply && !e.whole || e.Op == opCombine || e.Op == opCount || e.Op == opFold || e.Op == opSave {
		e = e.In[0]
	}
	for side := 0; e.Op == opJoin && side < 2; side++ {
		// Each task would emit the other side's rows that have no match among its own.
		if in := e.In[side]; !e.Outer[1-side] && in.Op == opSort && len(in.In) == 1 && in.In[0].Op == opRead {
			from := &in.In[0].from
			from.Spread = from.How == steps.ByPart
		}
	}
	return c
}
