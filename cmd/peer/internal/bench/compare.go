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

	"github.com/chorus-net/chorus/internal/load"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay/client"
)

// rounds is how many periods of time a comparison has. Each gives a pair of medians for a Difference.
const rounds = 32

// Compare measures levels of puts, or of gets, against the first of them. The level is drawn for each call. So they all meet the same
// load, and what happens to the machine meanwhile happens to all of them. What a level does to the load of the others does not show.
type Compare struct {
	ValueBytes int
	Callers    int
	Duration   time.Duration // for each level
	W, R       []client.Level
	Report     Report

	seed uint64 // of the levels that are drawn; 0: another one each time
}

// CompareDoc is the result of "peer bench kv" with several levels, as it is in JSON.
type CompareDoc struct {
	Peers      int            `json:"peers"`
	Via        string         `json:"via"` // ViaProcess or ViaSocket
	ValueBytes int            `json:"value_bytes"`
	Callers    int            `json:"callers"`
	Rounds     int            `json:"rounds"`
	DurationS  float64        `json:"duration_s"` // for each level
	Put        []LevelFigures `json:"put"`        // by W; empty if there was one level
	Get        []LevelFigures `json:"get"`        // by R
}

// LevelFigures are what calls at one level took.
type LevelFigures struct {
	Level  string      `json:"level"`
	P50us  float64     `json:"p50_us"`
	P99us  float64     `json:"p99_us"`
	Ops    int         `json:"ops"`
	Failed int         `json:"failed"`
	Change *Difference `json:"change,omitempty"` // of the median, against the first level
}

// AtPeer implements benchmark. The keys that it leaves expire after ten minutes.
func (b Compare) AtPeer(ctx context.Context, cl *client.Client) (CompareDoc, error) {
	status, err := cl.Status(ctx)
	if err != nil {
		return CompareDoc{}, err
	}
	return b.measure(ctx, CompareDoc{Peers: status.Peers, Via: ViaSocket}, cl, client.WithTTL(10*time.Minute))
}

// InRing implements benchmark.
func (b Compare) InRing(ctx context.Context, ring *cluster.Cluster) (CompareDoc, error) {
	settled, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := ring.Settle(settled); err != nil {
		return CompareDoc{}, err
	}
	nodes := ring.Nodes()
	return b.measure(ctx, CompareDoc{Peers: len(nodes), Via: ViaProcess}, nodes[0])
}

// measure compares the levels of puts, and then those of gets.
func (b Compare) measure(ctx context.Context, doc CompareDoc, at keyPeer, opts ...client.PutOption) (CompareDoc, error) {
	doc.ValueBytes, doc.Callers, doc.Rounds, doc.DurationS = b.ValueBytes, b.Callers, rounds, b.Duration.Seconds()
	doc.Put, doc.Get = []LevelFigures{}, []LevelFigures{}
	value := make([]byte, b.ValueBytes)
	_, _ = rand.Read(value) // never fails
	key := func(i uint64) string { return fmt.Sprintf("bench/%d/%d", b.Callers, i) }
	put := func(ctx context.Context, w client.Level, i uint64) error {
		_, err := at.Put(ctx, key(i), value, append(slices.Clip(opts), client.WithW(w))...)
		return err
	}
	b.Report("put, %d at a time", b.Callers)
	// Gets need keys, and the first puts are slower than the later ones.
	_, written, err := b.compare(ctx, b.W[:1], max(b.Duration/rounds, time.Second/2), 0, put)
	if err != nil {
		return doc, fmt.Errorf("put: %w", err)
	}
	if len(b.W) > 1 {
		if doc.Put, written, err = b.compare(ctx, b.W, b.Duration*time.Duration(len(b.W)), written, put); err != nil {
			return doc, fmt.Errorf("put: %w", err)
		}
	}
	if len(b.R) > 1 {
		b.Report("get, %d at a time", b.Callers)
		get := func(ctx context.Context, r client.Level, i uint64) error {
			const prime = 2654435761 // the order of the keys has no pattern
			_, err := at.Get(ctx, key(i*prime%written), client.WithR(r))
			return err
		}
		if doc.Get, _, err = b.compare(ctx, b.R, b.Duration*time.Duration(len(b.R)), 0, get); err != nil {
			return doc, fmt.Errorf("get: %w", err)
		}
	}
	return doc, nil
}

// compare makes calls for a time, each at a level that is drawn for it. It returns what they took, and the number of the next call.
func (b Compare) compare(ctx context.Context, levels []client.Level, d time.Duration, first uint64, call func(context.Context, client.Level, uint64) error) ([]LevelFigures, uint64, error) {
	t := trial{levels: levels, failed: make([]int, len(levels)), times: make([][rounds][]time.Duration, len(levels))}
	seed := cmp.Or(b.seed, random.Uint64())
	draw := random.New(random.NewPCG(seed, seed))
	start := time.Now()
	r, err := load.Run(ctx, load.Settings{Callers: b.Callers, Duration: d, First: first}, func(ctx context.Context, i uint64) error {
		t.mu.Lock()
		level := draw.IntN(len(levels))
		t.mu.Unlock()
		began := time.Now()
		err := call(ctx, levels[level], i)
		took := time.Since(began)
		t.mu.Lock()
		defer t.mu.Unlock()
		if err != nil {
			t.failed[level]++
			if t.err == nil {
				t.err = err
			}
			return err
		}
		in := &t.times[level][min(began.Sub(start)*rounds/d, rounds-1)]
		*in = append(*in, took)
		return nil
	})
	if err != nil {
		return nil, r.Next, err
	}
	figures, err := t.figures()
	return figures, r.Next, err
}

// trial is what the calls of a comparison took.
type trial struct {
	levels []client.Level

	mu     sync.Mutex
	times  [][rounds][]time.Duration // by level
	failed []int
	err    error // the first
}

// errFewCalls says that levels cannot be compared.
var errFewCalls = errors.New("too few calls succeeded to compare the levels; give each more time with --duration")

// figures returns the result for each level.
func (t *trial) figures() ([]LevelFigures, error) {
	var list []LevelFigures
	for i, level := range t.levels {
		all := slices.Sorted(slices.Values(slices.Concat(t.times[i][:]...)))
		if len(all) == 0 {
			return nil, errors.Join(errFewCalls, t.err)
		}
		f := LevelFigures{Level: string(level), Ops: len(all), Failed: t.failed[i], P50us: micros(all[len(all)/2]), P99us: micros(all[len(all)*99/100])}
		if i > 0 {
			var one, other []float64
			for round := range rounds {
				if a, b := median(t.times[i][round]), median(t.times[0][round]); a > 0 && b > 0 {
					one, other = append(one, float64(a)), append(other, float64(b))
				}
			}
			if len(one) < minPairs {
				return nil, errors.Join(errFewCalls, t.err)
			}
			d := differenceOf(one, other)
			f.Change = &d
		}
		list = append(list, f)
	}
	return list, nil
}
