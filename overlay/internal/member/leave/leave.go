package leave

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	poll      = 50 * time.Millisecond
	heldUpFor = 10 * time.Second // beyond Policy.ReplaceAfter: with shards that wait for peers out of reach, the leave ends
	aloneFor  = 10 * time.Second // without any other peer in the ring, the leave ends: there is nobody to take the keys
	notice    = time.Second      // for the others to see the record of a leaving peer; else they take its leave for a crash
	farewell  = time.Second      // for those who check to hear that this peer left
)

// Leaver takes a peer out of its ring.
type Leaver struct {
	mesh      *mesh.Peer
	replica   *replica.Local
	ring      Ring
	kv        Hints
	placement Placement
	job       Jobs
	guest     Guest
	repair    *repair.Repairer
	report    Reporter

	waiting atomic.Value // a string, see Waiting
}

// Ring tells the other peers which share of the keys this one wants, and that it leaves.
type Ring interface {
	Weight() uint32
	Publish(ctx context.Context, change func(*chord.Peer)) error
	Leave(ctx context.Context) error
}

// Hints has the writes that this peer keeps for replicas out of reach.
type Hints interface {
	RefuseHints(refuse bool)
	DrainHints(ctx context.Context, once bool) (left int)
	HintsNotDrained(left int) error
}

// Placement moves shards to other peers.
type Placement interface {
	Kick()
	AtRest(id store.ShardID) bool
}

// Jobs lists the jobs that were submitted here, and gives tasks of other peers back.
type Jobs interface {
	Jobs(ctx context.Context) ([]client.Job, error)
	Drain()
}

// Guest words the error for what a guest cannot do. It is in a higher layer.
type Guest interface {
	Refusal(verb, fix string) error
}

// Reporter asks all peers how much they keep, and one why a shard does not fit there.
type Reporter interface {
	Peers(ctx context.Context) ([]client.PeerHealth, error)
	Misfit(ctx context.Context, id chord.PeerID) string
}

// New returns what takes the peer with these parts out of its ring.
func New(mesh *mesh.Peer, replica *replica.Local, ring Ring, kv Hints, placement Placement, job Jobs, guest Guest, repair *repair.Repairer, report Reporter) *Leaver {
	return &Leaver{mesh: mesh, replica: replica, ring: ring, kv: kv, placement: placement, job: job, guest: guest, repair: repair, report: report}
}

// ErrLastPeer refuses the leave of a ring's last peer.
var ErrLastPeer error = &client.Error{
	Code:    client.CodeLastPeer,
	Message: "leave: there is no other peer to hand the keys over to",
	Fix:     "stop the peer instead (its data is kept), or join another peer first",
}

// Leave is HandOver for who may not know of the peer's jobs: it refuses to end them, unless it is forced.
func (l *Leaver) Leave(ctx context.Context, spec client.LeaveSpec) (client.Left, error) {
	if !spec.Force {
		if err := l.refuseOpenJobs(); err != nil {
			return client.Left{}, err
		}
	}
	return l.HandOver(ctx, spec.Force)
}

// refuseOpenJobs returns an error if there are jobs that would end with this peer.
func (l *Leaver) refuseOpenJobs() error {
	if l.mesh.AsGuest {
		return nil
	}
	jobs, err := l.job.Jobs(l.mesh.Ctx)
	if err != nil {
		return err
	}
	var open []string
	for _, j := range jobs {
		if !j.Durable && !j.Ended() {
			open = append(open, j.ID)
		}
	}
	if len(open) == 0 {
		return nil
	}
	return &client.Error{
		Code:    client.CodeJobsOpen,
		Message: "leave: jobs that were submitted here have not ended, and would end with this peer: " + mesh.JoinNames(open),
		Fix:     "peer job get " + open[0] + " (waits for its end), or peer leave --force; jobs submitted with --durable outlive their peer",
	}
}

// HandOver gives all that others count on to other peers, and tells the neighbours that this peer leaves. Where nobody takes a
// hint, it fails, or by force goes without it, and returns how many were lost. Only by force does it leave shards to peers
// without room. After an error the peer is a member as before.
// Once tasks go back to their owners, the end of the context no longer stops it; the rest takes less than 3 seconds.
func (l *Leaver) HandOver(ctx context.Context, force bool) (left client.Left, err error) {
	if l.mesh.AsGuest {
		return left, l.guest.Refusal("leave", "stop it, and remove its home: it keeps nothing for others")
	}
	if l.mesh.View().Len() < 2 {
		return left, ErrLastPeer
	}
	if !force {
		if err := l.refuseWithoutRoom(ctx); err != nil {
			return left, err
		}
	}
	if left, err = l.prepare(ctx, force); err != nil {
		return client.Left{}, errors.Join(err, l.stay())
	}
	// A scheduler that was drained takes no tasks again. So from here on the peer leaves, even if the caller gives up.
	l.job.Drain()
	if err := l.ring.Leave(l.mesh.Ctx); err != nil {
		return client.Left{}, errors.Join(fmt.Errorf("leave: %w; this peer takes no tasks until it is started again", err), l.stay())
	}
	if l.mesh.Home != nil {
		if err := l.mesh.Home.Leave(); err != nil {
			l.mesh.Log.Warn("the next start in this home joins the ring again", "err", err)
		}
	}
	mesh.Sleep(l.mesh.Ctx, farewell)
	return left, nil
}

