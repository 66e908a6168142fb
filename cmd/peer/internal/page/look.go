package page

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// Connect calls a function with a connection to a peer. A peer that was restarted needs a new one. The page sets the
// time limits.
type Connect func(ctx context.Context, use func(context.Context, *client.Client) error) error

// Switch kills peers and starts them again. Only a ring for trying things out has one.
type Switch interface {
	// Stopped returns the names of the peers that do not run, by their IDs.
	Stopped() map[string]string
	Kill(id string) error
	Start(ctx context.Context, id string) error
}

// Peers is what the page shows first, as it is in JSON.
type Peers struct {
	At     time.Time     `json:"at"`              // of the last look that succeeded
	Error  string        `json:"error,omitempty"` // why the latest one did not
	Fix    string        `json:"fix,omitempty"`
	Asked  string        `json:"asked"` // name of the peer that told all this
	Ring   string        `json:"ring"`
	Guest  string        `json:"guest,omitempty"` // the role of the peer if it is a guest, which sees no health and no peers
	Health client.Health `json:"health"`
	Peers  []Peer        `json:"peers"`
	// Switch tells that the page can kill peers and start them.
	Switch bool `json:"switch,omitempty"`
}

// Peer is a peer on the page. Its state is "stopped" if it can be started by a click.
type Peer struct {
	client.PeerOverview
	Seen time.Time `json:"seen_at,omitzero"` // when it last reported; its figures are from then
}

// Checkup has what is expensive for the peers to report: the findings of the doctor, times and connections.
type Checkup struct {
	At     time.Time          `json:"at"`
	Error  string             `json:"error,omitempty"`
	Well   bool               `json:"well"` // the ring was
	Checks []client.Check     `json:"checks"`
	Times  []client.PeerTimes `json:"times"`
	Ways   map[string]string  `json:"ways"` // how calls reach a peer, by its ID: direct or relay

	alive []string // the IDs of the peers that answered then
}

// Runs are the tasks that the peers ran lately.
type Runs struct {
	Tag   string            `json:"tag"` // changes with them
	Peers []client.PeerRuns `json:"peers"`
}

const (
	maxPinged = 64     // peers whose kind of connection is shown
	maxRuns   = 10_000 // runs that are kept and shown, of all peers together
)

// Looker asks the ring for what the page shows.
type Looker struct {
	connect Connect
	stopped func() map[string]string // peers that can be started; nil: there is no Switch

	peers   cached[Peers]
	checkup cached[Checkup]
	runs    cached[Runs]
}

// cached is the latest result of a request to the ring. All callers share it while it is fresh.
type cached[T any] struct {
	mu    sync.Mutex // held while the ring is asked: all who wait for it get its answer
	asked time.Time
	value T
}

// get returns the answer, and asks anew if the last one is older than fresh. ask gets the last answer, and returns the next.
func (c *cached[T]) get(ctx context.Context, fresh time.Duration, ask func(context.Context, T) T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.asked) >= fresh {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTime) // all browsers share the result, so none may cancel it
		defer cancel()
		c.value = ask(ctx, c.value)
		c.asked = time.Now()
	}
	return c.value
}

// NewLooker returns a Looker that has not looked yet. control is nil for a ring in which nothing must change.
func NewLooker(connect Connect, control Switch) *Looker {
	l := &Looker{connect: connect}
	// Until the first answers are there, JSON has empty lists and not null.
	l.peers.value.Peers, l.runs.value.Peers = []Peer{}, []client.PeerRuns{}
	l.checkup.value = Checkup{Checks: []client.Check{}, Times: []client.PeerTimes{}, Ways: map[string]string{}}
	if control != nil {
		l.stopped = control.Stopped
	}
	return l
}

const (
	// answerTime is how long the peer may take to tell how the ring is. It waits 2 seconds for others.
	answerTime = 5 * time.Second
	// reportTime is how long it may take for the other reports.
	reportTime = 30 * time.Second
)

