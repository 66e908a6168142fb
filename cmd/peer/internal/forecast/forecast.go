package forecast

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// Times are what calls take.
type Times struct{ P50, P99, Mean time.Duration }

// Level says how many replicas a call waits for: W or R.
type Level string

// The levels, by their names in commands.
const (
	One    Level = "one"
	Quorum Level = "quorum"
	All    Level = "all"
	Sloppy Level = "sloppy" // of puts: a quorum, in which other peers may stand in for replicas that are away
)

// Need returns how many of n replicas a call waits for.
func (l Level) Need(n int) int {
	switch l {
	case One:
		return 1
	case Quorum, Sloppy:
		return n/2 + 1
	default:
		return n
	}
}

// draws is how often a call is drawn. With so many the median is certain to about 1%.
const draws = 4000

// Forecast draws calls from samples.
type Forecast struct {
	// Large says that values are so large that a get fetches them from the nearest replica alone. The others answer with the version.
	Large bool
	// Keys may be set to the replicas of certain keys. Where n is 0, calls are about these.
	Keys [][]string
	// Leader may be set to the peer that leads a certain ordered namespace, and At to the one that calls it. Both have samples.
	At, Leader string
	// Stop may be set. Once it returns true, nothing more is drawn, and results mean nothing.
	Stop func() bool

	rng   *rand.Rand
	by    [][]Sample // by the peer that asked, in the order in which they were taken
	cost  []time.Duration
	has   []int                       // how many different replicas answered each of them
	ways  [][]time.Duration           // the round trips that each of them measured
	at    map[string]int              // by has the samples of a peer at this place
	ping  map[[2]string]time.Duration // the fastest, from a peer to a replica
	zones zones
}

// New returns a Forecast from samples, in the order in which they were taken. Each peer that asked has the same weight. cost has measured
// times of a call that asks no replica, which are added.
func New(samples []Sample, cost []time.Duration, rng *rand.Rand) *Forecast {
	f := &Forecast{rng: rng, cost: cost, at: make(map[string]int), ping: make(map[[2]string]time.Duration)}
	for _, s := range samples {
		if !slices.ContainsFunc(s.Answers, func(a Answer) bool { return a.Write > 0 }) {
			continue
		}
		i, known := f.at[s.At]
		if !known {
			i = len(f.by)
			f.at[s.At], f.by = i, append(f.by, nil)
		}
		f.by[i] = append(f.by[i], s)
		for _, a := range s.Answers {
			way := [2]string{s.At, a.Peer}
			if old, known := f.ping[way]; a.Ping > 0 && (!known || a.Ping < old) {
				f.ping[way] = a.Ping
			}
		}
	}
	for _, samples := range f.by {
		peers, ways := make(map[string]bool), []time.Duration(nil)
		for _, s := range samples {
			for _, a := range s.Answers {
				if peers[a.Peer] = true; a.Ping > 0 {
					ways = append(ways, a.Ping)
				}
			}
		}
		f.has, f.ways = append(f.has, len(peers)), append(f.ways, ways)
	}
	return f
}

// Spread has the replicas of a key lie in as many zones as there are, as package store places them. zone has the zones of the peers.
// A peer without one shares a zone with nobody.
func (f *Forecast) Spread(zone map[string]string) { f.zones = newZones(zone, f.by, f.has) }

// Put returns what a put takes if keys have n replicas, or as many as they had when they were measured if n is 0. It is false if
// there are too few replicas, or too few of them answered.
func (f *Forecast) Put(n int, w Level) (Times, bool) {
	return f.times(func(at int) time.Duration { return f.put(at, n, w) })
}

// Get is Put for gets.
func (f *Forecast) Get(n int, r Level) (Times, bool) {
	return f.times(func(at int) time.Duration { return f.get(at, n, r, f.Large) })
}

// ReadRegister is Get for registers, which a quorum returns with their values.
func (f *Forecast) ReadRegister(n int) (Times, bool) {
	return f.times(func(at int) time.Duration { return f.get(at, n, Quorum, false) })
}

