package ordered

import (
	"encoding/binary"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// The ages lie beside the machine's values, under a first byte that the machine does not use. So they are written in the same batch
// as the machine's changes, and a copy of the state carries them to a new member. Numbers have 8 bytes.
//
//	t                   the format, the index of the last applied entry, the clock in nanoseconds, and whether there is a pledge
//	t LEASE NAMESPACE   an age: the index of the grant, the clock at its begin, ofKey and renewed
//
// Earlier releases neither read nor update them. So they count only if their index is that of the machine.
const (
	agesKey    = 't'
	agesFormat = 1

	// The clock is saved at pauses of an eighth of the youngest age, within these bounds. A restart loses the time since.
	minClockPause = time.Second
	maxClockPause = time.Minute
)

// loadAges reads the ages that belong to a machine, whose last entry is of a term. Where they are missing or out of date, the
// ages of all leases begin now.
func loadAges(s mvcc.Storage, m *mvcc.Machine, term uint64) (ages, error) {
	now := time.Now()
	a := ages{of: make(map[leaseKey]*age), dirty: make(map[leaseKey]bool), term: term, began: now, changed: now, saved: now}
	current := false
	err := s.Walk([]byte{agesKey}, nil, func(key, value []byte) bool {
		var n [4]int64
		_, err := cutNumbers(value, &n[0], &n[1], &n[2], &n[3])
		if len(key) == 1 { // it comes first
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
		// Short leases are among them. Other members may have ages of them, and need a notice if they are renewed.
		m.Leases(func(ns string, l mvcc.Lease) bool {
			a.set(leaseKey{ns, l.ID}, &age{granted: l.Granted, renewed: true})
			return true
		})
	}
	return a, err
}

// unsaved returns the changes that bring the disk up to date, for the batch of a machine that has applied an index.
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

// due returns after how long the clock has to be saved again.
func (a *ages) due() time.Duration {
	if len(a.of) == 0 {
		return time.Hour
	}
	return min(max(a.saved.Sub(a.changed)/8, minClockPause), maxClockPause) - time.Since(a.saved)
}

// saveClock has the next write of the state take the clock along, although no entry was applied. It also forgets the leases of
// namespaces that were dropped. A disk that is nearly full is spared the write.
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
