package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/internal/jsonrest"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// ReplicaCountJSON is the value of the register "_ns/NS", which decides in which shards a namespace is:
// by its number of replicas (N), and by whether it is ordered. There is none until somebody asks for
// another N than the ring's, or for an ordered namespace.
//
// Format 2 tells peers of older releases that they cannot serve an ordered namespace.
type ReplicaCountJSON struct {
	Format int `json:"format"`
	// N is the number that was decided, which never changes. 0 means the ring's, so far.
	N int `json:"n,omitempty"`
	// Ordered says that the namespace is ordered, which was decided with N and never changes either.
	Ordered bool `json:"ordered,omitempty"`
	// Want is the number that an attempt under way wants to decide, while replicas fence the namespace off. 0
	// means that there is no attempt.
	Want int `json:"want,omitempty"`
	// WantOrdered says that the attempt is to make the namespace ordered, with Want replicas or the ring's.
	WantOrdered bool `json:"want_ordered,omitempty"`
	// At is the clock of this attempt's fences, or of the end of the last attempt. It grows with each
	// attempt, so that a late message of an old one loses against the new one.
	At uint64 `json:"at"`
}

// ReplicaCount is the value of such a register, with its version.
type ReplicaCount struct {
	ReplicaCountJSON
	value   []byte // as it is in the register, with the fields of newer releases
	version uint64
}

// readReplicas reads the register that decides the number of replicas of a namespace.
func (s *settingsCache) readReplicas(ctx context.Context, name string) (ReplicaCount, error) {
	if name == "" {
		return ReplicaCount{}, nil
	}
	_, state, err := s.store.CAS(ctx, "read", store.JoinKey(SettingsNamespace, name), store.Change{Read: true})
	if err != nil {
		return ReplicaCount{}, fmt.Errorf("replicas of namespace %q: %w", name, err)
	}
	return s.parseReplicas(name, state)
}

// parseReplicas decodes the register, and keeps what it decides.
func (s *settingsCache) parseReplicas(name string, state store.CASState) (ReplicaCount, error) {
	has := ReplicaCount{version: state.Version}
	if state.Version == 0 {
		return has, nil
	}
	has.value = state.Value
	err := json.Unmarshal(state.Value, &has.ReplicaCountJSON)
	if err == nil && has.Format != 1 && has.Format != 2 {
		err = fmt.Errorf("format %d is of another release", has.Format)
	}
	for _, n := range [2]int{has.N, has.Want} {
		if err == nil {
			err = store.CheckReplicas(n, s.store.mesh.Ring.Shards)
		}
	}
	if err != nil {
		return ReplicaCount{}, fmt.Errorf("replicas of namespace %q: %w", name, err)
	}
	if has.choice().isOwn() {
		s.cacheReplicas(name, has.choice())
	}
	return has, s.store.replica.Clock.Observe(store.Version{Clock: has.At})
}

// DecideReplicas changes the register, unless somebody else has changed it since has was read. It returns
// the register as it is afterwards. mine reports that this change was made; it is false if nobody can
// tell.
func (s *settingsCache) DecideReplicas(ctx context.Context, name string, has ReplicaCount, to ReplicaCountJSON) (now ReplicaCount, mine bool, err error) {
	if to.Format = 1; to.Ordered || to.WantOrdered {
		to.Format = 2
	}
	value, err := jsonrest.Marshal(to, has.value)
	if err != nil {
		return ReplicaCount{}, false, err
	}
	verdict, state, err := s.store.CAS(ctx, "swap", store.JoinKey(SettingsNamespace, name), store.Change{Expect: has.version, Value: value})
	switch {
	case err != nil:
		return ReplicaCount{}, false, fmt.Errorf("replicas of namespace %q: %w", name, err)
	case verdict == store.Unsure:
		now, err = s.readReplicas(ctx, name)
	default:
		now, err = s.parseReplicas(name, state)
	}
	return now, verdict == store.Applied, err
}

// choice is what decides the bank of a namespace.
type choice struct {
	replicas int // 0: the ring's
	ordered  bool
}

// isOwn reports whether the namespace is in another bank than those that never chose.
func (c choice) isOwn() bool { return c != choice{} }

// bank returns the bank of the choice.
func (c choice) bank() int {
	if c.ordered {
		return store.OrderedBank + c.replicas
	}
	return c.replicas
}

func (c ReplicaCountJSON) choice() choice { return choice{c.N, c.Ordered} }

