package ordered

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// Any voter of a log can compare the states of the replicas:
//
//  1. It tells the voters which command to expect. That is a no-op, which every release applies.
//  2. It proposes the command. Each voter begins to hash its state right after that entry, and goes on with the log meanwhile.
//  3. It collects the hashes. If they differ, it starts over once, so that a fault during one hash replaces no replica.
//  4. It tells each voter the outcome, see verdict.go.
const (
	// A log is compared after Logs.CompareEvery if it has new entries or a dispute, and otherwise after idleFactor times as long.
	idleFactor = 24
	// compareShare bounds the cost: the pause between two regular comparisons is at least so many times as long as a hash.
	compareShare = 200
	// compareTicks is about how often a peer looks for logs that are due within Logs.CompareEvery.
	compareTicks = 6
)

// Comparison is the outcome of comparing the replicas of one ordered shard.
type Comparison struct {
	Shard      store.ShardID
	Namespaces []string // some of those in the shard, sorted
	Index      uint64   // of the entry at which the states were hashed; 0: they were not

	Equal    []chord.PeerID // have the same state. They are a majority if Differ is not empty
	Differ   []chord.PeerID // differ from the majority, and are being replaced
	Disputed []chord.PeerID // do not agree, and no state has a majority. So none is replaced
	LeftOut  []LeftOut      // gave no hash

	Err error // why nothing was compared; nil also if fewer than two replicas can give a hash
}

// LeftOut is a replica that took no part in a comparison.
type LeftOut struct {
	Peer  chord.PeerID
	Older bool   // it runs a release that cannot compare
	Why   string // a few words, such as "it is away"
}

// Compare compares the replicas of each ordered shard with a namespace of which this peer is a voter, one shard after the other. A
// replica that differs from the majority is replaced in the background. Compare returns early if ctx ends.
func (lg *Logs) Compare(ctx context.Context) (all []Comparison) {
	for id := range lg.replica.Shards.All() {
		if ctx.Err() != nil {
			break
		}
		if r, ok := lg.compareShard(ctx, id); ok {
			all = append(all, r)
		}
	}
	return all
}

// CompareNext is Compare for the first such shard that is not among done. ok is false if there is none.
func (lg *Logs) CompareNext(ctx context.Context, done []int) (r Comparison, ok bool) {
	for id := range lg.replica.Shards.All() {
		if !ok && ctx.Err() == nil && !slices.Contains(done, int(id)) {
			r, ok = lg.compareShard(ctx, id)
		}
	}
	return r, ok
}

// compareRegularly compares the logs that are due, until ctx ends.
func (lg *Logs) compareRegularly(ctx context.Context) {
	started, next := time.Now(), make(map[store.ShardID]time.Time)
	for tick := lg.CompareEvery / compareTicks; mesh.Sleep(ctx, tick/2+rand.N(tick)); {
		for id := range lg.replica.Shards.All() {
			began := time.Now()
			if began.Before(next[id]) || !lg.isCompareDue(id, started) {
				continue
			}
			r, _ := lg.compareShard(ctx, id)
			if r.Err != nil && ctx.Err() == nil {
				lg.mesh.Log.Info("compare the replicas of a log", "shard", id, "err", r.Err)
			}
			pause := max(lg.CompareEvery, min(compareShare*time.Since(began), idleFactor*lg.CompareEvery))
			next[id] = time.Now().Add(pause) // also after a failure, which leaves no verdict
		}
	}
}

