package kv

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Put does the work of Node.Put, where it is documented.
func (kv *Store) Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error) {
	if len(value) > store.MaxValue {
		return client.Receipt{}, mesh.ValueTooLarge(key, strconv.Itoa(len(value)), store.MaxValue)
	}
	return kv.PutRecord(ctx, key, store.Record{Value: value}, opts)
}

// Delete does the work of Node.Delete, where it is documented.
func (kv *Store) Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error) {
	return kv.PutRecord(ctx, key, store.Record{Tombstone: true}, opts)
}

// PutRecord writes a value, a tombstone, or the manifest of a large value, at the level and with the
// expiry that the options and the namespace's settings say. rec lacks its key and version.
func (kv *Store) PutRecord(ctx context.Context, key string, rec store.Record, opts []client.PutOption) (client.Receipt, error) {
	ns, name := store.SplitKey(key)
	if err := mesh.CheckKey(ns, name); err != nil {
		return client.Receipt{}, err
	}
	o := client.NewPutOptions(opts...)
	write := kv.Write
	if o.W == client.LevelSloppy {
		if rec.Large {
			return client.Receipt{}, SloppyLarge(key)
		}
		o.W, write = client.LevelQuorum, kv.writeSloppy
	}
	if !rec.Large { // the size of a large value is in the options
		o.Size = int64(len(rec.Value))
	}
	level, expires, err := kv.WriteOptions(ctx, ns, o)
	if err != nil {
		return client.Receipt{}, fmt.Errorf("%s %q: %w", verbOf(rec), key, err)
	}
	rec.Namespace, rec.Key, rec.Position = ns, name, store.Route(ns, name)
	if !rec.Tombstone {
		rec.Expires = expires
	}
	return write(ctx, ns, rec, level)
}

// Write gives a record a new version and writes it to a quorum. placedBy is the namespace whose settings
// decide the number of replicas; it is empty for records of the system.
func (kv *Store) Write(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error) {
	return kv.writing(ctx, placedBy, rec, func(ctx context.Context, p *Location, rec *store.Record) (client.Receipt, error) {
		// short is the error of the last attempt that too few replicas answered.
		for short := error(nil); ; {
			w := new(store.Write)
			why, err := kv.runWrite(ctx, w, p, rec, level)
			if err == nil {
				return kv.receipt(p.key, w), nil
			}
			if !errors.Is(err, client.ErrQuorum) {
				if errors.Is(err, context.DeadlineExceeded) && short != nil {
					err = short // it says which replicas are missing
				}
				return client.Receipt{}, err
			}
			short = kv.quorumError(ctx, p.verb, p.key, &w.Quorum, why)
			if err := kv.retry(ctx, p, &w.Quorum, why); err != nil {
				return client.Receipt{}, err
			}
		}
	})
}

// verbOf names the write of a record, for errors and metrics.
func verbOf(rec store.Record) string {
	if rec.Tombstone {
		return "delete"
	}
	return "put"
}

// writing locates a record and runs a write of it. It bounds the write if the caller has not, and
// measures it.
func (kv *Store) writing(ctx context.Context, placedBy string, rec store.Record, run func(context.Context, *Location, *store.Record) (client.Receipt, error)) (_ client.Receipt, err error) {
	op := verbOf(rec)
	defer kv.ended(op, times.Put, time.Now(), &err)
	kv.mesh.Times.Touched(func() string { return store.JoinKey(rec.Namespace, rec.Key) })
	ctx, cancel := mesh.Bounded(ctx)
	defer cancel()
	p, err := kv.Locate(ctx, op, placedBy, store.JoinKey(rec.Namespace, rec.Key), rec.Position)
	if err != nil {
		return client.Receipt{}, err
	}
	return run(ctx, p, &rec)
}

// runWrite stamps a record and writes it until a quorum has it, at whatever configuration replicas refer
// to. If a replica holds a newer version, the record is stamped above it and sent again, so that the
// later put wins. If too few replicas answered, err is client.ErrQuorum, and why is the failure of one of
// them.
func (kv *Store) runWrite(ctx context.Context, w *store.Write, p *Location, rec *store.Record, level store.Level) (why, err error) {
	if err := kv.Stamp(ctx, rec); err != nil {
		return nil, err
	}
	encoded := encode(rec)
	w.Believe(replica.MaxClock())
	shard := p.Shard
	// Each round sends bytes of its own. Those of an earlier round may still wait in a batch when the
	// record is stamped anew.
	send := func(encoded []byte) sendFunc[store.WriteReply] {
		return func(to store.Voter, by replica.CallOptions, s replySlot[store.WriteReply]) error {
			return kv.batches.send(to, shard, by, encoded, s)
		}
	}
	st := w.Start(p.Config, level, rec.Version)
	for {
		end, why := runQuorum(ctx, kv, w, st, send(encoded), 0, nil)
		kv.LearnConfig(shard, p.Config, w.Config())
		switch end {
		case store.Done:
			return nil, nil
		case store.Stamp:
			if err := kv.replica.Clock.Observe(w.Newest()); err != nil {
				return nil, fmt.Errorf("put %q: %w", rec.Key, err)
			}
			if err := kv.Stamp(ctx, rec); err != nil {
				return nil, err
			}
			encoded = encode(rec)
			st = w.Again(rec.Version)
		default:
			return why, client.ErrQuorum
		}
	}
}

// Stamp gives a record the next version of this peer's clock and, in an owned namespace, a signature.
func (kv *Store) Stamp(ctx context.Context, rec *store.Record) error {
	t, err := kv.replica.Clock.Next(ctx)
	if err != nil {
		return fmt.Errorf("issue a version: %w", kv.mesh.OrClosed(err))
	}
	rec.Version = store.Version{Clock: t, Writer: kv.mesh.Self.Incarnation}
	rec.Dot = store.Dot{Actor: kv.mesh.Self.Incarnation, Counter: t}
	return kv.Owned.Sign(ctx, rec)
}

// receipt says which replicas stored a write. Members that the shard is only moving to are listed apart,
// since they do not count as replicas yet.
func (kv *Store) receipt(key string, w *store.Write) client.Receipt {
	need, of := w.Need()
	r := client.Receipt{Key: key, Version: w.Version().String(), Hints: []string{}, W: need, N: of, Epoch: w.Config().Epoch}
	r.Acks = make([]client.Ack, 0, of)
	for i := range w.Acks().All() {
		ack := client.Ack{Peer: kv.mesh.FormatID(w.Member(i).Peer), Synced: w.Synced().Has(i)}
		if p, ok := kv.mesh.View().Peer(w.Member(i).Peer); ok && p.Name != mesh.ShortID(ack.Peer) {
			ack.Name = p.Name
		}
		if i < of { // voters come first among the members
			r.Acks = append(r.Acks, ack)
		} else {
			r.Joining = append(r.Joining, ack)
		}
	}
	return r
}
