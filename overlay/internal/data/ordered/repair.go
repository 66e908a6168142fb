package ordered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A replica learns of damage from a read that fails, or from a doubt of its disk. It gives up the lead, and repairs itself in attempts:
//
//  1. It searches its values for further damage, while its log goes on (beginRepair).
//  2. If the log runs, its head and entries are in memory, and it writes them again (searched).
//  3. Otherwise, or if the state has holes, it closes the log. It fills the holes from other replicas (mvcc.Mend), and gets back
//     its head and entries (raftlog.Mend). Neither needs a leader, nor a replica without damage. It then opens the log again.
//  4. If that is not enough, it replaces the whole state, see refill.go.
//  5. If that fails too, it reports what is lost, serves the rest, and tries again later.
//
// These invariants hold:
//
//   - A doubt ends only after its range was written anew, so a crash leaves the repair to be done again.
//   - The log opens only with a sure head and all its entries. So a replica that may have forgotten a vote or an acknowledged entry
//     neither votes nor acknowledges.
//   - A state with holes may be in use. Each read of a hole fails, and an entry that needs one closes the log.
//   - Nothing that is intact is deleted before its replacement is on disk.
const (
	// The pause between attempts doubles from repairPause up to renewEvery, or up to maxReopenAfter while the log is closed.
	repairPause = 100 * time.Millisecond
	renewEvery  = time.Minute
	// mendTries is how many attempts fill holes before the whole state is copied. Other replicas may have to catch up first.
	mendTries = 3
)

// repairing is the state of a group's repair. The loop owns it.
type repairing struct {
	wanted    bool
	search    bool // a read has met a damaged value since the last search
	malformed bool // the state has values that make no sense, so it has to be replaced
	tries     int
	known     []disk.Doubt // the doubts after the last attempt
	left      *salvaged    // of the closed log; nil: not read yet
	lost      Loss         // by the last attempt
	resigned  time.Time
}

// failed returns the reply to a request that has met an error of the state machine. If that is damage, another member is to answer,
// unless no member has the data.
func (g *group) failed(err error) wire.LogReply {
	if l := g.health.lost.Load(); l != nil && errors.Is(err, disk.ErrInDoubt) && (l.Everywhere || g.leads.Load()) {
		return refused(mvcc.ErrLost)
	}
	g.found(err)
	return refused(err)
}

// found handles an error from reading the state machine. Any goroutine may call it.
func (g *group) found(err error) {
	if isDamage(err) {
		g.do(func() {
			g.noteDamage(err)
			g.resignDamaged()
		})
	}
}

// noteDamage has a repair begin if an error is damage.
func (g *group) noteDamage(err error) {
	switch r := &g.repair; {
	case errors.Is(err, disk.ErrInDoubt):
		g.noteDoubts()
	case errors.Is(err, disk.ErrCorrupt):
		if r.wanted, r.search = true, true; g.log != nil {
			r.tries = 0
		}
	case errors.Is(err, mvcc.ErrCorrupt) && (g.log == nil || time.Since(g.renewed) > renewEvery):
		r.wanted, r.malformed = true, true
	}
}

// noteDoubts has a repair begin at once if the disk has new doubts, and ends the repair if no damage is left.
func (g *group) noteDoubts() {
	r, doubts := &g.repair, g.storage.doubts()
	switch {
	case g.fetching != nil && g.fetching.repairs: // it changes the doubts itself
	case slices.ContainsFunc(doubts, func(d disk.Doubt) bool { return !slices.Contains(r.known, d) }):
		r.wanted, r.tries, r.known = true, 0, doubts
	case len(doubts) > 0:
		r.wanted = true
	case r.wanted && g.log != nil && !r.search && !r.malformed:
		if g.isUsed() {
			g.logs.mesh.Log.Info("the log of a shard is whole again", "shard", g.id)
		}
		g.repair, g.unrepaired = repairing{}, false
		g.health.lost.Store(nil)
	}
}

// checkFiles has the values searched if the disk missed some of the shard when it opened, unless that was done before.
func (g *group) checkFiles() {
	if _, shards := g.storage.disk.Missing(); slices.Contains(shards, g.id) && g.renewed.IsZero() {
		g.noteDamage(disk.ErrCorrupt)
	}
}

// resignDamaged transfers the lead of a damaged replica. It does so seldom, since the next leader may be damaged too.
func (g *group) resignDamaged() {
	if g.log == nil || !g.log.Leads() || time.Since(g.repair.resigned) < electionTime {
		return
	}
	g.repair.resigned = time.Now()
	if _, err := g.resign(); err != nil {
		g.fail(err)
	}
}

// renewDue returns the time until the next attempt.
func (g *group) renewDue() time.Duration {
	if !g.repair.wanted || g.fetching != nil || g.copied != nil || g.aside || g.log == nil && !g.corrupt {
		return time.Hour
	}
	most := renewEvery
	if g.log == nil {
		most = maxReopenAfter
	}
	return min(repairPause<<min(g.repair.tries, 10), most) - time.Since(g.renewed)
}

