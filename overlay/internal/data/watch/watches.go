package watch

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Watches begins watches, and answers those of other peers.
type Watches struct {
	mesh    *mesh.Peer
	replica *replica.Local
	repair  *repair.Repairer
	kv      *kv.Store
	read    func(ctx context.Context, register string) (store.CASState, error)

	// Stall is how long a watch may go unread while its buffer is full. New watches take it.
	Stall time.Duration
}

// New returns the watches of a peer. If stall is 0, it is a minute.
func New(mesh *mesh.Peer, replica *replica.Local, repair *repair.Repairer, kv *kv.Store, stall time.Duration) *Watches {
	if stall == 0 {
		stall = time.Minute
	}
	read := func(ctx context.Context, register string) (store.CASState, error) {
		_, state, err := kv.CAS(ctx, "watch", register, store.Change{Read: true})
		return state, err
	}
	return &Watches{mesh: mesh, replica: replica, repair: repair, kv: kv, read: read, Stall: stall}
}

// Watch does the work of Node.Watch, where it is documented.
func (ws *Watches) Watch(ctx context.Context, spec client.WatchSpec) (*Watcher, error) {
	if spec.Registers {
		spec.Prefix = replica.RegisterPrefix + spec.Prefix
	}
	goesOn := spec.Cursor != ""
	from, since, err := parseCursor(spec, ws.mesh.Ring.Shards)
	if err != nil {
		return nil, err
	}
	banks, err := ws.kv.BankMapOf(ctx, replica.TrimRegisterPrefix(spec.Prefix))
	if err != nil {
		return nil, err
	}
	w := newWatcher(ws, spec, from)
	w.banks = banks

	// Shards that the cursor has are followed at the same voters again. The others wait for the coordinator, which finds
	// a voter for each.
	assigned := make(map[store.ShardID]bool)
	for _, at := range from.positions {
		for id := range at.shards.All() {
			assigned[id] = true
		}
	}
	w.shards = len(assigned)
	until := since // the time that the cursor has for shards that are not followed yet
	if !goesOn {
		until = time.Now() // whoever goes on from here is to hear of deletes from now on
	}
	for _, bank := range banks.Banks() {
		for _, id := range ws.kv.ShardsOfBank(bank) {
			if assigned[id] {
				continue
			}
			w.shards++
			w.unassigned = append(w.unassigned, shard{id: id, scan: goesOn || spec.Existing, quiet: !goesOn, since: since})
			if !until.IsZero() {
				w.cursor.unfollowed[id] = until
			}
		}
	}
	for v, at := range from.positions {
		var shards []shard // added at once: a follower that runs passes over changes of shards that it does not have
		for id := range at.shards.All() {
			// Registers are looked at all the same, since no log tells when they expire.
			shards = append(shards, shard{id: id, scan: spec.Registers, quiet: true})
		}
		w.followerOf(v, at).add(shards...)
	}
	w.start(w.coordinate)
	// When the last goroutine that sends has ended, the channel of items is closed.
	if !ws.mesh.Group.Start(func() { w.running.Wait(); close(w.items) }) {
		w.cancel(client.ErrClosed)
		return nil, client.ErrClosed
	}
	if goesOn || spec.Existing {
		return w, nil // a change from now on is behind the cursor, or is found by the scan
	}
	if err := w.awaitReady(ctx); err != nil {
		return nil, err
	}
	return w, nil
}
