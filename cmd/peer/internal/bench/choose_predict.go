package bench

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// AtPeer measures the running ring under the load, and predicts the rest.
func (l Load) AtPeer(ctx context.Context, cl *client.Client) (ChooseDoc, error) {
	m, err := l.Run(ctx, cl)
	if err != nil {
		return ChooseDoc{}, err
	}
	l.Report("working it out")
	d, f := l.doc(ctx, m)
	if f.RoundTrip() > 0 {
		d.addFaults(ctx, l, f)
		d.addModels(ctx, l, f.RoundTrip())
	}
	d.advise()
	return d, ctx.Err()
}

// doc computes the parts of the document that follow from the measurements, and also returns their forecast. If ctx ends, it is
// incomplete.
func (l Load) doc(ctx context.Context, m Measured) (ChooseDoc, *forecast.Forecast) {
	d := ChooseDoc{
		Peers: m.Status.Peers, Away: m.Away, Asked: m.Peers, Replicas: replicasOf(m.Samples), FullN: m.N, ValueBytes: l.ValueBytes, Rate: l.Rate,
		LeftOut: m.Left, Refused: m.Refused, Reads: l.Reads, DurationS: l.Duration.Seconds(), Rows: []ChooseRow{}, Checks: []ChooseCheck{},
		Advice: []ChooseAdvice{}, Successors: []ChooseSuccessors{}, Slow: []ChooseSlow{},
	}
	if m.Kept != nil {
		d.Kept = m.Kept.Error()
	}
	stop := func() bool { return ctx.Err() != nil }
	large := l.ValueBytes > store.BriefValue
	rng := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	all := forecast.New(m.Samples, m.Cost, rng)
	all.Large, all.Stop = large, stop
	all.Spread(m.Zones)
	here := slices.DeleteFunc(slices.Clone(m.Samples), func(s forecast.Sample) bool { return s.At != m.Status.ID })
	own := forecast.New(here, m.Cost, rng)
	own.Large, own.Stop, own.Keys = large, stop, m.Keys
	d.check(l.kinds(), m, own, all)
	d.addSlow(all, func(id string) string { return m.Names[id] })
	zones, peers := m.Zones, m.Status.Peers
	if l.Plan != nil {
		var samples []forecast.Sample
		samples, zones = planned(*l.Plan, m.Samples, l.ValueBytes, rng)
		all, peers = forecast.New(samples, m.Cost, rng), len(zones)
		all.Large, all.Stop = large, stop
		all.Spread(zones)
		d.Planned, d.Lines = true, l.Plan.Links()
	} else {
		d.Lines = measuredLinks(m.Samples, zones)
	}
	d.addPlain(all)
	d.addOthers(all)
	d.addSites(zones, peers)
	if l.Plan != nil {
		d.Overload = l.overload(min(max(d.usual(), 3), peers))
	}
	return d, all
}

// check adds what was measured at this peer, beside what is predicted of it. own has the samples of this peer alone.
func (d *ChooseDoc) check(kinds []client.Level, m Measured, own, all *forecast.Forecast) {
	led := *all // which peer leads the ordered namespace is known
	led.At, led.Leader = m.Status.ID, m.Leader
	for _, op := range []struct {
		name     string
		measured map[client.Level]*LevelTimes
		level    func(int, forecast.Level) (forecast.Times, bool)
		register func(int) (forecast.Times, bool)
		ordered  func(int) (forecast.Times, bool)
	}{
		{"put", m.Puts, own.Put, own.ChangeRegister, led.ChangeOrdered},
		{"get", m.Gets, own.Get, own.ReadRegister, led.ReadOrdered},
	} {
		for _, kind := range kinds {
			t := op.measured[kind]
			c := ChooseCheck{Op: op.name, Level: string(kind), Ops: len(t.Times), Failed: t.Failed, MeasuredUs: micros(median(t.Times))}
			if t.Err != nil {
				c.Error = t.Err.Error()
			}
			var times forecast.Times
			var ok bool
			switch kind {
			case register:
				times, ok = op.register(0)
			case ordered:
				times, ok = op.ordered(m.LedN)
			default:
				times, ok = op.level(0, forecast.Level(kind))
			}
			if ok {
				c.PredictedUs = micros(times.P50)
			}
			d.Checks = append(d.Checks, c)
		}
	}
}

// replicasOf returns how many replicas most keys have.
func replicasOf(samples []forecast.Sample) int {
	counts, most := make(map[int]int), 0
	for _, s := range samples {
		n := len(s.Answers)
		if counts[n]++; counts[n] > counts[most] {
			most = n
		}
	}
	return most
}
