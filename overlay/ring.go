package overlay

import (
	"context"
	"net/http"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/overlay/client"
)

// Doctor checks what this peer needs to work: which peers answer, where it can be reached, clock, disk, agreement of
// the ring, copies of keys, its pass, and limits. A check that failed says what to do. The error is only about Doctor
// itself.
func (n *Node) Doctor(ctx context.Context) (client.Diagnosis, error) { return n.calls.Doctor(ctx) }

// Peers returns the state of all peers of the ring, up to 256, in the order of their names. After them come peers that
// are gone although keys count on them. It takes 2 seconds at most, and marks peers that did not answer in that time.
func (n *Node) Peers(ctx context.Context) ([]client.PeerHealth, error) { return n.calls.Peers(ctx) }

// Health tells whether all is well in the ring, and whether this peer may be stopped now. It asks all peers, up to 256,
// and takes 2 seconds at the most.
func (n *Node) Health(ctx context.Context) (client.Health, error) { return n.calls.Health(ctx) }

// Lookups looks up random positions, one after another, and returns how many steps and how long they took. The error is
// that of the last lookup if all failed.
func (n *Node) Lookups(ctx context.Context, spec client.LookupSpec) (client.Lookups, error) {
	return n.calls.Lookups(ctx, spec)
}

// Metrics serves the peer's metrics in Prometheus' formats: those of the ring, the store, tasks and calls, whose names
// begin with chorus_, and of the Go runtime. They are gathered when they are asked for.
//
// With Config.Metrics there are also the times of puts, gets and deletes, and the metrics of libp2p (libp2p_) and
// kad-dht (kad_). These two count by process: several nodes in one program share the figures. A program that sets an
// OpenTelemetry provider before it joins gets those of kad-dht there instead, and those of a Config.Host are wherever
// its maker registered them.
func (n *Node) Metrics() http.Handler { return n.report.Metrics() }

// Status returns the peer's state at a glance. With an error it has all but what other peers and tasks tell.
func (n *Node) Status(ctx context.Context) (Status, error) { return n.calls.Status(ctx) }

// Ring returns the ring as this peer sees it, and how many of its peers agree.
func (n *Node) Ring(ctx context.Context) (Ring, error) { return n.calls.Ring(ctx) }

// Sees returns the number of peers in the ring as this peer sees it, itself included, and a digest of them. Two peers
// with the same digest see the same ring. It asks nobody, and costs next to nothing.
func (n *Node) Sees() (peers int, digest uint64) { return n.report.Sees() }

// Ping measures a round trip to a peer of the ring, by its peer ID.
func (n *Node) Ping(ctx context.Context, peer string) (client.Pong, error) {
	return n.report.Ping(ctx, peer)
}

// Top asks all peers of the ring, up to 256, for their load. They are in the order of their names. A peer that does not
// answer within a second has an error instead.
func (n *Node) Top(ctx context.Context) ([]PeerLoad, error) { return n.calls.Top(ctx) }

// Times asks all peers of the ring, up to 256, where their time went in the last 15 minutes. They are in the order of
// their names. A peer that does not answer within a second has an error instead.
func (n *Node) Times(ctx context.Context) ([]client.PeerTimes, error) { return n.calls.Times(ctx) }

// Trace returns how this peer finds a key: its position and shard, the shard's configuration with a fresh round trip to
// each voter, and the steps of each kind of lookup. The key need not exist.
func (n *Node) Trace(ctx context.Context, key string) (client.Trace, error) {
	return n.calls.Trace(ctx, key)
}

// Forget removes a peer that will not come back. It is named by its name, its ID, or the beginning or end of the ID.
// The shards that count on it go on without it, with another peer in its place if the ring has one, and deletes that
// waited for it are completed. If it comes back all the same, the shards treat it like a new peer: its records count
// only as far as nothing was deleted since.
//
// A peer that answers is refused: use Leave there. A peer without which a shard has no majority of its voters is
// refused, too, unless the operator forces it. The shard then goes on with the voters that are left, as soon as all
// missing voters are forgotten by force or are back. Acknowledged writes that only the missing voters have are lost,
// which PlanForget tells before. A shard without any voter left begins anew, without keys.
func (n *Node) Forget(ctx context.Context, spec client.ForgetSpec) (client.Forgotten, error) {
	return n.calls.Forget(ctx, spec)
}

// ForgetAll is Forget for several peers, all of them or none.
func (n *Node) ForgetAll(ctx context.Context, spec client.ForgetAllSpec) ([]client.Forgotten, error) {
	return n.calls.ForgetAll(ctx, spec)
}

// PlanForget tells what it would cost to forget peers: whether it takes force, in which shards acknowledged writes may
// be lost, and how many keys the remaining replicas hold there.
func (n *Node) PlanForget(ctx context.Context, peers ...string) (client.ForgetPlan, error) {
	return n.calls.PlanForget(ctx, peers...)
}

// Weight returns this peer's share of the keys. A guest has none, and refuses.
func (n *Node) Weight(ctx context.Context) (client.Weight, error) {
	return n.control.Client().Weight(ctx)
}

// SetWeight changes this peer's share of the keys, in percent of an ordinary peer's, within the bounds of Config.Weight. The peer
// adds or drops ring positions, and only the keys at these move. It returns when the weight is saved and announced; Health
// tells when the shards have moved. The weight survives a restart, unless Config.Weight was changed. The error has code "usage" for
// a weight of 0: use Leave to give up all keys.
func (n *Node) SetWeight(ctx context.Context, weight int) (client.Weight, error) {
	return n.control.Client().SetWeight(ctx, weight)
}

// ID returns the peer's ID, as libp2p writes it.
func (n *Node) ID() string { return n.mesh.ID() }

// Name returns what people call the peer.
func (n *Node) Name() string { return n.mesh.Name() }

// Addrs returns the multiaddrs that other peers join by: each ends in /p2p/ and the peer's ID.
func (n *Node) Addrs() []string { return n.mesh.Addrs() }

// Done returns a channel that is closed when the peer begins to stop, for whatever reason: Close, Leave, Kill, or a
// client that asked for it.
func (n *Node) Done() <-chan struct{} { return n.mesh.Done() }

// Alive reports whether the peer runs: it has not begun to stop.
func (n *Node) Alive() bool { return n.mesh.Alive() }

// Err returns why the peer stopped by itself: an error with code "identity-in-use" if another process runs with its
// identity, or with code "internal" if a panic has left a lock held. It is nil while the peer runs, and if it was asked to stop.
func (n *Node) Err() error {
	if n.stuck.Load() {
		return &client.Error{Code: client.CodeInternal, Message: panics.ErrStuck.Error(), Fix: "start the peer again, and report the bug with its log"}
	}
	return n.clone.Err()
}
