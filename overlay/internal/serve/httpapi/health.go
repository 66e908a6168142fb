package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// healthFor is how long an answer about the ring's health is good for further callers: each look asks all peers.
const healthFor = time.Second

// health has the latest answer.
type health struct {
	turn   chan struct{} // whoever puts one in may look, and use the fields below
	latest client.Health
	at     time.Time
}

func (a *API) look(ctx context.Context) (client.Health, error) {
	select {
	case a.health.turn <- struct{}{}:
		defer func() { <-a.health.turn }()
	case <-ctx.Done():
		return client.Health{}, ctx.Err()
	}
	if time.Since(a.health.at) < healthFor {
		return a.health.latest, nil
	}
	h, err := a.calls.Health(ctx)
	if err == nil {
		a.health.latest, a.health.at = h, time.Now()
	}
	return h, err
}

// getHealth answers with the health of the ring. The status is 200 also if it is not well: a program that takes peers
// out by their status would take out all of them.
func getHealth(w http.ResponseWriter, r request) error {
	h, err := r.api.look(r.Context())
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, h)
}