// isCompareDue reports whether this peer should compare a log now. It starts no log. Each voter waits longer than the one before it
// in the configuration, so the first one that can does it. A log that was never compared counts from the peer's start.
func (lg *Logs) isCompareDue(id store.ShardID, started time.Time) bool {
	voters := lg.replica.Shards.Config(id).Voters
	rank := slices.Index(voters, lg.mesh.Self)
	if !id.HasLog(lg.mesh.Ring.Shards) || rank < 0 || len(voters) < 2 {
		return false
	}
	s := storage{disk: lg.replica.Disk, shard: id}
	var h raftlog.Head
	if found, err := s.readHead(headKey, &h); err != nil || !found {
		return false
	}
	v, pause := s.readVerdict(), idleFactor*lg.CompareEvery
	if v.at.IsZero() || v.at.After(time.Now()) {
		v.at = started
	}
	if h.Last > v.index || v.outcome != agreed {
		pause = lg.CompareEvery
	}
	return time.Since(v.at) >= max(pause, compareShare*v.took)+time.Duration(2*rank)*lg.CompareEvery/compareTicks
}

// compareShard compares the replicas of a shard. ok is false if this peer has no replica with a namespace.
func (lg *Logs) compareShard(ctx context.Context, id store.ShardID) (r Comparison, ok bool) {
	if !id.HasLog(lg.mesh.Ring.Shards) || !slices.Contains(lg.replica.Shards.Config(id).Voters, lg.mesh.Self) {
		return r, false
	}
	g := lg.usedGroup(id)
	if g == nil {
		return r, false
	}
	report := g.describe(ctx)
	if report.State == wire.ReplicaUnused {
		return r, false
	}
	var one round
	for range 2 {
		one = round{logs: lg, voters: lg.replica.Shards.Config(id).Voters, Comparison: Comparison{Shard: id, Namespaces: report.Namespaces}}
		if one.Err = one.collect(ctx); one.Err != nil {
			return one.Comparison, true
		}
		if one.count(); len(one.Differ)+len(one.Disputed) == 0 {
			break
		}
	}
	one.announce(ctx)
	return one.Comparison, true
}

// round is one attempt at a comparison.
type round struct {
	Comparison
	logs    *Logs
	voters  []store.Voter
	command string
	answers []hashAnswer // one for each voter
}

// hashAnswer is a voter's hash, or why there is none.
type hashAnswer struct {
	index uint64
	sum   mvcc.Hash
	err   error
}

var errAway = errors.New("it is away")

// collect asks the voters for their hashes at one entry.
func (r *round) collect(ctx context.Context) error {
	lg, c := r.logs, mvcc.Command{Marker: 1} // a no-op: no shard has a lower epoch
	end, index := lg.number(r.Shard, &c.ID), uint64(0)
	r.command, r.answers = string(c.AppendTo(nil)), make([]hashAnswer, len(r.voters))
	ready, err := r.each(ctx, func(ctx context.Context, v store.Voter, _ *hashAnswer) error {
		if !lg.mesh.Present(v) {
			return errAway
		}
		_, err := lg.askHash(ctx, v, r.Shard, opExpect, r.command)
		return err
	})
	if err == nil && ready > 1 {
		var body []byte
		var refused error
		body, refused, err = lg.ask(ctx, "compare", "the replicas", r.Shard, wire.LogDo, []byte(r.command))
		if res, bad := mvcc.DecodeResult(body); bad == nil {
			index = res.Index
		}
		err = errors.Join(err, refused)
	}
	if end(index); err != nil || ready < 2 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, hashTime)
	defer cancel()
	_, err = r.each(ctx, func(ctx context.Context, v store.Voter, a *hashAnswer) (err error) {
		var b []byte
		for len(b) == 0 && err == nil {
			b, err = lg.askHash(ctx, v, r.Shard, opResult, r.command)
		}
		var index, high, low int64
		if err == nil {
			_, err = cutNumbers(b, &index, &high, &low)
		}
		a.index, a.sum = uint64(index), mvcc.Hash{uint64(high), uint64(low)}
		return err
	})
	return err
}

