package bench

import (
	"fmt"
	"slices"
)

// advise adds a sentence each on consistency, storage, computation and coordination, and one each on slow disks and sites if there are any.
// Where keys cannot have three replicas, there is only the advice to add peers.
func (d *ChooseDoc) advise() {
	d.Advice = []ChooseAdvice{}
	n := d.usual()
	best := d.best(func(r ChooseRow) bool { return r.N == n && r.fresh() && (r.MayAway > 0 || n < 3) })
	if best == nil {
		return
	}
	if n < 3 {
		d.Advice = append(d.Advice, ChooseAdvice{
			About: "storage", Rows: []int{best.Row}, Command: "peer invite",
			Text: "Add peers before all else, as with three of them keys are read and written while one is away.",
		})
		return
	}
	if len(d.Slow) > 0 {
		d.Advice = append(d.Advice, d.adviseSlow(best))
	}
	if best.SiteLost != nil {
		d.Advice = append(d.Advice, d.adviseSites(best))
	}
	d.Advice = append(d.Advice, d.adviseConsistency(best), d.adviseStorage(best))
	if d.LeastTaskMs > 0 {
		d.Advice = append(d.Advice, ChooseAdvice{
			About: "computation", Rows: []int{}, Command: "peer times",
			Text: fmt.Sprintf("Give each task work for more than %s, as shorter ones are not done sooner when another peer steals them; the command shows how long yours run.", brief(1000*d.LeastTaskMs)),
		})
	}
	find := func(keys string) int {
		return slices.IndexFunc(d.Rows, func(r ChooseRow) bool { return r.Keys == keys && r.N == n })
	}
	if register, ordered := find("register"), find("ordered"); register >= 0 && ordered >= 0 {
		r, o := d.Rows[register], d.Rows[ordered]
		d.Advice = append(d.Advice, ChooseAdvice{
			About: "coordination", Rows: []int{o.Row, r.Row}, Command: "peer ns set NAMESPACE --class ordered", Once: true,
			Text: fmt.Sprintf("Keep queues, and keys that change together, in an ordered namespace, where a change takes %s as one of a register, which does for single counters, flags and locks.",
				compared(o.PutP50us/r.PutP50us)),
		})
	}
}

// adviseConsistency returns the sentence on levels. best is the row with the fastest calls of those whose reads are fresh.
func (d *ChooseDoc) adviseConsistency(best *ChooseRow) ChooseAdvice {
	a := ChooseAdvice{
		About: "consistency", Rows: []int{best.Row}, Command: fmt.Sprintf("peer ns set NAMESPACE --w %s --r %s", best.W, best.R),
		Text: fmt.Sprintf("Take w %s and r %s, with which reads see the last write, and calls go on with %d of %d replicas away", best.W, best.R, best.MayAway, best.N),
	}
	faster := d.best(func(r ChooseRow) bool {
		return r.N == best.N && !r.fresh() && r.MayDie >= best.MayDie && r.W != "sloppy"
	})
	if faster != nil && d.mean(*faster) < 0.9*d.mean(*best) {
		a.Rows = append(a.Rows, faster.Row)
		a.Text += fmt.Sprintf("; w %s and r %s would take %.0f%% less time, but %s of the reads right after a write would be old",
			faster.W, faster.R, 100*(1-d.mean(*faster)/d.mean(*best)), Share(faster.OldReads))
	}
	a.Text += "."
	return a
}

// adviseStorage returns the sentence on the number of replicas.
func (d *ChooseDoc) adviseStorage(best *ChooseRow) ChooseAdvice {
	a := ChooseAdvice{
		About: "storage", Rows: []int{best.Row}, Command: "peer ns show NAMESPACE",
		Text: fmt.Sprintf("Keep %d replicas of each key, of which %d may die at once without the loss of an acknowledged write", best.N, best.MayDie),
	}
	if more := d.best(func(r ChooseRow) bool { return r.N == best.N+2 && r.W == best.W && r.R == best.R }); more != nil {
		a.Rows = append(a.Rows, more.Row)
		a.Text += fmt.Sprintf("; with %d it is %d, but values take %.0f%% more disk, and a put %s",
			more.N, more.MayDie, 100*(float64(more.N)/float64(best.N)-1), longer(more.PutP50us/best.PutP50us))
	}
	a.Text += "."
	if d.FullN > 0 && d.FullN <= best.N { // it stays for good, so it is never lowered
		a.Command, a.Once = fmt.Sprintf("peer ns set NAMESPACE --n %d", best.N), true
	}
	return a
}

// compared says how long something takes, by its ratio to something else.
func compared(ratio float64) string {
	if ratio > 0.9 && ratio < 1.1 {
		return "about as long"
	}
	return fmt.Sprintf("%.1f times as long", ratio)
}

// longer says how much longer something takes, by its ratio to something else. Less than a tenth is not certain.
func longer(ratio float64) string {
	switch {
	case ratio > 1.1:
		return fmt.Sprintf("%.0f%% longer", 100*(ratio-1))
	case ratio < 0.9:
		return fmt.Sprintf("%.0f%% less time", 100*(1-ratio))
	default:
		return "about as long"
	}
}