// Peers returns how the ring is, or was a second ago.
func (l *Looker) Peers(ctx context.Context) Peers {
	return l.peers.get(ctx, l.pace(), func(ctx context.Context, last Peers) Peers {
		var o client.Overview
		var guest string
		ctx, cancel := context.WithTimeout(ctx, answerTime)
		defer cancel()
		err := l.connect(ctx, func(ctx context.Context, r *client.Client) (err error) {
			if o, err = r.Overview(ctx); err == nil || ctx.Err() != nil {
				return err
			}
			if s, bad := r.Status(ctx); bad == nil && s.Role != "member" {
				o, guest = client.Overview{ID: s.ID, Name: s.Name, Ring: s.Ring}, s.Role
				return nil
			}
			return err
		})
		next := last
		next.Error, next.Fix = explain(err)
		if err != nil && ctx.Err() != nil {
			next.Error, next.Fix = "the peer does not answer", "peer status"
		}
		if err == nil {
			next.At, next.Asked, next.Ring, next.Health = time.Now(), cmp.Or(o.Name, o.ID), o.Ring, o.Health
			next.Guest, next.Peers = guest, follow(last.Peers, o.Peers, next.At)
		}
		if l.stopped != nil {
			next.Switch = true
			next.Peers = mark(next.Peers, last.Peers, l.stopped())
		}
		return next
	})
}

// pace returns how old an answer may be: a second, and longer in a ring of over 22 peers. Asking one of them takes the peer that is
// asked about 0.4 ms of processor time, so it spends at most 1% of a core.
func (l *Looker) pace() time.Duration {
	l.peers.mu.Lock()
	defer l.peers.mu.Unlock()
	return max(900*time.Millisecond, time.Duration(len(l.peers.value.Peers))*40*time.Millisecond)
}

// explain returns the text of an error, and what to do.
func explain(err error) (text, fix string) {
	var e *client.Error
	if errors.As(err, &e) {
		return e.Message, e.Fix
	}
	if err != nil {
		text = err.Error()
	}
	return text, ""
}

// follow returns the peers as they are. A peer that does not answer keeps its last figures.
func follow(last []Peer, peers []client.PeerOverview, now time.Time) []Peer {
	all := make([]Peer, len(peers))
	for i, p := range peers {
		all[i] = Peer{PeerOverview: p, Seen: now}
		if p.PeerReport != nil {
			continue
		}
		all[i].Seen = time.Time{}
		if was := slices.IndexFunc(last, func(l Peer) bool { return l.ID == p.ID }); was >= 0 {
			all[i].PeerReport, all[i].Seen = last[was].PeerReport, last[was].Seen
		}
	}
	return all
}

// mark names the peers that can be started. The ring may have forgotten them, so they keep what was known last.
func mark(peers, last []Peer, stopped map[string]string) []Peer {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return p.State == "stopped" && stopped[p.ID] == "" })
	for id, name := range stopped {
		i := slices.IndexFunc(peers, func(p Peer) bool { return p.ID == id })
		if i < 0 {
			i = len(peers)
			peers = append(peers, Peer{PeerOverview: client.PeerOverview{PeerHealth: client.PeerHealth{ID: id, Name: name}, Positions: []string{}}})
		}
		p := &peers[i]
		if was := slices.IndexFunc(last, func(p Peer) bool { return p.ID == id }); was >= 0 {
			p.Zone, p.Server = cmp.Or(p.Zone, last[was].Zone), p.Server || last[was].Server
			if p.PeerReport == nil {
				p.PeerReport, p.Seen = last[was].PeerReport, last[was].Seen
			}
		}
		p.State = "stopped"
	}
	slices.SortFunc(peers, func(a, b Peer) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return peers
}

