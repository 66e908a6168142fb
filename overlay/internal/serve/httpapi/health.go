package httpapi

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// healthFor is how long an answer about the ring is good for further callers: each look asks all peers.
const healthFor = time.Second

// The status of these is 200 also if the ring is not well: a program that takes peers out by their status would take out all of them.
func healthRoutes() map[string]route {
	return map[string]route{
		"GET /v1/health":   {roleRead, nil, getHealth},
		"GET /v1/peers":    {roleRead, nil, getPeers},
		"GET /v1/findings": {roleMember, nil, getFindings}, // they name homes and ports of other machines
		"GET /v1/lost":     {roleMember, nil, getLost},
		"DELETE /v1/lost":  {roleMember, nil, acceptLoss},
	}
}

// health has the latest answers about the ring.
type health struct {
	ring     latest[client.Health]
	peers    latest[[]client.PeerHealth]
	findings latest[client.Diagnosis]
}

// latest is an answer that callers share.
type latest[T any] struct {
	once   sync.Once
	turn   chan struct{} // whoever puts one in may look, and use the fields below
	answer T
	at     time.Time
}

// get returns the answer, and looks anew if it is older than healthFor.
func (l *latest[T]) get(ctx context.Context, look func(context.Context) (T, error)) (answer T, err error) {
	l.once.Do(func() { l.turn = make(chan struct{}, 1) })
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return answer, ctx.Err()
	}
	if time.Since(l.at) < healthFor {
		return l.answer, nil
	}
	if answer, err = look(ctx); err == nil {
		l.answer, l.at = answer, time.Now()
	}
	return answer, err
}

func getHealth(w http.ResponseWriter, r request) error {
	h, err := r.api.health.ring.get(r.Context(), r.api.calls.Health)
	return respond(w, h, err)
}

func getPeers(w http.ResponseWriter, r request) error {
	peers, err := r.api.health.peers.get(r.Context(), r.api.calls.Peers)
	return respond(w, map[string]any{"peers": orEmpty(peers)}, err)
}

func getFindings(w http.ResponseWriter, r request) error {
	d, err := r.api.health.findings.get(r.Context(), r.api.calls.Doctor)
	return respond(w, d, err)
}

func getLost(w http.ResponseWriter, r request) error {
	l, err := r.api.peer.Lost(r.Context())
	return respond(w, l, err)
}

func acceptLoss(w http.ResponseWriter, r request) error {
	l, err := r.api.peer.AcceptLoss(r.Context())
	return respond(w, l, err)
}
