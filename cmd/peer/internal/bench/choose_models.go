package bench

import (
	"cmp"
	"context"
	"time"

	"github.com/chorus-net/chorus/netsim/model"
)

const (
	// The model has as many peers as the ring, within these bounds. A smaller ring is in each successor list as a whole.
	leastModelled, mostModelled = 64, 128
	modelKilled                 = 0.5 // share of the peers that die at once
	modelTime                   = 20 * time.Second
	modelRuns                   = 3
)

// addModels adds what longer successor lists save and cost, and the shortest task that is worth a steal. Both come from the code of
// the peers, in virtual time.
func (d *ChooseDoc) addModels(ctx context.Context, l Load, roundTrip time.Duration) {
	way, runs := max(roundTrip/2, time.Microsecond), cmp.Or(l.runs, modelRuns)
	for _, n := range []int{2, 4, 8, 16} {
		l.Report("simulating successor lists of %d peers", n)
		sum := ChooseSuccessors{Successors: n, Peers: min(max(d.Peers, cmp.Or(l.modelled, leastModelled)), mostModelled)}
		for seed := range runs {
			rep, err := model.Run(ctx, model.Settings{
				Peers: sum.Peers, Seed: seed, SuccessorPeers: n, Formed: true, Kill: modelKilled, Duration: modelTime, Lookups: 400, MinDelay: way, MaxDelay: way,
			})
			if err != nil {
				return // ctx has ended
			}
			sum.Wrong += (1 - rep.Lookups.Right) / float64(runs)
			sum.HealBytes += rep.BytesPerPeerS * modelTime.Seconds() / float64(runs)
		}
		d.Successors = append(d.Successors, sum)
	}
	l.Report("simulating steals")
	d.LeastTaskMs = micros(leastTask(ctx, roundTrip)) / 1000
}

// leastTask returns how much work a task needs at least, so that two of them at one of two peers are done sooner if the other peer
// steals one. It is 0 if ctx ends.
func leastTask(ctx context.Context, roundTrip time.Duration) time.Duration {
	pays := func(work time.Duration) bool {
		rep, err := model.RunWork(ctx, model.WorkSettings{Workload: model.WorkBag, Peers: 2, Seed: 1, Work: work, Grain: work, RTT: max(roundTrip, time.Microsecond)})
		return err == nil && rep.TakenS < 2*work.Seconds()
	}
	low, high := time.Microsecond, time.Microsecond
	for ; !pays(high); low, high = high, 2*high {
		if ctx.Err() != nil || high > time.Hour {
			return 0
		}
	}
	for high-low > high/20 {
		if middle := (low + high) / 2; pays(middle) {
			high = middle
		} else {
			low = middle
		}
	}
	return high
}