// Checkup returns what the doctor finds and where the time went. It asks every 15 seconds, every 5 while not all is well, and
// a second after the last time when that has changed, or a peer has come or gone.
func (l *Looker) Checkup(ctx context.Context) Checkup {
	l.peers.mu.Lock()
	health, peers := l.peers.value.Health, l.peers.value.Peers
	l.peers.mu.Unlock()
	var alive []string
	for _, p := range peers {
		if p.State == "alive" {
			alive = append(alive, p.ID)
		}
	}
	l.checkup.mu.Lock()
	fresh := 15 * time.Second
	switch {
	case health.Well != l.checkup.value.Well, !slices.Equal(alive, l.checkup.value.alive):
		fresh = time.Second
	case !health.Well:
		fresh = 5 * time.Second
	}
	l.checkup.mu.Unlock()
	return l.checkup.get(ctx, fresh, func(ctx context.Context, last Checkup) Checkup {
		next := Checkup{At: time.Now(), Well: health.Well, alive: alive}
		err := l.connect(ctx, func(ctx context.Context, r *client.Client) error {
			var wg sync.WaitGroup
			var failed [2]error
			wg.Go(func() {
				var d client.Diagnosis
				d, failed[0] = r.Doctor(ctx)
				next.Checks = d.Checks
			})
			wg.Go(func() { next.Times, failed[1] = r.Times(ctx) })
			next.Ways = ways(ctx, r, peers)
			wg.Wait()
			return errors.Join(failed[:]...)
		})
		if err != nil {
			last.Error, _ = explain(err)
			return last
		}
		return next
	})
}

// ways finds out whether each peer is reached directly or by a relay.
func ways(ctx context.Context, r *client.Client, peers []Peer) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	peers = peers[:min(len(peers), maxPinged)]
	via := make([]string, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		if p.State == "alive" {
			wg.Go(func() {
				if pong, err := r.Ping(ctx, p.ID); err == nil {
					via[i] = pong.Via
				}
			})
		}
	}
	wg.Wait()
	all := make(map[string]string)
	for i, p := range peers {
		if via[i] != "" {
			all[p.ID] = via[i]
		}
	}
	return all
}

// Runs returns the tasks that the peers ran lately, also those of peers that are gone.
func (l *Looker) Runs(ctx context.Context) Runs {
	return l.runs.get(ctx, l.pace(), func(ctx context.Context, last Runs) Runs {
		after := make(map[string]uint64)
		for _, p := range last.Peers {
			after[p.ID] = p.Last
		}
		var told []client.PeerRuns
		err := l.connect(ctx, func(ctx context.Context, r *client.Client) (err error) {
			told, err = r.Runs(ctx, client.RunsSpec{After: after})
			return err
		})
		if err != nil {
			return last // Peers reports the error
		}
		next := Runs{Peers: merge(last.Peers, told)}
		tag := uint64(len(next.Peers))
		for _, p := range next.Peers {
			tag = tag*31 + p.Last
		}
		next.Tag = strconv.FormatUint(tag, 36)
		return next
	})
}

// merge adds runs to those that are known, and drops the oldest ones beyond maxRuns.
func merge(last, told []client.PeerRuns) []client.PeerRuns {
	all := slices.Clone(last)
	for _, p := range told {
		i := slices.IndexFunc(all, func(l client.PeerRuns) bool { return l.ID == p.ID })
		if i < 0 {
			all = append(all, p)
			continue
		}
		p.Runs = append(slices.Clone(all[i].Runs), p.Runs...) // not nil, which would be null in JSON
		p.Last = max(p.Last, all[i].Last)                     // a peer that did not answer has none
		all[i] = p
	}
	var began []time.Time
	for _, p := range all {
		for _, r := range p.Runs {
			began = append(began, r.Started)
		}
	}
	if len(began) > maxRuns {
		slices.SortFunc(began, time.Time.Compare)
		oldest := began[len(began)-maxRuns]
		for i := range all {
			all[i].Runs = slices.DeleteFunc(slices.Clone(all[i].Runs), func(r client.Run) bool { return r.Started.Before(oldest) })
		}
	}
	slices.SortFunc(all, func(a, b client.PeerRuns) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return all
}

// Trace tells how a key is found.
func (l *Looker) Trace(ctx context.Context, key string) (t client.Trace, err error) {
	ctx, cancel := context.WithTimeout(ctx, reportTime)
	defer cancel()
	err = l.connect(ctx, func(ctx context.Context, r *client.Client) error {
		t, err = r.Trace(ctx, key)
		return err
	})
	return t, err
}
