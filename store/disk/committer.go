package disk

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/store"
)

// committer is the one goroutine that writes to the engine. Everything that waits in the queue when it
// comes back from the disk becomes the next group: one transaction with one sync. So a single write waits
// for nobody, and many writes share the cost of a sync.
//
// Each group goes through run, plan, which decides what each request changes, and commit, which writes that and brings the
// totals up to date.
type committer struct {
	s      *Store
	engine engine // the same as Store.engine, which belongs to readers; nil if it could not be opened again

	// These describe the group that is being committed. They are kept between groups to reuse their memory.
	group   []*request
	ops     []op
	changes []change       // changes[i] is what ops[i] does to the totals
	index   map[string]int // the position in ops of the change to a key
	reader  recordReader
	packed  []byte // has the values of ops that are packed records
	full    bool   // less than the reserve is free
	growth  int64  // how many bytes the group adds to the records

	lastRoomCheck time.Time // when the file system was last found to have enough free space

	number        uint64 // number of the last commit that was tried
	totalsRemoved bool   // the totals on disk were removed, because they are out of date
	// failed is set after a commit failed. The engine's memory may differ from its files then, so it is opened
	// again before the next commit.
	failed  bool
	recount map[store.ShardID]bool // shards whose totals may be wrong
	tries   int                    // how often the engine did not open, since it was open last
}

// change is what an op does to the totals of its shard.
type change struct {
	record   bool // the op changes a record; the other fields are not used otherwise
	shard    store.ShardID
	view     store.View // has the namespace and the key of the record
	old, now held       // the record on disk, and what replaces it
	at       pointer    // where the record on disk lies in the value log; zero if it does not, or that is not known
	lost     bool       // the record on disk is damaged, so old is zero
}

// replaces reports whether the engine has a record at the key of the change.
func (ch *change) replaces() bool { return ch.lost || !ch.old.version.IsZero() }

// run commits group after group, until the queue is closed and empty. In between it tidies up, and opens an
// engine again that did not open.
func (c *committer) run() {
	defer close(c.s.stopped)
	for {
		patience := time.Duration(0)
		if c.engine == nil {
			patience = retryOpen << min(c.tries, 6)
		} else if c.backlog() {
			patience = idleBeforeTidy
		}
		var ok bool
		if c.group, ok = c.s.queue.take(c.group[:0], patience); !ok {
			return
		}
		if len(c.group) == 0 {
			if c.engine != nil {
				c.tidy()
			} else if err := c.reopen(true); err != nil {
				c.tries++
				c.s.opts.Logger.Warn("reopen storage engine", "err", err)
			}
			continue
		}
		began := time.Now()
		for _, r := range c.group {
			c.s.opts.Times.Between(times.DiskQueue, r.queued, began, 1)
		}
		err := c.commit()
		if c.s.Fault() != nil || err != nil {
			c.s.refused.Store(fault{err})
		}
		c.s.opts.Times.Since(times.DiskSync, began, len(c.group))
		if c.s.crashed.Load() {
			err = ErrClosed // a crashed process answers nobody
		}
		for i, r := range c.group {
			if r.err == nil {
				r.err = err
			}
			r.seq.note(r.err)
			c.group[i] = nil
			r.finish()
		}
		if c.full && len(c.ops) == 0 && c.backlog() {
			c.tidy() // callers who try refused writes again may never leave the committer idle
		}
		if len(c.group) > 1 {
			runtime.Gosched() // so that those who were just answered can join the next group
		}
	}
}

const (
	// idleBeforeTidy is how long no request must have come before the committer tidies up.
	idleBeforeTidy = 20 * time.Millisecond
	// retryOpen is after what time the committer tries again to open an engine. Without one nothing can be
	// read. The time doubles with each try, up to 64 s, since opening may read all files.
	retryOpen = time.Second
)

// tidier is an engine with housekeeping that can wait until there is nothing else to write.
type tidier interface {
	// backlog reports whether there is something to do.
	backlog() bool
	// tidy does a part of it, in one transaction together with ops.
	tidy(ops []op) error
}

// backlog reports whether the engine has housekeeping to do.
func (c *committer) backlog() bool {
	t, ok := c.engine.(tidier)
	return ok && !c.failed && t.backlog()
}

// tidy lets the engine do a part of its housekeeping, in a commit of its own.
func (c *committer) tidy() {
	t, ok := c.engine.(tidier)
	if !ok {
		return
	}
	c.number++
	number := sealNumber(c.number)
	if err := t.tidy([]op{{key: commitKey, value: number}}); err != nil {
		c.failed = true
		c.s.opts.Logger.Warn("tidy up storage engine", "err", err)
		return
	}
	c.noteSynced(number)
}

// noteSynced records that the last commit is synced. number is its number, as sealNumber returns it. An error only makes
// the check at the next opening weaker.
func (c *committer) noteSynced(number []byte) {
	c.s.commits.Store(c.number)
	if c.s.folder == nil || c.s.opts.NoSync {
		return
	}
	if err := c.s.folder.noteCommitted(number); err != nil {
		c.s.opts.Logger.Debug("note commit", "err", err)
	}
}

