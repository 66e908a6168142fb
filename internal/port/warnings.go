package port

import (
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// warnPeriod is how long the same warning is not logged again.
	warnPeriod = 10 * time.Minute
	// maxWarnings is how many different warnings a port logs in one period.
	maxWarnings = 20
)

// warnings logs what is wrong with callers. Refused clients try again at once, and anybody can connect, so it limits the lines.
type warnings struct {
	log *slog.Logger

	mu      sync.Mutex
	since   time.Time       // when the period began
	logged  map[string]bool // in this period, by host and reason
	skipped int             // since the last line
}

// warn logs a line, unless the period has had the same one, or too many. from is nil if no caller is at fault.
func (w *warnings) warn(message string, from net.Addr, why *refusal) {
	args, host := []any{"reason", why.reason, "fix", why.fix}, ""
	if from != nil {
		host, _, _ = net.SplitHostPort(from.String()) // a Unix socket has none
		args = append(args, "client", from.String())
	}
	skipped, ok := w.take(host + " " + why.reason)
	if !ok {
		return
	}
	if skipped > 0 {
		args = append(args, "not_logged", skipped)
	}
	w.log.Warn(message, args...)
}

// take reports whether a warning is to be logged, and how many were left out before it.
func (w *warnings) take(key string) (skipped int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); now.Sub(w.since) >= warnPeriod {
		w.since, w.logged = now, map[string]bool{}
	}
	if w.logged[key] || len(w.logged) >= maxWarnings {
		w.skipped++
		return 0, false
	}
	w.logged[key] = true
	skipped, w.skipped = w.skipped, 0
	return skipped, true
}
