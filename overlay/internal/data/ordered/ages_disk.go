package ordered

import (
	"encoding/binary"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// The ages are stored beside the state machine's values, under a first byte that it does not use. So they share its batches,
// and a snapshot carries them to a new member. Numbers have 8 bytes.
//
//	t                   format, last applied index, clock in nanoseconds, whether there is a pledge
//	t LEASE NAMESPACE   an age: index of the grant, since, ofKey, renewed
//
// Earlier releases neither read nor update the ages. So they are valid only if their index is the state machine's.
const (
	agesKey    = 't'
	agesFormat = 1

	// The clock is saved at intervals of 1/8 of the youngest age, within these bounds. A restart loses the time since.
	minClockPause = time.Second
	maxClockPause = time.Minute
)

// loadAges reads the ages of a state machine whose last entry has the given term. If they are missing or stale, all ages begin
// now.
func loadAges(s mvcc.Storage, m *mvcc.Machine, term uint64) (ages, error) {
	now := time.Now()
	a := ages{of: make(map[leaseKey]*age), dirty: make(map[leaseKey]bool), term: term, began: now, changed: now, saved: now}
	current := false
	err := s.Walk([]byte{agesKey}, nil, func(key, value []byte) bool {
		var n [4]int64
		_, err := cutNumbers(value, &n[0], &n[1], &n[2], &n[3])
		if len(key) == 1 { // the header sorts first
			if current = err == nil && n[0] == agesFormat && uint64(n[1]) == m.Applied(); current {
				a.base, a.pledged = time.Duration(n[2]), n[3] != 0
			}
		} else if len(key) >= 1+8 {
			lease := leaseKey{string(key[1+8:]), int64(binary.BigEndian.Uint64(key[1:]))}
			if current && err == nil {
				a.of[lease] = &age{granted: uint64(n[0]), since: time.Duration(n[1]), ofKey: n[2] != 0, renewed: n[3] != 0}
			} else {
				a.set(lease, nil)
			}
		}
		return true
	})
	if !current {
		// This includes short leases: other members may have ages for them, and need a notice of a renewal.
		m.Leases(func(ns string, l mvcc.Lease) bool {
			a.set(leaseKey{ns, l.ID}, &age{granted: l.Granted, renewed: true})
			return true
		})
	}
	return a, err
}

// unsaved returns the changes to write with the state machine's batch at index applied.
func (a *ages) unsaved(applied uint64) (list []mvcc.Change) {
	if len(a.of) == 0 && len(a.dirty) == 0 {
		return nil
	}
	a.saved = time.Now()
	list = append(list, mvcc.Change{Key: []byte{agesKey}, Value: appendNumbers(nil, agesFormat, int64(applied), int64(a.now()), bit(a.pledged))})
	for key := range a.dirty {
		c := mvcc.Change{Key: append(appendNumbers([]byte{agesKey}, key.id), key.namespace...)}
		if v := a.of[key]; v != nil {
			c.Value = appendNumbers(nil, int64(v.granted), int64(v.since), bit(v.ofKey), bit(v.renewed))
		}
		list = append(list, c)
	}
	clear(a.dirty)
	return list
}

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

// due returns the time until the clock must be saved again.
func (a *ages) due() time.Duration {
	if len(a.of) == 0 {
		return time.Hour
	}
	return min(max(a.saved.Sub(a.changed)/8, minClockPause), maxClockPause) - time.Since(a.saved)
}

// saveClock schedules a write of the clock although no entry was applied, unless the disk is nearly full. It also forgets the
// leases of dropped namespaces.
func (g *group) saveClock() {
	a := &g.ages
	a.saved = time.Now()
	g.state.RLock()
	for key := range a.of {
		if _, err := g.machine.Lease(key.namespace, key.id); err != nil {
			a.set(key, nil)
		}
	}
	g.state.RUnlock()
	if g.unsaved.IsZero() && g.logs.ownRoom().Disk > 0 {
		g.unsaved = a.saved
	}
}
