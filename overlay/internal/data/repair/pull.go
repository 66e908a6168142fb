package repair

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// Source is a voter from which a shard is pulled, and the configuration by which that is done.
type Source struct {
	id   store.ShardID
	by   replica.CallOptions
	from store.Voter

	damaged  bool // it has answered that it has doubts
	restores bool // the pull is one of keys that are in doubt here
}

// NewSource returns a voter of c as a source of a shard.
func NewSource(id store.ShardID, c store.Config, from store.Voter) Source {
	return Source{id: id, by: replica.CallOptions{Config: c, Push: true}, from: from}
}

// note takes in the status of an answer, and returns StatusOK if its content can be used.
func (s *Source) note(status store.Status) store.Status {
	if status != store.StatusDamaged {
		return status
	}
	s.damaged = true
	return store.StatusOK
}

// Pull goes through the keys of a shard that a voter holds, and makes this peer hold all of them.
// It begins after the full key after, where "" is the start. It ends early where the fingerprints
// agree, unless all is set.
//
// It returns the key up to which everything is here, so that a pull that was cut off can go on from
// there. Records whose versions are ahead of this peer's clock are left out, which is an error.
// So is a voter with doubts, from which it takes what is left.
func (p *Repairer) Pull(ctx context.Context, src Source, after string, all bool) (reached string, err error) {
	if err := p.checkServing(ctx, src); err != nil {
		return after, err
	}
	local := p.replica.Disk.Fingerprint(src.id)
	// Every shard that has records differs from the empty fingerprint, so the pull does not end early.
	if all {
		local = store.Fingerprint{}
	}
	pull := store.NewPull(src.id, p.mesh.Ring.Shards, local, after).By(p.rules(src))
	err = p.runPull(ctx, &src, pull)
	if src.damaged {
		return after, errors.Join(err, replica.ErrDamaged)
	}
	if pull.Passed() > 0 {
		why := fmt.Errorf("%d records of %s are ahead of this peer's clock: %w", pull.Passed(), p.mesh.FormatID(src.from.Peer), store.ErrSkew)
		return after, errors.Join(err, why)
	}
	return pull.Cursor(), err
}

// PullFrom makes this peer hold everything that a voter of c holds of a shard, at the cost of what differs.
// Records that are ahead of this peer's clock are left out.
func (p *Repairer) PullFrom(ctx context.Context, id store.ShardID, c store.Config, from store.Voter) error {
	_, err := p.Reconcile(ctx, id, c, from)
	return err
}

// Reconcile is PullFrom, and reports whether no record was left out, and the voter has no doubts.
func (p *Repairer) Reconcile(ctx context.Context, id store.ShardID, c store.Config, from store.Voter) (whole bool, err error) {
	whole, lag, err := p.reconcile(ctx, NewSource(id, c, from))
	return whole && !lag.src.damaged, err
}

// reconcile compares the hash trees of this replica and a voter's, and pulls what is newer there. It reports
// whether no record was left out, and what the voter seems to lack itself.
func (p *Repairer) reconcile(ctx context.Context, src Source) (whole bool, lag suspectedLag, err error) {
	ctx, cancel := context.WithTimeout(ctx, PullTimeout)
	defer cancel()
	if err := p.checkServing(ctx, src); err != nil {
		return false, lag, err
	}
	for {
		d, err := p.compareTrees(ctx, &src)
		if err != nil {
			return false, lag, err
		}
		whole, resumed, err := p.pullDiff(ctx, &src, d)
		if err == nil && resumed {
			continue // the voter may have got more since the pull began
		}
		if err == nil {
			if !src.damaged {
				p.noteMissed(src.id, src.from, false)
			}
			lag, err = p.findLag(ctx, src, d)
		}
		return whole, lag, err
	}
}

// checkServing returns nil once this peer serves by the configuration of a pull. A peer that has
// its seat back may have to drop old records first (store.State.Unclean). A comparison before that
// would count them as held.
func (p *Repairer) checkServing(ctx context.Context, src Source) error {
	status, c, err := p.replica.Shards.Admit(ctx, src.id, p.mesh.Self.Incarnation, src.by.Config.Epoch)
	return p.answered(ctx, src, status, c, err)
}

// rules says which records a pull that begins now leaves at its source: dead ones that this peer
// need not know, and those that are ahead of its clock.
func (p *Repairer) rules(src Source) store.Rules {
	state := p.replica.Shards.Snapshot(src.id)
	return store.Rules{Now: time.Now(), Horizon: src.by.Config.Horizon, Latest: max(replica.MaxClock(), state.Settled())}
}

// compareTrees finds the keys in which a voter's replica differs from this one. It walks down the
// voter's hash tree, and asks only for the children of nodes that differ.
func (p *Repairer) compareTrees(ctx context.Context, src *Source) (*store.Diff, error) {
	d := store.NewDiff()
	for len(d.Next()) > 0 {
		r, err := p.replica.AskNodes(ctx, src.from, src.id, src.by, store.NodesRequest{Nodes: d.Next()})
		src.by.Push = false // the first call told the voter of the configuration
		if err = p.answered(ctx, *src, src.note(r.Status), r.Config, err); err != nil {
			return nil, err
		}
		err = p.replica.Server.Throttle.Step(ctx, func() (bad error) {
			err := p.replica.Disk.Tree(ctx, src.id, func(mine *store.Tree) { bad = d.Answered(mine, r.Nodes) })
			return errors.Join(err, bad)
		})
		if err != nil {
			return nil, err
		}
	}
	return d, nil
}

