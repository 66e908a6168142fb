package p2p

import (
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/quic-go/quic-go"

	"github.com/chorus-net/chorus/chord"
)

// Line is what this host knows of the network between it and a peer.
type Line struct {
	Peer       chord.PeerID
	Silent     time.Duration // since the last byte came from the peer
	Call, Best time.Duration // RTT of Host, and the shortest round trip of a call since the peer was first seen
	Sent, Lost uint64        // packets since the last CountPackets but one, and those of them that had to be sent again
}

// packets counts what was sent over a connection since it began.
type packets struct {
	conn       string // which connection
	sent, lost uint64
}

// since returns how many packets were sent, and how many of these were lost, since an earlier count.
func (p packets) since(old packets) (sent, lost uint64) {
	if old.conn != p.conn || old.sent > p.sent {
		return p.sent, p.lost
	}
	return p.sent - old.sent, p.lost - min(old.lost, p.lost)
}

// CountPackets counts the packets to all connected peers. Called once a minute, it has Lines tell of the last one to two minutes.
func (h *Host) CountPackets() {
	for l, s := range h.openStreams() {
		now := h.packets(l.id, s)
		h.mu.Lock()
		l.counted = [2]packets{l.counted[1], now}
		h.mu.Unlock()
	}
}

// Lines returns what this host knows of the network between it and each connected peer, in the order of their IDs.
func (h *Host) Lines() []Line {
	var all []Line
	for l, s := range h.openStreams() {
		now := h.packets(l.id, s)
		h.mu.RLock()
		before := l.counted[0]
		h.mu.RUnlock()
		line := Line{
			Peer: chord.PeerID(l.id), Silent: max(time.Since(s.conn.Heard()), 0), Call: time.Duration(l.rtt.Load()), Best: time.Duration(l.best.Load()),
		}
		line.Sent, line.Lost = now.since(before)
		all = append(all, line)
	}
	slices.SortFunc(all, func(a, b Line) int { return strings.Compare(string(a.Peer), string(b.Peer)) })
	return all
}

// Heard returns when the last byte came from a peer, or the zero time if there is no stream to it.
func (h *Host) Heard(id chord.PeerID) time.Time {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if l := h.links[peer.ID(id)]; l != nil && l.stream != nil {
		return l.stream.conn.Heard()
	}
	return time.Time{}
}

// Receiving reports whether large frames are arriving from a peer in pieces, as they do over a slow line.
func (h *Host) Receiving(id chord.PeerID) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	l := h.links[peer.ID(id)]
	return l != nil && l.stream != nil && l.stream.conn.Receiving()
}

// Stalled reports whether a peer has fallen silent a short while ago, so that the line to it may come back. It has not if its
// machine refuses connections.
func (h *Host) Stalled(id chord.PeerID) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	switch l := h.links[peer.ID(id)]; {
	case l == nil:
		return false
	case l.stream == nil:
		return !l.refused && time.Since(l.heard) < StallTime
	default:
		quiet := time.Since(l.stream.conn.Heard())
		return quiet > silence && quiet < StallTime
	}
}

// openStreams returns the links that have a stream, with it.
func (h *Host) openStreams() map[*link]*stream {
	h.mu.RLock()
	defer h.mu.RUnlock()
	all := make(map[*link]*stream)
	for _, l := range h.links {
		if l.stream != nil {
			all[l] = l.stream
		}
	}
	return all
}

// packets asks the transport for its counts. They are zero where it does not tell, and if the way leads through a relay.
func (h *Host) packets(id peer.ID, s *stream) packets {
	conns := h.host.Network().ConnsToPeer(id)
	i := slices.IndexFunc(conns, func(c network.Conn) bool { return c.RemoteMultiaddr().Equal(s.remote) })
	if i < 0 || isRelayed(s.remote) {
		return packets{}
	}
	p := packets{conn: conns[i].ID()}
	var q *quic.Conn
	if conns[i].As(&q) {
		stats := q.ConnectionStats()
		p.sent, p.lost = stats.PacketsSent, stats.PacketsLost
		return p
	}
	if !h.simulated() {
		tcpPackets(&p, conns[i].LocalMultiaddr(), conns[i].RemoteMultiaddr())
	}
	return p
}
