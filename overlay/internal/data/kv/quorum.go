package kv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// operation is a state machine of package store that runs one quorum operation: store.Write, store.Read,
// store.Scan or store.CAS. It decides whom to ask, and when enough replicas have answered. R is the type
// of their answers.
type operation[R any] interface {
	Reply(round uint32, i int, r R) store.Step
	Fail(round uint32, i int) store.Step
	Config() store.Config
	Member(i int) store.Voter
}

// sendFunc sends a request to one member of an operation and returns at once. The answer goes into the
// slot later. If the request cannot even be sent, sendFunc returns an error and leaves the slot alone.
type sendFunc[R any] func(to store.Voter, by replica.CallOptions, s replySlot[R]) error

// runQuorum runs an operation until it ends or the context does. It returns how the operation ended and,
// as why, the first failure of a replica that explains most.
//
// hedge is how long to wait for answers before spare replicas are asked too (hedged requests); 0 means
// never. Each time that it has passed, slow returns the requests to add: the spare replicas may be slow
// as well.
//
// The goroutines that receive answers advance the operation. So the caller wakes only once, at the end.
// When runQuorum has returned, no late answer touches op any more.
func runQuorum[R any](ctx context.Context, kv *Store, op operation[R], st store.Step, send sendFunc[R], hedge time.Duration, slow func() store.Step) (end store.Outcome, why error) {
	r := &execution[R]{store: kv, op: op, send: send, until: time.Now().Add(mesh.OpTimeout), ended: make(chan struct{}), progress: rpc.ProgressOf(ctx)}
	r.step(func() store.Step {
		if hedge > 0 {
			r.hedge = time.AfterFunc(hedge, func() { r.askMore(hedge, slow) })
		}
		return st
	})
	select {
	case <-r.ended:
		return r.outcome, r.why
	case <-ctx.Done():
		return r.abandon(ctx.Err())
	}
}

// askMore sends the requests that slow returns, and has itself called again after a time.
func (r *execution[R]) askMore(after time.Duration, slow func() store.Step) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.op == nil {
		return
	}
	r.hedge.Reset(after)
	if !r.moving() { // else a spare replica would send a second copy over the same slow line
		r.take(slow())
	}
}

// execution is a quorum operation under way. Its lock guards the operation, which has none.
type execution[R any] struct {
	store *Store
	send  sendFunc[R]
	until time.Time
	ended chan struct{} // closed when the operation has an outcome
	over  atomic.Bool   // it has an outcome, or its caller has given up

	progress rpc.Progress // of the caller's context; nil: it is not patient
	moved    atomic.Int64 // when a call last made progress, in Unix nanoseconds

	mu      sync.Mutex
	missing []replySlot[R] // requests without an answer to replicas that are missing from the ring
	expiry  *time.Timer    // gives up on them; nil if there were none
	hedge   *time.Timer    // asks spare replicas; nil if the operation has none
	op      operation[R]   // nil once the operation has ended
	outcome store.Outcome
	why     error
	refusal bool           // why is an answer, not silence
	full    []chord.PeerID // the replicas that had no room
}

// Moved implements rpc.Progress: a large request or answer of the operation is on its way.
func (r *execution[R]) Moved() {
	r.moved.Store(time.Now().UnixNano())
	if r.progress != nil && !r.over.Load() {
		r.progress.Moved()
	}
}

// moving reports whether a call of the operation has made progress a moment ago.
func (r *execution[R]) moving() bool { return time.Since(time.Unix(0, r.moved.Load())) < rpc.Grace }

// replySlot says which request an answer belongs to: the operation, its round, and the member that was
// asked.
type replySlot[R any] struct {
	exec  *execution[R]
	round uint32
	i     int         // index among the members of that round; another round may have others
	from  store.Voter // that member
}

// fill passes the answer of a member to the operation, or the error that it failed with.
func (s replySlot[R]) fill(reply R, err error) {
	r := s.exec
	r.step(func() store.Step {
		r.missing = slices.DeleteFunc(r.missing, func(m replySlot[R]) bool { return m == s })
		if err == nil {
			return r.op.Reply(s.round, s.i, reply)
		}
		return r.failed(s, err)
	})
}