// ChangeRegister is Put for changes of registers, which a quorum syncs twice, one after the other.
func (f *Forecast) ChangeRegister(n int) (Times, bool) {
	return f.times(func(at int) time.Duration {
		first, second := f.put(at, n, Quorum), f.put(at, n, Quorum)
		if first == 0 || second == 0 {
			return 0
		}
		return first + second
	})
}

// ChangeOrdered is Put for keys of an ordered namespace: the replica that leads has a majority sync the change.
func (f *Forecast) ChangeOrdered(n int) (Times, bool) {
	return f.times(func(at int) time.Duration {
		way, answers := f.lead(at, n)
		if d := fastest(answers, Quorum.Need(n)); d > 0 {
			return way + d
		}
		return 0
	})
}

// ReadOrdered is Get for them: the replica that leads asks a majority whether it still does.
func (f *Forecast) ReadOrdered(n int) (Times, bool) {
	return f.times(func(at int) time.Duration {
		way, answers := f.lead(at, n)
		var pings []time.Duration
		for _, a := range answers {
			if a.Read > 0 {
				pings = append(pings, a.Ping)
			}
		}
		if len(pings) < Quorum.Need(n) {
			return 0
		}
		slices.Sort(pings)
		return max(way+pings[Quorum.Need(n)-1], 1)
	})
}

// lead draws which replica leads. It returns the round trip to that one, and the answers that it gets from itself and the others, or
// none if too few answered. If the leader has no samples, it returns those of another peer.
func (f *Forecast) lead(at, n int) (way time.Duration, answers []Answer) {
	var a Answer
	if f.Leader != "" {
		calls, known := f.at[f.At]
		found := pick(f.by[calls], f.rng.IntN(len(f.by[calls])), []string{f.Leader})
		if !known || found == nil {
			return 0, nil
		}
		a = found[0]
	} else {
		replicas := f.draw(at, n)
		if len(replicas) == 0 {
			return 0, nil
		}
		a = replicas[f.rng.IntN(len(replicas))]
	}
	if a.Write == 0 {
		return 0, nil
	}
	leader, known := f.at[a.Peer]
	if !known {
		leader = f.rng.IntN(len(f.by))
	}
	answers = f.draw(leader, n)
	self := f.by[leader][0].At
	if len(answers) > 0 && !slices.ContainsFunc(answers, func(b Answer) bool { return b.Peer == self }) {
		b := &answers[f.zones.seatOf(self, answers, f.rng)]
		b.Peer = self
		if b.Write > 0 {
			b.Write = max(b.Write-b.Ping, 1)
		}
		if b.Read > 0 {
			b.Read = max(b.Read-b.Ping, 1)
		}
		b.Ping = 0
	}
	return f.hop(a), answers
}

// hop returns what it takes to hand a call to the replica that leads. The value travels with it, or back.
func (f *Forecast) hop(a Answer) time.Duration {
	if f.Large && a.Ping > 0 {
		return max(a.Ping, a.Read)
	}
	return a.Ping
}

// put draws a put at a peer. It returns 0 if too few replicas answered.
func (f *Forecast) put(at, n int, w Level) time.Duration {
	answers := f.draw(at, n)
	return fastest(answers, w.Need(len(answers)))
}

// get draws a get. If it is brief, all but the nearest replica answer without the value, which takes about a round trip.
func (f *Forecast) get(at, n int, r Level, brief bool) time.Duration {
	answers := f.draw(at, n)
	slowest, need := time.Duration(0), r.Need(len(answers))
	for _, a := range answers {
		if a.Read == 0 || need == 0 {
			continue
		}
		took := a.Read
		if brief && slowest > 0 && a.Ping > 0 {
			took = min(took, a.Ping)
		}
		slowest = max(slowest, took)
		need--
	}
	if need > 0 {
		return 0
	}
	return slowest
}

