package overlay

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

var farRuns = flag.Int("far.runs", 0, "measure so many failovers for each round trip in TestFarFailover and TestFarLocks, and hold them to their goals")

// farRing returns three peers that are a round trip apart, with the ordered namespace "bank".
func farRing(t *testing.T, trip time.Duration) *sites {
	t.Helper()
	s := ringOnSites(t, memnet.Line{Delay: trip / 2}, nil, 1, 1, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := s.all[0].ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class")
	wait.NoError(t, err)
	return s
}

// calm waits until all peers are well and write to "bank", and until the last election is some time ago. It returns the leader
// and the other peers.
func (s *sites) calm(t *testing.T) (leader *Node, others []*Node) {
	t.Helper()
	wait.Until(t, "all shards have their replicas", func() error { return alike(s.all, 3) })
	for _, pause := range []time.Duration{10 * time.Second, 0} {
		for _, n := range s.all {
			wait.Until(t, "a put at "+n.Name(), func() error {
				r, err := n.Put(t.Context(), "bank/calm", nil)
				if err == nil {
					leader = s.all[slices.IndexFunc(s.all, func(n *Node) bool { return n.ID() == r.Acks[0].Peer })]
				}
				return err
			})
		}
		time.Sleep(pause)
	}
	return leader, slices.DeleteFunc(slices.Clone(s.all), func(n *Node) bool { return n == leader })
}

// gapAfterCut has callers put without a pause, and cuts the leader off after some time. It returns the time from the last put
// under that leader to the first under another.
func (s *sites) gapAfterCut(t *testing.T, leader *Node, callers []*Node, after time.Duration) (gap time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	last := time.Now()
	for _, n := range callers {
		all.Go(func() {
			for old := true; old; {
				r, err := n.Put(ctx, "bank/"+n.Name(), nil)
				if err != nil {
					t.Errorf("put at %s: %v", n.Name(), err)
					return
				}
				old = r.Acks[0].Peer == leader.ID()
				mu.Lock()
				gap, last = max(gap, time.Since(last)), time.Now()
				mu.Unlock()
			}
		})
	}
	time.Sleep(after)
	s.cutOff(leader)
	all.Wait()
	s.Heal()
	return gap
}

// After a leader falls silent, puts go on within a second and ten round trips. Without -far.runs the test allows twice that.
func TestFarFailover(t *testing.T) {
	t.Parallel()
	trips, runs, margin := []time.Duration{300}, 2, time.Duration(2)
	if *farRuns > 0 {
		trips, runs, margin = []time.Duration{1, 30, 150, 300}, *farRuns, 1
	}
	for _, trip := range trips {
		trip *= time.Millisecond
		t.Run(trip.String(), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				s := farRing(t, trip)
				for _, count := range []int{2, 1} {
					var gaps []time.Duration
					for run := range runs {
						leader, callers := s.calm(t)
						if count == 1 {
							callers = callers[run%2:][:1]
						}
						gaps = append(gaps, s.gapAfterCut(t, leader, callers, 4*trip+2*trip*time.Duration(run)/time.Duration(runs)))
					}
					slices.Sort(gaps)
					t.Logf("%d callers: median %v, longest %v", count, gaps[runs/2], gaps[runs-1])
					if limit := margin * (time.Second + 10*trip); gaps[runs-1] > limit {
						t.Errorf("%d callers had no put for more than %v: %v", count, limit, gaps)
					}
				}
			})
		})
	}
}

// The only caller's peer lacks the leader's last entry, so it cannot win. The other member takes over without being asked.
func TestFailoverFromShorterLog(t *testing.T) { virtual(t, testFailoverFromShorterLog) }

func testFailoverFromShorterLog(t *testing.T) {
	const trip = 300 * time.Millisecond
	s := farRing(t, trip)
	leader, others := s.calm(t)
	s.cutOff(others[0])
	_, err := leader.Put(t.Context(), "bank/last", nil)
	wait.NoError(t, err)
	s.Cut(2, hostOf(leader))
	s.Cut(0, hostOf(others[0]))
	began := time.Now()
	_, err = others[0].Put(t.Context(), "bank/next", nil) // within its 5 s; two elections in a row would take longer
	if t.Log("took", time.Since(began)); err != nil {
		t.Error(err)
	}
}

// Healthy holders keep their locks through a failover, if the time to live is what the manual asks for. A holder beside the
// lost leader knows of its loss before the next one gets the lock.
func TestFarLocks(t *testing.T) {
	t.Parallel()
	lines := map[time.Duration]time.Duration{300 * time.Millisecond: 15 * time.Second}
	if *farRuns > 0 {
		lines[600*time.Millisecond] = 20 * time.Second
	}
	for trip, ttl := range lines {
		t.Run(trip.String(), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				s, runs, lost := farRing(t, trip), max(*farRuns, 2), 0
				for run := range runs {
					lost += s.locksLostByCut(t, fmt.Sprint("bank/", run), ttl, ttl/4*time.Duration(run)/time.Duration(runs))
				}
				if t.Logf("%d of %d healthy holders lost a lock of %v", lost, 2*runs, ttl); lost > 0 {
					t.Fail()
				}
			})
		})
	}
}

// locksLostByCut has each peer take a lock, and cuts the leader off after some time. It returns how many of the others lose theirs.
func (s *sites) locksLostByCut(t *testing.T, prefix string, ttl, after time.Duration) (lost int) {
	t.Helper()
	ctx := t.Context()
	leader, others := s.calm(t)
	var locks []*Lock
	for _, n := range append(others, leader) {
		l, err := n.Lock(ctx, prefix+n.Name(), WithTTL(ttl))
		wait.NoError(t, err)
		locks = append(locks, l)
	}
	time.Sleep(after)
	s.cutOff(leader)
	defer s.Heal()
	doomed := locks[2].Context(ctx)
	time.Sleep(ttl * 2 / 3) // the holders are the only callers meanwhile
	var next *Lock
	wait.Until(t, "the lock of the lost peer is free", func() (err error) {
		next, err = others[0].Lock(ctx, prefix+leader.Name())
		return err
	})
	if cause := context.Cause(doomed); !errors.Is(cause, ErrTokenLost) || time.Now().Before(locks[2].Until()) {
		t.Errorf("another has the lock, while its holder counts on it until %v: %v", locks[2].Until(), cause)
	}
	for _, l := range []*Lock{locks[0], locks[1], next} {
		if time.Now().After(l.Until()) {
			lost++
		} else if err := l.Unlock(ctx); err != nil {
			t.Errorf("unlock: %v", err)
		}
	}
	return lost
}