// failed tells the operation that a member did not answer, and returns the next step. It keeps the reason
// that explains most: a refusal, such as a full disk, rather than silence, and silence rather than a peer
// that is out of reach. The caller holds the lock.
func (r *execution[R]) failed(s replySlot[R], err error) store.Step {
	code, _ := mesh.LacksRoom(err)
	if c := r.op.Config(); code != "" && replica.IsGrowing(c) && !c.IsVoter(s.from) {
		r.store.replica.Full.Note(s.from)
	}
	if code != "" {
		r.full = append(r.full, s.from.Peer)
	}
	refusal := code != "" || errors.Is(err, replica.ErrFenced) || errors.Is(err, replica.ErrHasKeys) || errors.Is(err, replica.ErrLost)
	if r.why == nil || refusal || mayPass(err) && !mayPass(r.why) && !r.refusal {
		r.refusal = refusal
		r.why = &failure{s.from.Peer, err, r.full}
	}
	return r.op.Fail(s.round, s.i)
}

// mayPass reports whether a replica that has failed with err may answer if it is asked again.
func mayPass(err error) bool { return mesh.TimedOut(err) || errors.Is(err, replica.ErrDamaged) }

// missingPatience is how long an operation waits for a replica that is missing from the ring. The peer
// may be on its way back, but usually it is silent: otherwise the connection would have been refused at
// once.
const missingPatience = 500 * time.Millisecond

// errMissing is the reason when a replica that is missing from the ring did not answer.
var errMissing = &rpc.Error{Code: rpc.CodeUnreachable, Message: "silent, and the ring misses it"}

// isMissing reports whether a peer is missing from the ring: either this peer sees the whole ring and the
// other one is not in it, or it was there and has dropped out. In a large ring a peer may be there and
// unknown here. The view of a peer that has left is empty, and says nothing of the others.
func (kv *Store) isMissing(id chord.PeerID) bool {
	v := kv.mesh.View()
	if _, ok := v.Peer(id); ok || v.Len() == 0 {
		return false
	}
	return v.Complete() || !kv.mesh.Seen.Lost(id, v).Gone.IsZero()
}

// waitBriefly has the request of a slot fail after missingPatience. The caller holds the lock.
func (r *execution[R]) waitBriefly(s replySlot[R]) {
	r.missing = append(r.missing, s)
	switch {
	case r.expiry == nil:
		r.expiry = time.AfterFunc(missingPatience, r.expire)
	case len(r.missing) == 1:
		r.expiry.Reset(missingPatience)
	}
}

// expire gives up on the replicas that are missing from the ring and have not answered.
func (r *execution[R]) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.op != nil && r.moving() { // after a stall the line is back before the ring has noticed
		r.expiry.Reset(missingPatience)
		return
	}
	missed := r.missing
	r.missing = nil
	for _, s := range missed {
		if r.op != nil {
			r.take(r.failed(s, errMissing))
		}
	}
}

// finish ends the operation: later answers find no op and are dropped. The caller holds the lock.
func (r *execution[R]) finish() {
	r.op, r.missing = nil, nil
	r.over.Store(true)
	if r.expiry != nil {
		r.expiry.Stop()
	}
	if r.hedge != nil {
		r.hedge.Stop()
	}
}

// step advances the operation, unless it has ended.
func (r *execution[R]) step(next func() store.Step) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.op != nil {
		r.take(next())
	}
}

// take carries out a step: it sends the requests that the operation asks for, or ends the operation. The
// caller holds the lock.
func (r *execution[R]) take(st store.Step) {
	if st.Outcome != store.Running {
		r.outcome = st.Outcome
		r.finish()
		close(r.ended)
		return
	}
	if st.Send == 0 {
		return
	}
	c := r.op.Config()
	for i := range st.Send.All() {
		to, by := r.op.Member(i), replica.CallOptions{Config: c, Push: st.Push.Has(i), Brief: st.Brief.Has(i), Until: r.until, Progress: r}
		s := replySlot[R]{r, st.Round, i, to}
		if to.Peer != r.store.mesh.Self.Peer && r.store.isMissing(to.Peer) {
			r.waitBriefly(s)
		}
		if err := r.send(to, by, s); err != nil {
			if r.take(r.failed(s, err)); r.op == nil {
				return
			}
		}
	}
}

// abandon ends an operation whose context has ended.
func (r *execution[R]) abandon(because error) (store.Outcome, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finish()
	return r.outcome, cmp.Or(r.why, because)
}

// async makes a sendFunc of a call that blocks. The call runs on a goroutine of its own. Its context is
// the peer's, not the operation's: a replica that is slower than the quorum is to get the request all the
// same.
func async[R any](kv *Store, call func(ctx context.Context, to store.Voter, by replica.CallOptions) (R, error)) sendFunc[R] {
	return func(to store.Voter, by replica.CallOptions, s replySlot[R]) error {
		if !kv.mesh.Group.Start(func() { s.fill(call(kv.mesh.Ctx, to, by)) }) {
			return client.ErrClosed
		}
		return nil
	}
}
