package ordered

import (
	"maps"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// Keep is the retention of a namespace's past revisions. A revision may be compacted once any of the limits is exceeded.
type Keep struct {
	Age       time.Duration
	Revisions int64
	Written   uint64 // bytes written to the shard since the revision
	// Every is how often a busy leader samples the revisions, and compacts.
	Every time.Duration
}

var defaultKeep = Keep{Age: 10 * time.Minute, Revisions: 100_000, Written: 256 << 20, Every: 5 * time.Second}

const (
	// collectItems is how many compacted items a replica frees in one step.
	collectItems = 256
	// collectPause is the pause between two such steps, which lets proposals through.
	collectPause = 5 * time.Millisecond
)

// past is one sample of the namespaces' revisions.
type past struct {
	at        time.Time
	written   uint64           // group.written at that time
	revisions map[string]int64 // of the namespaces that changed since the sample before
}

// history tells a leader which revision each namespace had some time ago, since revisions carry no time. It samples all
// namespaces and keeps only what has changed, so an idle namespace costs nothing.
type history struct {
	list []past           // the samples within Keep, oldest first
	next time.Time        // when the next sample is due
	last map[string]int64 // revisions at the last sample
	old  map[string]int64 // revisions at the newest sample outside Keep; older ones may be compacted
}

// due returns the time until the next sample. None is due unless commands were applied since the last one.
func (h *history) due(written uint64) time.Duration {
	if n := len(h.list); n > 0 && h.list[n-1].written == written || n == 0 && written == 0 {
		return time.Hour
	}
	return time.Until(h.next)
}

// begin starts a sample, which the caller fills with see. Samples that fall outside keep move to h.old.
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

// see adds the revision of a namespace to the current sample.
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

// compactRevisions proposes to compact the revisions that are old enough. Compaction is a log entry, so that all replicas can
// read the same revisions. Each replica then frees the space by itself, in collect.
func (g *group) compactRevisions() error {
	now, keep, h := time.Now(), g.logs.Keep, &g.history
	if g.logs.ownRoom().Disk <= 0 && g.logs.shortage(g.log.Config().Voters, 1, 0).refuses {
		keep.Revisions = 0 // deletes free space only when their history is compacted
	}
	h.begin(now, g.written, keep)
	var list []mvcc.Command
	g.state.RLock()
	for _, ns := range g.machine.Namespaces() {
		s, _ := g.machine.Status(ns)
		h.see(ns, s.Revision)
		to := min(max(h.old[ns], s.Revision-keep.Revisions), g.copies.oldest(ns, now), g.logs.holds.oldest(ns, now))
		// Each compaction costs an entry, so skip those of less than 1% of the revisions that remain.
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

// collect frees some of the space of compacted revisions. It works in small steps, because it blocks callers.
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
