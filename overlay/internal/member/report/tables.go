package report

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
)

// tablesTime bounds the calls that tell a damaged table from a namespace with keys of the same names.
const tablesTime = 300 * time.Millisecond

// lookAtTables counts the tables, those that queries have made included, and finds the damaged ones.
func (rp *Reporter) lookAtTables(spaces []ordered.Local) (h holding) {
	ctx, cancel := context.WithTimeout(rp.mesh.Ctx, tablesTime)
	defer cancel()
	for _, s := range spaces {
		info, isTable := rp.tables.ExamineReplica(ctx, s.Name, s.Range)
		if !isTable {
			continue
		}
		h.items, h.bytes, h.events = h.items+1, h.bytes+s.Status.Bytes, h.events+max(info.Next-1, 0)
		if info.Damaged {
			c := here(Broken(KindTables, info.Fix, "%s", info.Problem), "")
			c.About = s.Name
			h.problems = append(h.problems, c)
		}
	}
	return h
}
