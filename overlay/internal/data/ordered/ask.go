package ordered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

const (
	// A member that does not answer in time becomes the suspect, and another member is asked. The timeout has two parts. One
	// is the round trips that the attempt needs, see travel. The other is tryFactor times what recent answers took beyond
	// that, and at least tryTime. It doubles with each failed attempt, up to maxTryTime. A command may so be sent twice, but
	// takes effect once.
	tryTime    = 300 * time.Millisecond
	tryFactor  = 3
	maxTryTime = 5 * time.Second
	// retryPause is the backoff after all members were asked.
	retryPause = 10 * time.Millisecond
	// maxRetryPause bounds that backoff, which doubles.
	maxRetryPause = 8 * retryPause
	// A deadline that is further away than noDeadline is that of a whole command, such as a backup, which may take any time
	// while it makes progress. One of its requests waits for leaderlessTime.
	noDeadline     = 30 * time.Minute
	leaderlessTime = 25 * time.Second
)

var _ service.Service = (*Logs)(nil)

// ask sends a request to the leader of a shard's log, and returns the body of the reply. refused is the mvcc error with which
// the leader rejected it. err means that no leader answered in time.
//
// ask tries one member after another. A follower names the leader, or a newer configuration. A silent member becomes the
// suspect: the next member checks it, and starts an election if it is really gone. After a round without success ask backs off
// and starts over, until ctx ends.
func (lg *Logs) ask(ctx context.Context, verb, key string, id store.ShardID, op wire.LogOp, body []byte) (out []byte, refused, err error) {
	return lg.askLong(ctx, verb, key, id, wire.LogRequest{Op: op, Body: body}, 0)
}

// askLong is ask for a request that takes the replicas the time work to carry out.
func (lg *Logs) askLong(ctx context.Context, verb, key string, id store.ShardID, req wire.LogRequest, work time.Duration) (out []byte, refused, err error) {
	if _, ok := ctx.Deadline(); !ok && work > 0 {
		var stop context.CancelFunc
		ctx, stop = rpc.WithPatience(ctx, mesh.OpTimeout+work)
		defer stop()
	}
	ctx, cancel := bounded(ctx)
	defer cancel()
	c, err := lg.kv.ConfigOf(ctx, id)
	if err != nil {
		return nil, nil, fmt.Errorf("%s %q: %w", verb, key, err)
	}
	op := req.Op
	local := op == wire.LogLocal                     // any member may answer
	to, leads, tried := lg.first(id, c, local, &req) // leads: to is taken for the leader
	at := latencyKey{id, op == wire.LogDo}
	patience := lg.patience(ctx, at)
	pause := retryPause
	for why := error(nil); ; {
		if err := ctx.Err(); err != nil {
			return nil, nil, lg.noLeader(ctx, verb, key, c, why)
		}
		began, travel := time.Now(), lg.travel(c, op, leads)+work
		r, err := lg.askOne(ctx, patience+travel, to, id, c, &req)
		next, found := store.Voter{}, false
		switch {
		case err != nil:
			if errors.Is(err, client.ErrClosed) {
				return nil, nil, err
			}
			why = fmt.Errorf("%s: %s", lg.mesh.DisplayName(to.Peer), mesh.Reason(err))
			patience = min(2*patience, maxTryTime)
			// A silent leader stays the suspect. The member that was asked about it may be busy with the election.
			if leads || req.Suspect == 0 {
				req.Suspect = to.Incarnation
				lg.mu.Lock()
				if lg.silent[id] = to; leads {
					lg.leaders[id] = to // so that the next call does not go back to an earlier one
				}
				lg.mu.Unlock()
			}
		case r.Status == wire.LogReferral:
			lg.kv.LearnConfig(id, c, r.Config)
			if r.Config.Epoch > c.Epoch {
				c = r.Config
				clear(tried)
			}
		case r.Status == wire.LogElsewhere: // it does not lead, and may know who does
			next, found = memberOf(c, r.Leader)
			if found = found && next != to; found {
				if tried[next] {
					mesh.Sleep(ctx, retryPause) // it leads, and could not answer
				}
				delete(tried, next)
			}
		default:
			if !local {
				lg.answered(at, to, time.Since(began)-travel)
			}
			if r.Status == wire.LogRefused {
				res, err := mvcc.DecodeResult(r.Body)
				return nil, res.Err, err
			}
			return r.Body, nil, nil
		}
		tried[to], leads = true, found
		if newer := lg.replica.Shards.Config(id); newer.Epoch > c.Epoch {
			c = newer
		}
		if !found {
			next, found = lg.untried(c, tried)
		}
		if !found {
			clear(tried)
			next = lg.nearest(c)[0]
			if pause == maxRetryPause {
				lg.shortage(c.Voters, 0, 0) // fetch the voters' free space, which noLeader may report
			}
			lg.refreshConfig(id, c)
			mesh.Sleep(ctx, pause)
			pause = min(2*pause, maxRetryPause)
		}
		to = next
	}
}

// bounded returns the context of one request.
func bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok && time.Until(end) > noDeadline {
		return rpc.WithPatience(ctx, leaderlessTime)
	}
	return mesh.Bounded(ctx)
}

// travel returns the time that one attempt spends on the network. A write takes a round trip to the leader, and one from there
// to a majority. A read may also wait for the round before its own. A member that does not lead may first check the leader, win
// an election, and commit the first entry of its term.
func (lg *Logs) travel(c store.Config, op wire.LogOp, toLeader bool) time.Duration {
	trip := lg.mesh.Trip(c.Members()...)
	switch {
	case op == wire.LogLocal:
		return trip
	case !toLeader:
		return 7 * trip
	case op == wire.LogDo:
		return 2 * trip
	}
	return 3 * trip
}

