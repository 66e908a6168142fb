package placement

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// longMove is how long a move may last before this peer says what it waits for.
	longMove = time.Minute
	// smallLog is the size in bytes below which copying does not explain a long move.
	smallLog = 1 << 20
	// beginAgain is the reason of the plan that follows from mustBeginAgain.
	beginAgain = "begin the move again"
)

// waits has the moves that this peer has yet to complete. Any goroutine may use it.
type waits struct {
	mu sync.Mutex
	of map[store.ShardID]moveWait
}

// moveWait is the state of one such move.
type moveWait struct {
	since      time.Time // when it began
	epoch      uint64    // of the shard's configuration
	epochSince time.Time
	what       string // see LongMove.WaitsFor; "" until the move is long
	prepareErr error  // why the new members of a log were not ready at the last try in this epoch
}

// LongMove is a move of this peer that has lasted for more than a minute.
type LongMove struct {
	Shard    store.ShardID
	Since    time.Time
	WaitsFor string // completes "it waits for"
}

// LongMoves returns the long moves, the oldest first.
func (pl *Placement) LongMoves() (list []LongMove) {
	pl.waits.mu.Lock()
	defer pl.waits.mu.Unlock()
	for id, w := range pl.waits.of {
		if w.what != "" {
			list = append(list, LongMove{id, w.since, w.what})
		}
	}
	slices.SortFunc(list, func(a, b LongMove) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Shard, b.Shard)) })
	return list
}

// noteWait takes in this peer's next step for a shard.
func (pl *Placement) noteWait(id store.ShardID, s *store.Situation, plan store.Plan) {
	moving := pl.replica.Shards.WasMember(id) && (plan.Action != store.Rest || s.Unmarked && leadsWithAllLive(s))
	what := ""
	if w, ok := pl.waits.get(id); moving && ok && time.Since(w.since) >= longMove {
		what = pl.waitsFor(s, plan, w.prepareErr)
	}
	pl.waits.mu.Lock()
	defer pl.waits.mu.Unlock()
	if !moving {
		delete(pl.waits.of, id)
		return
	}
	w := pl.waits.of[id]
	if epoch := s.State.Config.Epoch; w.epoch != epoch {
		w = moveWait{since: cmp.Or(w.since, time.Now()), epoch: epoch, epochSince: time.Now()}
	}
	w.what = what
	pl.waits.of[id] = w
}

func (ws *waits) get(id store.ShardID) (moveWait, bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w, ok := ws.of[id]
	return w, ok
}

// notePrepared takes in the outcome of ordered.Logs.Prepare.
func (ws *waits) notePrepared(id store.ShardID, err error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w, ok := ws.of[id]; ok {
		w.prepareErr = err
		ws.of[id] = w
	}
}

// waitsFor says in words what a step needs.
func (pl *Placement) waitsFor(s *store.Situation, plan store.Plan, prepareErr error) string {
	names := func(voters []store.Voter) string {
		list := make([]string, len(voters))
		for i, v := range voters {
			list[i] = pl.mesh.DisplayName(v.Peer)
		}
		return mesh.JoinNames(list)
	}
	c := s.State.Config
	switch fresh := slices.DeleteFunc(slices.Clone(plan.Value.Next), c.IsMember); {
	case plan.Action == store.Rest:
		return names(c.Members()) + " to elect a leader and commit the move to their log"
	case plan.Action == store.Await && !slices.ContainsFunc(plan.Await, s.Told):
		return names(plan.Await) + " to store the list of its replicas"
	case plan.Action == store.Await:
		return names(plan.Await) + " to copy it"
	case plan.Action != store.Propose:
		return "the remaining peers to recover it without its majority"
	case prepareErr != nil && len(fresh) > 0:
		return names(fresh) + " to copy its snapshot (" + mesh.Reason(prepareErr) + ")"
	default: // new members have no vote, but they must answer before it begins
		return names(slices.Concat(c.Members(), fresh)) + " to answer and agree on its next replicas"
	}
}

// mustBeginAgain reports whether this peer is to abandon the move of a small log, which has made no step for long although all members
// are there. That restarts the log at each of them, and the next plan begins the move again. Each try gets as long as all before it.
func (pl *Placement) mustBeginAgain(id store.ShardID, s *store.Situation, plan store.Plan) bool {
	c := s.State.Config
	waiting := plan.Action == store.Await || plan.Action == store.Rest && s.Unmarked
	if !waiting || c.Stable() || !id.HasLog(pl.mesh.Ring.Shards) || !leadsWithAllLive(s) || pl.sizeOf(id) >= smallLog {
		return false
	}
	w, _ := pl.waits.get(id)
	return w.epoch == c.Epoch && time.Since(w.epochSince) > max(longMove+longMove/2, w.epochSince.Sub(w.since))
}

// leadsWithAllLive reports whether this peer is the first voter of a shard, and all members are live.
func leadsWithAllLive(s *store.Situation) bool {
	c := s.State.Config
	return slices.Index(c.Voters, s.Self) == 0 && !slices.ContainsFunc(c.Members(), func(v store.Voter) bool { return !s.Live(v) })
}
