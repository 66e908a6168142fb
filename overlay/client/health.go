package client

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// PeerHealth is one peer of the ring: what the peer that was asked sees of it and, unless that is nil, what
// it says of itself.
type PeerHealth struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	Zone string `json:"zone,omitempty"` // see Zone
	// State is "alive", "leaving", "suspect" (it does not answer the ring just now), "silent" (it did not
	// answer in time) or "gone": it is not in the ring any more, and keys still count on it.
	State string    `json:"state"`
	Since time.Time `json:"since,omitzero"`  // when a peer that is gone was missed, if that is known
	RTTus float64   `json:"rtt_us,omitzero"` // round trip, microseconds; 0: not known, or the peer itself
	Error string    `json:"error,omitempty"` // why it told nothing
	// Server tells that the peer is meant to stay (Promote), and Inviter that it can make tokens.
	Server  bool `json:"server,omitempty"`
	Inviter bool `json:"inviter,omitempty"`
	*PeerReport
}

// PeerReport is what a peer says of itself. Peers of older releases do not.
type PeerReport struct {
	// Has and Labels are those of Resources.
	Has    string `json:"has,omitempty"`
	Labels string `json:"labels,omitempty"`

	Version string  `json:"version"`
	UptimeS float64 `json:"uptime_s"`
	Keys    int     `json:"keys"`            // that it keeps
	Lacking int     `json:"lacking"`         // of these, how many lack a copy, here or at another peer
	Bytes   int64   `json:"bytes"`           // of keys and values, as the quota counts them
	Quota   int64   `json:"quota,omitempty"` // 0: none
	Free    int64   `json:"free"`            // bytes left on its disk; -1: keys are in memory, or the system does not tell

	Scrub *Scrub `json:"scrub,omitempty"` // nil from a release that does not scrub
}

// Zone is a group of peers that may fail together: a host, a rack or a site. Each peer names its own (peer run --zone). An open
// ring shows these names, and does not place replicas by them.
type Zone struct {
	Name  string `json:"name"`
	Peers int    `json:"peers"` // that are in the ring
	Away  int    `json:"away"`  // peers that have dropped out within the last day, and have neither left nor been forgotten
}

// Health tells whether all is well in a ring, and what is not.
type Health struct {
	// Well tells that all peers answer and see the same ring, and that every key has all its copies, up to
	// date and at the peers where the ring wants them. It also tells that there are no Problems.
	Well bool `json:"well"`
	// MayStop tells that the peer that was asked may be stopped now without a loss: every key keeps a
	// majority of its replicas meanwhile, and can be read and written. Else StopKeys is how many keys would
	// have none, and StopWhy says why.
	MayStop  bool   `json:"may_stop"`
	StopKeys int    `json:"stop_keys,omitempty"`
	StopWhy  string `json:"stop_why,omitempty"`
	// NeedsPeers tells that waiting does not make MayStop true: it takes more peers, more replicas, or that peers
	// which are new have stayed for longer, up to a day. StopWhy says which.
	NeedsPeers bool `json:"needs_peers,omitempty"`

	Peers  int      `json:"peers"`
	Silent []string `json:"silent,omitempty"` // peers of the ring that did not answer in time
	Older  []string `json:"older,omitempty"`  // peers of releases that cannot tell how their keys are
	Agree  int      `json:"agree"`            // of Of peers see the same ring
	Of     int      `json:"of"`
	Zones  []Zone   `json:"zones,omitempty"` // in the order of their names

	Servers []string `json:"servers,omitempty"` // the IDs of the peers in the ring that are servers

	Unavailable *Unavailable `json:"unavailable,omitempty"`
	Lacking     int          `json:"lacking"`  // keys that lack a copy, or have one that is behind
	Moving      int          `json:"moving"`   // shards that are on their way to other peers
	Checking    int          `json:"checking"` // shards in which a peer that has just started compares itself with others
	// Problems are what else is not well: damaged or lost keys, ordered namespaces without a leader or with a replica that is behind, peers
	// without room, silent peers that a majority needs, damaged tables, streams that are stuck, and moves that take long.
	// The state CheckFail says that calls fail because of it.
	Problems []Check `json:"problems,omitempty"`
	// Why says in words what is not well, the worst first.
	Why []string `json:"why"`
}

// Unavailable tells of keys that can be neither read nor written, since a majority of their replicas is away.
type Unavailable struct {
	Shards int     `json:"shards"` // parts of the key space that this concerns
	Share  float64 `json:"share"`  // of the key space, 0 to 1
	Keys   int     `json:"keys"`   // that the replicas which are left hold there
	// Ordered are the ordered namespaces that this concerns, as far as the replicas that are left know them, up to 100.
	Ordered []string `json:"ordered,omitempty"`
	// Missing are the peers that these shards wait for, those first without which most are stuck.
	Missing []MissingPeer `json:"missing"`
	// Start names the fewest peers that bring all of them back; none if no peer can.
	Start []string `json:"start"`
	// Waiting tells that it may pass by itself: a peer went moments ago, as one that restarts does, or
	// the ring is taking up the word that peers will not come back.
	Waiting bool `json:"waiting_helps"`
	// Fix says what to do, with the command that gives these peers up.
	Fix string `json:"fix"`
}

