package ordered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A damaged replica asks the other members with MethodMend. They answer without a leader, and also while they are damaged
// themselves. A request is the incarnation of the member that is meant, one of these kinds, and a body. Numbers have 8 bytes.
const (
	// askRemains has no body. The reply has the head, whether it is sure, the applied index, whether the member leads, whether the shard
	// has ever had a namespace, and the first index, last index and term of each run of intact entries.
	askRemains = 1 + iota
	// askEntries has such a run. The reply has its first entries, each with its length in front.
	askEntries
	// askLoan has a request for mvcc.Lend.
	askLoan
)

// ServeMend answers a damaged replica.
func (lg *Logs) ServeMend(ctx context.Context, req *rpc.Request) ([]byte, error) {
	id, err := lg.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	var member, kind int64
	from, epoch := req.From, req.Epoch
	body, err := cutNumbers(req.Detach(), &member, &kind)
	if err != nil {
		return nil, err
	}
	req.Park()
	g := lg.group(id)
	if g == nil || epoch != lg.replica.Shards.SavedConfig(id).Epoch || uint64(member) != lg.mesh.Self.Incarnation {
		lg.catchUp(id, from, epoch)
		return nil, errOtherConfig
	}
	var reply []byte
	done := make(chan error, 1)
	g.do(func() {
		var err error
		reply, err = g.serveMend(epoch, kind, body)
		done <- err
	})
	select {
	case err := <-done:
		return reply, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

var errOtherConfig = errors.New("it goes by another configuration")

// serveMend is the part of ServeMend that runs in the loop.
func (g *group) serveMend(epoch uint64, kind int64, body []byte) ([]byte, error) {
	if g.config().Epoch != epoch || g.log != nil && g.log.Config().Epoch != epoch {
		return nil, errOtherConfig
	}
	left, err := g.remains()
	if err != nil {
		return nil, err
	}
	switch {
	case kind == askRemains:
		return appendRemains(g.remainsOf(left), g.isUsed()), nil
	case kind == askEntries:
		return left.appendRun(body)
	case kind != askLoan || !left.located || g.damaged:
		return nil, errors.New("it has no state to lend")
	case g.log == nil:
		body, err = mvcc.Lend(machineStorage{g.storage.disk, g.id, left.gen}, body)
	default:
		body, err = g.machine.Lend(body) // only the loop changes the machine
	}
	g.noteDamage(err)
	return body, err
}

// remains returns the log as it is on disk. If that is closed for damage, it returns what is left of it.
func (g *group) remains() (left *salvaged, err error) {
	ctx := g.logs.mesh.Ctx
	switch {
	case g.log != nil:
		if err := g.settle(ctx, true); err != nil {
			g.fail(err)
			return nil, err
		}
		saved, err := g.log.Log()
		return &salvaged{saved, true, g.storage.gen, true, g.applied()}, err
	case g.aside || !g.corrupt:
		return nil, errors.New("its log is paused")
	case g.repair.left == nil:
		g.awaitWrites()
		if left, err = g.storage.salvage(ctx, g.logs.mesh.Self, g.config()); err != nil {
			return nil, err
		}
		g.repair.left = left
	}
	if g.repair.left.sure && raftlog.MustForget(g.logs.mesh.Self, g.config(), g.repair.left.Head) {
		return nil, errOtherConfig
	}
	return g.repair.left, nil
}

// remainsOf describes this replica for raftlog.Mend.
func (g *group) remainsOf(left *salvaged) *raftlog.Remains {
	applied := left.applied
	if g.damaged || !stateHoles(holesOf(g.storage.doubts()), left.gen).Mendable() {
		applied = 0
	}
	r := raftlog.RemainsOf(left.Saved, left.sure, applied)
	r.Head.Commit, r.Leads = max(r.Head.Commit, left.applied), g.log != nil && g.log.Leads()
	return &r
}

func appendRemains(r *raftlog.Remains, used bool) (b []byte) {
	for _, n := range headFields(&r.Head) {
		b = appendNumbers(b, int64(*n))
	}
	b = appendNumbers(b, bit(r.Sure), int64(r.Applied), bit(r.Leads), bit(used))
	for _, run := range r.Runs {
		b = appendNumbers(b, int64(run.First), int64(run.Last), int64(run.Term))
	}
	return b
}

// parseRemains undoes appendRemains.
func parseRemains(b []byte) (r *raftlog.Remains, used bool, err error) {
	r = &raftlog.Remains{}
	next := func() uint64 {
		var n int64
		if err == nil {
			b, err = cutNumbers(b, &n)
		}
		return uint64(n)
	}
	for _, n := range headFields(&r.Head) {
		*n = next()
	}
	r.Sure, r.Applied, r.Leads, used = next() != 0, next(), next() != 0, next() != 0
	for last := uint64(0); len(b) > 0 && err == nil; {
		run := raftlog.Run{First: next(), Last: next(), Term: next()}
		if run.First <= last || run.Last < run.First || run.Term == 0 || len(r.Runs) > 2*slots {
			return nil, false, errors.New("malformed runs of entries")
		}
		r.Runs, last = append(r.Runs, run), run.Last
	}
	return r, used, err
}

// appendRun answers askEntries.
func (s *salvaged) appendRun(body []byte) (b []byte, err error) {
	var first, last, term int64
	if _, err := cutNumbers(body, &first, &last, &term); err != nil {
		return nil, err
	}
	for _, e := range s.Entries {
		if e.Index == uint64(first) && e.Term == uint64(term) && first <= last {
			if len(b) > 0 && len(b)+len(e.Data) > copyPart {
				break
			}
			b, first = appendItem(b, e.Data), first+1
		}
	}
	if len(b) == 0 {
		return nil, errors.New("it has those entries no more")
	}
	return b, nil
}

// askMend sends a request to another member.
func (g *group) askMend(ctx context.Context, c store.Config, to store.Voter, kind int64, body []byte) ([]byte, error) {
	ctx, cancel := rpc.WithPatience(ctx, mesh.OpTimeout)
	defer cancel()
	h := rpc.Header{Method: wire.MethodMend, Shard: uint32(g.id), Epoch: c.Epoch}
	b, err := g.logs.mesh.Host.Call(ctx, to.Peer, h, append(appendNumbers(nil, int64(to.Incarnation), kind), body...))
	g.health.borrowed.Add(uint64(len(b)))
	return b, err
}

// others returns the other members that are in the ring, the nearest first.
func (g *group) others(c store.Config) []store.Voter {
	return slices.DeleteFunc(g.logs.nearest(c), func(v store.Voter) bool { return v == g.logs.mesh.Self || !g.logs.mesh.Present(v) })
}

// givenUp returns the members that will not come back with their data. They count as having answered that they have lost all.
func (g *group) givenUp(c store.Config) []store.Voter {
	return slices.DeleteFunc(slices.Clone(c.Members()), func(v store.Voter) bool {
		return v == g.logs.mesh.Self || g.logs.mesh.Present(v) || !g.logs.repair.IsGivenUp(v)
	})
}

// askAll returns the remains of the members that answer, and whether one of them knows that the shard has had a namespace.
func (g *group) askAll(ctx context.Context, c store.Config, own *raftlog.Remains) (all map[store.Voter]*raftlog.Remains, used bool) {
	all, members := map[store.Voter]*raftlog.Remains{g.logs.mesh.Self: own}, g.others(c)
	for _, v := range g.givenUp(c) {
		all[v] = &raftlog.Remains{}
	}
	var mu sync.Mutex
	_ = g.logs.mesh.Each(ctx, len(members), func(ctx context.Context, i int) error {
		var r *raftlog.Remains
		b, err := g.askMend(ctx, c, members[i], askRemains, nil)
		uses := true
		if err == nil {
			r, uses, err = parseRemains(b)
		} else if errors.Is(err, &rpc.Error{Code: rpc.CodeUnknownMethod}) {
			// An earlier release does not tell its term. That is higher than the one of its last entry only during an election.
			if term, index, ok := g.logs.lastEntry(ctx, g.id, members[i]); ok {
				if r, uses, err = (&raftlog.Remains{Sure: true}), index > 0, nil; uses {
					r.Head, r.Runs, r.Mute = raftlog.Head{Term: term + 1, Last: index}, []raftlog.Run{{First: index, Last: index, Term: term}}, true
				}
			}
		}
		if mu.Lock(); err == nil {
			all[members[i]], used = r, used || uses
		}
		mu.Unlock()
		return nil
	})
	return all, used
}

// borrowEntries returns the log of a plan.
func (g *group) borrowEntries(ctx context.Context, c store.Config, own *salvaged, p raftlog.Plan) (raftlog.Saved, error) {
	saved := raftlog.Saved{Head: p.Head}
	for _, piece := range p.Pieces {
		for piece.First <= piece.Last {
			b, err := appendNumbers(nil, int64(piece.First), int64(piece.Last), int64(piece.Term)), error(nil)
			if piece.From == g.logs.mesh.Self {
				b, err = own.appendRun(b)
			} else {
				b, err = g.askMend(ctx, c, piece.From, askEntries, b)
			}
			for first := true; err == nil && (first || len(b) > 0) && piece.First <= piece.Last; first = false {
				e := raftlog.Entry{Index: piece.First, Term: piece.Term}
				e.Data, b, err = cutItem(b)
				saved.Entries, piece.First = append(saved.Entries, e), piece.First+1
			}
			if err != nil {
				return saved, fmt.Errorf("entries from %s: %w", g.logs.mesh.FormatID(piece.From.Peer), err)
			}
		}
	}
	return saved, nil
}

// lendOwn is the mvcc.Lender of the machine that ran last. It has the small records of the state in memory.
func (g *group) lendOwn(request []byte) ([]byte, error) {
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil {
		return nil, errors.New("no machine has run")
	}
	return g.machine.Lend(request)
}

// lenders returns the members that mvcc.Mend may ask. One that has not answered is not asked again, and silent then reports true.
func (g *group) lenders(ctx context.Context, c store.Config) (list []mvcc.Lender, silent *bool) {
	members := g.others(c)
	silent = new(len(members)+len(g.givenUp(c)) < len(c.Members())-1)
	for _, v := range members {
		var gone error
		list = append(list, func(request []byte) ([]byte, error) {
			if gone != nil {
				return nil, gone
			}
			b, err := g.askMend(ctx, c, v, askLoan, request)
			if err != nil && !errors.Is(err, &rpc.Error{Code: rpc.CodeInternal}) {
				gone, *silent = err, true
			}
			return b, err
		})
	}
	return list, silent
}
