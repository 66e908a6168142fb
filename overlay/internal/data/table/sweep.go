package table

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// sweepEvery is how often a peer checks the revisions of its assigned tables.
	sweepEvery = 5 * time.Second
	// sweepParallel is how many tables a peer works on at the same time.
	sweepParallel = 4
	// maxRest bounds the time between two passes over a table with events that can expire, since clocks may be corrected.
	maxRest = time.Hour
)

// swept is what a peer remembers of a namespace that is assigned to it.
type swept struct {
	revision int64
	changed  time.Time // when the peer first saw that revision; zero: a pass has handled it
	passed   time.Time // when the last pass began
	due      time.Time // when a pass is due even without changes; zero: never

	info    client.TableInfo
	isTable bool
}

// isQuiet reports whether the last change is old enough for all batches to be merged.
func (s *swept) isQuiet(now time.Time) bool { return now.Sub(s.changed) > youngBatch+time.Second }

// isDue reports whether a pass is due: when changes have stopped, every compactEvery while they continue, and at s.due.
func (s *swept) isDue(now time.Time) bool {
	if !s.changed.IsZero() && (s.isQuiet(now) || now.Sub(s.passed) >= compactEvery) {
		return true
	}
	return !s.due.IsZero() && !now.Before(s.due)
}

// Start compacts this peer's assigned tables in the background, whether or not anybody appends to them.
func (ts *Tables) Start() {
	ts.mesh.Loop(func(ctx context.Context) {
		for known := map[string]*swept{}; mesh.Sleep(ctx, sweepEvery); {
			known = ts.sweep(ctx, known)
		}
	})
}

// Maintained returns this peer's assigned tables, sorted by name. Each table of the ring is assigned to one member. The state
// is that of the last pass, so it may be a minute old. A failed compaction shows as the table's problem. Maintained sends no
// message.
func (ts *Tables) Maintained() []client.TableInfo {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.Clone(ts.maintained)
}

// sweep runs the passes that are due, and returns the state for the next sweep.
func (ts *Tables) sweep(ctx context.Context, before map[string]*swept) map[string]*swept {
	now, known := time.Now(), make(map[string]*swept)
	var due []string
	for name, revision := range ts.logs.Assigned() {
		if CheckName(name) != nil {
			continue
		}
		s := cmp.Or(before[name], &swept{revision: -1})
		if s.revision != revision {
			s.revision, s.changed = revision, now
		}
		if known[name] = s; s.isDue(now) {
			due = append(due, name)
		}
	}
	_ = ts.mesh.EachAbreast(ctx, len(due), sweepParallel, func(ctx context.Context, i int) error { // it fails only when the peer stops
		s := known[due[i]]
		if s.passed = now; s.isQuiet(now) {
			s.changed = time.Time{}
		}
		s.info, s.isTable, s.due = ts.pass(ctx, due[i])
		if ts.mayHaveSaves(ctx, due[i]) {
			if clean, _ := ts.sweepSaves(ctx, due[i], true); !clean { // after an error, too
				s.due = time.Now().Add(compactEvery)
			}
		}
		return nil
	})
	var tables []client.TableInfo
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if s := known[name]; s.isTable {
			tables = append(tables, s.info)
		}
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.maintained = tables
	return known
}

// pass compacts a namespace if it is a table of events. It returns its state, and when it needs another pass.
func (ts *Tables) pass(ctx context.Context, name string) (info client.TableInfo, isTable bool, due time.Time) {
	if ts.mayBeTable(ctx, name) {
		info, isTable = ts.examine(ctx, name)
	}
	if !isTable || info.Made != nil {
		ts.forgetFailure(name)
		return info, isTable, due
	}
	err := ts.compact(ctx, name)
	if info, isTable = ts.examine(ctx, name); err == nil && info.Problem == "" {
		if due, err = ts.nextExpiry(ctx, info); err == nil {
			return info, isTable, due
		}
	}
	if info.Problem == "" && !errors.Is(err, client.ErrNotFound) {
		info = withProblem(info, err)
	}
	return info, isTable, time.Now().Add(compactEvery)
}

// mayBeTable reports whether the nearest replica of a namespace has one of a table's main keys. That is this peer's own, so
// other ordered namespaces cost no message.
func (ts *Tables) mayBeTable(ctx context.Context, name string) bool {
	return slices.ContainsFunc([]string{tablefmt.HeadKey, tablefmt.KeptKey, tablefmt.MadeKey}, func(key string) bool {
		_, err := ts.keys.Get(ctx, name+key, client.WithR(client.LevelOne))
		return !errors.Is(err, client.ErrNotFound)
	})
}

// nextExpiry returns when an unchanged table will have batches to delete, or the zero time if never.
func (ts *Tables) nextExpiry(ctx context.Context, info client.TableInfo) (time.Time, error) {
	list, err := ts.batches(ctx, info.Name, 0)
	switch {
	case err != nil || len(list) == 0:
		return time.Time{}, err
	case list[0].Next() <= info.First: // its deletion was postponed
		return time.Now().Add(compactEvery), nil
	case info.Age == 0:
		return time.Time{}, nil
	}
	oldest := slices.MinFunc(list, func(a, b tablefmt.Batch) int { return cmp.Compare(a.At, b.At) })
	rest := time.Until(time.Unix(oldest.At+1, 0).Add(info.Age))
	if rest < 0 { // expired but still there, because of a wrong date or a backup
		rest = compactEvery
	}
	return time.Now().Add(min(rest, maxRest)), nil
}