// prepare takes the steps of a leave that stay can undo. It fails if the caller has given up by their end.
func (l *Leaver) prepare(ctx context.Context, force bool) (left client.Left, err error) {
	if err := l.announce(ctx, 0); err != nil {
		return left, fmt.Errorf("leave: %w", err)
	}
	l.kv.RefuseHints(true)
	noticed := time.Now().Add(notice)
	if left, err = l.unburden(ctx, force); err != nil {
		return left, err
	}
	if mesh.Sleep(ctx, max(time.Until(noticed), 0)); ctx.Err() != nil { // a peer without keys is done at once
		return left, fmt.Errorf("leave: %w", ctx.Err())
	}
	return left, nil
}

// stay undoes prepare, also one that failed: an announcement that did not go out has changed the record all the same.
func (l *Leaver) stay() error {
	l.kv.RefuseHints(false)
	return l.announce(l.mesh.Ctx, l.ring.Weight())
}

// announce publishes the share of keys that this peer wants, as its record's weight. With 0 it wants none.
func (l *Leaver) announce(ctx context.Context, weight uint32) error {
	return l.ring.Publish(ctx, func(p *chord.Peer) { p.Weight = weight })
}

// unburden waits until no shard counts on this peer, and others have its hints.
func (l *Leaver) unburden(ctx context.Context, force bool) (left client.Left, err error) {
	defer l.waiting.Store("")
	if err := l.awaitMoves(ctx); err != nil {
		return left, err
	}
	l.waiting.Store("other peers take over the writes that this one keeps for unreachable replicas")
	if left.Hints = l.kv.DrainHints(ctx, force); left.Hints > 0 {
		if !force {
			return left, l.kv.HintsNotDrained(left.Hints)
		}
		l.mesh.Log.Warn("leaving with writes that no other peer has", "hints", left.Hints)
	}
	return left, nil
}

// awaitMoves waits until no shard counts on this peer. A shard with a log moves only when its new voters have applied the log,
// so ordered namespaces are whole at these peers by then.
func (l *Leaver) awaitMoves(ctx context.Context) error {
	l.placement.Kick()
	p := &progress{leads: make(map[string]int64)}
	for accompanied, moved, looked := time.Now(), time.Now(), (time.Time{}); ; {
		seats := l.Seats()
		if len(seats) == 0 {
			return nil
		}
		if p.noteSeats(len(seats)); time.Since(looked) >= lookEvery {
			l.look(ctx, seats, p)
			looked = time.Now()
		}
		if l.mesh.View().Len() > 1 {
			accompanied = time.Now()
		} else if time.Since(accompanied) > aloneFor {
			return ErrLastPeer
		}
		if !l.heldUp(seats) {
			moved = time.Now()
		} else if time.Since(moved) > l.replica.Policy.ReplaceAfter+heldUpFor {
			return l.stillSeated(seats, p, errors.New("none of them moves"))
		}
		// A shard with an absent voter may stand still until that voter is replaced.
		if limit := max(stalledFor, l.replica.Policy.ReplaceAfter+2*heldUpFor); time.Since(p.at) > limit {
			return l.stillSeated(seats, p, fmt.Errorf("no progress for %v", limit))
		}
		if !mesh.Sleep(ctx, poll) {
			return l.stillSeated(seats, p, ctx.Err())
		}
	}
}

// Seats returns the shards that still count on this peer: those that it is a member of, and those whose other members may not
// have heard yet that it is none any more.
func (l *Leaver) Seats() []store.ShardID {
	var ids []store.ShardID
	for id := range l.replica.Shards.All() {
		if l.replica.Shards.WasMember(id) && (l.replica.Shards.Config(id).IsMember(l.mesh.Self) || !l.placement.AtRest(id)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// heldUp reports whether none of some shards moves and each has a member out of reach.
func (l *Leaver) heldUp(ids []store.ShardID) bool {
	return !slices.ContainsFunc(ids, func(id store.ShardID) bool {
		c := l.replica.Shards.Config(id)
		return !c.Stable() || !slices.ContainsFunc(c.Voters, func(v store.Voter) bool { return !l.mesh.Present(v) })
	})
}