// setReplicas gives a namespace a number of replicas of its own, or makes it ordered. That is possible
// once, and only while the namespace has no keys. The steps are in the documentation of this package, and
// the proof is in that of package store (Banks and fences).
func (kv *Store) setReplicas(ctx context.Context, name string, want choice) error {
	return kv.attempt(ctx, name, want, func(ReplicaCount) bool { return true })
}

// finishOrdered continues an attempt to make a namespace ordered, whose peer may have died. It does so in the background, since that
// may take longer than an operation waits. It gives way to anybody else who changes the register, so that many callers do not keep
// overtaking each other.
func (kv *Store) finishOrdered(name string, stalled ReplicaCount) {
	kv.mesh.Group.Start(func() {
		same := func(has ReplicaCount) bool { return has.version == stalled.version }
		if err := kv.attempt(kv.mesh.Ctx, name, choice{stalled.Want, true}, same); err != nil {
			kv.mesh.Log.Debug("finish making a namespace ordered", "namespace", name, "err", err)
		}
	})
}

// maxAttempts is how many attempts a peer makes at once. Each has up to MaxBatch fences under way, and all of them must fit into
// the queue of one replica.
const maxAttempts = maxQueued / MaxBatch

// attempt does the work of setReplicas, as long as wanted is true of the register. It waits for its turn before it changes the
// register, so that nobody takes a waiting attempt for an abandoned one.
func (kv *Store) attempt(ctx context.Context, name string, want choice, wanted func(ReplicaCount) bool) error {
	select {
	case kv.attempts <- struct{}{}:
		defer func() { <-kv.attempts }()
	case <-ctx.Done():
		return fmt.Errorf("set namespace %q: wait for other namespaces to be set: %w", name, kv.mesh.OrClosed(ctx.Err()))
	}
	for {
		has, err := kv.Settings.readReplicas(ctx, name)
		switch {
		case err != nil:
			return err
		case has.choice() == want || !wanted(has):
			return nil
		case has.Ordered:
			return replicasFixed(name, "it is ordered, which was decided with its replicas before the first key")
		case has.N != 0:
			return replicasFixed(name, fmt.Sprintf("its keys have %d replicas, which was decided before the first", has.N))
		}
		if err := kv.OpenBank(ctx, want.bank()); err != nil {
			return err
		}
		at, err := kv.replica.Clock.Next(ctx)
		if err != nil {
			return kv.mesh.OrClosed(err)
		}
		has, mine, err := kv.Settings.DecideReplicas(ctx, name, has, ReplicaCountJSON{Want: want.replicas, WantOrdered: want.ordered, At: at})
		if err != nil {
			return err
		}
		if !mine {
			continue // somebody was faster, and may want the same number
		}
		switch err := kv.FenceOff(ctx, name, at); {
		case errors.Is(err, ErrOvertaken):
			continue
		case errors.Is(err, replica.ErrHasKeys):
			if mine, err := kv.GiveUp(ctx, name, has, kv.ShardsOfBank(0)...); err != nil {
				return err
			} else if !mine {
				continue
			}
			return replicasFixed(name, "it has keys, or what is left of large values")
		case err != nil:
			return fmt.Errorf("set namespace %q: %w", name, err)
		}
		if _, mine, err = kv.Settings.DecideReplicas(ctx, name, has, ReplicaCountJSON{N: want.replicas, Ordered: want.ordered, At: at}); err != nil || mine {
			return err
		}
	}
}

// replicasFixed refuses to change the number of replicas of a namespace.
func replicasFixed(name, why string) error {
	return &client.Error{
		Code:    client.CodeReplicasFixed,
		Message: fmt.Sprintf("set namespace %q: %s", name, why),
		Fix:     "peer ns set OTHER with the same options (a namespace without keys), and put the keys there",
	}
}

// ShardsOfBank returns the shards of a bank that can have keys, in order.
func (kv *Store) ShardsOfBank(bank int) []store.ShardID {
	ids := make([]store.ShardID, 0, kv.mesh.Ring.Shards)
	for i := range kv.mesh.Ring.Shards {
		if id := store.ShardID(i).In(bank, kv.mesh.Ring.Shards); bank < store.OrderedBank || id.HasLog(kv.mesh.Ring.Shards) {
			ids = append(ids, id)
		}
	}
	return ids
}

