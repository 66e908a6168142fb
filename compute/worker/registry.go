package worker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/compute"
)

// Func is a Go function that tasks may run. It may be called many times at once. It must not keep or change
// the input, and should return soon after ctx ends.
type Func func(ctx context.Context, input []byte) ([]byte, error)

// Elsewhere is the error of a function that gives its task back, since this peer cannot run it now: its disk is full,
// for example. Another peer tries it. The task fails only when several attempts have ended like that.
type Elsewhere struct{ Err error }

// Error returns the reason.
func (e *Elsewhere) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *Elsewhere) Unwrap() error { return e.Err }

// Panic is the error of a function that has caught a panic in code that it called. It counts as if the function itself had
// panicked.
type Panic struct {
	Text  string // what the panic was about, and where the code was
	Stack []byte // as debug.Stack returned it
}

// Error returns the text.
func (p *Panic) Error() string { return compute.PanicPrefix + p.Text }

// ErrRegistered is returned for a name and version that already have a function.
var ErrRegistered = errors.New("already registered")

// Registry holds Go functions by name and version.
type Registry struct {
	mu    sync.RWMutex
	funcs map[string]entry // by full name
	needs map[string]compute.Resources
	keeps map[string]bool
}

// entry runs a task. Only Output and Fork of its result count.
type entry func(context.Context, *compute.Task) (compute.Result, error)

// NewRegistry returns an empty registry.
func NewRegistry() *Registry {
	return &Registry{funcs: make(map[string]entry), needs: make(map[string]compute.Resources), keeps: make(map[string]bool)}
}

// Register adds a function. A name without a version means version 1, see compute.FuncName. It fails if the
// name is not allowed, or is taken.
func (r *Registry) Register(name string, fn Func) error {
	return r.add(name, func(ctx context.Context, t *compute.Task) (compute.Result, error) {
		out, err := fn(ctx, t.Input)
		return compute.Result{Output: out}, err
	})
}

// add registers what runs the tasks of a name.
func (r *Registry) add(name string, run entry) error {
	full, err := compute.FuncName(name)
	if err != nil {
		return fmt.Errorf("register: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.funcs[full]; ok {
		return fmt.Errorf("register %s: %w", full, ErrRegistered)
	}
	r.funcs[full] = run
	return nil
}

// Need declares what each task of a registered function needs. keeps says that the function may keep memory and
// counted things from one task to the next, in a process that stays.
func (r *Registry) Need(name string, needs compute.Resources, keeps bool) error {
	full, err := compute.FuncName(name)
	if err != nil {
		return fmt.Errorf("declare needs: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.funcs[full] == nil {
		return fmt.Errorf("declare needs: %s is not registered", full)
	}
	r.needs[full], r.keeps[full] = needs, keeps
	return nil
}

// Needs returns what functions need, by their full names.
func (r *Registry) Needs() map[string]compute.Resources {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return maps.Clone(r.needs)
}

// mayKeep reports whether a function may keep resources from one task to the next.
func (r *Registry) mayKeep(name string) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.keeps[name]
}

// Names returns the full names of all functions, sorted.
func (r *Registry) Names() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	names := make([]string, 0, len(r.funcs))
	for name := range r.funcs {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// lookup returns what runs the tasks of a full name, nil if there is none.
func (r *Registry) lookup(name string) entry {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.funcs[name]
}
