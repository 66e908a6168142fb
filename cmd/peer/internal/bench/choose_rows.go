package bench

import (
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
)

// counts returns the numbers of replicas that have rows.
func (d *ChooseDoc) counts() []int {
	counts := []int{1, 3, 5, 7}
	if !slices.Contains(counts, d.Replicas) {
		counts = append(counts, d.Replicas)
		slices.Sort(counts)
	}
	return counts
}

// usual returns the number of replicas of the rows that are shown without --details.
func (d *ChooseDoc) usual() int {
	n := 0
	for _, r := range d.Rows {
		if r.N <= max(d.Replicas, 3) { // keys of a young ring have fewer replicas than they will have
			n = max(n, r.N)
		}
	}
	return n
}

// addPlain adds the rows of plain keys, for each N that the ring has peers for.
func (d *ChooseDoc) addPlain(f *forecast.Forecast) {
	for _, n := range d.counts() {
		reads := []forecast.Level{forecast.One, forecast.Quorum, forecast.All}
		writes := append(slices.Clone(reads), forecast.Sloppy)
		switch n {
		case 1:
			reads, writes = reads[:1], reads[:1] // all are the same
		case 2:
			reads = []forecast.Level{forecast.One, forecast.All}
			writes = reads
		}
		gets := make(map[forecast.Level]forecast.Times)
		for _, w := range writes {
			put, ok := f.Put(n, w)
			if !ok {
				continue
			}
			for _, r := range reads {
				get, known := gets[r]
				if !known {
					if get, ok = f.Get(n, r); !ok {
						continue
					}
					gets[r] = get
				}
				row := ChooseRow{
					Keys: "plain", N: n, W: string(w), R: string(r), Suits: []string{"flag"}, MayDie: w.Need(n) - 1, MayAway: n - max(w.Need(n), r.Need(n)),
				}
				if w.Need(n)+r.Need(n) <= n {
					row.OldReads = f.Stale(n, w, r)
				}
				if w == forecast.Sloppy {
					row.MayAway = n - r.Need(n) // any peers take the writes
				}
				if w.Need(n)+r.Need(n) <= n || w == forecast.Sloppy {
					row.Handle = append(row.Handle, "old reads")
				}
				row.Handle = append(row.Handle, "lost updates")
				d.add(row, put, get)
			}
		}
	}
}

// addOthers adds the rows of registers and of ordered namespaces, which always go by a quorum.
func (d *ChooseDoc) addOthers(f *forecast.Forecast) {
	for _, kind := range []struct {
		row      ChooseRow
		put, get func(n int) (forecast.Times, bool)
	}{
		{
			ChooseRow{Keys: "register", Suits: []string{"flag", "counter", "lock"}, Handle: []string{"conflicts", "unknown outcomes"}},
			f.ChangeRegister, f.ReadRegister,
		},
		{
			ChooseRow{Keys: "ordered", Suits: []string{"flag", "counter", "lock", "queue"}, Handle: []string{"conflicts", "unknown outcomes"}},
			f.ChangeOrdered, f.ReadOrdered,
		},
	} {
		for _, n := range d.counts() {
			put, ok := kind.put(n)
			get, too := kind.get(n)
			if !ok || !too {
				continue
			}
			row, need := kind.row, forecast.Quorum.Need(n)
			row.N, row.W, row.R, row.MayDie, row.MayAway = n, string(forecast.Quorum), string(forecast.Quorum), need-1, n-need
			d.add(row, put, get)
		}
	}
}

// add adds a row.
func (d *ChooseDoc) add(row ChooseRow, put, get forecast.Times) {
	row.Row = len(d.Rows) + 1
	row.PutP50us, row.PutP99us, row.PutS = micros(put.P50), micros(put.P99), 1/put.Mean.Seconds()
	row.GetP50us, row.GetP99us, row.GetS = micros(get.P50), micros(get.P99), 1/get.Mean.Seconds()
	d.Rows = append(d.Rows, row)
}

// Brief returns the rows that most users need: those of the usual number of replicas, one for each other number, and those that the
// advice rests on. Of plain keys these are the ones with levels that somebody may want.
func (d *ChooseDoc) Brief() (rows []ChooseRow) {
	n := d.usual()
	wanted := []string{"one one", "quorum one", "quorum quorum", "all one", "sloppy quorum"}
	for _, r := range d.Rows {
		cited := slices.ContainsFunc(d.Advice, func(a ChooseAdvice) bool { return slices.Contains(a.Rows, r.Row) })
		levels := r.W + " " + r.R
		if cited || r.N == n && (r.Keys != "plain" || slices.Contains(wanted, levels)) || r.N != n && r.Keys == "plain" && (r.N == 1 || levels == "quorum quorum") {
			rows = append(rows, r)
		}
	}
	return rows
}

// fresh reports whether reads see the last acknowledged put.
func (r ChooseRow) fresh() bool { return !slices.Contains(r.Handle, "old reads") }

// mean returns what a call takes, with the share of reads of the load.
func (d *ChooseDoc) mean(r ChooseRow) float64 { return d.Reads*r.GetP50us + (1-d.Reads)*r.PutP50us }

// best returns the row of plain keys with the fastest calls of those that fit, or none.
func (d *ChooseDoc) best(fits func(ChooseRow) bool) *ChooseRow {
	var best *ChooseRow
	for i, r := range d.Rows {
		if r.Keys == "plain" && fits(r) && (best == nil || d.mean(r) < d.mean(*best)) {
			best = &d.Rows[i]
		}
	}
	return best
}

// Share returns a share as people read it.
func Share(s float64) string {
	switch {
	case s == 0:
		return "0%"
	case s < 0.001:
		return "under 0.1%"
	default:
		return fmt.Sprintf("%.1f%%", 100*s)
	}
}
