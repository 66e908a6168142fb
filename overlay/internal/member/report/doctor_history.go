package report

import (
	"context"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// historyWarns is the number of past revisions above which the doctor supposes that nobody compacts.
const historyWarns = 1_000_000

// examineHistory looks at the ordered namespaces that this peer keeps. It leaves out those whose settings it cannot read.
func (rp *Reporter) examineHistory(ctx context.Context) (all []client.Check) {
	for _, l := range rp.logs.Locals() {
		if l.Status.Revision-l.Status.Compacted <= historyWarns || strings.Contains(l.Name, "/") {
			continue
		}
		if ns, err := rp.kv.Settings.Get(ctx, l.Name); err == nil {
			all = append(all, checkHistory(ns, l.Status)...)
		}
	}
	return all
}

// checkHistory warns of a history that only grows.
func checkHistory(ns client.Namespace, s mvcc.Status) []client.Check {
	past := s.Revision - s.Compacted
	if ns.History != client.HistoryManual || past <= historyWarns {
		return nil
	}
	return []client.Check{Odd("history", fmt.Sprintf("etcdctl compact %d, or peer ns set %s --history 24h", s.Revision, ns.Name),
		"namespace %q keeps %d past revisions until a client compacts them; they take disk space, and the quota does not count them", ns.Name, past)}
}