// pullDiff pulls the records that a comparison found to be newer at the voter. It reports whether
// none was left out, and whether it went on with an earlier pull that was cut off.
func (p *Repairer) pullDiff(ctx context.Context, src *Source, d *store.Diff) (whole, resumed bool, err error) {
	if !d.Many() {
		if len(d.Paths()) == 0 {
			return true, false, nil
		}
		pull := store.NewRepair(src.id, p.mesh.Ring.Shards, d.Paths()).By(p.rules(*src))
		err = p.runPull(ctx, src, pull)
		return pull.Passed() == 0, false, err
	}
	after := p.cutOff(*src, false)
	pull := store.NewPull(src.id, p.mesh.Ring.Shards, p.replica.Disk.Fingerprint(src.id), after).By(p.rules(*src))
	err = p.runPull(ctx, src, pull)
	p.noteCutOff(*src, false, pull, err)
	return pull.Passed() == 0, after != "", err
}

// transfer names a pull of all keys of a shard from another member or, if push is set, the opposite of that.
type transfer struct {
	id   store.ShardID
	with store.Voter
	push bool
}

// cutOff returns the full key behind which a transfer goes on that was cut off, or "".
func (p *Repairer) cutOff(src Source, push bool) (after string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cut[transfer{src.id, src.from, push}]
}

// noteCutOff notes how far a transfer came that ended with err.
func (p *Repairer) noteCutOff(src Source, push bool, pull *store.Pull, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	this := transfer{src.id, src.from, push}
	if err == nil {
		delete(p.cut, this)
		return
	}
	maps.DeleteFunc(p.cut, func(t transfer, _ string) bool { return t.id == this.id && !src.by.Config.IsMember(t.with) })
	p.cut[this] = pull.Cursor()
}

// runPull takes the steps of a pull until it is done. It waits for one of the slots first. What to
// do next is decided by store.Pull, which does no I/O.
func (p *Repairer) runPull(ctx context.Context, src *Source, pull *store.Pull) error {
	ctx, cancel := context.WithTimeout(ctx, PullTimeout)
	defer cancel()
	select {
	case p.Slots <- struct{}{}:
		defer func() { <-p.Slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		st := pull.Next()
		if st.Kind == store.PullDone {
			return nil
		}
		if err := p.step(ctx, src, pull, st); err != nil {
			return err
		}
	}
}

// step does what a pull wants next: ask for a page of versions, compare them with those here, fetch
// records, or store them.
func (p *Repairer) step(ctx context.Context, src *Source, pull *store.Pull, st store.PullStep) error {
	switch st.Kind {
	case store.PullPage:
		r, err := p.replica.AskSync(ctx, src.from, src.id, src.by, st.Page)
		if err = p.answered(ctx, *src, src.note(r.Status), r.Config, err); err != nil {
			return err
		}
		return pull.Paged(r)
	case store.PullCompare:
		return p.replica.Server.Throttle.Step(ctx, func() error {
			held, err := p.replica.Server.Versions(src.id, st.Entries)
			if err != nil {
				return err
			}
			p.sift(src, st.Entries, held)
			return pull.Compared(held)
		})
	case store.PullFetch:
		r, err := p.replica.AskFetch(ctx, src.from, src.id, src.by, st.Fetch)
		if err = p.answered(ctx, *src, r.Status, r.Config, err); err != nil {
			return err
		}
		return pull.Fetched(r)
	case store.PullStore:
		records := make([][]byte, 0, len(st.Records))
		for _, v := range st.Records {
			if err := replica.CheckRegister(v, true); err != nil {
				return fmt.Errorf("source handed over: %w", err)
			}
			if p.replica.Verifier.Check(v) == nil { // a forged record is left out
				records = append(records, v.Raw())
			}
		}
		for some := range slices.Chunk(records, replica.StepRecords) {
			if err := p.replica.Server.Throttle.Step(ctx, func() error { return p.store(ctx, *src, some) }); err != nil {
				return err
			}
			p.replica.Repairs.Records.Add(uint64(len(some)))
		}
		pull.Stored()
	case store.PullDone:
	}
	return nil
}

// store writes records that were pulled, if the shard is still at the epoch of the pull. After a
// new epoch some of them may have been deleted, and their tombstones removed, so that they would
// come back.
func (p *Repairer) store(ctx context.Context, src Source, records [][]byte) error {
	status, c, pass, err := p.replica.Shards.BeginWrite(ctx, src.id, p.mesh.Self.Incarnation, src.by.Config.Epoch)
	if err = p.answered(ctx, src, status, c, err); err != nil {
		return err
	}
	defer p.replica.Shards.EndWrite(src.id, pass)
	_, err = p.replica.Disk.ApplyMany(ctx, src.id, records)
	p.replica.Shortage.Note(err)
	return err
}

// StatusError returns the error for a status that another replica answered, and nil for StatusOK.
// It first learns the newer configuration that came with a referral.
func (p *Repairer) StatusError(ctx context.Context, id store.ShardID, s store.Status, c store.Config) error {
	if s == store.StatusOK {
		return nil
	}
	if err := p.replica.Server.Learn(ctx, id, c); err != nil {
		return err
	}
	return fmt.Errorf("source answered %s", s)
}

// answered returns why a replica's answer cannot be used: the error of the call, or that of its status.
func (p *Repairer) answered(ctx context.Context, src Source, s store.Status, c store.Config, err error) error {
	if err != nil {
		return err
	}
	return p.StatusError(ctx, src.id, s, c)
}
