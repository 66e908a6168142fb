package panics

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"time"
)

// ErrStuck is returned by Watch.
var ErrStuck = errors.New("a lock has stayed held after a panic, so calls would wait for ever; the log has the stacks")

const (
	// lookEvery is the time between two looks at all goroutines.
	lookEvery = 10 * time.Second
	// stuckLooks is in how many looks in a row a goroutine must wait for a lock. They span a minute, and no lock is held
	// across I/O.
	stuckLooks = 7
	// maxDump bounds the stacks of all goroutines, in bytes.
	maxDump = 64 << 20
	// ownCode begins the names of this module's functions. The locks of a program that embeds a peer are its own business.
	ownCode = "github.com/chorus-net/chorus/"
)

// Watch returns ErrStuck when a goroutine has waited for a lock for a minute after a panic, and logs its stack. It returns
// nil when ctx ends. It does no work until the first panic.
func (r *Reporter) Watch(ctx context.Context) error { return r.watch(ctx, lookEvery) }

func (r *Reporter) watch(ctx context.Context, every time.Duration) error {
	select {
	case <-r.first:
	case <-ctx.Done():
		return nil
	}
	looks := map[string]int{} // by the goroutine's number and stack
	for {
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return nil
		}
		before := looks
		looks = map[string]int{}
		for _, stack := range waitingForLocks() {
			if looks[stack] = before[stack] + 1; looks[stack] >= stuckLooks {
				r.log.Error("lock stays held after a panic", "waiting", stack)
				return ErrStuck
			}
		}
	}
}

// waitingForLocks returns the number and the stack of each goroutine that is blocked on a mutex in this module's code.
func waitingForLocks() (stacks []string) {
	var dump []byte
	for size := 1 << 20; size <= maxDump; size *= 4 {
		dump = make([]byte, size)
		if dump = dump[:runtime.Stack(dump, true)]; len(dump) < size {
			break
		}
	}
	for goroutine := range strings.SplitSeq(string(dump), "\n\n") {
		head, stack, _ := strings.Cut(goroutine, "\n") // such as "goroutine 7 [sync.Mutex.Lock, 2 minutes]:"
		number, state, _ := strings.Cut(head, " [")
		if (strings.HasPrefix(state, "sync.Mutex.") || strings.HasPrefix(state, "sync.RWMutex.")) && locksInOwnCode(stack) {
			stacks = append(stacks, number+"\n"+stack)
		}
	}
	return stacks
}

// locksInOwnCode reports whether the innermost function of a stack, apart from those of the lock itself, belongs to this module.
func locksInOwnCode(stack string) bool {
	for line := range strings.Lines(stack) {
		if strings.HasPrefix(line, "\t") || strings.HasPrefix(line, "sync.") || strings.HasPrefix(line, "internal/") || strings.HasPrefix(line, "runtime.") {
			continue
		}
		return strings.HasPrefix(line, ownCode)
	}
	return false
}
