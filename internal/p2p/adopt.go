package p2p

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
)

var noDeadline time.Time // the zero time: no deadline

// A stream that is no longer used for new calls is closed once it is idle, or after retireAfter at the
// latest.
const (
	retireCheck = 500 * time.Millisecond // between two looks whether it is idle
	retireAfter = time.Minute
)

// callStream is a libp2p stream whose Close returns at once. libp2p's own Close can wait for ten seconds if
// the other side has not confirmed the protocol, for example because it has died. It does so whatever the
// deadline is.
type callStream struct {
	network.Stream
	reading sync.Mutex
}

// Read implements io.Reader. Only one read goes on at a time, which Close relies on.
func (s *callStream) Read(p []byte) (int, error) {
	s.reading.Lock()
	defer s.reading.Unlock()
	return s.Stream.Read(p)
}

// Close first makes a read fail. After that libp2p does not wait for the other side.
func (s *callStream) Close() error {
	_ = s.SetReadDeadline(time.Unix(1, 0))
	_, _ = s.Read(make([]byte, 1))
	return s.Stream.Close()
}

// adopt starts calls on a new stream to a peer, and uses the stream from now on unless the present one is
// better. If two peers dial each other at the same time there are two streams. Both sides must keep the
// same one: the stream that the peer with the smaller ID has opened.
func (h *Host) adopt(id peer.ID, ns network.Stream, opener peer.ID) {
	s := &stream{opener: opener, opened: time.Now(), remote: ns.Conn().RemoteMultiaddr()}
	h.mu.Lock()
	if h.closed {
		if l := h.links[id]; l != nil {
			l.settle(nil, rpc.ErrClosed) // calls may wait for this stream
		}
		h.mu.Unlock()
		_ = ns.Reset()
		return
	}
	s.link = h.link(id)
	s.conn = rpc.NewConn(&callStream{Stream: &meteredStream{Stream: ns, meter: &h.callBytes}}, h.connConfig(s))
	h.streams[s] = struct{}{}
	old := s.link.stream
	lost := s // the stream that is not kept
	if old == nil || s.beats(old) {
		s.link.stream = s
		lost = old
	}
	if old == nil {
		h.inUse++
	}
	s.link.failures, s.link.refused = 0, false
	s.link.retryAt = noDeadline
	s.link.settle(s.link.stream, nil)
	evicted := h.evict(s.link)
	h.mu.Unlock()

	h.host.ConnManager().TagPeer(id, "chorus", 10)
	if lost != nil && lost.opener == h.host.ID() {
		h.retire(lost)
	}
	for _, e := range evicted {
		h.retire(e)
	}
	if isRelayed(s.remote) {
		h.leaveRelay(id) // in case the connection without a relay was there first
	}
}

// beats reports whether s takes the place of the old stream.
func (s *stream) beats(old *stream) bool {
	if s.opener == old.opener || s.opened.Sub(old.opened) > doubleWindow {
		return true
	}
	return s.opener < old.opener
}

// connConfig returns the configuration for calls on a stream.
func (h *Host) connConfig(s *stream) rpc.Config {
	cfg := h.cfg.Call
	id := chord.PeerID(s.link.id)
	cfg.Peer = id
	cfg.Ring = h.cfg.Ring
	cfg.Admit = func() (rpc.Role, error) { return h.roleOf(id) }
	cfg.Registry = h.cfg.Registry
	cfg.Workers = h.workers
	cfg.Budget = s.link.budget
	cfg.RoundTrip = func() time.Duration { return time.Duration(s.link.best.Load()) }
	cfg.OnClose = func(error) { h.ended(s) }
	return cfg
}

// evict takes streams out of use while there are more than Config.MaxPeers, and returns them. It begins with the one that
// was unused for longest. It spares the stream of newest, and those with calls under way, so that a later call may have
// several to take. The caller holds the lock.
func (h *Host) evict(newest *link) (evicted []*stream) {
	for h.inUse > h.cfg.MaxPeers {
		var oldest *link
		for _, l := range h.links {
			if l == newest || l.stream == nil || l.stream.conn.Busy() {
				continue
			}
			if oldest == nil || l.lastUse().Before(oldest.lastUse()) {
				oldest = l
			}
		}
		if oldest == nil {
			break
		}
		evicted = append(evicted, oldest.stream)
		oldest.stream = nil
		h.inUse--
	}
	return evicted
}

// retire closes a stream that is not used for new calls any more, as soon as the calls on it have ended in
// both directions.
func (h *Host) retire(s *stream) {
	h.spawn(func() {
		t := time.NewTicker(retireCheck)
		defer t.Stop()
		for end := time.Now().Add(retireAfter); time.Now().Before(end); {
			select {
			case <-h.ctx.Done():
				_ = s.conn.Close()
				return
			case <-s.conn.Done():
				return
			case <-t.C:
			}
			if !s.conn.Busy() && time.Since(s.conn.Heard()) > retireCheck {
				break
			}
		}
		_ = s.conn.Close()
		if isRelayed(s.remote) {
			h.closeRelayed(s.link.id)
		}
	})
}

// ended handles the end of a stream's connection.
func (h *Host) ended(s *stream) {
	h.mu.Lock()
	delete(h.streams, s)
	h.past = add(h.past, s.conn.Stats())
	h.mu.Unlock()
	h.drop(s)
}

// drop takes a stream out of use, if it is the one in use, and tells the callbacks of OnDisconnect.
func (h *Host) drop(s *stream) {
	h.mu.Lock()
	if s.link.stream != s {
		h.mu.Unlock()
		return
	}
	s.link.stream, s.link.heard = nil, s.conn.Heard()
	h.inUse--
	callbacks := h.onDisconnect
	h.mu.Unlock()
	h.host.ConnManager().UntagPeer(s.link.id, "chorus")
	for _, f := range callbacks {
		f(chord.PeerID(s.link.id))
	}
}
