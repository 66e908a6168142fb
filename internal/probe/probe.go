package probe

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// The paths of the probes.
const (
	Live  = "/livez"
	Ready = "/readyz"
)

const (
	// lookTime bounds one look at the peer.
	lookTime = 5 * time.Second
	// lookPause is the least time between two looks, so that strangers cannot keep the ring busy.
	lookPause = 250 * time.Millisecond
)

// Peer is the handler of the probes of a peer that has joined its ring.
type Peer struct {
	Alive func() bool // reports whether the peer has not begun to stop
	// CatchingUp returns what the peer waits for, or "" if it has caught up.
	CatchingUp func(context.Context) (string, error)
	Log        *slog.Logger // is told why the peer is not ready, since the answer does not say

	caughtUp atomic.Bool
	looking  sync.Mutex // is only tried, so nobody waits for it. Its holder may use the fields below
	looked   time.Time
	reason   string // the result of the last look
}

// ServeHTTP implements http.Handler.
func (p *Peer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer(w, r, p.Alive(), func() bool { return p.Waiting(r.Context()) == "" })
}

// Waiting returns what the peer waits for before it is ready, or "" if it has caught up.
func (p *Peer) Waiting(ctx context.Context) string {
	if p.caughtUp.Load() {
		return ""
	}
	if !p.looking.TryLock() {
		return "it is checking whether it has caught up"
	}
	defer p.looking.Unlock()
	if time.Since(p.looked) < lookPause || p.caughtUp.Load() {
		return p.reason
	}
	// A kubelet gives up after a second. The look goes on, so that the next probe gets its result.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookTime)
	defer cancel()
	reason, err := p.CatchingUp(ctx)
	if p.looked = time.Now(); err != nil {
		reason = err.Error()
	}
	if reason == "" {
		p.caughtUp.Store(true)
	} else if reason != p.reason {
		p.Log.Info("the peer is not ready yet", "reason", reason)
	}
	p.reason = reason
	return reason
}

// Starting answers the probes of a peer that has not joined its ring yet: it is alive, and not ready.
func Starting(w http.ResponseWriter, r *http.Request) {
	answer(w, r, true, func() bool { return false })
}

func answer(w http.ResponseWriter, r *http.Request, alive bool, ready func() bool) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Connection", "close") // there is a bound on connections, and strangers keep none
	switch path := r.URL.Path; {
	case path != Live && path != Ready:
		w.WriteHeader(http.StatusNotFound)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		h.Set("Allow", "GET, HEAD")
		w.WriteHeader(http.StatusMethodNotAllowed)
	case alive && (path == Live || ready()):
		w.WriteHeader(http.StatusOK)
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}
