package ordered

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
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
	// trailSteps is into how many steps the samples of a trail divide each limit.
	trailSteps = 128
)

// past is one sample of a namespace's revision.
type past struct {
	at       time.Time
	written  uint64 // group.written at that time
	revision int64
}

// trail tells a leader which revision a namespace had some time ago, since revisions carry no time. It gets a sample only when
// the namespace has changed, so an idle one costs nothing.
type trail struct {
	id      uint32            // mvcc.Status.ID
	setting namespace.History // as it was last read
	samples []past            // oldest first
	unread  bool              // the namespace has changed since its setting was read
	warned  bool              // the log has said that a lack of space overrides the setting
}

// add adds a sample. It replaces the last one if the one before is still near, so a long retention takes no more memory.
func (t *trail) add(p past, keep Keep) {
	if n := len(t.samples); n > 1 && p.at.Sub(t.samples[n-2].at) < keep.Age/trailSteps && p.written-t.samples[n-2].written < keep.Written/trailSteps {
		t.samples = t.samples[:n-1]
	}
	t.samples, t.unread = append(t.samples, p), true
}

// horizon returns the revision below which keep allows to compact, as of the sample now.
func (t *trail) horizon(now past, keep Keep) int64 {
	to := now.revision - keep.Revisions
	for _, p := range t.samples {
		if now.at.Sub(p.at) < keep.Age && now.written-p.written < keep.Written {
			break
		}
		to = max(to, p.revision)
	}
	return to
}

// history has the trails of a leader's namespaces. The next leader starts anew, and so keeps revisions longer.
type history struct {
	trails  map[string]*trail
	next    time.Time // when the next sample is due
	written uint64    // group.written at the last sample
	reading bool      // settings are being read
}

// due returns the time until the next sample. None is due unless commands were applied since the last one.
func (h *history) due(written uint64) time.Duration {
	if h.written == written || h.reading {
		return time.Hour
	}
	return time.Until(h.next)
}

// keepOf returns the retention for a setting. History is not charged to the quota, so a setting other than auto holds only
// for so many bytes as the voters' quotas have left, and at least for those of auto.
func (g *group) keepOf(setting namespace.History) Keep {
	keep := g.logs.Keep
	if setting.Auto {
		return keep
	}
	quota := int64(math.MaxInt64)
	for _, v := range g.log.Config().Voters {
		r, _ := g.logs.roomOf(v, roomEvery)
		quota = min(quota, r.Quota)
	}
	keep.Age, keep.Revisions = cmp.Or(setting.Age, math.MaxInt64), cmp.Or(setting.Revisions, math.MaxInt64)
	keep.Written = max(keep.Written, uint64(max(quota, 0)))
	return keep
}

// sampleRevisions samples the namespaces, and starts to read the settings of those that may have something to compact. The
// settings lie in other shards, for which the loop must not wait.
func (g *group) sampleRevisions() {
	now, h := time.Now(), &g.history
	trails, full := make(map[string]*trail), g.isOutOfDisk()
	var names []string
	g.state.RLock()
	for _, ns := range g.machine.Namespaces() {
		if strings.Contains(ns, "/") {
			continue // the stage of a restore
		}
		s, _ := g.machine.Status(ns)
		t := h.trails[ns]
		if t == nil || t.id != s.ID {
			t = &trail{id: s.ID, setting: namespace.History{Auto: true}}
		}
		trails[ns] = t
		t.samples = slices.DeleteFunc(t.samples, func(p past) bool { return p.revision <= s.Compacted })
		if !isWorthCompacting(s, s.Revision) {
			continue
		}
		p, keep := past{now, g.written, s.Revision}, g.keepOf(t.setting)
		if n := len(t.samples); n == 0 || t.samples[n-1].revision != s.Revision {
			t.add(p, keep)
		}
		if t.unread || full || isWorthCompacting(s, t.horizon(p, keep)) {
			names = append(names, ns)
		}
	}
	g.state.RUnlock()
	h.trails, h.next, h.written = trails, now.Add(g.logs.Keep.Every), g.written
	h.reading = len(names) > 0 && g.logs.mesh.Group.Start(func() {
		settings := g.logs.readHistories(names)
		g.do(func() {
			if g.history.reading = false; g.log != nil && g.log.Leads() {
				if err := g.compactRevisions(names, settings); err != nil {
					g.fail(err)
				}
			}
		})
	})
}

// readHistories returns the settings of namespaces. It leaves out those that it cannot read.
func (lg *Logs) readHistories(names []string) map[string]namespace.History {
	ctx, cancel := context.WithTimeout(lg.mesh.Ctx, mesh.OpTimeout)
	defer cancel()
	list := make([]*namespace.History, len(names))
	_ = lg.mesh.Each(ctx, len(names), func(ctx context.Context, i int) error { // the next sample asks for the rest
		if ns, err := lg.settings(ctx, names[i]); err == nil {
			if setting, err := namespace.ParseHistory(ns.History); err == nil {
				list[i] = &setting
			}
		}
		return nil
	})
	settings := make(map[string]namespace.History)
	for i, setting := range list {
		if setting != nil {
			settings[names[i]] = *setting
		}
	}
	return settings
}

// isOutOfDisk reports whether the shard refuses writes for lack of disk space, also at this member.
func (g *group) isOutOfDisk() bool {
	return g.logs.ownRoom().Disk <= 0 && g.logs.shortage(g.log.Config().Voters, 1, 0).refuses
}

// isWorthCompacting reports whether a compaction frees 1% of the revisions that remain, since each costs an entry.
func isWorthCompacting(s mvcc.Status, to int64) bool {
	return to > s.Compacted && to > s.Compacted+max((s.Revision-to)/100, 1)
}

// compactRevisions proposes to compact the revisions that are old enough. A namespace whose setting is not known keeps them.
// Compaction is a log entry, so that all replicas can read the same revisions. Each replica then frees the space by itself, in
// collect.
func (g *group) compactRevisions(names []string, settings map[string]namespace.History) error {
	now, full := time.Now(), g.isOutOfDisk()
	for _, ns := range names {
		g.state.RLock()
		s, _ := g.machine.Status(ns)
		g.state.RUnlock()
		t := g.history.trails[ns]
		setting, known := settings[ns]
		if t == nil || t.id != s.ID || !known && !full {
			continue
		}
		if known {
			t.setting, t.unread = setting, false
		}
		p, keep := past{now, g.written, s.Revision}, g.keepOf(t.setting)
		wanted := t.horizon(p, Keep{Age: keep.Age, Revisions: keep.Revisions, Written: math.MaxUint64})
		if full {
			keep.Revisions = 0 // deletes free space only when their history is compacted
		}
		to := min(t.horizon(p, keep), g.copies.oldest(ns, now), g.logs.holds.oldest(ns, now))
		if !isWorthCompacting(s, to) {
			continue
		}
		if to > wanted && !t.setting.Auto && !t.warned {
			t.warned = true
			g.logs.mesh.Log.Warn("compacting more history than the namespace is set to keep, for lack of disk space or quota", "namespace", ns, "revision", to)
		}
		switch err := g.proposeOwn(mvcc.Command{Namespace: ns, Compact: to}); err {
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
	if g.hashes.running > 0 {
		g.garbage = false // until the hash ends
	}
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
	if g.noteDamage(err); isDamage(err) { // no result depends on it
		return nil
	}
	return err
}
