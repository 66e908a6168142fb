package store

import (
	"flag"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

var (
	seatTable = flag.Bool("seats.table", false, "print the table of docs/figures.md, which takes some minutes")
	seatSeeds = flag.Int("seats.seeds", tier.Size(60, 1000), "worlds that the trial of elders plays")
)

// boxes adds peers that never stop.
func (w *seatWorld) boxes(n int) {
	for range n {
		w.join(nil).steady = true
	}
}

// visitors keeps a number of peers in the ring, each of whom stays for a time that stay
// draws and never returns. Half of them are killed.
func (w *seatWorld) visitors(n int, stay func() time.Duration) {
	var visit func()
	visit = func() {
		p := w.join(nil)
		w.after(stay(), func() {
			w.stop(p, w.rng.IntN(2) == 0)
			w.after(time.Duration(w.rng.Int64N(int64(time.Minute))), visit)
		})
	}
	for range n {
		w.after(time.Duration(w.rng.Int64N(int64(time.Minute))), visit)
	}
}

func (w *seatWorld) exponential(mean time.Duration) func() time.Duration {
	return func() time.Duration { return time.Duration(w.rng.ExpFloat64() * float64(mean)) }
}

// pareto draws times of which most are short and a few very long, with a median.
func (w *seatWorld) pareto(median time.Duration) func() time.Duration {
	return func() time.Duration {
		const shape = 1.5
		return time.Duration(float64(median) * math.Pow(2*(1-w.rng.Float64()), -1/shape))
	}
}

// daily adds peers that are there for a working day of some length, and return the next day.
func (w *seatWorld) daily(n int, from, length time.Duration) {
	for range n {
		var p *seatPeer
		var day func()
		day = func() {
			p = w.join(p)
			w.after(length+time.Duration(w.rng.Int64N(int64(time.Hour))), func() { w.stop(p, w.rng.IntN(2) == 0) })
			w.after(24*time.Hour+time.Duration(w.rng.Int64N(int64(10*time.Minute)))-5*time.Minute, day)
		}
		w.after(from+time.Duration(w.rng.Int64N(int64(30*time.Minute))), day)
	}
}

// nightly restarts the peers that are there now each night, one after the other.
func (w *seatWorld) nightly() {
	for i, p := range w.up {
		p.steady = false
		var night func()
		night = func() {
			w.stop(p, false)
			w.after(3*time.Minute, func() { w.join(p) })
			w.after(24*time.Hour, night)
		}
		w.after(3*time.Hour+time.Duration(i)*10*time.Minute, night)
	}
}

// seatOld is how old the rings of the table are when others come.
const seatOld = 48 * time.Hour

// seatRows are the rings of the table.
var seatRows = []struct {
	name string
	sure bool // most of the peers that are always there never stop
	play func(w *seatWorld)
}{
	{"3 boxes, 2 helpers for 10 min each", true, func(w *seatWorld) {
		w.boxes(2)
		w.after(seatOld, func() { w.visitors(2, w.exponential(10*time.Minute)) })
	}},
	{"5 boxes, 15 guests, most for an hour", true, func(w *seatWorld) {
		w.boxes(4)
		w.after(seatOld, func() { w.visitors(15, w.pareto(time.Hour)) })
	}},
	{"5 boxes, 25 peers in a meeting each day", true, func(w *seatWorld) {
		w.boxes(4)
		w.daily(25, seatOld+9*time.Hour, 90*time.Minute)
	}},
	{"3 boxes, 20 laptops by day", true, func(w *seatWorld) {
		w.boxes(2)
		w.daily(20, seatOld+8*time.Hour, 8*time.Hour)
	}},
	{"5 boxes that restart at night, 15 guests", false, func(w *seatWorld) {
		w.boxes(4)
		w.nightly()
		w.after(seatOld, func() { w.visitors(15, w.pareto(time.Hour)) })
	}},
	{"1 box, 2 guests", false, func(w *seatWorld) {
		w.after(seatOld, func() { w.visitors(2, w.pareto(time.Hour)) })
	}},
}

// eldersTrial plays a small ring from its first seconds on. Some peers found it and never stop.
// All others come and go, one by one and together, with a stay that makes no elder.
func eldersTrial(seed uint64, broken seatMutant) *seatWorld {
	w := newSeatWorld(seed, 2, 1+int(seed%5))
	w.broken = broken
	boxes := 1 + w.rng.IntN(6)
	for range boxes - 1 {
		w.after(time.Duration(w.rng.Int64N(int64(3*time.Second))), func() { w.boxes(1) })
	}
	longest := w.exponential(time.Hour)
	var visit func()
	visit = func() {
		var came []*seatPeer
		for range 1 + w.rng.IntN(3) {
			came = append(came, w.join(nil))
		}
		stay := min(longest(), w.now/10*28, longTrials*seatTrial-time.Minute)
		w.after(stay, func() {
			for _, p := range came {
				w.stop(p, w.rng.IntN(3) > 0)
			}
		})
		w.after(w.exponential(10*time.Minute)(), visit)
	}
	w.after(30*time.Second+w.exponential(10*time.Minute)(), visit)
	w.since = 25 * time.Second // the founders have become elders
	w.run(6 * time.Hour)
	return w
}

// While the peers that have stayed longest are up, no shard lacks a majority, whatever others do.
func TestEldersKeepTheMajority(t *testing.T) {
	moves := 0
	for seed := range seeded.Series(1, *seatSeeds) {
		w := eldersTrial(seed, seatsSound)
		if w.total.lost > 0 || w.total.elders > 0 {
			t.Fatalf("seed %d, n=%d: without a majority for %v, without one of elders for %v",
				seed, w.n, time.Duration(w.total.lost), time.Duration(w.total.elders))
		}
		moves += w.total.moves
	}
	t.Logf("%d moves", moves)
	if moves < *seatSeeds {
		t.Error("hardly anything moved")
	}
}

// The trial, and rings in which peers restart, notice rules that leave something out.
func TestEldersTrialCatchesMutants(t *testing.T) {
	for broken, name := range map[seatMutant]string{
		seatsInRingOrder: "voters in the ring's order", seatsJuniorsUnbounded: "juniors without a bound", seatsVoteAtOnce: "newcomers that vote at once",
	} {
		seed := uint64(1)
		for seed < 100 && eldersTrial(seed, broken).total.lost == 0 {
			seed++
		}
		if seed == 100 {
			t.Errorf("nothing is lost with %s", name)
		}
	}
	restarts := func(broken seatMutant) float64 {
		w := newSeatWorld(3, 16, 3)
		w.broken = broken
		w.boxes(4)
		w.nightly()
		w.after(time.Hour, func() { w.visitors(15, w.pareto(time.Hour)) })
		w.run(tier.Size[time.Duration](2, 4) * 24 * time.Hour)
		return w.total.lost / w.total.time
	}
	if sound, forgetful := restarts(seatsSound), restarts(seatsForgetAges); sound > 0.01 || forgetful < 3*sound+0.02 {
		t.Errorf("lost with ages that survive a restart: %.2g of the time, without: %.2g", sound, forgetful)
	}
}

// A peer that has just come makes the shards of a bank. It knows nobody's age, and does not take
// itself for an elder.
func TestFirstVotersOfNewcomer(t *testing.T) {
	of := map[Voter]time.Duration{}
	for i, v := range vs("abcx") {
		of[v] = time.Minute + time.Duration(i) // as x saw them
	}
	s := &Situation{
		Self: vs("x")[0], State: State{Config: Config{Epoch: 7, Voters: vs("abc")}}, Proposal: vs("xyabc"), N: 3,
		Live: func(Voter) bool { return true }, Stays: Stays{Of: func(v Voter) time.Duration { return of[v] }, Ring: 100 * time.Hour, Trial: seatTrial},
	}
	if got := names(s.First()); got != "abx" {
		t.Errorf("x gives the shard to %s", got)
	}
	of[s.Self] = math.MaxInt64 // a mutant
	if got := names(s.First()); got == "abx" {
		t.Error("it makes no difference who is an elder")
	}
}

// Some peers go by the ring's order alone, as releases without elders do. The others do not
// undo for ever what those decide: once nobody comes or goes, all shards come to rest.
func TestMixedRulesComeToRest(t *testing.T) {
	for seed := uint64(1); seed <= tier.Size[uint64](10, 60); seed++ {
		w := newSeatWorld(seed, 4, 1+int(seed%5))
		w.old = func(p *seatPeer) bool { return (p.voter.Incarnation*0x9e3779b97f4a7c15+seed)>>40&1 == 0 }
		w.boxes(w.rng.IntN(6))
		stay := w.pareto(time.Hour)
		end := 5 * time.Hour
		w.visitors(4, func() time.Duration {
			if w.now > end {
				return 1000 * time.Hour
			}
			return min(stay(), end)
		})
		w.run(60 * time.Hour)
		if moves := w.total.moves; moves == 0 {
			t.Fatalf("seed %d: nothing moved", seed)
		}
		before := w.total.moves
		if w.run(100 * time.Hour); w.total.moves > before {
			t.Fatalf("seed %d: %d moves long after the last change of the ring", seed, w.total.moves-before)
		}
	}
}

// TestSeatTable prints the figures of the manual.
func TestSeatTable(t *testing.T) {
	if !*seatTable {
		t.Skip("without -seats.table")
	}
	for _, row := range seatRows {
		cells := []string{row.name}
		for _, blind := range []bool{true, false} {
			var sum seatFigures
			for seed := uint64(1); seed <= 4; seed++ {
				w := newSeatWorld(seed, 16, 3)
				w.blind = blind
				row.play(w)
				w.since = seatOld
				w.run(seatOld + 7*24*time.Hour)
				f := w.total
				sum = seatFigures{
					sum.time + f.time, sum.lost + f.lost, sum.thin + f.thin, sum.astray + f.astray,
					sum.copies + f.copies, sum.peers + f.peers, sum.elders + f.elders, sum.moves + f.moves,
				}
			}
			cells = append(cells, sum.String())
		}
		t.Logf("| %s |", strings.Join(cells, " | "))
	}
}

// VotesIn tells when the leader would let new peers vote.
func TestVotesIn(t *testing.T) {
	const trial = 10 * time.Minute
	voter := func(i int) Voter { return Voter{Peer: chord.PeerID(string(rune('a' + i))), Incarnation: 1} }
	for _, ring := range []time.Duration{time.Minute, time.Hour, 100 * time.Hour} {
		for next := 2; next <= 5; next++ {
			for _, n := range []int{3, 5} {
				if next > n {
					continue
				}
				c := Config{Epoch: 2, Voters: []Voter{voter(0)}}
				for i := range next {
					c.Next = append(c.Next, voter(i))
				}
				in := func(after time.Duration) (bool, time.Duration) {
					stays := Stays{Trial: trial, Ring: ring + after, Of: func(v Voter) time.Duration {
						if v == voter(0) {
							return ring + after
						}
						return ring/time.Duration(5+slices.Index(c.Next, v)) + after
					}}
					s := &Situation{Self: voter(0), N: n, Stays: stays, Live: func(Voter) bool { return true }}
					return s.mayVote(c), stays.VotesIn(c.Next, n)
				}
				_, left := in(0)
				if may, _ := in(left - time.Second); may {
					t.Errorf("ring of %v, %d of %d: votes before %v", ring, next, n, left)
				}
				if may, now := in(left + time.Second); !may || now > 0 {
					t.Errorf("ring of %v, %d of %d: no votes after %v, but in %v", ring, next, n, left, now)
				}
			}
		}
	}
}
