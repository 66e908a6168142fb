package report

import (
	"context"
	"sync"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Overview returns the ring at a glance. overlay/client documents it.
func (rp *Reporter) Overview(ctx context.Context) (client.Overview, error) {
	o := client.Overview{ID: rp.mesh.ID(), Name: rp.mesh.Name(), Ring: rp.mesh.Ring.Name}
	var loads []client.PeerLoad
	var wg sync.WaitGroup
	wg.Go(func() { loads, _ = rp.Top(ctx) }) // it fails if the survey does
	var found Survey
	var err error
	o.Health, found, err = rp.survey(ctx)
	wg.Wait()
	if err != nil {
		return client.Overview{}, err
	}
	load := make(map[string]*client.PeerLoad, len(loads))
	for i := range loads {
		if loads[i].Error == "" {
			load[loads[i].ID] = &loads[i]
		}
	}
	stands := make(map[string]client.PeerInfo)
	newcomers, tenure := make(map[string]bool), rp.replica.Tenure.Known()
	v := rp.mesh.View()
	for _, p := range v.Peers() {
		info := rp.infoOf(v, p)
		stands[info.ID] = info
		newcomers[info.ID] = !tenure.Proven(store.Voter{Peer: p.ID, Incarnation: p.Incarnation})
	}
	for _, p := range rp.healthOf(found) {
		one := client.PeerOverview{PeerHealth: p, Positions: []string{}, Load: load[p.ID], Newcomer: newcomers[p.ID]}
		if info, ok := stands[p.ID]; ok {
			one.Owns, one.Positions = info.Owns, info.Positions
		}
		o.Peers = append(o.Peers, one)
	}
	return o, nil
}
