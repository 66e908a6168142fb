package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	random "math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
	"github.com/chorus-net/chorus/cmd/peer/internal/sites"
	"github.com/chorus-net/chorus/overlay/client"
)

// Load calls the running peer at a steady rate, and measures each level. Meanwhile peers of the ring measure their replicas.
type Load struct {
	ValueBytes int
	Rate       float64 // calls a second
	Reads      float64 // share of the calls that are gets
	Duration   time.Duration
	// Ordered is an ordered namespace in which calls are made, too; "": none.
	Ordered string
	// Fault is how long each fault of the simulated ring lasts; 0: there is none.
	Fault time.Duration
	// Plan describes a ring for which to predict, with disks like those of the running one; nil: the running ring.
	Plan   *sites.Layout
	Report Report

	runs     uint64 // of the model, for each length of successor lists; 0: modelRuns
	modelled int    // the fewest peers of the model; 0: leastModelled
}

// kinds returns all kinds of calls that a Load makes.
func (l Load) kinds() []client.Level {
	list := append(slices.Clone(Levels), register)
	if l.Ordered != "" {
		list = append(list, ordered)
	}
	return list
}

// Run measures. It removes its keys afterwards, also if ctx ends.
func (l Load) Run(ctx context.Context, cl *client.Client) (m Measured, err error) {
	if m.Status, err = cl.Status(ctx); err != nil {
		return m, err
	}
	ring, err := cl.Ring(ctx)
	if err != nil {
		return m, err
	}
	settings, err := cl.Namespace(ctx, "bench")
	if err != nil && !errors.Is(err, client.ErrQuorum) {
		return m, err
	}
	m.N = settings.Replicas
	alive := slices.DeleteFunc(slices.Clone(ring.Peers), func(p client.PeerInfo) bool { return p.State != "" && p.State != "alive" })
	m.Names = make(map[string]string)
	for _, p := range ring.Peers {
		m.Names[p.ID] = cmp.Or(p.Name, p.ID)
	}
	m.Zones = make(map[string]string)
	for _, p := range alive {
		if p.Zone != "" && !m.Status.Open { // an open ring does not heed zones
			m.Zones[p.ID] = p.Zone
		}
	}
	m.Away = len(ring.Peers) - len(alive) + len(ring.Gone)
	m.Puts, m.Gets = make(map[client.Level]*LevelTimes), make(map[client.Level]*LevelTimes)
	for _, level := range l.kinds() {
		m.Puts[level], m.Gets[level] = new(LevelTimes), new(LevelTimes)
	}
	t := &targets{cl: cl, value: make([]byte, l.ValueBytes), life: 2*l.Duration + 2*time.Minute, free: make(chan client.Register, registers)}
	_, _ = rand.Read(t.value) // never fails
	defer func() {
		left := t.remove(context.WithoutCancel(ctx))
		if left == nil {
			return
		}
		left = fmt.Errorf("remove keys, which expire within %v: %w", t.life, left)
		switch {
		case err == nil:
			m.Kept = left
		case ctx.Err() != nil: // otherwise err says already what is wrong with the ring
			err = errors.Join(err, left)
		}
	}()
	l.Report("putting %d keys", chooseKeys)
	if err := t.prepare(ctx, l.Ordered, &m); err != nil {
		return m, err
	}
	l.Report("measuring for %v", l.Duration)
	loaded, stop := context.WithTimeout(ctx, l.Duration)
	defer stop()
	var wg sync.WaitGroup
	whole := context.WithoutCancel(ctx) // a call that is cut off may write after the removal
	wg.Go(func() { m.sample(whole, loaded, cl, alive, l.ValueBytes) })
	l.calls(whole, loaded, &m, t)
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return m, err
	}
	if len(m.Samples) == 0 {
		return m, cmp.Or(m.refused, errors.New("no peer could measure its replicas; peer doctor says what is wrong with the ring"))
	}
	return m, nil
}

// calls makes puts and gets until loaded ends, and waits for the last ones.
func (l Load) calls(ctx, loaded context.Context, m *Measured, t *targets) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var cost LevelTimes
	defer func() {
		wg.Wait()
		m.Cost = cost.Times
	}()
	slots, kinds := make(chan struct{}, chooseAtOnce), l.kinds()
	every := time.Duration(float64(time.Second) / l.Rate)
	began := time.Now()
	for i := 0; ; i++ {
		select {
		case <-time.After(time.Until(began.Add(time.Duration(i) * every))):
		case <-loaded.Done():
			return
		}
		select {
		case slots <- struct{}{}:
		default:
			m.Left++
			continue
		}
		wg.Go(func() {
			defer func() { <-slots }()
			level := kinds[random.IntN(len(kinds))]
			var call func() error
			var to *LevelTimes
			switch {
			case i%costEvery == 0:
				call, to = func() error { return t.refused(ctx) }, &cost
			case random.Float64() < l.Reads:
				call, to = t.get(ctx, level), m.Gets[level]
			default:
				level, call = t.put(ctx, level)
				to = m.Puts[level]
			}
			start := time.Now()
			err := call()
			took := time.Since(start)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				to.Times = append(to.Times, took)
			} else if to.Failed++; to.Err == nil {
				to.Err = err
			}
		})
	}
}

// sample has peers measure their replicas until loaded ends: this peer all the time, and the others one after the other. The two
// loops run side by side, so that a replica with a slow disk does not hold up all measurements.
func (m *Measured) sample(ctx, loaded context.Context, cl *client.Client, alive []client.PeerInfo, valueBytes int) {
	others := slices.DeleteFunc(alive, func(p client.PeerInfo) bool { return p.ID == m.Status.ID })
	random.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	others = others[:min(len(others), chooseAskers-1)]
	answered := make(map[string]bool)
	var mu sync.Mutex
	ask := func(at string) error {
		bounded, cancel := context.WithTimeout(ctx, callTime)
		defer cancel()
		samples, err := cl.Sample(bounded, client.SampleSpec{Peer: at, Keys: chooseSamples, ValueBytes: valueBytes})
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		answered[at] = true
		for _, s := range samples {
			m.Samples = append(m.Samples, forecastSample(at, s))
		}
		return nil
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; loaded.Err() == nil && len(others) > 0; i++ {
			if at := others[i%len(others)].ID; ask(at) != nil { // it may be down: the others go on
				others = slices.DeleteFunc(others, func(p client.PeerInfo) bool { return p.ID == at })
			}
		}
	})
	for loaded.Err() == nil {
		if m.refused = ask(m.Status.ID); m.refused != nil {
			select {
			case <-time.After(100 * time.Millisecond):
			case <-loaded.Done():
			}
		}
	}
	wg.Wait()
	m.Peers = len(answered)
}

// forecastSample returns a sample as package forecast takes it.
func forecastSample(at string, s client.Sample) forecast.Sample {
	to := forecast.Sample{At: at}
	us := func(n float64) time.Duration { return time.Duration(n * float64(time.Microsecond)) }
	for _, a := range s {
		to.Answers = append(to.Answers, forecast.Answer{Peer: a.Peer, Ping: us(a.PingUs), Write: us(a.WriteUs), Read: us(a.ReadUs)})
	}
	return to
}
