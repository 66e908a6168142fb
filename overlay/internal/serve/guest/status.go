package guest

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
)

// Status returns what there is to know of a guest: who it is, and which members carry out its calls.
func (g *Guest) Status(context.Context) (client.Status, error) {
	s := client.Status{
		ID: g.mesh.ID(), Name: g.mesh.Name(), Ring: g.mesh.Ring.Name, Role: g.role.String(), Version: report.Version(), Addrs: []string{},
		UptimeS: time.Since(g.mesh.Started).Seconds(), Peers: g.mesh.View().Len(), Calls: g.mesh.Host.Stats().Calls, Functions: []string{},
	}
	for _, id := range g.Contacts() {
		s.Via = append(s.Via, g.mesh.FormatID(id))
	}
	return s, nil
}

// Doctor checks what a guest needs: members that answer, the clock, its pass, and limits of the system.
func (g *Guest) Doctor(ctx context.Context) (client.Diagnosis, error) {
	bounded, cancel := context.WithTimeout(ctx, report.VisitTime)
	defer cancel()
	ids := g.Contacts()
	visits := make([]report.Visit, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { visits[i] = g.report.VisitPeer(bounded, id) })
	}
	wg.Wait()
	d := client.Diagnosis{Checks: []client.Check{
		report.Fine("role", "a guest with role %s: members carry out its calls; it keeps no keys, runs no tasks and lets nobody in", g.role),
		g.checkContacts(),
		report.CheckClock(g.mesh.Now(), visits),
		g.report.CheckPass(visits),
		report.CheckLimits(g.mesh.Host.Libp2p().Network().Conns()),
	}}
	return d, g.mesh.OrClosed(ctx.Err())
}

// checkContacts reports which members carry out the guest's calls.
func (g *Guest) checkContacts() client.Check {
	ids := g.Contacts()
	var names []string
	for _, id := range ids {
		names = append(names, g.mesh.FormatID(id))
	}
	known := len(g.members())
	switch {
	case len(ids) == 0:
		return report.Broken("peers", "start a member, or open its ports to this host (peer doctor there); a new token has new addresses", "none of %d members answers", known)
	case len(ids) < min(MaxContacts, known):
		return report.Odd("peers", "peer ring (shows the addresses); start those that are down, or open their ports to this host", "%d of %d members answer: %s", len(ids), known, strings.Join(names, ", "))
	default:
		return report.Fine("peers", "calls go to %s, of %d members", strings.Join(names, ", "), known)
	}
}
