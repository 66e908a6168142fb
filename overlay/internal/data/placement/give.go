package placement

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// freeingTime is how long the disk may take to show the space of dropped shards as free.
const freeingTime = 2 * time.Minute

// Room is what a peer does about its room.
type Room struct {
	Short  bool   // it takes no further shards
	Giving int    // shards that it is giving to other peers
	Stuck  string // why it cannot give enough away; empty if it can, or need not
}

// Room returns what this peer does about its room.
func (pl *Placement) Room() Room {
	pl.gifts.mu.Lock()
	defer pl.gifts.mu.Unlock()
	r := pl.gifts.report
	r.Short = pl.replica.Short.Load()
	return r
}

// gifts has the shards that this peer has chosen to give away. Its methods may be called from any goroutine.
type gifts struct {
	mu     sync.Mutex
	epochs map[store.ShardID]uint64 // a choice holds for one configuration only
	sizes  map[store.ShardID]int64  // of this peer's shards at the other voters
	report Room
}

func (g *gifts) set(epochs map[store.ShardID]uint64, sizes map[store.ShardID]int64, report Room) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.epochs, g.sizes, g.report = epochs, sizes, report
}

// has reports whether a shard was chosen under a configuration.
func (g *gifts) has(id store.ShardID, c store.Config) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	epoch, ok := g.epochs[id]
	return ok && epoch == c.Epoch
}

// sizeOf returns how many bytes a copy of a shard takes. A full peer has skipped writes, so it goes by the other voters.
func (pl *Placement) sizeOf(id store.ShardID) int64 {
	held := pl.replica.Disk.Bytes(id)
	pl.gifts.mu.Lock()
	defer pl.gifts.mu.Unlock()
	return max(held, pl.gifts.sizes[id])
}

// plan returns this peer's next step for a shard.
func (pl *Placement) plan(id store.ShardID, s *store.Situation) store.Plan {
	p := s.Next()
	if pl.mustBeginAgain(id, s, p) {
		return store.Plan{Action: store.Propose, Value: s.State.Config.Abort(), Why: beginAgain}
	}
	if p.Action == store.Rest && pl.gifts.has(id, s.State.Config) {
		return s.GiveAway()
	}
	return p
}

// giver is what a peer that is short of room remembers from one round of giving to the next.
type giver struct {
	pressed   bool // it has reached giveFrom, and is not down at giveTo yet
	pressedAt time.Time
	nextRound time.Time

	diskLimit int64     // what the disk could keep before shards went
	gaveAt    time.Time // when shards were last on their way
}

// seat is a shard in which this peer votes.
type seat struct {
	id      store.ShardID
	config  store.Config
	bytes   int64
	why     string // that it cannot go; empty if it can
	crowded bool   // it needs a peer that is short of room for its majority
}

// round chooses the shards that this peer gives away now. The sweep moves them. full says that the peer is at giveFrom.
func (w *roomWatch) round(ctx context.Context, now time.Time, full bool) {
	pl, s := w.pl, w.pl.space()
	if s.byDisk() && s.reaches(giveTo) && now.Sub(w.pressedAt) < pl.replica.Policy.ReplaceAfter {
		return // another program may have filled the disk for a moment
	}
	seats, leaving := pl.seats(pl.mesh.View())
	sizes, excess := pl.measure(ctx), int64(0)
	if w.pressed {
		excess = -w.allowance(s, now)
		for i := range seats {
			seats[i].bytes = max(seats[i].bytes, sizes[seats[i].id])
			excess += seats[i].bytes
		}
		w.pressed = full || excess > 0
	}
	chosen, stuck := choose(seats, excess, s.reaches(100), func(s seat) bool { return pl.gifts.has(s.id, s.config) })
	epochs := make(map[store.ShardID]uint64, len(chosen))
	for _, s := range chosen {
		epochs[s.id] = s.config.Epoch
	}
	was, report := pl.Room(), Room{Giving: len(chosen) + leaving, Stuck: stuck}
	pl.gifts.set(epochs, sizes, report)
	w.nextRound = now.Add(sweepIdle)
	if report.Giving > 0 {
		w.nextRound, w.gaveAt = now, now
	}
	pl.replica.Disk.Squeeze(s.byDisk() && s.reaches(takeTo) && now.Sub(w.gaveAt) < freeingTime)
	for id := range epochs {
		pl.Touch(id)
	}
	if report.Giving > 0 && was.Giving == 0 {
		pl.mesh.Log.Info("giving shards to peers that have room", "shards", report.Giving)
	}
	if stuck != "" && stuck != was.Stuck {
		pl.mesh.Log.Warn("this peer cannot give enough shards away", "why", stuck, "fix", "add a peer with room, or see peer doctor")
	}
}

