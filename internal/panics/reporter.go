package panics

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"sync"
	"time"
)

// ErrPanic is what the caller of a request gets. It leaves out the panic's value, which may hold the data of others.
var ErrPanic = errors.New("a bug in the peer ended this call, which may or may not have taken effect; the peer's log has the details")

// logAgain is how long a panic at the same place is not logged again.
const logAgain = time.Minute

// Reporter logs and counts the panics of one peer.
type Reporter struct {
	log   *slog.Logger
	first chan struct{} // closed by the first panic

	mu     sync.Mutex
	count  int
	logged map[place]time.Time // the code of the program bounds its size
}

// place tells panics apart.
type place struct {
	serving string
	callers [8]uintptr
}

// New returns a Reporter that writes to log.
func New(log *slog.Logger) *Reporter {
	return &Reporter{log: log, first: make(chan struct{}), logged: map[place]time.Time{}}
}

// Catch must be deferred. It ends a panic, logs it, and sets *err to ErrPanic. serving names the kind of request.
// Defer it after functions that take locks, so that it runs before them.
func (r *Reporter) Catch(serving string, err *error) {
	if r == nil {
		return
	}
	if value := recover(); value != nil {
		r.Report(serving, value)
		*err = ErrPanic
	}
}

// Report logs and counts a panic that was recovered. The stack is that of the calling goroutine.
func (r *Reporter) Report(serving string, value any) {
	at := place{serving: serving}
	runtime.Callers(2, at.callers[:])
	r.mu.Lock()
	r.count++
	count, due := r.count, time.Since(r.logged[at]) >= logAgain
	if due {
		r.logged[at] = time.Now()
	}
	r.mu.Unlock()
	if due {
		r.log.Error("panic while serving a request", "serving", serving, "panic", fmt.Sprint(value), "panics", count, "stack", string(debug.Stack()))
	}
	if count == 1 {
		close(r.first)
	}
}

// Count returns how many panics were caught.
func (r *Reporter) Count() int {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}