// inBackground runs a part of an attempt beside the loop, which then calls done. Group.abandon ends it.
func (g *group) inBackground(work func(context.Context) error, done func(error)) {
	ctx, cancel := context.WithCancel(g.logs.mesh.Ctx)
	w := &fetching{cancel: cancel, done: make(chan struct{}), repairs: true}
	begun := g.logs.mesh.Group.Start(func() {
		defer cancel()
		err := work(ctx)
		close(w.done)
		g.do(func() {
			if g.fetching == w {
				g.fetching = nil
				done(err)
			}
		})
	})
	if !begun {
		cancel() // the peer stops
		return
	}
	g.fetching = w
}

// beginRepair begins an attempt. After one that has failed, it first tries out whether other replicas can fill a hole now, so that a
// lasting loss does not interrupt the log again and again.
func (g *group) beginRepair() {
	r, c := &g.repair, g.config()
	g.renewed = time.Now()
	search, trial, state := r.search, g.log != nil && r.tries > 0, &salvaged{gen: g.storage.gen}
	var found mvcc.Holes
	lost, worthwhile := r.lost, true
	g.inBackground(func(ctx context.Context) (err error) {
		if search {
			found, err = g.storage.search(ctx)
		}
		if holes := stateHoles(holesOf(g.storage.doubts()), state.gen); trial && len(found) == 0 && len(holes) > 0 && holes.Mendable() {
			wrote := false
			left, now, why := g.mendState(ctx, c, state, holes, func([]disk.Write) error { wrote = true; return nil })
			if worthwhile = why != nil || wrote || !slices.Equal(left, holes); !worthwhile {
				lost = now
			}
		}
		return err
	}, func(err error) {
		if r.lost = lost; err == nil {
			err = g.searched(found, worthwhile)
		}
		if err != nil {
			r.search = r.search || search
			g.endAttempt(err)
		}
	})
	if r.search = false; r.tries == 0 && g.machine != nil && len(g.machine.Namespaces()) > 0 {
		g.resignDamaged()
	}
}

// searched goes on with an attempt, once the damaged values are known.
func (g *group) searched(found mvcc.Holes, worthwhile bool) error {
	ctx, c, r := g.logs.mesh.Ctx, g.config(), &g.repair
	if !c.IsMember(g.logs.mesh.Self) {
		return g.forgetDamaged()
	}
	if g.log == nil && !g.corrupt { // the disk has failed in another way
		return errors.New("the log is paused")
	}
	r.left = nil
	left, err := g.remains()
	if errors.Is(err, errOtherConfig) {
		return g.forgetDamaged()
	}
	if err != nil {
		return err
	}
	all := holesOf(g.storage.doubts()).Add(found...)
	holes := stateHoles(all, left.gen)
	if !holes.Mendable() { // so that other replicas do not count on this state
		if err := g.storage.suspect(ctx, statePrefix(left.gen), stateHoles(found, left.gen)...); err != nil {
			return err
		}
	}
	logHurt := len(all.Without(keysWith(statePrefix(left.gen)))) > 0
	if g.log == nil {
		g.mend(c, left, holes, logHurt)
		return nil
	}
	if logHurt {
		g.head = nil
		if err := errors.Join(g.storage.rewrite(ctx, left.Saved), g.storage.dropOthers(ctx)); err != nil {
			g.fail(err)
			return err
		}
	}
	switch {
	case r.malformed || len(holes) > 0 && !worthwhile && r.tries >= mendTries-1:
		g.copyOther(left, nil)
	case len(holes) > 0 && worthwhile:
		if err := errors.Join(g.save(ctx, nil), g.settle(ctx, true)); err != nil { // so that the machine can lend what it has in memory
			g.fail(err)
			return err
		}
		g.log, g.corrupt, r.left = nil, true, nil
		g.noteLeader()
		g.failAll(errMoved)
		return g.searched(found, true)
	default:
		g.endAttempt(nil)
	}
	return nil
}

// forgetDamaged drops data that is obsolete anyway.
func (g *group) forgetDamaged() error {
	err := g.forget()
	if err != nil {
		g.fail(err)
	}
	return err
}

