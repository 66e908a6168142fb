package report

import (
	"context"
	"fmt"

	"github.com/chorus-net/chorus/overlay/internal/data/placement"
)

// CatchingUp returns what this peer still waits for after its start, or "" if it has caught up. A peer has caught up when it
// can stand in for another one: the others know it, its shards have their majorities, and its replicas lack nothing that was
// acknowledged while it was away. Unlike Health it does not wait for other peers that are down, or behind.
func (rp *Reporter) CatchingUp(ctx context.Context) (string, error) {
	agree, of, _, err := rp.ring.Agreement(ctx)
	if err != nil {
		return "", err
	}
	if 10*agree < 9*of { // in a large ring some peer has always just come or gone
		return fmt.Sprintf("%d of %d peers see the same ring", agree+1, of+1), nil
	}
	own := rp.report(ctx)
	for _, s := range own.Shards {
		missing, _ := placement.MissingVoters(s.Config, rp.mesh.Present)
		switch {
		case !s.Config.IsMember(rp.mesh.Self):
		case len(missing) > 0:
			return "most replicas of some keys are away", nil
		case s.Behind:
			return "its replicas are not up to date yet", nil
		case s.Moving && !s.Config.IsVoter(rp.mesh.Self):
			return "it is still copying its share of the keys", nil
		}
	}
	if len(own.Seats) == 0 { // the others may be about to give it its first shards
		for _, s := range rp.Survey(ctx).Shards {
			if s.Moving {
				return "it has not got its share of the keys yet", nil
			}
		}
	}
	return "", rp.mesh.OrClosed(ctx.Err())
}