// fastest returns when n replicas had stored a write, 0 if fewer answered.
func fastest(answers []Answer, n int) time.Duration {
	times := make([]time.Duration, 0, len(answers))
	for _, a := range answers {
		if a.Write > 0 {
			times = append(times, a.Write)
		}
	}
	if len(times) < n || n == 0 {
		return 0
	}
	slices.Sort(times)
	return times[n-1]
}

func (f *Forecast) stopped() bool { return f.Stop != nil && f.Stop() }

// times draws calls. took draws one at a peer, and returns 0 if too few replicas answered.
func (f *Forecast) times(took func(at int) time.Duration) (Times, bool) {
	if len(f.by) == 0 || f.stopped() {
		return Times{}, false
	}
	var all []time.Duration
	for range draws {
		if d := took(f.rng.IntN(len(f.by))); d > 0 {
			if len(f.cost) > 0 {
				d += f.cost[f.rng.IntN(len(f.cost))]
			}
			all = append(all, d)
		}
	}
	if len(all) < draws/2 {
		return Times{}, false // most calls would fail
	}
	slices.Sort(all)
	sum := time.Duration(0)
	for _, d := range all {
		sum += d
	}
	return Times{P50: all[len(all)/2], P99: all[len(all)*99/100], Mean: sum / time.Duration(len(all))}, true
}

// draw returns the answers of n replicas to a peer, nearest first, or of those of one sample if n is 0. Replicas that a sample lacks
// come from those that were taken next to it. If there are too few, it returns nil.
func (f *Forecast) draw(at, n int) (answers []Answer) {
	samples := f.by[at]
	if n > f.has[at] {
		return nil
	}
	first := f.rng.IntN(len(samples))
	if n == 0 && len(f.Keys) > 0 {
		if answers = pick(samples, first, f.Keys[f.rng.IntN(len(f.Keys))]); answers != nil {
			return f.sorted(at, answers)
		}
	}
	rounds := f.zones.rounds(at, n)
	if n == 0 {
		n = len(samples[first].Answers)
		rounds = []round{{seats: n, each: n}}
	}
	for _, r := range rounds {
		lacks := func(a Answer) bool { return f.zones.fits(a.Peer, answers, r.each) }
		for i := 0; i < len(samples) && len(answers) < r.seats; i++ {
			more := samples[(first+i)%len(samples)].Answers
			if !slices.ContainsFunc(more, lacks) {
				continue // as most do where a replica is rare
			}
			for _, j := range f.rng.Perm(len(more)) {
				if len(answers) < r.seats && lacks(more[j]) {
					answers = append(answers, more[j])
				}
			}
		}
	}
	if len(answers) < n {
		return nil
	}
	return f.sorted(at, answers)
}

// sorted sorts answers to a peer, nearest first.
func (f *Forecast) sorted(at int, answers []Answer) []Answer {
	from := f.by[at][0].At
	slices.SortStableFunc(answers, func(a, b Answer) int { return cmp.Compare(f.way(from, a.Peer), f.way(from, b.Peer)) })
	return answers
}

// pick returns answers of certain replicas, or nil if one of them has none. They come from one sample if any has them all, as what slows
// one replica down often slows down the others.
func pick(samples []Sample, first int, replicas []string) []Answer {
	apart := make([]Answer, len(replicas)) // the first answer of each
	missing := len(replicas)
	for i := range samples {
		together := make([]Answer, 0, len(replicas))
		for j, peer := range replicas {
			s := samples[(first+i)%len(samples)].Answers
			k := slices.IndexFunc(s, func(a Answer) bool { return a.Peer == peer })
			if k < 0 {
				continue
			}
			together = append(together, s[k])
			if apart[j].Peer == "" {
				apart[j] = s[k]
				missing--
			}
		}
		if len(together) == len(replicas) {
			return together
		}
	}
	if missing > 0 {
		return nil
	}
	return apart
}