// each calls ask for the voters without an error so far, at the same time. It returns how many still have none.
func (r *round) each(ctx context.Context, ask func(context.Context, store.Voter, *hashAnswer) error) (left int, err error) {
	err = r.logs.mesh.Each(ctx, len(r.voters), func(ctx context.Context, i int) error {
		if a := &r.answers[i]; a.err == nil {
			a.err = ask(ctx, r.voters[i], a)
		}
		return nil
	})
	for _, a := range r.answers {
		if a.err == nil {
			left++
		}
	}
	return left, errors.Join(err, ctx.Err())
}

// count sorts the voters by their answers. A state wins only with a majority of all voters, not of those that have answered.
func (r *round) count() {
	// A command that was sent twice has two entries, and a replica that copies a snapshot may skip the first.
	for _, a := range r.answers {
		if a.err == nil && (r.Index == 0 || a.index < r.Index) {
			r.Index = a.index
		}
	}
	var hashed []chord.PeerID
	bySum := make(map[mvcc.Hash][]chord.PeerID)
	for i, v := range r.voters {
		a := &r.answers[i]
		if a.err == nil && a.index != r.Index {
			a.err = errors.New("its replica is behind")
		}
		if a.err != nil {
			r.LeftOut = append(r.LeftOut, LeftOut{v.Peer, isOlderAnswer(a.err), whyLeftOut(a.err)})
		} else if r.Index != 0 {
			hashed, bySum[a.sum] = append(hashed, v.Peer), append(bySum[a.sum], v.Peer)
		}
	}
	for _, same := range bySum {
		if len(same) >= store.Majority(len(r.voters)) || len(bySum) == 1 {
			r.Equal, r.Differ = same, slices.DeleteFunc(hashed, func(p chord.PeerID) bool { return slices.Contains(same, p) })
			return
		}
	}
	r.Disputed = hashed
}

func isOlderAnswer(err error) bool { return errors.Is(err, errOtherHash) }

// whyLeftOut says in a few words why a replica gave no hash.
func whyLeftOut(err error) string {
	if isOlderAnswer(err) {
		return "it runs a release that cannot compare its state with this one"
	}
	if e := (*rpc.Error)(nil); errors.As(err, &e) && e.Code == rpc.CodeInternal {
		return e.Message
	}
	return mesh.Reason(err)
}

// announce logs the outcome, and tells the voters. Those that differ come first, so that one which leads has stopped when the
// others check it.
func (r *round) announce(ctx context.Context) {
	lg, log := r.logs, r.logs.mesh.Log.With("shard", r.Shard, "namespaces", r.Namespaces, "index", r.Index)
	for _, out := range r.LeftOut {
		log.Info("a replica of a log was left out of a comparison", "peer", lg.mesh.DisplayName(out.Peer), "why", out.Why)
	}
	for _, peer := range r.Differ {
		log.Error("the state of a replica differs from the majority, and is being replaced", "peer", lg.mesh.DisplayName(peer))
	}
	for _, peer := range r.Disputed {
		log.Error("the states of the replicas differ, and none has a majority", "peer", lg.mesh.DisplayName(peer))
	}
	var others []int64
	for _, v := range r.voters {
		if !slices.Contains(r.Equal, v.Peer) {
			others = append(others, int64(v.Incarnation))
		}
	}
	tell := func(peers []chord.PeerID, o outcome) {
		_ = lg.mesh.Each(ctx, len(r.voters), func(ctx context.Context, i int) error {
			if v := r.voters[i]; slices.Contains(peers, v.Peer) {
				if _, err := lg.askHash(ctx, v, r.Shard, opVerdict, r.command, append([]int64{int64(o)}, others...)...); err != nil {
					log.Info("tell a replica the outcome of a comparison", "peer", lg.mesh.DisplayName(v.Peer), "err", err)
				}
			}
			return nil
		})
	}
	tell(r.Differ, differs)
	tell(r.Disputed, disputed)
	switch {
	case len(r.Differ) > 0:
		tell(r.Equal, outvoted)
	case len(r.Equal) >= store.Majority(len(r.voters)):
		tell(r.Equal, agreed)
	}
}
