package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/program/launch"
)

// Config sets up a Runner.
type Config struct {
	Entries []Entry // their From holds only IDs
	Ring    string  // requests must name it
	// Verify checks that the peer with an ID has signed data for Domain.
	Verify func(submitter string, data, signature []byte) error
	// Revoked, if set, reports whether a submitter was excluded from the ring. What it has signed no longer runs then.
	Revoked func(submitter string) bool
	// Dir is where tasks get their folders. New removes all that it holds. Default: the system's folder for temporary files, from
	// which nothing is removed.
	Dir   string
	Hide  []string // folders that no confined program may see: the peer's home
	Slots int      // how many launchers, and how many warm workers, may wait for a task; default 1
	Disk  int64    // the default of Limits.Disk; default 64 GiB
}

// IO connects a task to its files. Fields that a task does not need may be nil.
type IO struct {
	// Fetch writes the bytes of the task's input, or of a shared file, to w. The runner checks them against f.
	Fetch func(ctx context.Context, f File, shared bool, w io.Writer) error
	// Stdout takes the standard output, or the answer of a warm worker. Log takes the rest of what the program prints.
	Stdout, Log io.Writer
	// Keep takes each output file of a task that has succeeded, in the order of the names. suffix is what the file's name has
	// beyond {out}: ".jpg", "", or "/a/b.png" if {out} is a folder.
	Keep func(suffix string, size int64, r io.Reader) error
}

// Offer is a function that a peer registers for an entry and one submitter.
type Offer struct {
	Capability string
	Needs      string // of the entry
	Entry      *Entry
}

// These say how long what a task has left waits for the next one.
const (
	idleProcess = 30 * time.Second
	idleFiles   = 5 * time.Minute
)

// Runner runs the programs that its entries allow.
type Runner struct {
	cfg        Config
	dir        string
	entries    map[string]*allowed // by ID
	requests   memo[*accepted]
	signatures memo[struct{}]
	folders    atomic.Uint64 // numbers them
	shared     sharedFiles

	closing context.Context //nolint:containedctx // it ends with the runner, and is no call's
	close   context.CancelFunc
	busy    sync.WaitGroup // calls of Run, and the sweeper

	mu        sync.Mutex
	launchers []idleLauncher // the oldest first
	workers   []*worker      // the warm ones that wait, the oldest first
}

type idleLauncher struct {
	*launch.Launcher
	since time.Time
}

var errClosed = fail(Launcher, "the peer stops")

// New returns a runner, which the caller must close. The program must have called launch.RunIfChild.
func New(cfg Config) (r *Runner, err error) {
	cfg.Slots, cfg.Disk = max(cfg.Slots, 1), cmp.Or(cfg.Disk, 64<<30)
	r = &Runner{cfg: cfg, entries: make(map[string]*allowed)}
	if cfg.Dir != "" {
		Clean(cfg.Dir)
		if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
			return nil, fmt.Errorf("make a folder for programs: %w", err)
		}
	}
	if r.dir, err = os.MkdirTemp(cfg.Dir, "chorus-"); err != nil {
		return nil, fmt.Errorf("make a folder for programs: %w", err)
	}
	if err := r.allow(); err != nil {
		return nil, errors.Join(err, os.Remove(r.dir))
	}
	r.closing, r.close = context.WithCancel(context.Background())
	r.busy.Go(r.sweep)
	return r, nil
}

// Clean removes a Config.Dir with what an earlier process has left in it. It does nothing for "".
func Clean(dir string) {
	_ = launch.RemoveAll(dir) // what stays is in nobody's way, and a launcher of that process may be removing it too
}

// allow checks and prepares the entries.
func (r *Runner) allow() error {
	var hide []string
	for _, dir := range append([]string{r.dir}, r.cfg.Hide...) {
		absolute, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		hide = append(hide, launch.Resolve(absolute))
	}
	r.dir = hide[0]
	for _, e := range r.cfg.Entries {
		err := e.Check()
		if err == nil && r.entries[e.ID()] != nil {
			err = errors.New("it has two entries")
		}
		if err == nil {
			r.entries[e.ID()], err = allow(e, r.cfg, hide)
		}
		if err != nil {
			return fmt.Errorf("program %s: %w", e.Name, err)
		}
	}
	return nil
}

