package bench

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
	"github.com/chorus-net/chorus/netsim/cluster/outage"
	"github.com/chorus-net/chorus/overlay/client"
)

// mostSimulated is how many peers the simulated ring has at most: as many as the most replicas that have rows.
const mostSimulated = 7

// addFaults injects faults into a simulated ring with the measured round trips and sync times, and adds their effects to the rows.
func (d *ChooseDoc) addFaults(ctx context.Context, l Load, f *forecast.Forecast) {
	if l.Fault == 0 || ctx.Err() != nil {
		return
	}
	peers := f.Peers()
	peers = peers[:min(len(peers), mostSimulated)]
	syncs := make([][]time.Duration, len(peers))
	between := make([][]time.Duration, len(peers))
	for i, p := range peers {
		syncs[i] = f.Syncs(p)
		for j := range i {
			between[i] = append(between[i], f.Between(p, peers[j]))
		}
	}
	s := outage.Settings{
		Peers: len(peers), Each: l.Fault, Tell: l.Report,
		RoundTrip: func(a, b int) time.Duration { return between[max(a, b)][min(a, b)] },
		SyncTime: func(i int) time.Duration {
			if len(syncs[i]) == 0 {
				return 0
			}
			return syncs[i][rand.IntN(len(syncs[i]))]
		},
	}
	var rows []*ChooseRow
	for i, r := range d.Rows {
		if r.N > len(peers) {
			continue
		}
		way := outage.Way{Kind: outage.Kind(r.Keys), N: r.N}
		if way.Kind == outage.Plain {
			way.W, way.R = client.Level(r.W), client.Level(r.R)
		}
		s.Ways, rows = append(s.Ways, way), append(rows, &d.Rows[i])
	}
	results, err := outage.Run(ctx, s)
	if err != nil {
		d.NoFaults = err.Error()
		return
	}
	d.Simulated, d.FaultS = len(peers), l.Fault.Seconds()
	for i, r := range results {
		rows[i].Faults = &ChooseFaults{
			Failed:   share(r.Puts.Failed+r.Gets.Failed, r.Puts.Made+r.Gets.Made),
			PausedMs: micros(r.Out[outage.Paused]) / 1000, KilledMs: micros(r.Out[outage.Killed]) / 1000, CutOffMs: micros(r.Out[outage.CutOff]) / 1000,
			OldReads: share(r.Old, r.Gets.Made-r.Gets.Failed), LostKeys: r.Lost, Keys: r.Keys,
			Counter: (*ChooseUse)(r.Counter), Lock: (*ChooseUse)(r.Lock), Queue: (*ChooseUse)(r.Queue),
		}
	}
}

// share returns which part of all some are.
func share(some, all int) float64 {
	if all == 0 {
		return 0
	}
	return float64(some) / float64(all)
}
