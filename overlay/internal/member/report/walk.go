package report

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
)

const walkTimeout = 2 * time.Second // for one request

// walk looks up the position SHA-256(preimage) in one way. It gets the preimage and not the position, since
// Kademlia only looks up what it has hashed itself.
func (rp *Reporter) walk(ctx context.Context, way client.Way, preimage []byte) client.Walk {
	w := client.Walk{Way: way, Found: []string{}, Path: []client.Hop{}}
	start := time.Now()
	var err error
	switch way {
	case client.WayTable:
		err = rp.walkRing(ctx, rp.ring.Lookup, chord.HashID(preimage), &w)
	case client.WayChord:
		err = rp.walkRing(ctx, rp.ring.LookupPlain, chord.HashID(preimage), &w)
	case client.WayKademlia:
		err = rp.walkKademlia(ctx, preimage, &w)
	default:
		err = fmt.Errorf("there is no way %q", way)
	}
	w.US = micros(time.Since(start))
	// A request is one message, and its answer is another.
	for _, h := range w.Path {
		w.Messages++
		if h.Error == "" {
			w.Messages++
		}
	}
	if err != nil {
		w.Error = err.Error()
	}
	return w
}

// micros returns a duration in microseconds.
func micros(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }

// walkRing looks up a position by the Chord ring.
func (rp *Reporter) walkRing(ctx context.Context, lookup func(context.Context, chord.ID) (chord.LookupResult, error), target chord.ID, w *client.Walk) error {
	res, err := lookup(ctx, target)
	if err != nil {
		return err
	}
	for i, h := range res.Path {
		hop := rp.hop(h.Peer, i+1, h.RTT)
		if !h.Answered {
			hop.Error = "no answer in time"
		}
		w.Path = append(w.Path, hop)
	}
	w.Hops = res.Hops
	for _, p := range res.Nodes {
		w.Found = append(w.Found, rp.mesh.FormatID(p.ID))
	}
	return res.Err
}

// walkKademlia looks up a position by Kademlia. Kademlia returns only other peers. If this peer is closer
// than they are, it is the one that was looked for, after 0 hops.
func (rp *Reporter) walkKademlia(ctx context.Context, preimage []byte, w *client.Walk) error {
	kad, err := rp.mesh.Host.Walk(ctx, preimage)
	found := kad.Closest
	if len(found) > 0 && closerByXOR(chord.HashID(preimage), rp.mesh.Self.Peer, found[0]) {
		found = append([]chord.PeerID{rp.mesh.Self.Peer}, found...)
	}
	for _, s := range kad.Steps {
		hop := rp.hop(s.Peer, s.Depth, s.RTT)
		hop.Error = s.Err
		w.Path = append(w.Path, hop)
		if len(found) > 0 && s.Peer == found[0] {
			w.Hops = s.Depth
		}
	}
	for _, id := range found {
		w.Found = append(w.Found, rp.mesh.FormatID(id))
	}
	if err == nil && len(found) == 0 {
		err = errors.New("it knows no other peer")
	}
	return err
}

// ClosestByXOR returns the peer of the view that is closest to a position by Kademlia's distance.
func ClosestByXOR(v *chord.View, target chord.ID) chord.PeerID {
	best := v.Self()
	for _, p := range v.Peers() {
		if closerByXOR(target, p.ID, best) {
			best = p.ID
		}
	}
	return best
}

// closerByXOR reports whether a is closer to a position than b.
func closerByXOR(target chord.ID, a, b chord.PeerID) bool {
	x, y := chord.HashID([]byte(a)), chord.HashID([]byte(b))
	for i := range target {
		x[i], y[i] = x[i]^target[i], y[i]^target[i]
	}
	return bytes.Compare(x[:], y[:]) < 0
}

// hop returns the description of one request for people.
func (rp *Reporter) hop(id chord.PeerID, depth int, rtt time.Duration) client.Hop {
	return client.Hop{Peer: rp.mesh.FormatID(id), Name: rp.mesh.NameOf(id), Depth: depth, RTTus: micros(rtt)}
}
