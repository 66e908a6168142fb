package placement

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// reserveFor is how long a peer keeps room free for a shard that does not begin to move to it.
	reserveFor = 2 * moveTimeout
	// fitsEvery is the least time between two rounds in which peers are asked again for their room.
	fitsEvery = 2 * time.Second
)

// fits has what other peers have said of their room, and the room that this peer has promised. Any goroutine may use it.
type fits struct {
	mu       sync.Mutex
	lacks    map[candidate]store.Fit // the answers other than store.Fits
	stalled  map[store.Voter]bool    // see wire.FitReply
	reserved map[store.ShardID]reservation
	asking   bool      // a goroutine asks again
	askedAt  time.Time // when the last one ended
}

// candidate is a peer that a shard may move to.
type candidate struct {
	shard store.ShardID
	voter store.Voter
}

// reservation is the room for a shard that is about to come.
type reservation struct {
	bytes int64
	at    time.Time
}

func newFits() *fits {
	return &fits{lacks: make(map[candidate]store.Fit), stalled: make(map[store.Voter]bool), reserved: make(map[store.ShardID]reservation)}
}

// of returns what a peer has last said of a shard, or store.Fits if it was not asked.
func (f *fits) of(id store.ShardID, v store.Voter) store.Fit {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lacks[candidate{id, v}]
}

// note takes in an answer, and reports whether it differs from the last one.
func (f *fits) note(id store.ShardID, v store.Voter, fit store.Fit) (changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := candidate{id, v}
	changed = f.lacks[c] != fit
	if f.lacks[c] = fit; fit == store.Fits {
		delete(f.lacks, c)
	}
	return changed
}

func (f *fits) isStalled(v store.Voter) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stalled[v]
}

// heedRoom completes a situation by what peers have said of their room. A move goes on without a voter whose disk takes nothing,
// as without one that is down, if the others are a majority.
func (pl *Placement) heedRoom(s *store.Situation, id store.ShardID) {
	byRecord, live, c := s.Room, s.Live, s.State.Config
	s.Room = func(v store.Voter) store.Fit { return max(byRecord(v), pl.fits.of(id, v)) }
	if c.Stable() || !slices.ContainsFunc(c.Voters, pl.fits.isStalled) {
		return
	}
	works := func(v store.Voter) bool { return live(v) && !pl.fits.isStalled(v) }
	enough := func(set []store.Voter) bool {
		return len(set)-len(slices.DeleteFunc(slices.Clone(set), works)) >= store.Majority(len(set))
	}
	if enough(c.Voters) && enough(c.Next) {
		s.Live = works
	}
}

// reserve asks the peers that are to get a seat to keep room for the shard. It reports false if an answer is news, so that the
// move has to be planned again. A peer that does not answer counts as one with room: the move ends if it fills up.
func (pl *Placement) reserve(ctx context.Context, id store.ShardID, s *store.Situation, next store.Config) bool {
	size, ask := pl.sizeOf(id), make(map[store.Voter][]wire.ShardSize)
	for _, v := range next.Next {
		if !s.State.Config.IsMember(v) && (size > 0 || s.Room(v) != store.Fits) {
			ask[v] = []wire.ShardSize{{Shard: id, Bytes: size}}
		}
	}
	news := false
	pl.askFits(ctx, ask, true, func(v store.Voter, _ store.ShardID, answer wire.ShardFit) {
		news = pl.fits.note(id, v, answer.Fit) || news
	})
	return !news
}

// askAgain asks in the background the peers that lacked room for a shard, and those on which a move depends: its new voters,
// and its members that are short of room.
func (pl *Placement) askAgain(view *chord.View) {
	f := pl.fits
	f.mu.Lock()
	due, asked := !f.asking && time.Since(f.askedAt) >= fitsEvery, slices.Collect(maps.Keys(f.lacks))
	f.mu.Unlock()
	if !due {
		return
	}
	wanted := pl.moversToAsk(view)
	for _, c := range asked {
		if config := pl.replica.Shards.Config(c.shard); config.IsVoter(pl.mesh.Self) && !config.IsVoter(c.voter) && pl.mesh.Present(c.voter) {
			wanted[c] = true
		} else {
			f.note(c.shard, c.voter, store.Fits)
		}
	}
	ask := make(map[store.Voter][]wire.ShardSize)
	for c := range wanted {
		ask[c.voter] = append(ask[c.voter], wire.ShardSize{Shard: c.shard, Bytes: pl.sizeOf(c.shard)})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.stalled, func(v store.Voter, _ bool) bool { return ask[v] == nil })
	f.asking = len(ask) > 0 && pl.mesh.Group.Start(func() {
		pl.askFits(pl.mesh.Ctx, ask, false, func(v store.Voter, id store.ShardID, answer wire.ShardFit) {
			if !pl.replica.Shards.Config(id).IsVoter(v) && f.note(id, v, answer.Fit) {
				pl.Touch(id)
			}
		})
		f.mu.Lock()
		defer f.mu.Unlock()
		f.asking, f.askedAt = false, time.Now()
	})
}

