package ordered

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

const (
	// followWait is how long a member waits for changes before it answers that there are none.
	followWait = 10 * time.Second
	// touchEvery is how often that member checks whether it is cut off from the leader.
	touchEvery = time.Second
	// lagTime bounds each of the two calls that show whether a member lags, beyond their round trips.
	lagTime = time.Second
	// followEvents is the approximate number of events in a reply.
	followEvents = 1000
	// followBytes is the size beyond which a revision comes in parts.
	followBytes = 2 << 20
)

// follower reads the changes of a namespace from any member, by long polls. It asks by revision, and all members have the same
// changes in the same order, so it can switch members at any time.
type follower struct {
	logs   *Logs
	ns     string
	shard  store.ShardID
	from   int64           // the first revision that was not returned yet
	at     store.Voter     // the member that it asks
	ctx    context.Context //nolint:containedctx // ends with Close
	cancel context.CancelFunc
}

// Follow implements service.Service.
func (lg *Logs) Follow(ctx context.Context, ns string, from int64) (service.Follower, error) {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return nil, err
	}
	if from == 0 {
		s, err := lg.Status(ctx, ns)
		if err != nil {
			return nil, err
		}
		from = s.Revision + 1
	}
	f := &follower{logs: lg, ns: ns, shard: id, from: from}
	f.ctx, f.cancel = context.WithCancel(lg.mesh.Ctx)
	return f, nil
}

// Close implements service.Follower.
func (f *follower) Close() error {
	f.cancel()
	return nil
}

// Next implements service.Follower.
func (f *follower) Next(ctx context.Context) ([]mvcc.Event, int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.ctx, cancel)()
	tried := make(map[store.Voter]bool)
	for {
		c, err := f.logs.kv.ConfigOf(ctx, f.shard)
		if err != nil {
			return nil, 0, f.ended(ctx, err)
		}
		if !c.IsVoter(f.at) || tried[f.at] {
			v, ok := f.logs.untried(c, tried)
			if !ok {
				clear(tried)
				f.logs.refreshConfig(f.shard, c)
				if !mesh.Sleep(ctx, followRetryPause) {
					return nil, 0, f.ended(ctx, ctx.Err())
				}
				continue
			}
			f.at = v
		}
		events, next, err := f.ask(ctx, c)
		switch {
		case errors.Is(err, mvcc.ErrCompacted), errors.Is(err, mvcc.ErrLost), ctx.Err() != nil:
			return nil, 0, f.ended(ctx, err)
		case err != nil:
			tried[f.at] = true
			continue
		}
		if len(events) == 0 && f.lags(ctx, c, next) {
			again, cancel := context.WithTimeout(ctx, lagTime+f.logs.mesh.Trip(f.at))
			events, next, err = f.ask(again, c) // the change may have arrived just now
			cancel()
			if err != nil || len(events) == 0 {
				tried[f.at] = true
				continue
			}
		}
		f.from = next
		return events, next - 1, nil
	}
}

// lags reports whether the leader has reached revision next. If so, a member that had no changes is behind, perhaps because its
// disk is stalled.
func (f *follower) lags(ctx context.Context, c store.Config, next int64) bool {
	ctx, cancel := context.WithTimeout(ctx, lagTime+f.logs.travel(c, wire.LogStatus, true))
	defer cancel()
	s, err := f.logs.Status(ctx, f.ns)
	return err == nil && s.Revision >= next
}

// followRetryPause is the backoff after no member has answered.
const followRetryPause = 50 * time.Millisecond