// refreshConfig asks other peers for a newer configuration than c, in the background. The caller must not wait for that: if
// there is none, it lasts as long as the most silent peer.
func (lg *Logs) refreshConfig(id store.ShardID, c store.Config) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	if lg.refreshes[id] {
		return
	}
	lg.refreshes[id] = lg.mesh.Group.Start(func() {
		lg.kv.NewerConfig(lg.mesh.Ctx, id, c)
		lg.mu.Lock()
		defer lg.mu.Unlock()
		delete(lg.refreshes, id)
	})
}

// answered records which leader answered a request, and how long it took beyond travel.
func (lg *Logs) answered(at latencyKey, leader store.Voter, took time.Duration) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	lg.leaders[at.shard] = leader
	delete(lg.silent, at.shard)
	lg.latencies[at] = max(took, lg.latencies[at]*7/8)
}

// latencyKey groups the requests to a log that take about equally long. Writes wait for disks, and reads do not.
type latencyKey struct {
	shard  store.ShardID
	writes bool
}

// patience returns how long one attempt may take beyond travel. It follows recent latencies: on overloaded machines all answers
// are late, and retries would add to the load. It leaves the caller time for a second attempt.
func (lg *Logs) patience(ctx context.Context, at latencyKey) time.Duration {
	lg.mu.Lock()
	most := min(tryFactor*lg.latencies[at], maxTryTime)
	lg.mu.Unlock()
	if end, ok := rpc.Deadline(ctx); ok {
		most = min(most, time.Until(end)/2)
	}
	return max(most, tryTime)
}

// first returns the member to ask first: the last known leader (leads is true), or else the nearest member. If the last call
// had a suspect, first marks it as tried and makes it this request's suspect.
func (lg *Logs) first(id store.ShardID, c store.Config, local bool, req *wire.LogRequest) (to store.Voter, leads bool, tried map[store.Voter]bool) {
	tried = make(map[store.Voter]bool)
	lg.mu.Lock()
	to, known := lg.leaders[id]
	if silent, ok := lg.silent[id]; ok {
		req.Suspect, tried[silent] = silent.Incarnation, true
	}
	lg.mu.Unlock()
	if known && !local && c.IsMember(to) && !tried[to] {
		return to, true, tried
	}
	if to, known = lg.untried(c, tried); !known {
		clear(tried)
		to = lg.nearest(c)[0]
	}
	return to, false, tried
}

// askOne sends a request to one member, through a third peer if the link to it is cut.
func (lg *Logs) askOne(ctx context.Context, patience time.Duration, to store.Voter, id store.ShardID, c store.Config, req *wire.LogRequest) (wire.LogReply, error) {
	ctx, cancel := rpc.WithPatience(ctx, patience)
	defer cancel()
	req.Member = to.Incarnation
	if to.Peer == lg.mesh.Self.Peer {
		r := lg.serve(ctx, to.Peer, id, c.Epoch, req)
		if r.Status == wire.LogElsewhere && ctx.Err() != nil {
			return r, ctx.Err() // as a call to another peer would end
		}
		return r, nil
	}
	h := rpc.Header{Method: wire.MethodLog, Shard: uint32(id), Epoch: c.Epoch}
	return lg.call(ctx, to.Peer, h, req)
}

// nearest returns the members of a configuration: this peer first, then by round-trip time.
func (lg *Logs) nearest(c store.Config) []store.Voter {
	list := slices.Clone(c.Members())
	slices.SortStableFunc(list, func(a, b store.Voter) int { return lg.mesh.RankByRTT(a) - lg.mesh.RankByRTT(b) })
	return list
}

// untried returns the nearest member that was not tried yet.
func (lg *Logs) untried(c store.Config, tried map[store.Voter]bool) (store.Voter, bool) {
	for _, v := range lg.nearest(c) {
		if !tried[v] {
			return v, true
		}
	}
	return store.Voter{}, false
}

// memberOf returns the member of a configuration with an incarnation.
func memberOf(c store.Config, incarnation uint64) (store.Voter, bool) {
	list := c.Members()
	if i := slices.IndexFunc(list, func(v store.Voter) bool { return v.Incarnation == incarnation }); i >= 0 {
		return list[i], true
	}
	return store.Voter{}, false
}

// noLeader returns the error of a request that no leader answered in time.
func (lg *Logs) noLeader(ctx context.Context, verb, key string, c store.Config, why error) error {
	if err := lg.mesh.OrClosed(nil); err != nil {
		return err
	}
	away := 0
	for _, v := range c.Voters {
		if !lg.mesh.Present(v) {
			away++
		}
	}
	text := fmt.Sprintf("no leader among %d replicas, of which %d are away", len(c.Voters), away)
	if why != nil {
		text += " (" + why.Error() + ")"
	}
	if s := lg.shortage(c.Voters, 0, 0); s.refuses { // the outcome is unknown, so the code is not that of a refusal
		err := mesh.QuorumLost(verb, key, text+"; no byte is left on the disk at "+lg.names(s.disk))
		err.Fix, err.Err = diskFix, ctx.Err()
		return err
	}
	return mesh.QuorumTimeout(ctx, verb, key, text)
}

// castLater sends a message in the background, to a peer that has to be dialled first.
func (lg *Logs) castLater(to chord.PeerID, h rpc.Header, data []byte) {
	lg.mesh.Group.Start(func() {
		ctx, cancel := context.WithTimeout(lg.mesh.Ctx, mesh.ConfigTimeout)
		defer cancel()
		if err := lg.mesh.Host.Cast(ctx, to, h, data); err != nil {
			lg.mesh.Log.Debug("send to a member of a log", "shard", h.Shard, "peer", lg.mesh.FormatID(to), "err", err)
		}
	})
}
