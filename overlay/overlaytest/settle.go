package overlaytest

import (
	"context"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/overlay"
)

// Settle waits until the running nodes see one ring, of just them, and no key lacks a replica that it could have: nodes
// that are gone are replaced where there are enough others. While the network is cut that holds for
// each part.
func (r *Ring) Settle() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	for pause := minPoll; ; pause = min(2*pause, maxPoll) {
		why := r.unsettled(ctx)
		if why == "" {
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			r.t.Fatalf("overlaytest: the ring has not settled: %s", why)
		}
	}
}

const (
	minPoll = time.Millisecond
	maxPoll = 100 * time.Millisecond
)

// unsettled says what Settle waits for; empty if all is well.
func (r *Ring) unsettled(ctx context.Context) string {
	parts := make(map[int][]*overlay.Node)
	for _, m := range r.members {
		if m.node != nil && m.node.Alive() {
			group := r.network.Group(m.host)
			parts[group] = append(parts[group], m.node)
		}
	}
	for _, part := range parts {
		if why := r.disagreement(ctx, part); why != "" {
			return why
		}
	}
	for _, part := range parts {
		for _, n := range part {
			if why := r.lacking(ctx, n); why != "" {
				return why
			}
		}
	}
	return ""
}

// disagreement says which node of a part sees another ring than that.
func (r *Ring) disagreement(ctx context.Context, part []*overlay.Node) string {
	first, digest := part[0].Sees()
	for _, n := range part {
		if peers, d := n.Sees(); d != digest {
			return fmt.Sprintf("%s sees a ring of %d peers, %s another one of %d", part[0].Name(), first, n.Name(), peers)
		}
	}
	ring, err := part[0].Ring(ctx)
	if err != nil {
		return err.Error()
	}
	missing := make(map[string]bool)
	for _, n := range part {
		missing[n.ID()] = true
	}
	for _, p := range ring.Peers {
		if r.started(p.ID) && !missing[p.ID] {
			return fmt.Sprintf("%s takes %s for a peer of the ring still", part[0].Name(), p.Name)
		}
		delete(missing, p.ID)
	}
	if len(missing) > 0 {
		return fmt.Sprintf("%s sees %d of %d nodes", part[0].Name(), len(part)-len(missing), len(part))
	}
	return ""
}

// started reports whether Start started the peer, and not the test's program.
func (r *Ring) started(id string) bool {
	for _, m := range r.members {
		if m.node != nil && m.node.ID() == id {
			return true
		}
	}
	return false
}

// lacking says if keys at a node lack replicas, though there are peers enough.
func (r *Ring) lacking(ctx context.Context, n *overlay.Node) string {
	s, err := n.Status(ctx)
	if err != nil {
		return err.Error()
	}
	replicas := r.members[0].config.Replicas
	if replicas == 0 {
		replicas = 3
	}
	if s.UnderReplicated > 0 && s.Peers >= replicas {
		return fmt.Sprintf("%d keys at %s lack a replica", s.UnderReplicated, n.Name())
	}
	return ""
}
