package durable

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// askEvery is how often a keeper asks the owners of its jobs whether they work at them.
	askEvery = 500 * time.Millisecond
	// askTimeout is how long the answer may take, beyond a round trip.
	askTimeout = time.Second
	// maxTakeovers is how many jobs this peer takes over at once.
	maxTakeovers = 4
)

// keep finds the jobs whose registers are here, and then checks their owners until the context ends.
func (js *Jobs) keep(ctx context.Context) {
	for i := range js.mesh.Ring.Shards { // registers are in bank 0, whose shards have these IDs
		if err := js.load(store.ShardID(i)); err != nil {
			js.mesh.Log.Error("look for durable jobs", "shard", i, "err", err)
		}
	}
	js.checkAll(ctx)
}

// checkAll checks the owners again and again, until ctx ends.
func (js *Jobs) checkAll(ctx context.Context) {
	for mesh.Sleep(ctx, askEvery) {
		js.checkOwners(ctx)
	}
}

// checkOwners asks the owners of the jobs that this peer keeps whether they work at them. It begins
// to take over jobs at which nobody works.
func (js *Jobs) checkOwners(ctx context.Context) {
	// First the owners are asked. Each that does not answer, or does not work at its job, gets a miss.
	js.askEach(ctx, wire.MethodOwns, js.ownersToAsk(), js.ownerAnswered)

	// Where this peer does not hear an owner, another keeper may.
	var mu sync.Mutex
	heard := make(map[compute.ID]bool)
	js.askEach(ctx, wire.MethodHear, js.keepersToAsk(), func(q wire.DurableQuery, answer []bool) {
		mu.Lock()
		defer mu.Unlock()
		for i, yes := range answer[:min(len(answer), len(q.Jobs))] {
			heard[q.Jobs[i]] = heard[q.Jobs[i]] || yes
		}
	})
	for _, id := range js.abandoned(heard) {
		js.TakeOver(id)
	}
}

// questions are the jobs about which each peer is asked, with the versions of their registers that
// this peer knows.
type questions map[chord.PeerID]wire.DurableQuery

// add adds a question about a job to those for a peer.
func (qs questions) add(to chord.PeerID, id compute.ID, version uint64) {
	q := qs[to]
	q.Jobs, q.Versions = append(q.Jobs, id), append(q.Versions, version)
	qs[to] = q
}

// ownersToAsk lists the jobs that others own and this peer is to keep, by owner.
func (js *Jobs) ownersToAsk() questions {
	view := js.mesh.View()
	live := func(id chord.PeerID) bool {
		_, ok := view.Peer(id)
		return ok
	}
	js.mu.Lock()
	defer js.mu.Unlock()
	now := time.Now()
	js.trim(now)
	ask := make(questions)
	for id, t := range js.tracked {
		t.rank = rankOf(js.mesh.Self, js.replica.Shards.Config(t.shard).Voters, t.ledger.Owner, live)
		// A job that this peer neither keeps nor owns is only listed here.
		if t.rank < 0 && !js.isOwned(id) && now.Sub(t.updated) > Retention {
			delete(js.tracked, id) // others keep it, and nobody told this peer how it ended
			continue
		}
		if js.isOwned(id) || t.ledger.State != compute.LedgerRunning || t.rank < 0 {
			t.misses, t.heard = 0, false
			continue
		}
		if t.ledger.Owner == js.mesh.Self.Peer || !live(t.ledger.Owner) {
			// The owner has left the ring, or it was this peer before a restart. Nobody need be asked.
			t.heard = false
			t.misses += maxMisses
			continue
		}
		ask.add(t.ledger.Owner, id, t.version)
	}
	return ask
}

// rankOf returns how many voters of a register would take its job over before this peer; -1 if this
// peer is no voter. Voters that are gone do not count. Nor does the owner: its silence is the reason.
func rankOf(self store.Voter, voters []store.Voter, owner chord.PeerID, live func(chord.PeerID) bool) int {
	rank := 0
	for _, v := range voters {
		switch {
		case v == self:
			return rank
		case v.Peer != owner && live(v.Peer):
			rank++
		}
	}
	return -1
}

// askEach asks all peers at once about their jobs, in parts of at most wire.MaxQueried jobs. It calls
// answered with each part and its answer, from several goroutines.
func (js *Jobs) askEach(ctx context.Context, method rpc.Method, ask questions, answered func(wire.DurableQuery, []bool)) {
	var wg sync.WaitGroup
	for peer, q := range ask {
		wg.Go(func() {
			for at := 0; at < len(q.Jobs); at += wire.MaxQueried {
				end := min(at+wire.MaxQueried, len(q.Jobs))
				part := wire.DurableQuery{Jobs: q.Jobs[at:end], Versions: q.Versions[at:end]}
				answered(part, js.ask(ctx, peer, method, part))
			}
		})
	}
	wg.Wait()
}

