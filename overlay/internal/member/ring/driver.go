package ring

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/drive"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Driver connects a Chord core to the network. The core does no I/O and is not safe for use by several
// goroutines, so that one goroutine owns it: Loop, which hands it messages, timers and commands one by one.
// What the core asks for is done in output.
//
// Methods may be called from any goroutine, unless they say that they run on the loop.
type Driver struct {
	Loop   *drive.Loop[*chord.Ring, chord.Message, chord.Output]
	Joined chan struct{} // closed when the peer has become a member

	mesh        *mesh.Peer
	method      rpc.Method                  // by which messages of this core are sent
	view        *atomic.Pointer[chord.View] // where the newest view is published
	changed     func()                      // called on the loop after that
	sharesAddrs bool                        // another core uses the same address book
	joinOnce    sync.Once

	// These belong to the loop.
	core     *chord.Ring
	lookups  map[uint64]chan<- chord.LookupResult // that wait for their result, by the core's number
	refusals map[refusal]time.Time                // when each was logged last
	learned  int                                  // peers whose addresses were added since the book was last cleaned
}

// newDriver starts the loop of a new core. self is the signed record of this peer.
func newDriver(mesh *mesh.Peer, method rpc.Method, cfg chord.Config, self chord.Peer, view *atomic.Pointer[chord.View], changed func(), sharesAddrs bool) (*Driver, error) {
	core, err := chord.New(cfg, self, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	if err != nil {
		return nil, err
	}
	r := &Driver{
		mesh: mesh, method: method, view: view, changed: changed, sharesAddrs: sharesAddrs, core: core,
		lookups: make(map[uint64]chan<- chord.LookupResult), refusals: make(map[refusal]time.Time), Joined: make(chan struct{}),
	}
	r.view.Store(core.View())
	r.Loop = drive.New(core, r.output, drive.Config{})
	return r, nil
}

// Do runs a command on the core, and then does what the core asks for.
func (r *Driver) Do(ctx context.Context, fn func(core *chord.Ring, now time.Time) chord.Output) error {
	return r.mesh.OrClosed(r.Loop.Act(ctx, fn))
}

// output does what the core asks for after each step: it sends messages, publishes the view, and
// answers lookups. It runs on the loop, so it must not wait.
func (r *Driver) output(out chord.Output) {
	if out.Refused != nil {
		r.logRefusal(out.RefusedFrom, out.Refused)
	}
	for _, p := range out.Learned {
		r.mesh.Host.AddPeer(p.ID, p.Addrs)
	}
	// Addresses are only added above, so the book is cleaned from time to time.
	if r.learned += len(out.Learned); r.learned >= MaxLearned {
		r.learned = 0
		r.forgetAddrs()
	}
	for i := range out.Messages {
		r.send(out.Messages[i])
	}
	if out.Changed {
		r.view.Store(r.core.View())
		r.changed()
	}
	for _, res := range out.Lookups {
		if to, ok := r.lookups[res.ID]; ok {
			delete(r.lookups, res.ID)
			to <- res // does not block: the channel has room for one
		}
	}
	if out.Joined {
		r.joinOnce.Do(func() { close(r.Joined) })
	}
}

// MaxLearned is how many peers' addresses may be added to the address book before it is cleaned.
// Without a bound a member that speaks of ever new peers could fill the memory.
const MaxLearned = 1 << 12

// forgetAddrs removes the addresses of peers that neither the core nor this peer's list of former
// peers knows. It runs on the loop, so that the core learns of nobody meanwhile.
func (r *Driver) forgetAddrs() {
	if r.sharesAddrs {
		return // two cores share the addresses
	}
	r.mesh.Host.ForgetPeers(func(id chord.PeerID) bool { return r.core.Knows(id) || r.mesh.Seen.Lost(id, r.mesh.View()).ID != "" })
}

// refusal identifies messages that are refused for the same reason: they are logged once.
type refusal struct {
	peer   chord.PeerID
	reason chord.Reason
}

const (
	// refusalPause is how long the same refusal is not logged again.
	refusalPause = time.Hour
	// maxRefusals is how many refusals are remembered for that.
	maxRefusals = 1 << 10
)

// logRefusal logs that the core refused a message, once an hour for each peer and reason. A peer
// that keeps sending such messages must not fill the log. It runs on the loop.
func (r *Driver) logRefusal(from chord.PeerID, err error) {
	now := time.Now()
	key := refusal{from, chord.ReasonOf(err)}
	if last, ok := r.refusals[key]; ok && now.Sub(last) < refusalPause {
		return
	}
	// The table is full. Old entries go first; if there are none, the refusal is not logged.
	if len(r.refusals) >= maxRefusals {
		maps.DeleteFunc(r.refusals, func(_ refusal, last time.Time) bool { return now.Sub(last) >= refusalPause })
		if len(r.refusals) >= maxRefusals {
			return
		}
	}
	r.refusals[key] = now
	level := slog.LevelWarn
	switch key.reason {
	case chord.ReasonUnsolicited:
		level = slog.LevelInfo // most are answers that come too late, as from a peer that was suspended
	case chord.ReasonOutdated:
		level = slog.LevelDebug // normal while peers come and go: the message crossed with newer ones
	default:
	}
	r.mesh.Log.Log(r.mesh.Ctx, level, "ring message refused", "peer", r.mesh.FormatID(from), "reason", key.reason.String(), "err", err)
}

// send sends a message in the background, since it may have to dial first.
func (r *Driver) send(m chord.Message) { r.mesh.Group.Start(func() { r.Cast(&m) }) }

// castTimeout bounds the sending of a message, including the dial.
const castTimeout = 5 * time.Second

// Cast sends a message, and tells the core if the peer cannot be reached. If the queue to the peer
// is full, or the message is too large, it is lost. That says nothing about the peer, and the core
// repeats what matters.
func (r *Driver) Cast(m *chord.Message) {
	ctx, cancel := context.WithTimeout(r.mesh.Ctx, castTimeout)
	defer cancel()
	err := r.mesh.Host.Cast(ctx, m.To, rpc.Header{Method: r.method}, wire.AppendRing(nil, m))
	if err != nil && !errors.Is(err, rpc.ErrBusy) && !errors.Is(err, rpc.ErrTooLarge) {
		r.unreachable(m.To)
	}
}

// Lookup finds the peer that owns a position in the ring.
func (r *Driver) Lookup(ctx context.Context, target chord.ID) (chord.LookupResult, error) {
	found := make(chan chord.LookupResult, 1)
	err := r.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output {
		id, out := core.Lookup(now, target)
		// The loop runs this function and delivers results, so the result cannot come before the channel is
		// in the map.
		r.lookups[id] = found
		return out
	})
	if err != nil {
		return chord.LookupResult{}, err
	}
	select {
	case res := <-found:
		return res, nil
	case <-ctx.Done():
		return chord.LookupResult{}, ctx.Err()
	case <-r.mesh.Ctx.Done():
		return chord.LookupResult{}, client.ErrClosed
	}
}

