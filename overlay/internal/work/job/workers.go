package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Workers run the tasks that the scheduler starts here.
type Workers struct {
	Pool    *worker.Pool
	Sandbox *wasm.Pool // nil if the program is not lent, or the system has no sandbox
	Slots   int        // tasks that run at once
	caps    []string   // what can run here: names of functions, and compute.CapWASM
	scratch string     // temporary folder for modules, for a peer without a home; "" for others
}

// Names returns what can run here: the names of functions, and compute.CapWASM for modules.
func (w *Workers) Names() []string { return w.caps }

// Close stops the tasks that run.
func (w *Workers) Close() error {
	var errs []error
	if w.Pool != nil {
		errs = append(errs, w.Pool.Close())
	}
	if w.Sandbox != nil {
		errs = append(errs, w.Sandbox.Close())
	}
	if w.scratch != "" {
		errs = append(errs, os.RemoveAll(w.scratch))
	}
	return errors.Join(errs...)
}

// WorkerConfig says what runs tasks at a peer.
type WorkerConfig struct {
	Slots int                            // tasks that run at once; 0: none run here
	Has   compute.Resources              // the memory, the counted things and the labels of this peer
	Funcs []func(*worker.Registry) error // each registers a function of Go
	Lent  bool                           // the program may be run again as the sandbox of modules
	// WithSandbox registers functions that run modules. It is called if there is a sandbox.
	WithSandbox func(*worker.Registry) error
	Base        context.Context //nolint:containedctx // functions are called with contexts made of it
}

// OpenTasks starts the scheduler and its workers. They run no task before Admit.
func (d *Driver) OpenTasks(c WorkerConfig) error {
	w := &Workers{Slots: c.Slots}
	d.Workers = w
	registry := worker.NewRegistry()
	if err := registry.AddBuiltins(); err != nil {
		return err
	}
	for _, register := range c.Funcs {
		if err := register(registry); err != nil {
			return mesh.Usage("config Funcs: %w", err)
		}
	}
	// A peer that keeps its records in memory has no folder of its own for files.
	dir := ""
	if d.replica.InFolder() {
		dir = d.mesh.Home.Dir()
	}
	d.Inputs = newInputFiles(dir)
	// The pool needs at least one slot. A peer that runs no tasks announces no functions either, so none
	// are sent to it.
	cfg := worker.Config{
		Registry: registry, Slots: max(c.Slots, 1), Ready: d.ready, Input: d.Inputs.read, Code: errorCodes,
		Base: c.Base, Waits: func(ref compute.Ref) { d.Scheduler.waits(ref) }, Has: c.Has,
	}
	if c.Slots > 0 {
		w.caps = registry.Names()
	}
	if c.Lent {
		if err := d.openSandbox(w, &cfg, c.WithSandbox); err != nil {
			return err
		}
	}
	w.Pool = worker.New(cfg)
	slots := c.Slots
	if slots == 0 {
		slots = -1 // in the core's config 0 stands for its default
	}
	var err error
	if d.Scheduler, err = newScheduler(d, compute.Config{Self: d.mesh.Self.Peer, Name: d.mesh.DisplayName, Contained: isProgram, Slots: slots, Funcs: w.caps, Has: c.Has, Needs: registry.Needs()}); err != nil {
		return err
	}
	d.withholdUnfit(registry.Needs())
	d.Durable.Open(d.Scheduler)
	return nil
}

// isProgram reports whether code starts a program. That runs in a process of its own, and so cannot end its peer.
func isProgram(code compute.Code) bool {
	_, _, ok := program.ParseCapability(code.Func)
	return ok
}

// openSandbox starts the sandbox of WebAssembly tasks. On a system that has none, this peer goes without:
// it announces no modules, and other peers run them.
func (d *Driver) openSandbox(w *Workers, cfg *worker.Config, register func(*worker.Registry) error) (err error) {
	cache, code := "", ""
	if d.replica.InFolder() {
		cache, code = d.mesh.Home.Path("wasm-cache"), d.mesh.Home.Path("modules")
	} else {
		if w.scratch, err = os.MkdirTemp("", "chorus-"); err != nil {
			return fmt.Errorf("make a folder for modules: %w", err)
		}
		cache, code = w.scratch+"/cache", w.scratch+"/modules"
	}
	d.modules = newModules(d.kv, d.mesh.Log, code)
	w.Sandbox, err = wasm.New(wasm.Config{CacheDir: cache, Lent: true, Children: max(w.Slots, 1)})
	if errors.Is(err, errors.ErrUnsupported) {
		d.mesh.Log.Info("no WebAssembly tasks on this system", "err", err)
		w.Sandbox = nil
		return nil
	}
	if err != nil {
		return err
	}
	cfg.Modules = &worker.Sandbox{
		Pool:  w.Sandbox,
		Fetch: func(ctx context.Context, code compute.Code) ([]byte, error) { return d.modules.bytes(ctx, code) },
		Store: d.Granted,
	}
	if err := register(cfg.Registry); err != nil {
		return err
	}
	if w.Slots > 0 {
		w.caps = append(cfg.Registry.Names(), compute.CapWASM)
	}
	return nil
}

// errorCodes returns the codes by which programs know the error of a task, as [client.TaskResult.Code] has
// them: up to two, with a comma between them. It is "" if there is none. The code of the product comes
// first, since it says more than that of the context.
func errorCodes(err error) string {
	var codes []string
	var e *client.Error
	if errors.As(err, &e) && e.Code != client.CodeInternal {
		codes = append(codes, string(e.Code))
	}
	for _, c := range []struct {
		is   error
		code client.ErrorCode
	}{{context.DeadlineExceeded, client.CodeTimeout}, {context.Canceled, client.CodeInterrupted}} {
		if errors.Is(err, c.is) && !slices.Contains(codes, string(c.code)) {
			codes = append(codes, string(c.code))
		}
	}
	return strings.Join(codes[:min(len(codes), 2)], ",")
}
