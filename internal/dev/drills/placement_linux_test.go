package drills

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// retryAfter is how long after the loss of a site calls may still fail at the other sites.
const retryAfter = 3 * time.Second

// loseSite cuts off the site of the leader of bank, for longer than it takes to replace a single peer.
func loseSite(r *ring) {
	const away = 40 * time.Second
	leader := r.leader()
	var lost []*site
	var hosts []int
	for i, s := range r.members {
		if s.zone == leader.zone {
			lost, hosts = append(lost, s), append(hosts, i)
		}
	}
	left := r.others(lost...)
	r.readers = []*site{leader, left[0]}

	r.wires.Cut(hosts...)
	cut := time.Now()
	r.callAt(left)
	r.mu.Lock()
	r.slowest = 0
	r.mu.Unlock()
	r.goesOn()
	if r.truthful(leader) == 0 {
		r.t.Error("the site that is cut off acknowledges puts")
	}
	for time.Since(cut) < away {
		r.goesOn()
	}
	r.mu.Lock()
	for _, f := range r.failures {
		if after := f.began.Sub(cut).Round(time.Millisecond); after >= retryAfter {
			r.t.Errorf("a call that began %v after the cut failed: %v", after, f.err)
		} else if after > -callTime {
			r.t.Logf("a call that began %v after the cut failed: %v", after, f.err)
		}
	}
	r.t.Logf("%s was away for %v; the slowest call that succeeded took %v", leader.zone, time.Since(cut).Round(time.Second), r.slowest.Round(time.Millisecond))
	r.mu.Unlock()

	r.wires.Heal()
	back := time.Now()
	r.well()
	r.t.Logf("the ring was well %v after the return", time.Since(back).Round(100*time.Millisecond))
	r.callAt(r.members)
}

// share returns the part of some keys of which a peer is a voter.
func (r *ring) share(s *site) (share float64) {
	r.t.Helper()
	const keys = 200
	wait.Until(r.t, "keys are traced", func() error {
		var votes atomic.Int64
		err := call(r.t.Context(), time.Minute, r.others(s)[0], func(ctx context.Context, at caller, n int) error {
			return each(n, func(i int) error {
				trace, err := at.Trace(ctx, "plain/"+name(i))
				if slices.ContainsFunc(trace.Voters, func(v client.Voter) bool { return v.Name == s.Name && !v.Next }) {
					votes.Add(1)
				}
				return err
			})
		}, keys)
		share = float64(votes.Load()) / keys
		return err
	})
	return share
}

// shareBecomes waits until a peer's share of the keys is within two bounds, while the workload goes on.
func (r *ring) shareBecomes(s *site, least, most float64) {
	r.t.Helper()
	wait.Until(r.t, "shards move", func() error {
		r.goesOn()
		if share := r.share(s); share < least || share > most {
			return fmt.Errorf("%s keeps %.2f of the keys, not %.2f to %.2f", s.Name, share, least, most)
		}
		return nil
	})
}

// changeWeight gives one of five peers the highest weight, and then the lowest. With equal weights each keeps 0.6 of the keys.
func changeWeight(r *ring) {
	s := r.any()
	s.Must("weight", "800")
	r.shareBecomes(s, 0.9, 1)
	r.well()
	s.Must("weight", "1")
	r.shareBecomes(s, 0, 0.5)
}

// fillVoter fills the disk of one of five peers almost to the end. Its shards have to go to the others.
func fillVoter(r *ring) {
	s := r.leader()
	r.shareBecomes(s, 0.2, 1)
	r.fill(100<<20, s)
	r.shareBecomes(s, 0, 0.05)
	r.free(s)
}