// sorted returns the entries by ID. A nil Runner has none.
func (r *Runner) sorted() (entries []*allowed) {
	if r != nil {
		for _, id := range slices.Sorted(maps.Keys(r.entries)) {
			entries = append(entries, r.entries[id])
		}
	}
	return entries
}

// Offers returns the functions to register. Entries that had a Problem at the start have none, and neither has a nil Runner.
func (r *Runner) Offers() (offers []Offer) {
	for _, e := range r.sorted() {
		for _, from := range slices.Compact(slices.Sorted(slices.Values(e.From))) {
			if e.problem == nil {
				offers = append(offers, Offer{Request{Program: e.ID(), Submitter: from}.Capability(), e.Needs, &e.Entry})
			}
		}
	}
	return offers
}

// Problems returns why entries are not offered, or cannot run any more. A nil Runner has none.
func (r *Runner) Problems() (problems []Problem) {
	for _, e := range r.sorted() {
		if p := e.diagnose(); p != nil {
			problems = append(problems, *p)
		} else if e.problem != nil {
			problems = append(problems, Problem{Entry: e.Name, What: "when the peer started, " + e.problem.What, Fix: "restart the peer"})
		}
	}
	return problems
}

// Run runs a task, and returns when none of its processes is left but a warm worker's. Its error is an *Error, the cause of ctx,
// or one of io's.
func (r *Runner) Run(ctx context.Context, o *Order, io IO) error {
	r.mu.Lock()
	if r.closing.Err() != nil {
		r.mu.Unlock()
		return errClosed
	}
	r.busy.Add(1)
	r.mu.Unlock()
	defer r.busy.Done()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.closing, func() { cancel(errClosed) })()
	if o.warm {
		return r.runWarm(ctx, o, io)
	}
	return r.runOnce(ctx, o, io)
}

// Close ends all programs, and removes their folders. It may be called repeatedly, and on a nil Runner.
func (r *Runner) Close() error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	r.close()
	r.mu.Unlock()
	r.busy.Wait()
	r.trim(0, time.Time{})
	return launch.RemoveAll(r.dir)
}

// launcher returns a launcher that runs nothing.
func (r *Runner) launcher() (*launch.Launcher, error) {
	r.mu.Lock()
	for n := len(r.launchers); n > 0; n-- {
		l := r.launchers[n-1]
		if r.launchers = r.launchers[:n-1]; l.Alive() {
			r.mu.Unlock()
			return l.Launcher, nil
		}
	}
	r.mu.Unlock()
	return launch.New(r.dir)
}

// rest takes back a launcher whose program has ended.
func (r *Runner) rest(l *launch.Launcher) {
	r.mu.Lock()
	room := len(r.launchers) < r.cfg.Slots && r.closing.Err() == nil
	if room {
		r.launchers = append(r.launchers, idleLauncher{l, time.Now()})
	}
	r.mu.Unlock()
	if !room {
		l.Close()
	}
}

// sweep removes what has waited for too long, until the runner is closed.
func (r *Runner) sweep() {
	ticker := time.NewTicker(idleProcess / 6)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			r.trim(r.cfg.Slots, now.Add(-idleProcess))
			r.shared.trim(now.Add(-idleFiles))
		case <-r.closing.Done():
			return
		}
	}
}

// trim ends the waiting warm workers and launchers beyond a number, and those that have waited since before a time.
func (r *Runner) trim(keep int, before time.Time) {
	var workers []*worker
	var launchers []idleLauncher
	r.mu.Lock()
	for len(r.workers) > keep || len(r.workers) > 0 && r.workers[0].since.Before(before) {
		workers, r.workers = append(workers, r.workers[0]), r.workers[1:]
	}
	for len(r.launchers) > keep || len(r.launchers) > 0 && r.launchers[0].since.Before(before) {
		launchers, r.launchers = append(launchers, r.launchers[0]), r.launchers[1:]
	}
	r.mu.Unlock()
	for _, w := range workers {
		w.close()
		w.hold.Release()
	}
	for _, l := range launchers {
		l.Close()
	}
}
