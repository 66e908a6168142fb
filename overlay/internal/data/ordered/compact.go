package ordered

import (
	"maps"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// Keep says how long past revisions of a namespace can be read: until any of its fields is exceeded.
type Keep struct {
	Age       time.Duration
	Revisions int64
	Written   uint64 // bytes that were written to the shard since
	// Every is how often a leader that is busy notes the revisions, and compacts.
	Every time.Duration
}

var defaultKeep = Keep{Age: 10 * time.Minute, Revisions: 100_000, Written: 256 << 20, Every: 5 * time.Second}

const (
	// collectItems is how much of what compactions left a replica frees in one step.
	collectItems = 256
	// collectPause is the pause between two such steps: proposals go first.
	collectPause = 5 * time.Millisecond
)

// past is what a leader has seen when it looked at its namespaces.
type past struct {
	at        time.Time
	written   uint64           // group.written at that time
	revisions map[string]int64 // of the namespaces that had changed since it looked before
}

// history tells a leader which revision each namespace had some time ago, since revisions have no times. It looks at all of
// them now and then, and keeps only what has changed since. So a namespace that rests costs nothing.
type history struct {
	list []past           // of each time within Keep, the oldest first
	next time.Time        // when it looks again
	last map[string]int64 // revisions when it looked last
	old  map[string]int64 // revisions at the newest time that is not within Keep: what is below may be compacted
}

// due returns after how long the leader has to look again, since entries were applied after it looked last.
func (h *history) due(written uint64) time.Duration {
	if n := len(h.list); n > 0 && h.list[n-1].written == written || n == 0 && written == 0 {
		return time.Hour
	}
	return time.Until(h.next)
}

// begin notes that the leader looks at the revisions now, which it then hands to see. What is not within keep any more
// becomes old.
func (h *history) begin(now time.Time, written uint64, keep Keep) {
	if h.last == nil {
		h.last, h.old = make(map[string]int64), make(map[string]int64)
	}
	for len(h.list) > 0 {
		p := h.list[0]
		if now.Sub(p.at) < keep.Age && written-p.written < keep.Written {
			break
		}
		maps.Copy(h.old, p.revisions)
		h.list = h.list[1:]
	}
	h.list, h.next = append(h.list, past{at: now, written: written}), now.Add(keep.Every)
}

// see takes in the revision of a namespace, after begin.
func (h *history) see(ns string, revision int64) {
	if h.last[ns] == revision {
		return
	}
	h.last[ns] = revision
	p := &h.list[len(h.list)-1]
	if p.revisions == nil {
		p.revisions = make(map[string]int64)
	}
	p.revisions[ns] = revision
}

// compactRevisions proposes to compact the namespaces up to revisions that are old enough. Compaction is an entry, so that all
// replicas can read the same revisions. The room is freed by collect, at each replica by itself.
func (g *group) compactRevisions() error {
	now, keep, h := time.Now(), g.logs.Keep, &g.history
	if g.logs.ownRoom().Disk <= 0 && g.logs.shortage(g.log.Config().Voters, 1, 0).refuses {
		keep.Revisions = 0 // deletes free space only when their past goes
	}
	h.begin(now, g.written, keep)
	var list []mvcc.Command
	g.state.RLock()
	for _, ns := range g.machine.Namespaces() {
		s, _ := g.machine.Status(ns)
		h.see(ns, s.Revision)
		to := min(max(h.old[ns], s.Revision-keep.Revisions), g.copies.oldest(ns, now), g.logs.holds.oldest(ns, now))
		// Each compaction is an entry: steps below a hundredth of what stays are not worth one.
		if to > s.Compacted+max((s.Revision-to)/100, 1) {
			list = append(list, mvcc.Command{Namespace: ns, Compact: to})
		}
	}
	g.state.RUnlock()
	for _, c := range list {
		switch err := g.proposeOwn(c); err {
		case nil:
		case raftlog.ErrBusy: //nolint:errorlint // proposeOwn returns it as it is
			return nil
		default:
			return err
		}
	}
	return nil
}

// collect frees some of the room that compactions have left. It does so in small steps, as callers wait meanwhile.
func (g *group) collect() error {
	if !g.garbage || time.Now().Before(g.collected.Add(collectPause)) {
		return nil
	}
	g.state.Lock()
	defer g.state.Unlock()
	more, err := g.machine.Collect(collectItems)
	g.garbage, g.collected = more, time.Now()
	if g.unsaved.IsZero() {
		g.unsaved = g.collected
	}
	return err
}
