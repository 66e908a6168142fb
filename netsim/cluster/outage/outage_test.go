package outage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// Callers notice of the faults what the levels and kinds promise, and nothing else.
func TestRun(t *testing.T) {
	tier.Long(t)
	bubble.Parallel(t, testRun)
}

func testRun(t *testing.T) {
	const one, quorum, all = client.LevelOne, client.LevelQuorum, client.LevelAll
	ways := []Way{{Plain, 1, one, one}, {Plain, 5, one, one}, {Plain, 5, quorum, quorum}, {Plain, 5, all, one}, {Kind: Register, N: 5}, {Kind: Ordered, N: 5}}
	results, err := Run(t.Context(), Settings{
		Peers: 5, Ways: ways, Rate: 200, Tell: t.Logf,
		RoundTrip: func(int, int) time.Duration { return 2 * time.Millisecond }, SyncTime: func(int) time.Duration { return time.Millisecond },
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range results {
		t.Logf("%+v: %+v, counter %+v, lock %+v, queue %+v", ways[i], r, r.Counter, r.Lock, r.Queue)
		if r.Puts.Made == 0 || r.Gets.Made == 0 || r.Keys != len(places) {
			t.Errorf("%+v was not tried", ways[i])
		}
		for _, u := range []*Use{r.Counter, r.Lock, r.Queue} {
			if u != nil && (u.Done == 0 || u.Wrong > 0) {
				t.Errorf("%+v: %+v", ways[i], u)
			}
		}
	}
	const long = 2 * time.Second // a fault lasts 3 s
	single, fast, safe, strict, register, ordered := results[0], results[1], results[2], results[3], results[4], results[5]
	if single.Out[Paused] < long || single.Out[Killed] < long {
		t.Errorf("a single replica was away, and nobody noticed: %v", single.Out)
	}
	if fast.Out[CutOff] >= safe.Out[CutOff] || fast.Old == 0 || fast.Lost == 0 {
		t.Errorf("one replica suffices, which goes on beside a cut, and forgets: %+v", fast)
	}
	for _, r := range []Result{safe, register, ordered} {
		if r.Old > 0 || r.Lost > 0 || r.Out[CutOff] < long {
			t.Errorf("a quorum keeps everything, and is not to be had beside a peer that is cut off: %+v", r)
		}
	}
	if strict.Out[Killed] < long || strict.Lost > 0 || safe.Out[Killed] >= strict.Out[Killed] {
		t.Errorf("puts that wait for all replicas stop while one is dead: %+v, and others go on: %+v", strict, safe)
	}
	if safe.Counter != nil || register.Queue != nil || ordered.Queue == nil {
		t.Error("kinds are used for what they cannot do, or not for what they can")
	}
}

func TestSettings(t *testing.T) { bubble.Parallel(t, testSettings) }

func testSettings(t *testing.T) {
	way := []Way{{Kind: Plain, N: 1}}
	for name, s := range map[string]Settings{
		"one peer":       {Peers: 1, Ways: way},
		"too many peers": {Peers: MaxPeers + 1, Ways: way},
		"no ways":        {Peers: 2},
		"many replicas":  {Peers: 2, Ways: []Way{{Kind: Plain, N: 3}}},
		"negative time":  {Peers: 2, Ways: way, Each: -1},
	} {
		if _, err := Run(t.Context(), s); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := Run(ctx, Settings{Peers: 2, Ways: way}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("interrupted: %v", err)
	}
}

// A queue may have more items in the end than one List returns.
func TestLongQueue(t *testing.T) { bubble.Parallel(t, testLongQueue) }

func testLongQueue(t *testing.T) {
	at := overlaytest.Start(t, 1).Nodes()[0]
	q := &queue{prefix: "queue/", put: make(map[string]int)}
	var puts sync.WaitGroup
	for i := range 1001 {
		item := fmt.Sprintf("%s%09d", q.prefix, i)
		q.put[item]++
		puts.Go(func() {
			if _, err := at.Put(t.Context(), item, nil); err != nil {
				t.Error(err)
			}
		})
	}
	puts.Wait()
	if n, first, err := q.wrong(t.Context(), at); n != 0 || err != nil {
		t.Errorf("%d items of %d: %s, %v", n, len(q.put), first, err)
	}
	// An item that is gone counts as lost, unless a call that may have taken it got no answer.
	q.put["queue/lost"], q.put["queue/unsure"], q.maybe = 1, 1, map[string]bool{"queue/unsure": true}
	if n, first, err := q.wrong(t.Context(), at); n != 1 || !strings.HasPrefix(first, "queue/lost") || err != nil {
		t.Errorf("%d wrong items, want the lost one: %s, %v", n, first, err)
	}
}

// Two callers hold a lock at once only if both can be sure of it at some moment.
func TestTwoHolders(t *testing.T) {
	at := func(from, to time.Duration) span { return span{from: time.Time{}.Add(from), to: time.Time{}.Add(to)} }
	for name, c := range map[string]struct {
		spans []span
		wrong int
	}{
		"one after the other":        {[]span{at(5, 7), at(1, 5)}, 0},
		"told after its time":        {[]span{at(1, 5), at(4, 2), at(5, 6)}, 0},
		"two at once":                {[]span{at(1, 5), at(4, 6)}, 1},
		"two during the time of one": {[]span{at(1, 9), at(2, 3), at(4, 5)}, 2},
	} {
		if n, _, _ := (&lock{spans: c.spans}).wrong(t.Context(), nil); n != c.wrong {
			t.Errorf("%s: %d times wrong, want %d", name, n, c.wrong)
		}
	}
}