// unknown is the round trip to a replica that nobody reached: it is asked last.
const unknown = math.MaxInt64 / 4

// way returns the round trip from a peer to a replica.
func (f *Forecast) way(from, to string) time.Duration {
	if from == to {
		return 0
	}
	if d, known := f.ping[[2]string{from, to}]; known {
		return d
	}
	if d, known := f.ping[[2]string{to, from}]; known {
		return d
	}
	return unknown
}

// guess is way for any replica. If its round trip is unknown, it draws one of those that the peer measured to others.
func (f *Forecast) guess(from int, to string) time.Duration {
	d := f.way(f.by[from][0].At, to)
	if d < unknown {
		return d
	}
	if len(f.ways[from]) == 0 {
		return 0
	}
	return f.ways[from][f.rng.IntN(len(f.ways[from]))]
}

// Peers returns all peers that answered, those that asked first.
func (f *Forecast) Peers() (peers []string) {
	for _, samples := range f.by {
		peers = append(peers, samples[0].At)
	}
	for _, samples := range f.by {
		for _, s := range samples {
			for _, a := range s.Answers {
				if a.Write > 0 && !slices.Contains(peers, a.Peer) {
					peers = append(peers, a.Peer)
				}
			}
		}
	}
	return peers
}

// Between returns the fastest round trip between two peers. If nobody measured it, it draws one that the first peer measured to
// others, or that anybody did.
func (f *Forecast) Between(from, to string) time.Duration {
	if d := f.way(from, to); d < unknown {
		return d
	}
	if at, known := f.at[from]; known && len(f.ways[at]) > 0 {
		return f.guess(at, to)
	}
	if all := slices.Concat(f.ways...); len(all) > 0 {
		return all[f.rng.IntN(len(all))]
	}
	return 0
}

// Unstored is the time assumed for a write without an answer at a replica that answered a read. A sample waits that long.
const Unstored = time.Second

// Syncs returns by how much writes to a peer took longer than reads from it, which is what its disk took.
func (f *Forecast) Syncs(peer string) (list []time.Duration) {
	for _, samples := range f.by {
		for _, s := range samples {
			for _, a := range s.Answers {
				switch {
				case a.Peer != peer || a.Read == 0:
				case a.Write == 0:
					list = append(list, Unstored)
				default:
					list = append(list, max(a.Write-a.Read, 0))
				}
			}
		}
	}
	return list
}

// RoundTrip returns the median round trip between two peers, 0 if there is one peer.
func (f *Forecast) RoundTrip() time.Duration {
	all := slices.Concat(f.ways...)
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// Stale returns the share of reads that see an older value, if any peer reads as soon as a write is acknowledged.
func (f *Forecast) Stale(n int, w, r Level) float64 {
	if len(f.by) == 0 || f.stopped() {
		return 0
	}
	stale, all := 0, 0
	for range draws {
		at := f.rng.IntN(len(f.by))
		answers := f.draw(at, n)
		acked := fastest(answers, w.Need(n))
		if acked == 0 {
			continue
		}
		all++
		type replicaRead struct {
			to  Answer
			way time.Duration // the round trip from the reader
		}
		reader := f.rng.IntN(len(f.by))
		reads := make([]replicaRead, 0, n)
		for _, i := range f.rng.Perm(n) { // equally near replicas are equally likely to be asked
			reads = append(reads, replicaRead{answers[i], f.guess(reader, answers[i].Peer)})
		}
		slices.SortStableFunc(reads, func(a, b replicaRead) int { return cmp.Compare(a.way, b.way) })
		seen := false
		for _, q := range reads[:r.Need(n)] {
			// Half of a round trip is the way to the replica.
			stored := q.to.Write - f.guess(at, q.to.Peer)/2
			seen = seen || q.to.Write > 0 && (q.to.Write <= acked || stored <= acked+q.way/2)
		}
		if !seen {
			stale++
		}
	}
	if all == 0 {
		return 0
	}
	return float64(stale) / float64(all)
}
