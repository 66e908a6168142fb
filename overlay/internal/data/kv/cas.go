package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Bounds of the pause after an attempt that a higher ballot interrupted. The pause doubles each time
// (exponential backoff), so that one of many concurrent changes gets through. Up to four round trips come
// on top, since the other change needs two without interruption.
const (
	outbidPause    = 2 * time.Millisecond
	outbidPauseMax = 128 * time.Millisecond
)

// OutcomeUnknown adds to the error of a failed change that it may have been made nevertheless.
func OutcomeUnknown(err error) error { return fmt.Errorf("%w; %w", err, client.ErrUnknownOutcome) }

// CAS changes or reads any register by compare-and-swap, also those of the system. It checks neither the
// key nor the limits of users.
func (kv *Store) CAS(ctx context.Context, verb, key string, change store.Change) (store.Verdict, store.CASState, error) {
	return kv.runCAS(ctx, verb, key, change, false)
}

// runCAS runs a change of a register (CASPaxos) until it is done. Each attempt prepares and then accepts
// with a ballot. If another peer's higher ballot interrupts it, the next attempt comes after a random
// pause. With insist, it goes on until the context ends while nobody knows whether the change was made,
// even if too few replicas answer.
func (kv *Store) runCAS(ctx context.Context, verb, key string, change store.Change, insist bool) (store.Verdict, store.CASState, error) {
	op := new(store.CAS)
	fail := func(err error) (store.Verdict, store.CASState, error) {
		if op.Tried() {
			err = OutcomeUnknown(err)
		}
		return 0, store.CASState{}, err
	}
	if err := store.CheckKey(store.RegisterNamespace, key); err != nil {
		return fail(&client.Error{Code: client.CodeKeyTooLong, Message: fmt.Sprintf("%s %.40q: %v", verb, key, err)})
	}
	p, err := kv.Locate(ctx, verb, replica.PlacementNamespace(store.RegisterNamespace, key), key, store.Route(store.RegisterNamespace, key))
	if err != nil {
		return fail(err)
	}
	if !change.Read {
		t, err := kv.replica.Clock.Next(ctx)
		if err != nil {
			return fail(fmt.Errorf("%s %q: %w", verb, key, kv.mesh.OrClosed(err)))
		}
		change.Dot = store.Dot{Actor: kv.mesh.Self.Incarnation, Counter: t}
	}
	// The request is read here, under the operation's lock, and not on the goroutine of the call: the
	// next round has another one.
	send := func(to store.Voter, by replica.CallOptions, s replySlot[store.CASReply]) error {
		req, shard := op.Request(), p.Shard
		return async(kv, func(ctx context.Context, to store.Voter, by replica.CallOptions) (store.CASReply, error) {
			reply, err := kv.replica.AskCAS(ctx, to, shard, by, req)
			if reply.Now == 0 { // a peer of an earlier release
				reply.Now = time.Now().UnixMilli()
			}
			return reply, err
		})(to, by, s)
	}
	change.Above, _ = kv.updates.ballots.Get(key)
	defer func() { kv.updates.noteBallot(key, op.Heard()) }()
	st := op.Start(p.Config, kv.mesh.Self.Incarnation, key, change)
	lost := outbidPause // the pause after the next attempt that too few replicas answer
	for pause := outbidPause; ; pause = min(2*pause, outbidPauseMax) {
		if op.Tried() { // be quick: the register tells only for a while whether the last attempt succeeded
			pause = outbidPause
		}
		shard := p.Shard
		end, why := runQuorum(ctx, kv, op, st, send, kv.mesh.HedgeAfter(p.Config), op.Hurry)
		kv.LearnConfig(shard, p.Config, op.Config())
		switch end {
		case store.Done:
			verdict, state := op.Result()
			return verdict, state, nil
		case store.Outbid:
			trips := time.Duration(min(int(pause/outbidPause), 4)) * kv.mesh.Trip(p.Config.Voters...)
			if !mesh.Sleep(ctx, rand.N(pause+trips)) {
				return fail(kv.quorumError(ctx, verb, key, &op.Quorum, cmp.Or(why, errContended)))
			}
			p.Config = op.Config()
		default:
			if err := kv.retry(ctx, p, &op.Quorum, why); err != nil {
				if !insist || !op.Tried() || errors.Is(err, client.ErrClosed) || errors.Is(err, client.ErrDamaged) || !mesh.Sleep(ctx, lost) {
					return fail(err)
				}
				lost = min(2*lost, outbidPauseMax)
			}
		}
		if p.Shard != shard { // in another bank the change starts from the beginning
			op = new(store.CAS)
			st = op.Start(p.Config, kv.mesh.Self.Incarnation, key, change)
			continue
		}
		st = op.Again(p.Config)
	}
}

// errContended is the reason when others kept interrupting a change.
var errContended = errors.New("others change the register at the same time")