// commit brings the group to disk. Its error is for every request that has none of its own.
func (c *committer) commit() error {
	if c.failed = c.s.harmed.Swap(false) || c.failed; c.failed {
		if err := c.reopen(true); err != nil {
			return c.s.classify(err)
		}
	}
	if c.s.checkSpare.Swap(false) {
		if err := c.s.spare.renew(c.engine); err != nil {
			return c.s.classify(err)
		}
	}
	c.plan()
	if len(c.ops) == 0 {
		return nil
	}
	for i, ch := range c.changes {
		c.ops[i].replacesLarge = ch.lost || ch.old.bytes >= minMediumRecord
		c.ops[i].replaced = ch.at
		c.ops[i].medium = ch.now.bytes >= minMediumRecord && !c.full
	}
	if !c.totalsRemoved {
		c.ops = append(c.ops, op{key: totalsKey})
		c.changes = append(c.changes, change{})
	}
	c.number++
	number := sealNumber(c.number)
	c.ops = append(c.ops, op{key: commitKey, value: number})
	c.changes = append(c.changes, change{})
	size := 0
	for _, o := range c.ops {
		size += o.size()
	}
	if err := c.write(); err != nil {
		c.failed = true
		for _, ch := range c.changes {
			c.markForRecount(ch)
		}
		// The listener is told before and after the recount. So every fingerprint that shows a change of
		// this group is covered by one of the two calls.
		l := c.s.opts.Listener
		if l != nil {
			l.Doubt()
		}
		c.count()
		if l != nil {
			l.Doubt()
		}
		return fmt.Errorf("commit: %w", c.s.classify(err))
	}
	c.totalsRemoved = true
	c.noteSynced(number)
	c.updateTotals()
	if c.engine.settle(size) && c.s.Room().Disk > 0 { // closing and compacting take space
		if err := c.reopen(false); err != nil {
			c.failed = true
			c.s.opts.Logger.Warn("reopen storage engine", "err", err)
		}
	}
	return nil
}

// write commits ops, and keeps the cache true.
func (c *committer) write() error {
	for i := range c.changes {
		if c.changes[i].replaces() {
			c.s.cache.begin(c.ops[i].key)
		}
	}
	err := c.engine.commit(c.ops)
	if err == nil {
		err = c.s.spare.add(c.engine, c.ops)
	}
	for i := range c.changes {
		switch ch := &c.changes[i]; {
		case !ch.replaces():
		case err != nil || ch.now.version.IsZero():
			c.s.cache.end(c.ops[i].key, nil)
		default:
			c.s.cache.end(c.ops[i].key, ch.view.Raw())
		}
	}
	return err
}

// updateTotals brings the totals up to date after a commit, and tells the listener.
func (c *committer) updateTotals() {
	// The listener comes first, so that whoever sees a change in a fingerprint can rely on the listener
	// having been told.
	if l := c.s.opts.Listener; l != nil {
		for _, ch := range c.changes {
			if ch.record && ch.now != ch.old && !ch.now.version.IsZero() {
				l.Changed(ch.shard, ch.view)
			}
		}
	}
	c.s.totals.apply(c.changes)
	for _, ch := range c.changes {
		if ch.lost {
			c.markForRecount(ch)
		}
	}
	c.count()
}

// markForRecount notes that the totals of a change's shard may be wrong.
func (c *committer) markForRecount(ch change) {
	if ch.record {
		c.recount[ch.shard] = true
	}
}

// count counts the shards again whose totals may be wrong. After a failed commit they remain marked until
// the engine has been opened again.
func (c *committer) count() {
	if len(c.recount) > 0 {
		c.s.cache.clear() // it may have records that are damaged on disk, or that a failed commit has replaced after all
	}
	for shard := range c.recount {
		t, err := countShard(c.engine, shard)
		if err != nil {
			c.s.opts.Logger.Warn("recount shard", "shard", shard, "err", err)
			continue
		}
		c.s.totals.set(shard, t)
		if !c.failed {
			delete(c.recount, shard)
		}
	}
}

// reopen closes the engine and opens it again. That is needed after a failed commit (failed is true), or
// when the engine asks for it. Reads wait meanwhile. If the engine does not open, reads fail until it does.
func (c *committer) reopen(failed bool) error {
	s := c.s
	if failed {
		if err := s.probe(); err != nil {
			return err // reads go on with what there is
		}
		s.checking.Store(true)
		defer s.checking.Store(false)
	}
	s.exclude()
	defer s.mu.Unlock()
	if s.crashed.Load() {
		return ErrClosed
	}
	if c.engine != nil {
		if err := closeEngine(c.engine); err != nil {
			s.opts.Logger.Debug("close storage engine", "err", err)
		}
	}
	e, err := openEngine(s.engineDir(), s.opts, failed)
	if err == nil && failed {
		if err = c.settle(e); err != nil {
			err = errors.Join(err, closeEngine(e))
		}
	}
	if err != nil {
		c.engine, s.engine, s.engineErr = nil, nil, s.classify(err)
		return err
	}
	c.engine, s.engine, c.failed, c.tries = e, e, false, 0
	c.count()
	if failed && s.filter.wanting() {
		s.startLearning() // what was under way ended when the engine was closed
	}
	return nil
}

// settle takes in what the engine has lost, after its files were checked.
func (c *committer) settle(e engine) error {
	c.s.harmed.Store(false)
	found, number, err := c.s.settleEngine(e)
	if err != nil {
		return err
	}
	c.number = max(c.number, number)
	for _, d := range found {
		if d.Space == Records {
			c.recount[d.Shard] = true
		}
	}
	if l := c.s.opts.Listener; len(found) > 0 {
		c.s.damage.Add(1)
		if l != nil {
			l.Doubt()
		}
	}
	return c.s.spare.renew(e)
}
