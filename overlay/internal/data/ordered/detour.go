package ordered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// probeTime is how long a peer has to answer a ping, directly or through a third peer, beyond the round trips.
	probeTime = 2 * time.Second
	// probeEvery is the least time between two route searches for one peer. A detour in use is checked that often.
	probeEvery = 500 * time.Millisecond
	// probeGrace is how long the direct ping may still take after a relayed one was answered.
	probeGrace = 100 * time.Millisecond
	// maxProbed is how many third peers one search tries.
	maxProbed = 3
	// maxRoutes bounds the peers whose routes are remembered.
	maxRoutes = 1024
)

// routes holds the detours to members that did not answer. The link between two peers may be cut while a third peer reaches
// both, and can forward calls.
//
// Only client calls take detours. Raft messages do not: a leader must reach a majority itself.
type routes struct {
	mu sync.Mutex
	to map[chord.PeerID]route
}

// route is the way to one peer.
type route struct {
	via     chord.PeerID // the third peer; "": there is none, or the direct way works
	probing bool         // findRoute is under way
	probed  time.Time    // when it last ended
}

// via returns the peer through which another one is called, or "" if it is called directly.
func (r *routes) via(to chord.PeerID) chord.PeerID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.to[to].via
}

// call sends a MethodLog or MethodFollow request, by a detour if there is one. After a failure it searches for a route in the
// background, for the caller's next attempt.
func (lg *Logs) call(ctx context.Context, to chord.PeerID, h rpc.Header, req *wire.LogRequest) (wire.LogReply, error) {
	via := lg.routes.via(to)
	b, err := lg.callVia(ctx, via, to, h, wire.AppendLogRequest(nil, req))
	if via != "" || err != nil && (!errors.Is(err, context.Canceled) || errors.Is(context.Cause(ctx), mesh.ErrSilent)) {
		lg.probe(to)
	}
	if err != nil {
		return wire.LogReply{}, err
	}
	return wire.ParseLogReply(b)
}

// callVia calls a peer through another one, or directly if via is "".
func (lg *Logs) callVia(ctx context.Context, via, to chord.PeerID, h rpc.Header, payload []byte) ([]byte, error) {
	if via == "" {
		return lg.mesh.Host.Call(ctx, to, h, payload)
	}
	payload = append(appendNumbers(appendName(nil, string(to)), int64(h.Method)), payload...)
	h.Method = wire.MethodForward
	return lg.mesh.Host.Call(ctx, via, h, payload)
}

// ServeForward forwards a call to the peer that the request names, and returns the reply. The request is the peer's ID with its
// length in front, the method in 8 bytes, and the payload. A call is forwarded only once.
func (lg *Logs) ServeForward(ctx context.Context, req *rpc.Request) ([]byte, error) {
	to, rest, err := cutName(req.Detach())
	var method int64
	if err == nil {
		rest, err = cutNumbers(rest, &method)
	}
	if err != nil {
		return nil, fmt.Errorf("pass on a call: %w", err)
	}
	if !slices.Contains([]int64{int64(wire.MethodPing), int64(wire.MethodLog), int64(wire.MethodFollow)}, method) {
		return nil, fmt.Errorf("pass on a call: method %d is not about an ordered namespace", method)
	}
	req.Park()
	ctx, cancel := rpc.WithPatience(ctx, followWait+mesh.ConfigTimeout)
	defer cancel()
	return lg.mesh.Host.Call(ctx, chord.PeerID(to), rpc.Header{Method: rpc.Method(method), Shard: req.Shard, Epoch: req.Epoch}, rest)
}

// probe starts a route search for a peer, unless one is running or has just ended.
func (lg *Logs) probe(to chord.PeerID) {
	r := &lg.routes
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.to[to]
	if old.probing || time.Since(old.probed) < probeEvery {
		return
	}
	if r.to == nil || len(r.to) >= maxRoutes {
		r.to = make(map[chord.PeerID]route)
	}
	r.to[to] = route{via: old.via, probing: true}
	lg.mesh.Group.Start(func() {
		via := lg.findRoute(to, old.via)
		r.mu.Lock()
		r.to[to] = route{via: via, probed: time.Now()}
		r.mu.Unlock()
		if via != "" && old.via == "" {
			lg.mesh.Log.Warn("a peer does not answer directly: ordered calls to it go through a third peer",
				"peer", lg.mesh.DisplayName(to), "via", lg.mesh.DisplayName(via))
		}
	})
}

// findRoute pings a peer directly and through a few others, including the present detour. It returns the third peer that
// answered first, or "" if the peer answers directly or not at all.
func (lg *Logs) findRoute(to, present chord.PeerID) (via chord.PeerID) {
	ctx, cancel := context.WithTimeout(lg.mesh.Ctx, probeTime+2*lg.mesh.TripTo(to))
	defer cancel()
	ways := append(lg.thirdPeers(to, present), "")
	type answer struct {
		via chord.PeerID
		err error
	}
	answers := make(chan answer, len(ways))
	for _, way := range ways {
		lg.mesh.Group.Start(func() {
			_, err := lg.callVia(ctx, way, to, rpc.Header{Method: wire.MethodPing}, nil)
			answers <- answer{way, err}
		})
	}
	var grace <-chan time.Time
	for range ways {
		select {
		case a := <-answers:
			if a.err == nil && a.via == "" {
				return ""
			}
			if a.err == nil && via == "" {
				via, grace = a.via, time.After(probeGrace)
			}
		case <-grace:
			return via
		case <-ctx.Done():
			return via
		}
	}
	return via
}

// thirdPeers returns up to maxProbed peers that may reach another one. They are drawn at random, so that a later search tries
// others. The present detour and peers that are connected come first.
func (lg *Logs) thirdPeers(to, present chord.PeerID) []chord.PeerID {
	list := slices.DeleteFunc(lg.mesh.Others(), func(id chord.PeerID) bool { return id == to })
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	rank := func(id chord.PeerID) int {
		switch {
		case id == present:
			return 0
		case lg.mesh.Host.Connected(id):
			return 1
		}
		return 2
	}
	slices.SortStableFunc(list, func(a, b chord.PeerID) int { return rank(a) - rank(b) })
	return list[:min(len(list), maxProbed)]
}
