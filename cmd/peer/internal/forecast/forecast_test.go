package forecast

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

// steady returns samples in which each of some peers asks all of them. A round trip takes as long as ping says, and a write
// longer than that by the time of the replica's disk.
func steady(disks []time.Duration, ping func(from, to int) time.Duration) (samples []Sample) {
	for range 5 {
		for from := range disks {
			s := Sample{At: fmt.Sprint(from)}
			for to, disk := range disks {
				way := ping(from, to)
				s.Answers = append(s.Answers, Answer{Peer: fmt.Sprint(to), Ping: way, Write: way + disk, Read: way + ms/10})
			}
			samples = append(samples, s)
		}
	}
	return samples
}

func newForecast(samples []Sample, cost ...time.Duration) *Forecast {
	return New(samples, cost, rand.New(rand.NewPCG(1, 2)))
}

// always are the times of calls that all take the same.
func always(d time.Duration) Times { return Times{d, d, d} }

// apart is a ring whose peers are 10 ms apart.
func apart(from, to int) time.Duration {
	if from == to {
		return 0
	}
	return 10 * ms
}

// A put takes as long as the Wth fastest replica, and a get as long as the slowest of the R nearest.
func TestTimes(t *testing.T) {
	f := newForecast(steady([]time.Duration{ms, 2 * ms, 50 * ms}, apart)[:1], ms)
	for level, want := range map[Level][2]time.Duration{
		One:    {ms + ms, ms + ms/10},
		Quorum: {ms + 12*ms, ms + 10*ms + ms/10},
		All:    {ms + 60*ms, ms + 10*ms + ms/10},
	} {
		for _, n := range []int{0, 3} {
			put, ok := f.Put(n, level)
			get, too := f.Get(n, level)
			if !ok || !too || put != always(want[0]) || get != always(want[1]) {
				t.Errorf("%s of %d: put %v, get %v, want %v", level, n, put, get, want)
			}
		}
	}
	if put, ok := f.Put(5, One); ok {
		t.Errorf("5 replicas at 3 peers: %v", put)
	}
	if put, ok := newForecast(nil).Put(0, One); ok {
		t.Errorf("without samples: %v", put)
	}
}

// A large value comes from the nearest replica alone. Registers come from a quorum.
func TestLargeValues(t *testing.T) {
	samples := steady([]time.Duration{ms, ms, ms}, apart)[:1]
	for i := range samples[0].Answers {
		samples[0].Answers[i].Read += 5 * ms
	}
	f := newForecast(samples)
	f.Large = true
	want := map[Level]time.Duration{One: 5*ms + ms/10, Quorum: 10 * ms, All: 10 * ms}
	for level, want := range want {
		if get, ok := f.Get(3, level); !ok || get.P50 != want {
			t.Errorf("%s: %v, %t, want %v", level, get, ok, want)
		}
	}
	if read, ok := f.ReadRegister(3); !ok || read.P50 != 15*ms+ms/10 {
		t.Errorf("register: %v, %t", read, ok)
	}
}

// A register is synced twice. An ordered namespace has a replica that leads, and is asked by the others.
func TestRegistersAndOrdered(t *testing.T) {
	f := newForecast(steady([]time.Duration{ms, ms, ms}, apart))
	if change, ok := f.ChangeRegister(3); !ok || change.P50 != 22*ms {
		t.Errorf("change of a register: %v, %t", change, ok)
	}
	change, ok := f.ChangeOrdered(3)
	read, too := f.ReadOrdered(3)
	if !ok || !too || change.P50 != 21*ms || change.P99 != 21*ms || read.P50 != 20*ms || read.Mean >= 20*ms {
		t.Errorf("ordered: %v and %v", change, read)
	}
	if _, ok := f.ChangeOrdered(5); ok {
		t.Error("5 replicas at 3 peers")
	}
	if way := f.RoundTrip(); way != 10*ms {
		t.Errorf("a round trip takes %v", way)
	}
}

// The replica that leads need not have measured others, and has the change itself.
func TestLeader(t *testing.T) {
	samples := steady([]time.Duration{ms, ms, ms, ms}, apart)
	if change, ok := newForecast(samples[:1]).ChangeOrdered(3); !ok || change.P50 != 21*ms && change.P50 != 11*ms {
		t.Errorf("one peer measured: %v, %t", change, ok)
	}
	for i, s := range samples {
		samples[i].Answers = slices.Delete(s.Answers, i%4, i%4+1) // each asks the others only
	}
	f := newForecast(samples)
	if change, ok := f.ChangeOrdered(1); !ok || change != always(11*ms) {
		t.Errorf("change at a leader that is alone: %v, %t", change, ok)
	}
	if read, ok := f.ReadOrdered(1); !ok || read != always(10*ms) {
		t.Errorf("read from it: %v, %t", read, ok)
	}
}

// Where it is known who leads, it is no matter of chance.
func TestLeaderKnown(t *testing.T) {
	f := newForecast(steady([]time.Duration{ms, ms, ms}, apart))
	for leader, want := range map[string]time.Duration{"0": 11 * ms, "2": 21 * ms} {
		f.At, f.Leader = "0", leader
		if change, ok := f.ChangeOrdered(3); !ok || change != always(want) {
			t.Errorf("led by %s: %v, %t, want %v", leader, change, ok, want)
		}
	}
}

