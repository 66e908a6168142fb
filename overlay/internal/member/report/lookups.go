package report

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// restFor is the time for which the bytes of a peer at rest are counted, before lookups are measured.
const restFor = time.Second

// Lookups implements Node.Lookups.
func (rp *Reporter) Lookups(ctx context.Context, spec client.LookupSpec) (client.Lookups, error) {
	if spec.Count < 1 || spec.Count > client.MaxLookups {
		return client.Lookups{}, mesh.Usage("look up %d positions: from 1 to %d are possible", spec.Count, client.MaxLookups)
	}
	if !slices.Contains(rp.ways(), spec.Way) {
		return client.Lookups{}, mesh.Usage("look up positions: this peer has no way %q", spec.Way)
	}
	l := client.Lookups{Way: spec.Way, N: spec.Count}
	before := rp.traffic(spec.Way).Total()
	if !mesh.Sleep(ctx, restFor) {
		return l, ctx.Err()
	}
	l.RestBS = float64(rp.traffic(spec.Way).Total()-before) / restFor.Seconds()

	rng := rand.New(rand.NewPCG(spec.Seed, 0))
	var took []float64
	var last string
	hops, oneHop, messages := 0, 0, 0
	before, start := rp.traffic(spec.Way).Total(), time.Now()
	for range spec.Count {
		preimage := randomPreimage(rng)
		w := rp.walk(ctx, spec.Way, preimage)
		if ctx.Err() != nil || rp.mesh.Ctx.Err() != nil {
			return l, rp.mesh.OrClosed(errors.Join(ctx.Err(), rp.mesh.Ctx.Err()))
		}
		messages += w.Messages
		if w.Error != "" || len(w.Found) == 0 {
			l.Failed++
			last = w.Error
			continue
		}
		if w.Found[0] != rp.expected(spec.Way, chord.HashID(preimage)) {
			l.Wrong++
		}
		if w.Hops <= 1 {
			oneHop++
		}
		hops += w.Hops
		l.MaxHops = max(l.MaxHops, w.Hops)
		took = append(took, w.US)
	}
	l.S = time.Since(start).Seconds()
	// What the peer would have sent at rest does not count.
	bytes := float64(rp.traffic(spec.Way).Total()-before) - l.RestBS*l.S
	l.Bytes = max(0, bytes) / float64(spec.Count)
	l.Messages = float64(messages) / float64(spec.Count)
	if len(took) == 0 {
		return l, fmt.Errorf("look up positions by %s: %s", spec.Way, last)
	}
	l.Hops = float64(hops) / float64(len(took))
	l.OneHop = float64(oneHop) / float64(len(took))
	slices.Sort(took)
	l.P50us, l.P99us = quantile(took, 0.50), quantile(took, 0.99)
	return l, nil
}

// randomPreimage returns 32 random bytes. Their SHA-256 is the position to look up.
func randomPreimage(rng *rand.Rand) []byte {
	b := make([]byte, 32)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// traffic returns the bytes on the streams that lookups of this kind use.
func (rp *Reporter) traffic(way client.Way) p2p.Traffic {
	if way == client.WayKademlia {
		return rp.mesh.Host.KadTraffic()
	}
	return rp.mesh.Host.CallTraffic()
}

// expected returns the peer that a lookup of a position should find first.
func (rp *Reporter) expected(way client.Way, target chord.ID) string {
	switch way {
	case client.WayKademlia:
		return rp.mesh.FormatID(ClosestByXOR(rp.mesh.View(), target))
	case client.WayChord:
		return rp.mesh.FormatID(ring.PlainOwner(rp.mesh.View(), target))
	default:
		return rp.mesh.FormatID(rp.mesh.View().Owner(target).ID)
	}
}

// ways returns the kinds of lookup that this peer supports.
func (rp *Reporter) ways() []client.Way {
	return slices.DeleteFunc(client.Ways(), func(way client.Way) bool { return way == client.WayChord && !rp.ring.HasPlain() })
}

// quantile returns the smallest value that is at least as large as the given share of all values. sorted
// must not be empty.
func quantile(sorted []float64, q float64) float64 {
	return sorted[max(0, int(math.Ceil(q*float64(len(sorted))))-1)]
}