// MissingPeer is a peer that keys count on and that is away.
type MissingPeer struct {
	ID     string    `json:"id"`
	Name   string    `json:"name,omitempty"`
	Since  time.Time `json:"since,omitzero"` // when it was missed, if that is known
	Shards int       `json:"shards"`         // that count on it
	// Emptied tells that the peer is in the ring again with an empty disk: what it kept is gone.
	Emptied bool `json:"emptied,omitempty"`
}

// Peers returns how all peers of the ring are, up to 256, and those that are gone though keys count on them. It
// takes 2 seconds at the most; who has not answered by then says so.
func (c *Client) Peers(ctx context.Context) ([]PeerHealth, error) {
	var peers []PeerHealth
	_, err := c.call(ctx, wire.MethodCtlPeers, nil, nil, &peers)
	return peers, err
}

// Health asks all peers what is not well. It takes 2 seconds at the most.
func (c *Client) Health(ctx context.Context) (Health, error) {
	var h Health
	_, err := c.call(ctx, wire.MethodCtlHealth, nil, nil, &h)
	return h, err
}

// WaitWell returns when all is well and the peer may be stopped, as before a restart; or when only more
// peers would make the second true, with Health.NeedsPeers. Each time it looked it calls look, unless that
// is nil.
func (c *Client) WaitWell(ctx context.Context, look func(Health)) (Health, error) {
	return WaitWell(ctx, c.Health, look)
}

// Readiness tells whether a peer has caught up since its start, as GET /readyz does.
type Readiness struct {
	Ready bool   `json:"ready"`
	Why   string `json:"why,omitempty"` // what it waits for
}

// Ready tells whether the peer has caught up since its start, so that another one may stop. A peer that is ready stays so,
// whatever becomes of other peers.
func (c *Client) Ready(ctx context.Context) (r Readiness, err error) {
	_, err = c.call(ctx, wire.MethodCtlReady, nil, nil, &r)
	return r, err
}

// healthEvery is the pause between two looks.
const healthEvery = 500 * time.Millisecond

// WaitWell is [Client.WaitWell] by any way to learn of the ring's health.
func WaitWell(ctx context.Context, health func(context.Context) (Health, error), look func(Health)) (Health, error) {
	for well := 0; ; {
		h, err := health(ctx)
		if err != nil {
			return h, err
		}
		if look != nil {
			look(h)
		}
		// Once may be luck: a peer that has just died is still in everybody's view.
		if well++; !h.Well || !h.MayStop && !h.NeedsPeers {
			well = 0
		}
		if well == 2 {
			return h, nil
		}
		select {
		case <-time.After(healthEvery):
		case <-ctx.Done():
			return h, ctx.Err()
		}
	}
}

// ForgetAllSpec says which peers are to be retired.
type ForgetAllSpec struct {
	Peers []string `json:"peers"` // names, IDs, or the beginning or the end of an ID
	Force bool     `json:"force,omitempty"`
}

// ForgetPlan tells what it costs to retire peers, before it is done.
type ForgetPlan struct {
	Peers  []MissingPeer `json:"peers"`  // that were named
	Shards int           `json:"shards"` // that count on any of them
	// Force tells that it takes force, since AtRisk have no majority of their replicas left: of the writes that
	// were acknowledged there, those are lost which none of the replicas that are left holds.
	Force  bool          `json:"force"`
	AtRisk []ShardAtRisk `json:"at_risk,omitempty"`
	Keys   int           `json:"keys"` // that the replicas which are left hold in the shards at risk
	// Ordered names up to 100 ordered namespaces and tables in the shards at risk, as far as a replica of them is left.
	Ordered []string `json:"ordered,omitempty"`
	// Waits are further peers that the shards at risk miss: they go on when these are back, or forgotten too.
	Waits []MissingPeer `json:"waits,omitempty"`
}

// ShardAtRisk is a shard without a majority of its replicas.
type ShardAtRisk struct {
	Shard int `json:"shard"`
	Left  int `json:"left"` // replicas that are left; 0: all keys there are lost
	Keys  int `json:"keys"` // that they hold
	// Since is when the shard lost its majority, if that is known: what was acknowledged before may be lost.
	Since time.Time `json:"since,omitzero"`
}

// PlanForget tells what it would cost to retire peers that will not come back.
func (c *Client) PlanForget(ctx context.Context, peers ...string) (ForgetPlan, error) {
	var p ForgetPlan
	_, err := c.call(ctx, wire.MethodCtlForgetPlan, ForgetAllSpec{Peers: peers}, nil, &p)
	return p, err
}

// ForgetAll retires peers that will not come back, all of them or none.
func (c *Client) ForgetAll(ctx context.Context, spec ForgetAllSpec) ([]Forgotten, error) {
	var f []Forgotten
	_, err := c.call(ctx, wire.MethodCtlForgetAll, spec, nil, &f)
	return f, err
}
