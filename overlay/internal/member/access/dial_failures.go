package access

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/p2p"
)

// dialFailures logs why addresses do not answer while a peer looks for its ring. It logs each reason once for each address,
// however often the peer retries. The zero value is ready.
type dialFailures struct {
	mu   sync.Mutex
	seen map[string]string // the last reason by address

	// Only for a check that need not wait for peers that are down, see giveUpOn.
	awaited map[string]bool // addresses that have not failed yet
	giveUp  context.CancelFunc
}

// giveUpOn arranges for cancel to be called once all addresses of the contacts have failed, so that nobody waits for peers that
// are down. It ignores the QUIC addresses of a contact that has TCP ones: QUIC stays silent where TCP refuses at once.
func (f *dialFailures) giveUpOn(contacts []bootstrap.Contact, cancel context.CancelFunc) {
	f.awaited, f.giveUp = make(map[string]bool), cancel
	for _, c := range contacts {
		addrs := c.Multiaddrs()
		if slices.ContainsFunc(addrs, isTCP) {
			addrs = slices.DeleteFunc(addrs, func(a string) bool { return !isTCP(a) })
		}
		for _, a := range addrs {
			f.awaited[a] = true
		}
	}
}

func isTCP(addr string) bool { return strings.Contains(addr, "/tcp/") }

// dialError is why an address did not answer, in one line.
type dialError struct {
	why string
	err error
}

// Error implements error.
func (f *dialError) Error() string { return f.why }

// Unwrap returns the whole error.
func (f *dialError) Unwrap() error { return f.err }

// note wraps err in a dialError, and logs it if the reason is new. It returns refusals and the errors of a cancelled search
// unchanged.
func (f *dialFailures) note(ctx context.Context, a *Access, addr string, err error) error {
	if err == nil || IsRefusal(err) || errors.Is(ctx.Err(), context.Canceled) { // another one answered, or the caller gave up
		return err
	}
	why := p2p.Reason(err)
	if errors.Is(err, context.DeadlineExceeded) {
		why = "no answer in time"
	}
	why, _, _ = strings.Cut(why, "\n")
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.giveUp != nil { // the caller logs why nobody has answered
		if delete(f.awaited, addr); len(f.awaited) == 0 {
			f.giveUp()
		}
	} else if f.seen[addr] != why {
		if f.seen == nil {
			f.seen = make(map[string]string)
		}
		f.seen[addr] = why
		a.mesh.Log.Warn("an address of the ring does not answer: trying again", "addr", addr, "err", why)
	}
	return &dialError{why, err}
}
