package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// The disk of one peer becomes slow. The doctor of another peer names it, `peer bench choose` names a level that does not wait for it,
// with its price, and after the command that it prints puts and gets take as long as it predicted.
func TestSlowDisk(t *testing.T) {
	tier.Real(t)
	const about = "a slow disk"
	if *faults == "" || !regexp.MustCompile(*faults).MatchString(about) {
		t.Skip("make doctor runs it")
	}
	t.Parallel()
	s := newSick(t, fault{disk: 1800})
	s.peers[anna].ok("ns", "set", "songs", "--w", "all", "--r", "one")
	stop := s.load(false)
	s.disk.writes(30)
	s.diagnosed(fault{check: "sync", says: "disk"})
	stop()

	var doc bench.ChooseDoc
	s.peers[dora].doc(&doc, "bench", "choose", "--fault", "1s")
	i := slices.IndexFunc(doc.Advice, func(a bench.ChooseAdvice) bool { return a.About == "slow disk" })
	if i < 0 {
		t.Fatalf("%+v", doc.Advice)
	}
	advice := doc.Advice[i]
	t.Logf("%s\n%s", advice.Text, advice.Command)
	if !strings.HasPrefix(advice.Text, "bert takes") || !strings.Contains(advice.Text, "The price: 1 of 3 replicas may die") || doc.NoFaults != "" {
		t.Errorf("%+v, %s", advice, doc.NoFaults)
	}
	args := strings.Fields(strings.ReplaceAll(advice.Command, "NAMESPACE", "songs"))
	s.peers[dora].ok(args[1:]...)
	time.Sleep(6 * time.Second) // peers apply settings within 5 s

	// Other programs may keep the machine busy while one of the two measures, so the median of three turns counts.
	var off [2][]float64
	for turn := range 3 {
		if turn > 0 {
			s.peers[dora].doc(&doc, "bench", "choose", "--fault", "0", "--duration", "10s")
		}
		i := slices.IndexFunc(doc.Rows, func(r bench.ChooseRow) bool {
			return r.Keys == "plain" && r.N == 3 && strings.Contains(advice.Command, " --w "+r.W+" --r "+r.R)
		})
		took, told := s.measure("songs"), [2]float64{doc.Rows[i].PutP50us, doc.Rows[i].GetP50us}
		t.Logf("puts and gets take %v, and were to take %.0f us", took, told)
		for op := range off {
			off[op] = append(off[op], float64(took[op].Microseconds())/told[op])
		}
	}
	for op, name := range []string{"puts", "gets"} {
		if slices.Sort(off[op]); off[op][1] < 0.75 || off[op][1] > 1.25 {
			t.Errorf("%s take %.2f times as long as predicted", name, off[op])
		}
	}
}

// measure returns the medians of puts and gets at all peers, at the rate that `peer bench choose` assumes.
func (s *sick) measure(ns string) (medians [2]time.Duration) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 15*time.Second)
	defer cancel()
	var at []*client.Client
	for _, p := range s.peers {
		c, err := client.Dial(ctx, p.home)
		if err != nil {
			s.t.Fatal(err)
		}
		defer c.Close()
		at = append(at, c)
	}
	for i := range 64 {
		s.peers[anna].ok("put", fmt.Sprint(ns, "/", i), "aria", "--w", "one")
	}
	type result struct {
		op   int
		took time.Duration
		err  error
	}
	results := make(chan result)
	const calls = 1000
	for i := range calls {
		go func() {
			time.Sleep(time.Duration(i) * 10 * time.Millisecond)
			peer, key, op := seeded.Shared.IntN(len(at)), fmt.Sprint(ns, "/", i%64), i/64%2
			c := at[peer]
			began := time.Now()
			var err error
			if op == 0 {
				_, err = c.Put(ctx, key, make([]byte, 100))
			} else {
				_, err = c.Get(ctx, key)
			}
			if err != nil {
				err = fmt.Errorf("at %s: %w", sickNames[peer], err)
			}
			results <- result{op, time.Since(began), err}
		}()
	}
	var times [2][]time.Duration
	for range calls {
		r := <-results
		if r.err != nil {
			s.t.Errorf("after %v: %v", r.took, r.err)
			continue
		}
		times[r.op] = append(times[r.op], r.took)
	}
	for op := range times {
		slices.Sort(times[op])
		medians[op] = times[op][len(times[op])/2]
	}
	return medians
}
