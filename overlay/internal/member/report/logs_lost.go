package report

import (
	"context"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
)

// riskWarns is how long the doctor warns of a log that may have lost its last changes.
const riskWarns = 7 * 24 * time.Hour

// orderedLosses names what this peer's replicas of ordered namespaces have lost.
func (rp *Reporter) orderedLosses() (all []client.Check) {
	const see = "See Damage in docs/ordered.md, and remove no data folder"
	for _, l := range rp.logs.Losses() {
		c := client.Check{Name: KindOrdered, State: client.CheckFail, About: fmt.Sprint("shard ", int(l.Shard))}
		switch {
		case len(l.Parts) == 0:
			c.Detail, c.Fix = "no replica has a usable copy of "+namespacesText(l.Namespaces), "restore a backup. "+see
		case l.Everywhere:
			c.Detail = "no replica has an intact copy of " + partsText(l)
			c.Fix = "put a lost value again and compact the history, or restore a backup. " + see
		default:
			c.Detail, c.Fix = "no replica that answers has an intact copy of "+partsText(l), "start the peers that are down. "+see
		}
		all = append(all, c)
	}
	for _, end := range rp.logs.LostEnds() {
		if end.Certain {
			all = append(all, client.Check{
				Name: KindOrdered, State: client.CheckFail, About: fmt.Sprint("log of shard ", int(end.Shard)),
				Detail: fmt.Sprintf("the last changes of %s before %s have no copy that is known to be good", namespacesText(end.Namespaces), end.At.UTC().Format(time.RFC3339)),
				Fix:    "write them again, and run peer lost --accept. " + see,
			})
		}
	}
	return all
}

// listOrderedLosses returns the same for peer lost. If accept is set, it accepts and returns the lost ends of logs. The other losses
// cannot be accepted, since all replicas would have to make up the same state.
func (rp *Reporter) listOrderedLosses(ctx context.Context, accept bool) (all []wire.Loss, err error) {
	ends, losses := rp.logs.LostEnds(), rp.logs.Losses()
	if accept {
		ends, err = rp.logs.AcceptLostEnds(ctx)
		losses = nil
	}
	for _, end := range ends {
		for _, ns := range end.Namespaces {
			if end.Certain {
				all = append(all, wire.Loss{Shard: end.Shard, Ordered: ns, Value: "the last changes", Found: end.At})
			}
		}
	}
	for _, l := range losses {
		if !l.Everywhere {
			continue
		}
		if len(l.Parts) == 0 {
			for _, ns := range l.Namespaces {
				all = append(all, wire.Loss{Shard: l.Shard, Ordered: ns, Value: "all keys", Found: l.Found})
			}
		}
		for _, p := range l.Parts {
			one := wire.Loss{Shard: l.Shard, Ordered: p.Namespace, Found: l.Found}
			switch {
			case p.Key == nil:
				one.Value = "history"
			case p.End == nil:
				one.Span = wire.Span{From: string(p.Key), To: string(p.Key) + "\x00"}
			}
			all = append(all, one)
		}
	}
	return all, err
}

func partsText(l ordered.Loss) string {
	names := make([]string, len(l.Parts))
	for i, p := range l.Parts[:min(len(names), maxNamed)] {
		names[i] = p.String()
	}
	return someOf(names)
}

// checkLostEnds warns of logs that a minority has rebuilt. They have all changes unless that minority was behind, which nobody knows.
func (rp *Reporter) checkLostEnds() (all []client.Check) {
	for _, end := range rp.logs.LostEnds() {
		if !end.Certain && time.Since(end.At) < riskWarns {
			all = append(all, Odd(KindOrdered, "check the last writes before that time; this warning ends after a week",
				"%s may lack its last changes before %s: most replicas had lost their logs, and have taken that of another",
				namespacesText(end.Namespaces), end.At.UTC().Format(time.RFC3339)))
		}
	}
	return all
}
