package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// Settings describe a run.
type Settings struct {
	Layout  Layout
	Zones   bool          // each peer has the name of its site as its zone
	Servers bool          // peers are invited as servers
	Shards  int           // of the ring; 0: as many as a new ring has
	Before  time.Duration // how long the callers run before the loss
	Lose    int           // the site that is cut off
	Away    time.Duration // for how long; 0: no site is lost
	// Tell is told what happens. Nil: nobody is.
	Tell func(format string, args ...any)
}

const (
	// patience bounds each wait for the ring.
	patience = 5 * time.Minute
	// seatAfter is Config.SeatAfter. A ring evens out its shards only after a tenth of that, which is a minute by default.
	seatAfter = 30 * time.Second
	// largeItems is about how many large values a site writes in a run. The first one at each peer is slow, and with
	// fewer these would decide the median.
	largeItems = 24
)

// run is a ring on sites with its callers.
type run struct {
	Settings
	measurement
	network *memnet.Network
	hosts   [][]*memnet.Host // by site
	ring    *cluster.Cluster
}

// Run starts the peers, has the callers use them while a site is lost and returns, and stops them. The error says what kept it from
// doing so. What it found wrong is in the result.
func Run(ctx context.Context, s Settings) (result Result, err error) {
	if s.Tell == nil {
		s.Tell = func(string, ...any) {}
	}
	r, start := &run{Settings: s, network: memnet.New()}, time.Now()
	if err := r.start(ctx); err != nil {
		return result, err
	}
	defer func() {
		r.network.Heal()
		err = errors.Join(err, r.ring.Close())
	}()
	if err := sleep(ctx, seatAfter/10+time.Second-time.Since(start)); err != nil {
		return result, err
	}
	if err := r.well(ctx); err != nil {
		return result, err
	}
	result.ReadyS = time.Since(start).Seconds()
	ordered := overlay.Namespace{Name: orderedNamespace, Class: client.ClassOrdered}
	if _, err := r.ring.Nodes()[0].ChangeNamespace(ctx, ordered, "class"); err != nil {
		return result, err
	}
	if result.Warnings, err = r.warnings(ctx); err != nil {
		return result, err
	}
	r.addCallers()
	if err := r.underLoad(ctx, &result); err != nil {
		return result, err
	}
	s.Tell("everything that was acknowledged is read once more")
	for _, site := range []int{s.Lose, (s.Lose + 1) % len(r.hosts)} {
		var wg sync.WaitGroup
		for _, c := range r.callers {
			wg.Go(func() { c.check(ctx, r.ring.Nodes()[site]) })
		}
		wg.Wait()
	}
	result.CallTimeS = r.callTime().Seconds()
	r.report(&result)
	return result, ctx.Err()
}

// start lays the lines, and starts the peers.
func (r *run) start(ctx context.Context) (err error) {
	sites, names := r.Layout.Places()
	hosts := make([]*memnet.Host, len(sites))
	r.hosts = make([][]*memnet.Host, len(r.Layout.Peers))
	for i, site := range sites {
		hosts[i] = r.network.Host(i)
		r.hosts[site] = append(r.hosts[site], hosts[i])
	}
	for a := range r.hosts {
		r.network.Place(a, r.hosts[a]...)
		for b := range a {
			r.network.Link(a, b, r.Layout.Line(a, b))
		}
	}
	r.Tell("%d peers start on %d sites", len(sites), len(r.hosts))
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r.ring, err = cluster.Start(ctx, cluster.Settings{
		Peers: len(sites), Names: names, Invite: &client.InviteSpec{Server: r.Servers, Inviter: true},
		Node: overlay.Config{Workers: 1, Shards: r.Shards, SeatAfter: seatAfter},
		Edit: func(i int, c *overlay.Config) {
			c.Network, c.Listen = hosts[i], []string{"/ip4/" + hosts[i].IP().String() + "/tcp/4747"}
			if r.Zones {
				c.Zone = Name(sites[i])
			}
		},
	})
	return err
}

// well waits until the first peer of each site finds all peers in the ring, and the ring healthy.
func (r *run) well(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := r.ring.Agree(ctx); err != nil {
		return err
	}
	errs := make([]error, len(r.hosts))
	var wg sync.WaitGroup
	for site, at := range r.ring.Nodes()[:len(r.hosts)] {
		wg.Go(func() {
			var why []string
			if _, err := at.WaitWell(ctx, func(h client.Health) { why = h.Why }); err != nil {
				errs[site] = fmt.Errorf("the ring is not well at %s: %s: %w", at.Name(), strings.Join(why, "; "), err)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// warnings returns what the doctor has to say about the layout.
func (r *run) warnings(ctx context.Context) ([]string, error) {
	diagnosis, err := r.ring.Nodes()[0].Doctor(ctx)
	warnings := []string{}
	for _, c := range diagnosis.Checks {
		if c.State != client.CheckOK {
			warnings = append(warnings, c.Name+": "+c.Detail)
		}
	}
	return warnings, err
}

// callTime returns how long a call may take before it has failed. On the worst line it leaves room for large values of all sites.
func (r *run) callTime() time.Duration {
	longest := 5 * time.Second
	for _, l := range r.Layout.Links() {
		took := time.Duration(30 * l.RTTMs * float64(time.Millisecond))
		if l.Mbit > 0 {
			took += time.Duration(4 * largeSize * 8 / l.Mbit * float64(time.Microsecond))
		}
		longest = max(longest, took)
	}
	return longest
}

func (r *run) addCallers() {
	sites, _ := r.Layout.Places()
	peers := make([][]*overlay.Node, len(r.hosts))
	for i, node := range r.ring.Nodes() {
		peers[sites[i]] = append(peers[sites[i]], node)
	}
	r.sites = len(peers)
	for site := range peers {
		for _, k := range newKinds(Name(site)) {
			c := &caller{kind: k, site: site, peers: peers[site], pause: usualPause, callTime: r.callTime(), lost: map[int]error{}, unread: map[int]error{}}
			if k.large {
				c.pause = max((r.Before+r.Away)/largeItems, 5*usualPause)
			}
			r.callers = append(r.callers, c)
		}
	}
}

// underLoad runs the callers from before the loss until the ring is well again.
func (r *run) underLoad(ctx context.Context, result *Result) error {
	calling, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for _, c := range r.callers {
		wg.Go(func() { c.run(calling) })
	}
	// The first items make the tables, and are not measured. If a kind does not work at all, the result shows that.
	idle := func(c *caller) bool { return c.done.Load() == 0 }
	for end := time.Now().Add(4 * r.callTime()); time.Now().Before(end) && slices.ContainsFunc(r.callers, idle); {
		if err := sleep(ctx, retryPause); err != nil {
			return err
		}
	}
	r.Tell("callers use all sites for %v", r.Before)
	r.began = time.Now()
	err := sleep(ctx, r.Before)
	r.lost = time.Now()
	if err != nil || r.Away == 0 {
		return err
	}
	r.Tell("site %s is cut off for %v", Name(r.Lose), r.Away)
	r.gone = []int{r.Lose}
	r.network.Cut(1, r.hosts[r.Lose]...)
	if err := sleep(ctx, r.Away); err != nil {
		return err
	}
	r.Tell("site %s is back, and the ring heals", Name(r.Lose))
	r.network.Heal()
	r.returned = time.Now()
	if err := r.well(ctx); err != nil {
		result.NotWell = err.Error()
	} else {
		result.HealS = time.Since(r.returned).Seconds()
	}
	return ctx.Err()
}