// Keys may have more replicas than those that were measured had, and fewer.
func TestOtherN(t *testing.T) {
	var samples []Sample
	for i, s := range steady([]time.Duration{ms, ms, ms, ms, ms}, apart) {
		s.Answers = []Answer{s.Answers[i%5], s.Answers[(i+1)%5], s.Answers[(i+2)%5]}
		samples = append(samples, s, Sample{At: s.At, Answers: []Answer{s.Answers[0], {Peer: fmt.Sprint((i + 3) % 5), Ping: 10 * ms, Write: 11 * ms, Read: 10 * ms}}})
	}
	f := newForecast(samples)
	for n, want := range map[int]time.Duration{3: 11 * ms, 4: 11 * ms} {
		if put, ok := f.Put(n, All); !ok || put.P50 != want {
			t.Errorf("%d replicas: %v, %t", n, put, ok)
		}
	}
	if put, ok := f.Put(1, One); !ok || put.P50 != 11*ms && put.P50 != ms {
		t.Errorf("1 replica: %v, %t", put, ok)
	}
}

// Calls on certain keys take what the replicas of these take.
func TestKeys(t *testing.T) {
	f := newForecast(steady([]time.Duration{ms, 2 * ms, 3 * ms, 4 * ms}, apart)[:1])
	for _, tt := range []struct {
		replicas []string
		want     time.Duration
	}{{[]string{"0"}, ms}, {[]string{"2", "3"}, 14 * ms}, {[]string{"0", "1"}, 12 * ms}} {
		f.Keys = [][]string{tt.replicas}
		if put, ok := f.Put(0, All); !ok || put.P50 != tt.want {
			t.Errorf("%v: %v, %t, want %v", tt.replicas, put, ok, tt.want)
		}
	}
	// One moment was slow for all, and answers of that moment stay together.
	slow := steady([]time.Duration{ms, ms}, apart)[:3]
	for i := range slow[2].Answers {
		slow[2].At, slow[2].Answers[i].Write = "0", time.Second
	}
	slow[1].At = "0"
	together := newForecast(slow)
	together.Keys = [][]string{{"0", "1"}}
	if put, ok := together.Put(0, All); !ok || put.P50 >= time.Second {
		t.Errorf("a slow moment in three makes the median %v", put)
	}
	f.Keys = [][]string{{"nobody measured this one"}}
	if put, ok := f.Put(0, All); !ok || put.P50 != 14*ms {
		t.Errorf("a replica without samples: %v, %t", put, ok)
	}
}

// What the peers are like comes from the same samples.
func TestPeers(t *testing.T) {
	f := newForecast(steady([]time.Duration{ms, 2 * ms, 3 * ms}, apart)[:2])
	if peers := f.Peers(); !slices.Equal(peers, []string{"0", "1", "2"}) {
		t.Errorf("%v", peers)
	}
	for _, way := range [][2]string{{"0", "1"}, {"2", "0"}, {"0", "another"}, {"another", "2"}} {
		if d := f.Between(way[0], way[1]); d != 10*ms {
			t.Errorf("%v: %v", way, d)
		}
	}
	if syncs := f.Syncs("2"); len(syncs) != 2 || syncs[0] != 3*ms-ms/10 {
		t.Errorf("%v", syncs)
	}
}

// Replicas that do not answer fail the calls that need them, and no others.
func TestSilent(t *testing.T) {
	samples := steady([]time.Duration{ms, ms, ms}, apart)
	for _, s := range samples {
		s.Answers[2] = Answer{Peer: "2"}
	}
	f := newForecast(samples)
	for level, want := range map[Level]bool{One: true, Quorum: true, All: false} {
		if put, ok := f.Put(3, level); ok != want {
			t.Errorf("put %s: %v, %t", level, put, ok)
		}
		if get, ok := f.Get(3, level); ok != want {
			t.Errorf("get %s: %v, %t", level, get, ok)
		}
	}
	if old := f.Stale(3, Quorum, Quorum); old != 0 {
		t.Errorf("%v of the reads are old", old)
	}
}

// Reads are old only where W and R do not overlap, and where a replica is late.
func TestStale(t *testing.T) {
	late := newForecast(steady([]time.Duration{ms, 500 * ms, 500 * ms}, apart))
	levels := []Level{One, Quorum, All}
	for _, w := range levels {
		for _, r := range levels {
			old := late.Stale(3, w, r)
			if overlap := w.Need(3)+r.Need(3) > 3; overlap && old > 0 {
				t.Errorf("w %s, r %s: %v are old", w, r, old)
			}
		}
	}
	// The fast replica has the write. Two readers of three ask another one, which is their own.
	if old := late.Stale(3, One, One); old < 0.6 || old > 0.73 {
		t.Errorf("w one, r one: %v are old, want two thirds", old)
	}
	// Two peers have replicas of their own, of which the first one is fast. Each asks any of the other's.
	var strangers []Sample
	for _, at := range []int{0, 3} {
		s := Sample{At: fmt.Sprint(at)}
		for i := range 3 {
			way, disk := apart(0, i), min(time.Duration(i), 1)*500*ms+ms
			s.Answers = append(s.Answers, Answer{Peer: fmt.Sprint(at + i), Ping: way, Write: way + disk, Read: way + ms})
		}
		strangers = append(strangers, s)
	}
	if old := newForecast(strangers).Stale(3, One, One); old < 0.28 || old > 0.39 {
		t.Errorf("%v are old between strangers, want a third", old)
	}
	// All replicas have the write before any read can arrive.
	even := newForecast(steady([]time.Duration{ms, ms, ms}, func(int, int) time.Duration { return 0 }))
	if old := even.Stale(3, One, One); old != 0 {
		t.Errorf("%v are old with equal replicas", old)
	}
}