// ask asks a peer about jobs, and returns yes or no for each. A peer that does not answer in time
// says nothing about any: the list is empty.
func (js *Jobs) ask(ctx context.Context, peer chord.PeerID, method rpc.Method, q wire.DurableQuery) (answer []bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout+js.mesh.TripTo(peer))
	defer cancel()
	b, err := js.call(ctx, peer, method, wire.AppendDurableQuery(nil, &q))
	if err == nil {
		answer, err = wire.ParseDurableAnswer(b)
	}
	if err != nil {
		js.mesh.Log.Debug("ask for durable jobs", "peer", js.mesh.FormatID(peer), "err", err)
	}
	return answer
}

// ownerAnswered counts a miss for each job at which its owner does not work.
func (js *Jobs) ownerAnswered(q wire.DurableQuery, works []bool) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for i, id := range q.Jobs {
		t := js.tracked[id]
		if t == nil {
			continue // it ended meanwhile
		}
		t.heard = i < len(works) && works[i]
		if t.heard {
			t.misses = 0
		} else {
			t.misses++
		}
	}
}

// keepersToAsk lists the jobs that this peer would take over, by their other keepers.
func (js *Jobs) keepersToAsk() questions {
	view := js.mesh.View()
	js.mu.Lock()
	defer js.mu.Unlock()
	ask := make(questions)
	for id, t := range js.tracked {
		if js.isOwned(id) || !t.due() || t.ledger.Owner == js.mesh.Self.Peer {
			continue
		}
		for _, v := range js.replica.Shards.Config(t.shard).Voters {
			if _, there := view.Peer(v.Peer); there && v.Peer != t.ledger.Owner && v.Peer != js.mesh.Self.Peer {
				ask.add(v.Peer, id, t.version)
			}
		}
	}
	return ask
}

// abandoned returns jobs that this peer is to take over now. No other keeper heard their owners. There
// are at most as many as may be taken over at once.
func (js *Jobs) abandoned(heard map[compute.ID]bool) (ids []compute.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	// A job in owned without a Job is one that is being taken over.
	room := maxTakeovers
	for _, j := range js.owned {
		if j == nil {
			room--
		}
	}
	for id, t := range js.tracked {
		if len(ids) >= room {
			break
		}
		if !js.isOwned(id) && t.due() && !heard[id] {
			t.misses = 0
			ids = append(ids, id)
		}
	}
	return ids
}

// TakeOver makes this peer the owner of a job in the background, unless it is already or the job has
// ended.
func (js *Jobs) TakeOver(id compute.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.isOwned(id) {
		return
	}
	// An entry without a Job says that the claim is under way. It keeps this peer from claiming the job
	// twice.
	js.owned[id] = nil
	if !js.mesh.Group.Start(func() { js.takeOver(js.mesh.Ctx, id) }) {
		delete(js.owned, id)
	}
}

// takeOver claims a job and works at it. It returns when the job has ended or belongs to another peer.
func (js *Jobs) takeOver(ctx context.Context, id compute.ID) {
	j, err := js.Claim(ctx, id)
	js.mu.Lock()
	if j == nil {
		delete(js.owned, id)
	} else {
		js.owned[id] = j
	}
	js.mu.Unlock()
	switch {
	case err != nil:
		js.mesh.Log.Warn("continue durable job", "job", id.String(), "err", err)
	case j != nil:
		js.mesh.Log.Info("continuing a durable job", "job", id.String(), "epoch", j.core.Epoch())
		j.work(ctx)
	}
}

// Register adds the calls of other peers that this part serves.
func (js *Jobs) Register(add rpc.Add) {
	add(wire.MethodOwns, rpc.Spec{Name: "task.owns"}, js.ServeOwns)
	add(wire.MethodHear, rpc.Spec{Name: "task.hear"}, js.ServeHear)
	add(wire.MethodLive, rpc.Spec{Name: "task.live"}, js.ServeState)
}

// ServeOwns tells a keeper at which jobs this peer works, as their owner.
func (js *Jobs) ServeOwns(_ context.Context, req *rpc.Request) ([]byte, error) {
	return js.answer(req, func(id compute.ID, version uint64) bool {
		j := js.owned[id]
		if j == nil {
			return js.isOwned(id) // it is being submitted, or taken over
		}
		j.askedAt.Store(time.Now().UnixNano())
		j.Heard(version)
		return !j.isStuck()
	})
}

// ServeHear tells another keeper which owners this peer hears, as a keeper of their jobs.
func (js *Jobs) ServeHear(_ context.Context, req *rpc.Request) ([]byte, error) {
	return js.answer(req, func(id compute.ID, version uint64) bool {
		t := js.tracked[id]
		return t != nil && t.heard && t.version >= version // an older version may be of an earlier owner
	})
}

// answer answers a query of another peer job by job. The lock is held meanwhile.
func (js *Jobs) answer(req *rpc.Request, yes func(id compute.ID, version uint64) bool) ([]byte, error) {
	q, err := wire.ParseDurableQuery(req.Payload)
	if err != nil {
		return nil, fmt.Errorf("read query: %w", err)
	}
	answer := make([]bool, len(q.Jobs))
	js.mu.Lock()
	defer js.mu.Unlock()
	for i, id := range q.Jobs {
		answer[i] = yes(id, q.Versions[i])
	}
	return wire.AppendDurableAnswer(nil, answer), nil
}