// ended returns the error of a Next that stops: ErrClosed after Close, else the error of ctx, else err.
func (f *follower) ended(ctx context.Context, err error) error {
	if f.ctx.Err() != nil {
		return client.ErrClosed
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// ask polls the current member for changes. It also returns the revision to ask for next.
//
// A long revision comes in parts. The reply with such a part has, in place of the next revision, minus the number of the next
// event. The request for the next part has that number after the revision.
func (f *follower) ask(ctx context.Context, c store.Config) ([]mvcc.Event, int64, error) {
	var events []mvcc.Event
	for at := []int64{f.from}; ; {
		body, err := f.logs.poll(ctx, f.at, f.shard, c, wire.LogRequest{Op: wire.LogChanges, Body: appendNumbers(appendName(nil, f.ns), at...)})
		if err != nil {
			return nil, 0, err
		}
		var next int64
		if body, err = cutNumbers(body, &next); err != nil {
			return nil, 0, err
		}
		part, err := mvcc.DecodeEvents(body)
		if err != nil || len(part) == 0 && (next < 0 || events != nil) {
			return nil, 0, cmp.Or(err, errMoved)
		}
		if events == nil {
			events = part
		} else {
			events = append(events, part...)
		}
		if next >= 0 {
			return events, next, nil
		}
		at = []int64{part[0].KV.Mod, -next}
	}
}

// poll makes a long poll: the member answers when something has happened, or after followWait. It fails earlier if the
// first hop falls silent.
func (lg *Logs) poll(ctx context.Context, at store.Voter, id store.ShardID, c store.Config, req wire.LogRequest) ([]byte, error) {
	ctx, cancel := rpc.WithPatience(ctx, followWait+mesh.ConfigTimeout)
	defer cancel()
	var r wire.LogReply
	var err error
	req.Member = at.Incarnation
	if at.Peer == lg.mesh.Self.Peer {
		r = lg.follow(ctx, id, c.Epoch, &req)
	} else {
		h := rpc.Header{Method: wire.MethodFollow, Shard: uint32(id), Epoch: c.Epoch}
		ctx, stop := lg.mesh.UntilSilent(ctx, cmp.Or(lg.routes.via(at.Peer), at.Peer))
		defer stop()
		r, err = lg.call(ctx, at.Peer, h, &req)
	}
	if err != nil {
		return nil, err
	}
	switch r.Status {
	case wire.LogOK:
		return r.Body, nil
	case wire.LogRefused:
		res, err := mvcc.DecodeResult(r.Body)
		return nil, errors.Join(err, res.Err)
	case wire.LogReferral:
		lg.kv.LearnConfig(id, c, r.Config)
	default:
	}
	return nil, errMoved
}

// await waits for a signal on news, and reports whether one came. It gives up at end, or earlier if this member has lost
// contact with the leader, since no changes would arrive then.
func (g *group) await(ctx context.Context, news <-chan struct{}, end time.Time) bool {
	for time.Now().Before(end) {
		select {
		case <-news:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(min(touchEvery, time.Until(end))):
		}
		if l := g.leader.Load(); l == nil || *l != g.logs.mesh.Self && (!g.isReachable(*l) || g.logs.routes.via(l.Peer) != "") {
			break
		}
	}
	return false
}

// ServeFollow answers a peer that follows a namespace.
func (lg *Logs) ServeFollow(ctx context.Context, req *rpc.Request) ([]byte, error) {
	id, err := lg.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	in, err := wire.ParseLogRequest(req.Detach())
	if err != nil {
		return nil, err
	}
	req.Park()
	r := lg.follow(ctx, id, req.Epoch, &in)
	return wire.AppendLogReply(nil, &r), nil
}

// follow answers a long poll: with changes as soon as there are some, or with none after followWait. A LogTurn request waits
// for a lock instead.
func (lg *Logs) follow(ctx context.Context, id store.ShardID, epoch uint64, req *wire.LogRequest) wire.LogReply {
	c := lg.replica.Shards.Config(id)
	if c.Epoch > epoch || !c.IsVoter(lg.mesh.Self) || req.Member != lg.mesh.Self.Incarnation {
		return wire.LogReply{Status: wire.LogReferral, Config: c}
	}
	g := lg.group(id)
	if g != nil && req.Op == wire.LogTurn {
		return g.serveTurn(ctx, req.Body)
	}
	ns, rest, err := cutName(req.Body)
	var from, skip int64
	if err == nil {
		rest, err = cutNumbers(rest, &from)
	}
	if err == nil && len(rest) > 0 {
		_, err = cutNumbers(rest, &skip)
	}
	if g == nil || err != nil {
		return wire.LogReply{Status: wire.LogElsewhere}
	}
	size := followBytes
	if req.Op != wire.LogChanges { // a peer of an earlier release needs whole revisions
		size = 8 * maxReply // the machine overrates the size of short events
	}
	g.memory.noteRead(ns, nil)
	end := time.Now().Add(followWait)
	for waits := true; ; {
		events, next, news, err := g.changes(ns, from, skip, size)
		switch {
		case err != nil:
			return g.failed(err)
		case len(events) > 0 || next > from || !waits:
			body := mvcc.AppendEvents(appendNumbers(nil, next), events)
			if req.Op != wire.LogChanges && (next < 0 || len(body) > maxReply) {
				return refused(mvcc.ErrCompacted) // so its watches end, and their clients read the keys again
			}
			return wire.LogReply{Body: body}
		}
		waits = g.await(ctx, news, end)
	}
}

// changes returns a page of mvcc.Machine.Changes, where to go on (see follower.ask), and a channel that is closed when there are
// more.
func (g *group) changes(ns string, from, skip int64, size int) (events []mvcc.Event, next int64, news <-chan struct{}, err error) {
	g.state.RLock()
	defer g.state.RUnlock()
	if g.differs() {
		return nil, from, nil, errMoved
	}
	if g.machine == nil || g.machine.Busy(ns) {
		return nil, from, g.news, nil
	}
	if s, _ := g.machine.Status(ns); from > s.Revision {
		return nil, from, g.news, nil
	}
	if events, next, skip, err = g.machine.Changes(ns, from, skip, followEvents, size); skip > 0 {
		next = -skip
	}
	return events, next, g.news, err
}