// moversToAsk returns the members of moving shards that may run out of room, or have.
func (pl *Placement) moversToAsk(view *chord.View) map[candidate]bool {
	wanted := make(map[candidate]bool)
	for id := range pl.replica.Shards.All() {
		c := pl.replica.Shards.Config(id)
		if c.Stable() || replica.IsGrowing(c) || !c.IsVoter(pl.mesh.Self) { // askRoom looks after shards that grow
			continue
		}
		for _, v := range c.Members() {
			if p, _ := view.Peer(v.Peer); p.Short || !c.IsVoter(v) && pl.sizeOf(id) > 0 {
				wanted[candidate{id, v}] = true
			}
		}
	}
	return wanted
}

// askFits asks other peers about shards, all peers at once. It calls got with each answer, never twice at a time. It leaves out
// peers that are away, do not answer, or run an older release.
func (pl *Placement) askFits(ctx context.Context, ask map[store.Voter][]wire.ShardSize, reserve bool, got func(store.Voter, store.ShardID, wire.ShardFit)) {
	view := pl.mesh.View()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for v, shards := range ask {
		if p, _ := view.Peer(v.Peer); v == pl.mesh.Self || p.Level < wire.LevelSites || view.Suspect(v.Peer) {
			continue
		}
		wg.Go(func() {
			for page := range slices.Chunk(shards, wire.MaxFits) {
				answers, err := pl.askFit(ctx, v, wire.FitRequest{Reserve: reserve, Shards: page})
				if err != nil {
					pl.mesh.Log.Debug("ask for room", "peer", pl.mesh.FormatID(v.Peer), "err", err)
					return
				}
				mu.Lock()
				for i, answer := range answers {
					got(v, page[i].Shard, answer)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

// askFit makes one call, and notes whether the peer is stalled.
func (pl *Placement) askFit(ctx context.Context, v store.Voter, req wire.FitRequest) ([]wire.ShardFit, error) {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	reply, err := mesh.Call(ctx, pl.mesh, v.Peer, rpc.Header{Method: wire.MethodFit}, wire.AppendFitRequest(nil, req), wire.ParseFitReply)
	if err != nil {
		return nil, err
	}
	if len(reply.Shards) != len(req.Shards) {
		return nil, store.ErrBadPeer
	}
	pl.fits.mu.Lock()
	defer pl.fits.mu.Unlock()
	if reply.Stalled && !pl.fits.stalled[v] {
		pl.Kick() // moves have waited for it
	}
	pl.fits.stalled[v] = reply.Stalled
	return reply.Shards, nil
}

// ServeFit tells another peer whether shards fit here, beside those that are on their way.
func (pl *Placement) ServeFit(_ context.Context, req *rpc.Request) ([]byte, error) {
	in, err := wire.ParseFitRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(in.Shards, func(s wire.ShardSize) bool { return !pl.replica.Shards.Valid(s.Shard) }) {
		return nil, replica.ErrNoShard
	}
	return wire.AppendFitReply(nil, pl.answerFit(in, time.Now())), nil
}

// answerFit answers a request. Requests take turns, so that two leaders are not promised the same room.
func (pl *Placement) answerFit(in wire.FitRequest, now time.Time) wire.FitReply {
	reply, f, d := wire.FitReply{Stalled: pl.isStalled()}, pl.fits, pl.replica.Disk
	s := pl.space()
	f.mu.Lock()
	defer f.mu.Unlock()
	coming, all := make(map[store.ShardID]int64), int64(0)
	for id, r := range f.reserved {
		if c := pl.replica.Shards.Config(id); c.IsVoter(pl.mesh.Self) || !c.IsMember(pl.mesh.Self) && now.Sub(r.at) > reserveFor {
			delete(f.reserved, id)
			continue
		}
		coming[id] = max(r.bytes-d.Bytes(id), 0)
		all += coming[id]
	}
	// What has arrived since the disk was measured is no longer coming, and has to count as kept.
	if arrived := d.Totals().Bytes - s.kept; arrived > 0 {
		s.kept, s.disk = s.kept+arrived, s.disk-arrived
	}
	for _, shard := range in.Shards {
		held := d.Bytes(shard.Shard)
		lacking := max(shard.Bytes-held, 0)
		fit := s.fit(all - coming[shard.Shard] + lacking)
		c := pl.replica.Shards.Config(shard.Shard)
		switch {
		case reply.Stalled:
			fit = store.TooSmall
		case c.IsMember(pl.mesh.Self) && !c.IsVoter(pl.mesh.Self) && pl.refuses(s):
			fit = store.TooSmall // the copy has run out of room, whatever size the caller knows
		case fit == store.TooSmall && s.fit(lacking) != store.TooSmall:
			fit = store.Tight // only the others are in its way, and they may not come
		case fit == store.Fits && pl.replica.Short.Load():
			fit = store.Tight
		case fit == store.Fits && in.Reserve:
			f.reserved[shard.Shard] = reservation{shard.Bytes, now}
			all, coming[shard.Shard] = all+lacking-coming[shard.Shard], lacking
		}
		reply.Shards = append(reply.Shards, wire.ShardFit{Fit: fit, Held: held})
	}
	return reply
}
