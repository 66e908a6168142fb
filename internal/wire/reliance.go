package wire

import (
	"errors"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire/pb"
)

// Bounds of a Reliance.
const (
	// MaxRelied bounds each list of peers.
	MaxRelied = 64
	maxHome   = 4096 // bytes of a path
)

// Reliance says how a ring depends on the peer that answers, and what it takes to end that.
type Reliance struct {
	// Needed says that some shards have too few voters to go on without the peer. The next three fields are set only then.
	Needed bool
	// Waiting are the peers that are next to get votes, and VotesIn is how long that takes, apart from copying.
	Waiting []chord.PeerID
	VotesIn time.Duration
	// Older are the peers of earlier releases that keep promotions from helping.
	Older []chord.PeerID

	RingKey bool   // the peer has the key of its closed ring
	Home    string // its folder, for commands; empty if it has none, and in an open ring
}

// AppendReliance appends the encoding of r.
func AppendReliance(b []byte, r *Reliance) []byte {
	m := pb.Reliance{Needed: r.Needed, VotesInMs: r.VotesIn.Milliseconds(), RingKey: r.RingKey, Home: r.Home}
	for _, id := range r.Waiting {
		m.Waiting = append(m.Waiting, []byte(id))
	}
	for _, id := range r.Older {
		m.Older = append(m.Older, []byte(id))
	}
	return appendMessage(b, &m)
}

// ParseReliance undoes AppendReliance.
func ParseReliance(b []byte) (Reliance, error) {
	var m pb.Reliance
	if err := parseMessage(b, &m, "reliance"); err != nil {
		return Reliance{}, err
	}
	const century = 100 * 365 * 24 * time.Hour
	if len(m.Waiting) > MaxRelied || len(m.Older) > MaxRelied || len(m.Home) > maxHome || m.VotesInMs < 0 || m.VotesInMs > century.Milliseconds() {
		return Reliance{}, malformed("reliance", errors.New("a field is out of range"))
	}
	r := Reliance{Needed: m.Needed, VotesIn: time.Duration(m.VotesInMs) * time.Millisecond, RingKey: m.RingKey, Home: m.Home}
	for _, id := range m.Waiting {
		r.Waiting = append(r.Waiting, chord.PeerID(id))
	}
	for _, id := range m.Older {
		r.Older = append(r.Older, chord.PeerID(id))
	}
	return r, nil
}