// OrderedShard returns the shard that has all keys of an ordered namespace, or an error that says that it is not ordered.
func (kv *Store) OrderedShard(ctx context.Context, name string) (store.ShardID, error) {
	ns, err := kv.Settings.Get(ctx, name)
	if err == nil && ns.Class != client.ClassOrdered {
		var has ReplicaCount
		if has, err = kv.Settings.readReplicas(ctx, name); err == nil && !has.Ordered {
			return 0, &client.Error{
				Code:    client.CodeWrongClass,
				Message: fmt.Sprintf("namespace %q is not ordered", name),
				Fix:     "peer ns set NAMESPACE --class ordered (before its first key)",
			}
		}
		ns.Replicas = cmp.Or(has.N, kv.mesh.Ring.Replicas)
	}
	if err != nil {
		return 0, err
	}
	return store.OrderedShard(store.Route("", name), store.OrderedBank+kv.bankFor(ns.Replicas), kv.mesh.Ring.Shards), nil
}

// IsOrdered reports whether a namespace is ordered, as far as this peer knows without asking. If it does
// not know, the operation on a plain key fails with ErrOrdered.
func (kv *Store) IsOrdered(ctx context.Context, name string) bool {
	ns, err := kv.Settings.cachedReplicas(ctx, name)
	return err == nil && ns.Class == client.ClassOrdered
}

// ErrOrdered is found in the error of an operation that the replicas of plain keys carry out, on a
// namespace that is ordered.
var ErrOrdered error = &client.Error{Code: client.CodeWrongClass}

// orderedError refuses such an operation.
func orderedError(verb, key, name string) error {
	return &client.Error{
		Code:    client.CodeWrongClass,
		Message: fmt.Sprintf("%s %q: namespace %q is ordered, which has no registers, large values or levels", verb, key, name),
		Fix:     "peer txn (compares and changes keys), or a namespace of class eventual for this",
	}
}

// FenceOff writes the fence against a namespace to a majority of the voters of each shard of bank 0. From
// then on they refuse its keys. The error is replica.ErrHasKeys if one of them already has a key of the
// namespace.
func (kv *Store) FenceOff(ctx context.Context, name string, at uint64) error {
	ids := kv.ShardsOfBank(0)
	return kv.mesh.EachAbreast(ctx, len(ids), MaxBatch, func(ctx context.Context, i int) error {
		newest, err := kv.writeFence(ctx, ids[i], kv.fenceRecord(ids[i], name, at), kv.sendFence)
		if errors.Is(err, ErrOvertaken) {
			// The next attempt has to be newer than what the shard has, or is settled up to. If this peer's clock is
			// too far behind for that, no attempt would succeed.
			if skewed := kv.replica.Clock.Observe(newest); skewed != nil {
				return skewed
			}
		}
		return err
	})
}

// GiveUp ends an attempt to change the number of replicas, and removes its fences from the given shards.
// mine is false if somebody else has continued the attempt, and then the fences stay.
func (kv *Store) GiveUp(ctx context.Context, name string, has ReplicaCount, from ...store.ShardID) (mine bool, err error) {
	at, err := kv.replica.Clock.Next(ctx)
	if err != nil {
		return false, kv.mesh.OrClosed(err)
	}
	if _, mine, err = kv.Settings.DecideReplicas(ctx, name, has, ReplicaCountJSON{At: at}); err != nil || !mine {
		return false, err
	}
	return true, kv.mesh.Each(ctx, len(from), func(ctx context.Context, i int) error {
		rec := kv.fenceRecord(from[i], name, at)
		rec.Tombstone = true
		_, err := kv.writeFence(ctx, from[i], rec, kv.batches.send)
		if errors.Is(err, ErrOvertaken) {
			return nil
		}
		return err
	})
}

// fenceRecord returns the record of a fence in a shard, at the clock of its attempt.
func (kv *Store) fenceRecord(id store.ShardID, name string, at uint64) store.Record {
	return store.Record{
		Namespace: replica.FenceNamespace, Key: name, Position: store.ShardStart(id, kv.mesh.Ring.Shards),
		Version: store.Version{Clock: at, Writer: kv.mesh.Self.Incarnation}, Dot: store.Dot{Actor: kv.mesh.Self.Incarnation, Counter: at},
	}
}

// writeFence writes a fence, or its tombstone, to a majority of the voters of a shard. Its results are those of WriteAt.
func (kv *Store) writeFence(ctx context.Context, id store.ShardID, rec store.Record, send sendRecord) (newest store.Version, err error) {
	ctx, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	p, err := kv.LocateIn(ctx, "fence", rec.Key, id)
	if err != nil {
		return store.Version{}, err
	}
	return kv.writeAt(ctx, p, encode(&rec), rec.Version, send)
}