// unreachable tells the core that a peer could not be reached.
func (r *Driver) unreachable(id chord.PeerID) {
	err := r.Do(r.mesh.Ctx, func(core *chord.Ring, now time.Time) chord.Output { return core.Unreachable(now, id) })
	if err != nil && r.mesh.Ctx.Err() == nil {
		r.mesh.Log.Debug("report unreachable peer", "err", err)
	}
}

// Receive hands a message that arrived to the core. One that cannot be read goes to the core too,
// with the error: the core counts it, and it is logged like those that the core refuses.
func (r *Driver) Receive(_ context.Context, req *rpc.Request) ([]byte, error) {
	m, err := r.read(req.Payload)
	if err != nil {
		m = chord.Message{Bad: err}
	}
	m.From, m.To, m.Ring = req.From, r.mesh.Self.Peer, RingNumber(r.mesh.Ring)
	return nil, errors.Join(err, r.Loop.Post(m))
}

// read decodes a message, and checks that each record in it is signed by the peer that it
// describes.
func (r *Driver) read(payload []byte) (chord.Message, error) {
	m, err := wire.ParseRing(payload)
	if err != nil {
		return m, fmt.Errorf("read ring message: %w", err)
	}
	for i := range m.Peers {
		if !r.mesh.Signatures.Valid(m.Peers[i].Record) {
			return m, fmt.Errorf("%w: record %d: bad signature", chord.ErrPeer, i)
		}
	}
	return m, nil
}

// Agreement tells how many of the other peers see the same ring as this one, and which do not.
//
// What is known of their views may be older than the last change. So those that seem to differ are
// asked, and waited for up to agreeTime.
func (r *Driver) Agreement(ctx context.Context) (agree, of int, differ []chord.PeerID, err error) {
	var began time.Time
	for {
		var awaited []chord.PeerID
		// One step of the core reads the state, picks the peers whose answer is missing, and asks them.
		err = r.Loop.Act(ctx, func(core *chord.Ring, now time.Time) chord.Output {
			if began.IsZero() {
				began = now
			}
			agree, of, differ = core.Agreement()
			awaited = core.Awaited(differ, began)
			return core.Refresh(now, awaited)
		})
		if err != nil || len(awaited) == 0 || time.Since(began) > agreeTime || !mesh.Sleep(ctx, agreePause) {
			return agree, of, differ, r.mesh.OrClosed(err)
		}
	}
}

const (
	// agreePause is the pause between two looks whether all peers have answered.
	agreePause = 20 * time.Millisecond
	// agreeTime is how long the peers have for their answer.
	agreeTime = time.Second
)
