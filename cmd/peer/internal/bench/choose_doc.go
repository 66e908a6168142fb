package bench

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// ChooseDoc is the result of "peer bench choose", as it is in JSON.
type ChooseDoc struct {
	Peers      int            `json:"peers"`
	Away       int            `json:"away"`     // peers that do not answer
	Asked      int            `json:"asked"`    // peers that measured their replicas
	Replicas   int            `json:"replicas"` // of most keys without a namespace, at the time
	FullN      int            `json:"full_n"`   // replicas that they have once there are enough peers
	ValueBytes int            `json:"value_bytes"`
	Rate       float64        `json:"rate"`     // calls a second that were asked for
	LeftOut    int            `json:"left_out"` // calls of these that the ring was too slow for
	Refused    int            `json:"refused"`  // keys that could not be stored at first, as replicas are away
	Reads      float64        `json:"reads"`    // share of the calls that are gets
	DurationS  float64        `json:"duration_s"`
	Rows       []ChooseRow    `json:"rows"`
	Checks     []ChooseCheck  `json:"checks"`
	Advice     []ChooseAdvice `json:"advice"`
	Kept       string         `json:"kept,omitempty"` // why some keys of the benchmark were not removed
	// Simulated is the number of peers in the simulated ring, 0 if there was none. Each fault in it lasted FaultS seconds.
	Simulated int     `json:"simulated"`
	FaultS    float64 `json:"fault_s"`
	NoFaults  string  `json:"no_faults,omitempty"` // why there were none, though they were asked for
	// Successors tells what successor lists of several lengths save and cost.
	Successors []ChooseSuccessors `json:"successors"`
	// Slow are the peers whose disks are slow beside the others.
	Slow []ChooseSlow `json:"slow"`
	// LeastTaskMs is the work of the shortest task that is done sooner if another peer steals it; 0 in a ring of one.
	LeastTaskMs float64 `json:"least_task_ms"`
}

// ChooseRow is what is predicted of one choice of N, W and R.
type ChooseRow struct {
	Row  int    `json:"row"`
	Keys string `json:"keys"` // kind of keys: "plain", "register" or "ordered"
	N    int    `json:"n"`
	W    string `json:"w"`
	R    string `json:"r"`
	// Puts and gets at any peer.
	PutP50us float64 `json:"put_p50_us"`
	PutP99us float64 `json:"put_p99_us"`
	GetP50us float64 `json:"get_p50_us"`
	GetP99us float64 `json:"get_p99_us"`
	// PutS and GetS are how many of them a caller makes in a second, one after the other.
	PutS float64 `json:"put_s"`
	GetS float64 `json:"get_s"`
	// OldReads is the share of reads that see an older value, of those made at any peer as soon as a put is acknowledged.
	OldReads float64  `json:"old_reads"`
	MayDie   int      `json:"may_die"`     // peers that may die at once, and no acknowledged put is lost
	MayAway  int      `json:"may_be_away"` // replicas that may be away, and puts and gets go on
	Suits    []string `json:"suits"`       // of flags, counters, locks and queues, what such keys can be
	// Handle is what the caller has to handle.
	Handle []string `json:"handle"`
	// Faults is what callers noticed of faults in the simulated ring; nil: it had too few peers, or there were no faults.
	Faults *ChooseFaults `json:"faults,omitempty"`
}

// ChooseCheck is a level that was measured at the running peer, beside what is predicted of calls there.
type ChooseCheck struct {
	Op          string  `json:"op"` // "put" or "get"
	Level       string  `json:"level"`
	Ops         int     `json:"ops"`
	Failed      int     `json:"failed"`
	PredictedUs float64 `json:"predicted_us"` // medians
	MeasuredUs  float64 `json:"measured_us"`
	Error       string  `json:"error,omitempty"` // of the first call that failed
}

// ChooseAdvice is a recommendation, the rows that support it, and the command that applies it.
type ChooseAdvice struct {
	About   string `json:"about"` // "slow disk", "consistency", "storage", "computation" or "coordination"
	Text    string `json:"text"`
	Rows    []int  `json:"rows"`
	Command string `json:"command"`
	// Once tells that the command works only before the first key of the namespace, and for good.
	Once bool `json:"once"`
}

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
	here := slices.DeleteFunc(slices.Clone(m.Samples), func(s forecast.Sample) bool { return s.At != m.Status.ID })
	own := forecast.New(here, m.Cost, rng)
	own.Large, own.Stop, own.Keys = large, stop, m.Keys
	d.check(l.kinds(), m, own, all)
	d.addPlain(all)
	d.addOthers(all)
	d.addSlow(all, func(id string) string { return m.Names[id] })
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

// median returns the middle one of some times, 0 if there are none.
func median(times []time.Duration) time.Duration {
	if len(times) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(times))[len(times)/2]
}
