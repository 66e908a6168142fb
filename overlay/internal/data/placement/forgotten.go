package placement

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

const (
	// metaForgotten is the name under which the disk keeps the list.
	metaForgotten = "ring/forgotten"
	// keepForces is how many past decisions by force are remembered for the status.
	keepForces = 64
)

// Forgotten is the list of voters of which the operator said that they will not come back. Their
// shards go on without them, and without replacements if the ring has none. A voter that is forgotten
// by force is given up even where no majority is left. Its methods may be called from any goroutine.
type Forgotten struct {
	save func(ctx context.Context, list []byte) error

	saving  chan struct{} // holds a token while a goroutine changes the list and saves it
	unsaved bool          // the disk lacks a change, since it could not be saved; guarded by the token

	mu     sync.Mutex
	set    map[store.Voter]bool
	forces []wire.Force // decisions by force, in the order in which this peer heard of them
}

// loadForgotten reads the list as the disk has it. save writes a new one, and returns when it is on
// disk.
func loadForgotten(b []byte, save func(context.Context, []byte) error) (*Forgotten, error) {
	list, err := wire.ParseForgotten(b)
	if err != nil {
		return nil, fmt.Errorf("forgotten voters: %w", err)
	}
	f := &Forgotten{save: save, saving: make(chan struct{}, 1), set: make(map[store.Voter]bool), forces: list.Forces}
	for _, v := range list.Voters {
		f.set[v] = true
	}
	return f, nil
}

// has reports whether a voter is on the list.
func (f *Forgotten) has(v store.Voter) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.set[v]
}

// forced reports whether a voter is forgotten by force.
func (f *Forgotten) forced(v store.Voter) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.force(v) != nil
}

// forcing reports whether any voter is forgotten by force, and not back yet.
func (f *Forgotten) forcing() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.forces, func(force wire.Force) bool { return !force.Done })
}

// knows reports whether a decision by force is on record.
func (f *Forgotten) knows(force wire.Force) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.forces, func(g wire.Force) bool { return g.Voter == force.Voter && g.At.Equal(force.At) })
}

// force returns the decision by which a voter is forgotten by force now, or nil. The caller holds the
// lock.
func (f *Forgotten) force(v store.Voter) *wire.Force {
	for i := range f.forces {
		if force := &f.forces[i]; force.Voter == v && !force.Done {
			return force
		}
	}
	return nil
}

// List returns the voters on the list, sorted, and the decisions by force that are remembered.
func (f *Forgotten) List() wire.Forgotten {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := wire.Forgotten{Voters: make([]store.Voter, 0, len(f.set)), Forces: slices.Clone(f.forces)}
	for v := range f.set {
		list.Voters = append(list.Voters, v)
	}
	slices.SortFunc(list.Voters, func(v, w store.Voter) int {
		return cmp.Or(cmp.Compare(v.Peer, w.Peer), cmp.Compare(v.Incarnation, w.Incarnation))
	})
	return list
}

// ForgottenVoters returns the voters that the operator has said will not come back.
func (pl *Placement) ForgottenVoters() []store.Voter { return pl.Forgotten.List().Voters }

// active returns what other peers need to know: List without the decisions that are done.
func (f *Forgotten) active() wire.Forgotten {
	list := f.List()
	list.Forces = slices.DeleteFunc(list.Forces, func(force wire.Force) bool { return force.Done })
	return list
}

// mark adds to the list, and returns when that is on disk. It adds no more than wire.MaxForgotten
// voters in all. It reports whether anything was new.
func (f *Forgotten) mark(ctx context.Context, more wire.Forgotten) (bool, error) {
	return f.change(ctx, func() (changed bool) {
		for _, v := range more.Voters {
			if !f.set[v] && len(f.set) < wire.MaxForgotten {
				f.set[v], changed = true, true
			}
		}
		for _, force := range more.Forces {
			if !force.Done && f.set[force.Voter] && f.force(force.Voter) == nil && len(f.forces) < wire.MaxForces {
				f.forces, changed = append(f.forces, force), true
			}
		}
		return changed
	})
}

// unmark takes voters off the list. The decisions by force that concerned them are done.
func (f *Forgotten) unmark(ctx context.Context, voters []store.Voter) error {
	_, err := f.change(ctx, func() (changed bool) {
		for _, v := range voters {
			changed = changed || f.set[v]
			delete(f.set, v)
			if force := f.force(v); force != nil {
				force.Done = true
			}
		}
		// Of the decisions that are done, only the latest are kept.
		done := 0
		for _, force := range slices.Backward(f.forces) {
			if force.Done {
				done++
			}
		}
		f.forces = slices.DeleteFunc(f.forces, func(force wire.Force) bool {
			if force.Done && done > keepForces {
				done--
				return true
			}
			return false
		})
		return changed
	})
	return err
}

// change runs fn under the lock. It returns when the list is on disk, with what fn and earlier calls have changed.
func (f *Forgotten) change(ctx context.Context, fn func() bool) (changed bool, err error) {
	// One change is saved at a time, so that an older list never replaces a newer one on disk.
	select {
	case f.saving <- struct{}{}:
		defer func() { <-f.saving }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	f.mu.Lock()
	changed = fn()
	f.mu.Unlock()
	f.unsaved = f.unsaved || changed
	if !f.unsaved {
		return false, nil
	}
	list := f.List()
	err = f.save(ctx, wire.AppendForgotten(nil, &list))
	f.unsaved = err != nil
	return changed, err
}
