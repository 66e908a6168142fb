package bench

import (
	"fmt"
	"strings"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
)

// As in peer doctor, a peer is slow if it takes slowTimes as long as the median of the others, and at least slowWorth longer.
const (
	slowTimes  = 4
	slowWorth  = 2 * time.Millisecond
	slowEnough = 10 // writes that were measured at each peer
)

// addSlow adds the peers that store writes more slowly than the others.
func (d *ChooseDoc) addSlow(f *forecast.Forecast, name func(id string) string) {
	medians := make(map[string]time.Duration)
	for _, p := range f.Peers() {
		if syncs := f.Syncs(p); len(syncs) >= slowEnough {
			medians[p] = median(syncs)
		}
	}
	for _, p := range f.Peers() {
		var others []time.Duration
		for o, took := range medians {
			if o != p {
				others = append(others, took)
			}
		}
		own, usual := medians[p], median(others)
		if len(others) > 1 && own >= slowTimes*usual && own-usual >= slowWorth {
			d.Slow = append(d.Slow, ChooseSlow{Peer: name(p), StoreUs: micros(own), OthersUs: micros(usual)})
		}
	}
}

// adviseSlow names the level that does not wait for slow peers, and its price beside the safest one. best is the row of that level.
func (d *ChooseDoc) adviseSlow(best *ChooseRow) ChooseAdvice {
	var names []string
	for _, s := range d.Slow {
		names = append(names, fmt.Sprintf("%s takes %s to store a write, and others %s", s.Peer, brief(s.StoreUs), brief(s.OthersUs)))
	}
	a := ChooseAdvice{
		About: "slow disk", Rows: []int{best.Row}, Command: fmt.Sprintf("peer ns set NAMESPACE --w %s --r %s", best.W, best.R),
		Text: strings.Join(names[:min(len(names), 3)], "; ") + ". ",
	}
	all := d.best(func(r ChooseRow) bool { return r.N == best.N && r.W == string(forecast.All) })
	waits := "more than a second"
	if all != nil {
		waits = brief(all.PutP50us)
		a.Rows = append(a.Rows, all.Row)
		if all.PutP50us < slowTimes/2*best.PutP50us {
			a.Text += "No level avoids that: half of the puts wait for such a peer, or nearly half do."
			a.Command = "peer doctor"
			return a
		}
	}
	a.Text += fmt.Sprintf("With w %s and r %s a put does not wait for that: it takes %s, and with w all %s. The price: %d of %d replicas may die at once without the loss of an acknowledged write, not %d",
		best.W, best.R, brief(best.PutP50us), waits, best.MayDie, best.N, best.N-1)
	if all != nil {
		a.Text += fmt.Sprintf(", and a get takes %s, not %s", brief(best.GetP50us), brief(all.GetP50us))
	}
	a.Text += "."
	return a
}

// brief returns a number of microseconds as people read it.
func brief(us float64) string {
	d := time.Duration(us * float64(time.Microsecond))
	for unit := 10 * time.Microsecond; ; unit *= 10 {
		if d < 100*unit {
			return d.Round(unit).String()
		}
	}
}