// mend repairs a replica whose log is closed. holes are those of its state, and logHurt says that there are others.
func (g *group) mend(c store.Config, left *salvaged, holes mvcc.Holes, logHurt bool) {
	r, doubts := &g.repair, g.storage.doubts()
	if left.applied == 0 && holes.Has([]byte(mvcc.HeaderKey)) && g.machine != nil && g.applied() == g.saved {
		left = &salvaged{left.Saved, left.sure, left.gen, left.located, g.saved}
	}
	own := g.remainsOf(left)
	usable := left.located && (left.applied > 0 || holes.Mendable()) && !g.damaged && !r.malformed
	var plan raftlog.Plan
	var lost Loss
	saved, used := left.Saved, g.isUsed()
	if used && r.tries == 0 {
		g.logs.mesh.Log.Warn("repairing the log of a shard, since its data is damaged", "shard", g.id)
	}
	g.inBackground(func(ctx context.Context) (err error) {
		if usable && len(holes) > 0 {
			life := g.logs.mesh.Ctx // not ctx: a cancelled write may still happen
			holes, lost, err = g.mendState(ctx, c, left, holes, func(w []disk.Write) error {
				return errors.Join(g.storage.put(life, w), ctx.Err())
			})
			if err == nil {
				err = g.storage.suspect(life, statePrefix(left.gen), holes...)
			}
			if err == nil {
				err = g.storage.trust(life, doubts, keysWith(statePrefix(left.gen)))
			}
		}
		if own.Applied, usable = 0, usable && holes.Mendable(); usable {
			own.Applied = left.applied
		}
		h := left.Head
		if err != nil || left.sure && isWhole(left.Saved) && (!usable || h.StartIndex <= left.applied && left.applied <= h.Last) {
			return err
		}
		logHurt = true
		if plan, err = raftlog.Mend(g.logs.mesh.Self, c, map[store.Voter]*raftlog.Remains{g.logs.mesh.Self: own}); err != nil || plan.Copy {
			all, usedThere := g.askAll(ctx, c, own)
			plan, err = raftlog.Mend(g.logs.mesh.Self, c, all)
			used = used || usedThere
		}
		switch {
		case err != nil || plan.Copy:
		case used && !usable && (plan.Lost || plan.Risky && plan.Head.Last == 0): // it would go on as if little had ever been written
			lost, err = Loss{Everywhere: true}, errors.New("no replica has a state, or the entries that lead to one")
		default:
			saved, err = g.borrowEntries(ctx, c, left, plan)
		}
		return err
	}, func(err error) {
		ctx := g.logs.mesh.Ctx
		if r.lost, r.left = lost, nil; err == nil && used {
			err = g.noteEnd(ctx, plan)
		}
		if errors.Is(err, mvcc.ErrCorrupt) {
			r.search, r.malformed = true, r.tries > 0 // a damaged value is found by the search
		}
		if err == nil && plan.Copy {
			g.copyOther(left, &plan.Head)
			return
		}
		if err == nil && !left.located {
			err = g.storage.suspect(ctx, "", keysWith(statePrefix(left.gen)))
		}
		if err == nil && logHurt {
			g.storage.gen = left.gen
			err = g.storage.rewrite(ctx, saved)
		}
		if err == nil && (!usable || len(holes) > 0 && r.tries >= mendTries-1) {
			g.copyOther(&salvaged{saved, true, left.gen, left.located, left.applied}, nil)
			return
		}
		g.endAttempt(err)
	})
}

// mendState fills holes of a state from the other members. It returns the holes that are left, and what they mean.
func (g *group) mendState(ctx context.Context, c store.Config, of *salvaged, holes mvcc.Holes, write func([]disk.Write) error) (mvcc.Holes, Loss, error) {
	lenders, silent := g.lenders(ctx, c)
	if !holes.Mendable() {
		lenders = slices.Insert(lenders, 0, g.lendOwn)
	}
	left, lost, err := mvcc.Mend(stateRemains{&g.storage, of.gen, write}, of.applied, holes, lenders)
	return left, Loss{Parts: lost, Everywhere: len(lost) > 0 && !*silent}, errors.Join(err, ctx.Err())
}

// endAttempt ends an attempt, and has the log opened if it can be.
func (g *group) endAttempt(err error) {
	r := &g.repair
	r.tries++
	r.known, g.renewed = g.storage.doubts(), time.Now()
	if g.log == nil && g.corrupt && err == nil {
		g.reopen = time.Now()
	}
	if err != nil && (r.tries >= mendTries || errors.Is(err, errNoCopy) && (r.malformed || g.damaged)) {
		if !g.unrepaired || r.tries > 10 {
			g.logs.mesh.Log.Warn("repair the damaged log of a shard", "shard", g.id, "err", err)
		}
		g.unrepaired = true
		g.publishLoss(r.lost)
	} else if err == nil {
		g.noteDoubts()
	}
}

// noteEnd tells if a mended log may lack its last entries.
func (g *group) noteEnd(ctx context.Context, p raftlog.Plan) error {
	if !p.Lost && !p.Risky {
		return nil
	}
	g.logs.mesh.Log.Warn("most replicas of a shard have lost the end of its log, so its last changes may be lost", "shard", g.id, "index", p.Head.Last)
	end := appendNumbers(nil, time.Now().UnixMilli(), bit(p.Lost || p.Blind))
	if before, ok := g.logs.readEnd(g.id); ok && before.Certain {
		return nil
	}
	if err := g.storage.disk.PutMeta(ctx, metaName(endPrefix, g.id), end); err != nil {
		return fmt.Errorf("note the loss: %w", err)
	}
	return nil
}