// allowance returns how many bytes this peer may go on keeping. It is negative if the peer can keep nothing.
func (w *roomWatch) allowance(s space, now time.Time) int64 {
	if w.pl.isStalled() {
		return -1
	}
	// Until the disk has freed what was dropped, it seems to be able to keep less. A peer that refuses writes waits less for that.
	patience := freeingTime
	if s.disk <= 0 {
		patience = min(patience, w.pl.replica.Policy.ReplaceAfter)
	}
	if limit := s.kept + s.disk; now.Sub(w.gaveAt) > patience || limit > w.diskLimit {
		w.diskLimit = limit
	}
	return int64(float64(min(s.quota, w.diskLimit)) * giveTo / 100)
}

// seats returns the shards in which this peer votes and is to stay, and the number of those that it is leaving.
func (pl *Placement) seats(view *chord.View) (seats []seat, leaving int) {
	isShort := func(v store.Voter) bool { p, _ := view.Peer(v.Peer); return p.Short }
	for id := range pl.replica.Shards.All() {
		state := pl.replica.Shards.Snapshot(id)
		c := state.Config
		if !c.IsVoter(pl.mesh.Self) {
			continue
		}
		if !c.Stable() && !slices.Contains(c.Next, pl.mesh.Self) {
			leaving++
			continue
		}
		s := seat{id: id, config: c, bytes: pl.replica.Disk.Bytes(id)}
		if plan := pl.situation(view, id, state).GiveAway(); plan.Action == store.Rest {
			s.why = plan.Why
		}
		// With one or two voters each is needed, so one that is short of room has to do.
		short := len(c.Voters) - len(slices.DeleteFunc(slices.Clone(c.Voters), isShort))
		s.crowded = short > max(len(c.Voters)-store.Majority(len(c.Voters)), 1)
		seats = append(seats, s)
	}
	return seats, leaving
}

// measure asks the other voters how much they hold of this peer's shards, and returns the largest answers. This peer needs them
// also where it only leads a move.
func (pl *Placement) measure(ctx context.Context) map[store.ShardID]int64 {
	ask := make(map[store.Voter][]wire.ShardSize)
	for id := range pl.replica.Shards.All() {
		if c := pl.replica.Shards.Config(id); c.IsVoter(pl.mesh.Self) {
			for _, v := range c.Voters {
				ask[v] = append(ask[v], wire.ShardSize{Shard: id})
			}
		}
	}
	sizes := make(map[store.ShardID]int64)
	pl.askFits(ctx, ask, false, func(_ store.Voter, id store.ShardID, answer wire.ShardFit) { sizes[id] = max(sizes[id], answer.Held) })
	return sizes
}

// choose returns the seats to give away: those that are crowded or begun, and as few others as free excess bytes. Empty shards
// free nothing, and go only from a peer that is full and stays so. stuck says why some of the excess remains.
func choose(seats []seat, excess int64, full bool, begun func(seat) bool) (chosen []seat, stuck string) {
	slices.SortStableFunc(seats, func(a, b seat) int { return cmp.Compare(b.bytes, a.bytes) })
	var free []seat
	for _, s := range seats {
		switch {
		case s.why != "":
			stuck = cmp.Or(stuck, s.why)
		case s.crowded || begun(s):
			chosen, excess = append(chosen, s), excess-s.bytes
		default:
			free = append(free, s)
		}
	}
	for i, s := range free {
		if excess <= 0 || s.bytes == 0 && !full {
			break
		}
		if s.bytes >= excess && i+1 < len(free) && free[i+1].bytes >= excess {
			continue // a smaller one is enough
		}
		chosen, excess = append(chosen, s), excess-s.bytes
	}
	if excess <= 0 {
		stuck = ""
	}
	return chosen, stuck
}
