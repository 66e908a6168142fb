package bench

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// noisyPeer is a peer whose calls take as long as those of a busy machine do. Its speed is another one every moment, as other
// programs come and go, and it drifts. Beside that each call has noise of its own.
type noisyPeer struct {
	slower map[client.Level]float64 // by what factor calls at a level take longer

	mu    sync.Mutex
	draw  *rand.Rand
	until time.Time // the present speed lasts until then
	speed float64
	drift float64
}

func (p *noisyPeer) call(level client.Level) {
	p.mu.Lock()
	if now := time.Now(); now.After(p.until) {
		p.until = now.Add(time.Duration(p.draw.ExpFloat64() * float64(200*time.Millisecond)))
		p.drift += 0.02 * p.draw.NormFloat64()
		p.speed = math.Exp(p.drift + 0.4*p.draw.NormFloat64())
	}
	took := 20 * p.speed * p.slower[level] * math.Exp(0.65*p.draw.NormFloat64())
	p.mu.Unlock()
	time.Sleep(time.Duration(took * float64(time.Millisecond)))
}

func (p *noisyPeer) Put(_ context.Context, _ string, _ []byte, opts ...client.PutOption) (client.Receipt, error) {
	p.call(client.NewPutOptions(opts...).W)
	return client.Receipt{}, nil
}

func (p *noisyPeer) Get(_ context.Context, _ string, opts ...client.GetOption) (client.Record, error) {
	p.call(client.NewGetOptions(opts...).R)
	return client.Record{}, nil
}

// A level that is compared with itself is found to differ in at most 10 of 200 comparisons, and one that takes a tenth longer in 180
// or more. These are whole comparisons as the command makes them, in virtual time.
func TestCompare(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes millions of calls")
	}
	comparisons := tier.Size(20, 200)
	for name, tt := range map[string]struct {
		slower      float64
		least, most int // comparisons that find a difference
	}{"same": {1, 0, comparisons / 20}, "tenth": {1.1, comparisons * 9 / 10, comparisons}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := 0
			for seed := range uint64(comparisons) {
				synctest.Test(t, func(t *testing.T) {
					at := &noisyPeer{draw: rand.New(rand.NewPCG(seed, 1)), slower: map[client.Level]float64{client.LevelQuorum: 1, client.LevelAll: tt.slower}}
					b := Compare{
						Callers: 16, Duration: 8 * time.Second, R: []client.Level{client.LevelQuorum, client.LevelAll}, W: []client.Level{client.LevelQuorum},
						Report: func(string, ...any) {}, seed: seed + 1,
					}
					doc, err := b.measure(t.Context(), CompareDoc{}, at)
					if err != nil {
						t.Fatal(err)
					}
					if doc.Get[1].Change.Found {
						found++
					}
				})
			}
			t.Logf("found in %d of %d", found, comparisons)
			if found < tt.least || found > tt.most {
				t.Errorf("a difference was found in %d of %d, want %d to %d", found, comparisons, tt.least, tt.most)
			}
		})
	}
}
