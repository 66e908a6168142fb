package mvcc

import (
	"encoding/binary"
	"fmt"
)

// This file has the steps of a Restore that keep the revisions of another store. The stage begins at that store's revision,
// compacted, and stays there while its keys arrive in any order.

// imports reports whether r is one of those steps.
func (r *Restore) imports() bool { return r.Step == RestoreImport || r.Step == RestorePublishImport }

func (r *Restore) checkImport() error {
	if len(r.Leases) > 0 && (r.Step != RestoreImport || len(r.Keys) > 0) {
		return fmt.Errorf("leases in step %d of a restore: %w", r.Step, ErrBadCommand)
	}
	for i := range r.Leases {
		if r.Leases[i].ID == 0 {
			return fmt.Errorf("imported lease without an ID: %w", ErrBadCommand)
		}
		if err := r.Leases[i].check(); err != nil {
			return err
		}
	}
	for i := range r.Keys {
		k := &r.Keys[i]
		live := k.Version > 0 && k.Create > 0 && k.Create <= k.Mod
		deleted := k.Version == 0 && k.Create == 0 && k.Lease.ID == 0 && len(k.Value) == 0
		if k.Mod < 1 || k.Sub == endSub || !live && !deleted {
			return fmt.Errorf("key %q of version %d, created at revision %d and changed at %d: %w", k.Key, k.Version, k.Create, k.Mod, ErrBadCommand)
		}
		if err := firstError(checkKeys(k.Key, nil), checkValue(k.Value)); err != nil {
			return err
		}
	}
	return nil
}

// appendImport is appendTo for the steps of an import.
func (r *Restore) appendImport(b []byte) []byte {
	b = appendInt(binary.AppendUvarint(append(b, byte(r.Step)), r.Stage), r.Revision)
	b = binary.AppendUvarint(b, uint64(len(r.Leases)))
	for _, l := range r.Leases {
		b = appendInt(appendInt(b, l.ID), l.TTL)
	}
	b = binary.AppendUvarint(b, uint64(len(r.Keys)))
	for i := range r.Keys {
		k := &r.Keys[i]
		b = appendBytes(appendBytes(b, k.Key), k.Value)
		for _, n := range [...]int64{k.Create, k.Version, k.Lease.ID, k.Mod, int64(k.Sub)} {
			b = appendInt(b, n)
		}
	}
	return b
}

// imported reads what Restore.appendImport wrote.
func (r *reader) imported() *Restore {
	out := &Restore{Step: RestoreStep(r.byte()), Stage: r.uint(), Revision: r.int()}
	r.ops, r.bad = MaxRestoredKeys+1, r.bad || !out.imports()
	out.Leases = list(r, 2, func(l *Lease) { l.ID, l.TTL = r.int(), r.int() })
	out.Keys = list(r, 7, func(k *RestoredKey) {
		k.Key, k.Value, k.Create, k.Version, k.Lease.ID, k.Mod = r.bytes(), r.bytes(), r.int(), r.int(), r.int(), r.int()
		sub := r.int()
		k.Sub = uint32(sub)
		r.bad = r.bad || int64(k.Sub) != sub
	})
	return out
}

// importLeases adds leases to the stage. Their Granted stays 0 until they are published, so that none expires before.
func (c *change) importLeases(leases []Lease) error {
	if len(c.sp.leases)+len(leases) > MaxLeases {
		return refusal{ErrTooManyLeases}
	}
	for _, l := range leases {
		if c.sp.leases[l.ID] == nil {
			one := &lease{space: c.sp, id: l.ID, ttl: l.TTL}
			c.sp.grant(one)
			c.m.touch(one, &one.dirty)
		}
	}
	return nil
}

// importKeys adds keys to the stage, each with the event of its revision.
func (c *change) importKeys(keys []RestoredKey) error {
	m := c.m
	for i := range keys {
		k := &keys[i]
		at, deleted := place{k.Mod, k.Sub}, k.Version == 0
		if k.Mod > c.sp.revision {
			return refuse(ErrFutureRevision, "key %q of revision %d, in an import of %d", k.Key, k.Mod, c.sp.revision)
		}
		if deleted && k.Mod < c.sp.compacted {
			continue // nobody can read it, and collect would never come by
		}
		key := m.memory.keep(append(appendSpace(m.memory.take(spaceKey+len(k.Key)), atCurrent, c.sp.id), k.Key...))
		old, err := m.current(c.sp, key)
		if err != nil {
			return err
		}
		_, taken, err := m.event(c.sp.id, at)
		if err != nil {
			return err
		}
		if taken || old.Mod != 0 {
			return refuse(ErrDuplicateKey, "import key %q as change %d of revision %d", k.Key, k.Sub, k.Mod)
		}
		if err := c.moveLease(k.Key, 0, k.Lease.ID); err != nil {
			return err
		}
		c.revision, c.sub = at.revision, at.sub
		c.write(key, &old, &version{deleted: deleted, KV: KV{
			Key: key[spaceKey:], Value: k.Value, Create: k.Create, Mod: k.Mod, Version: k.Version, Lease: k.Lease.ID,
		}}, false)
	}
	events := c.events
	c.events = nil // commit would take them for a new revision
	c.commit()
	c.sp.bytes += c.bytes
	m.touch(c.sp, &c.sp.dirty)
	for i := range events {
		if e := &events[i]; !e.Deleted {
			m.counted(c.sp, e.KV.Key, 1)
			c.sp.changed(e, place{e.KV.Mod, c.subs[i]}, false)
		}
	}
	return nil
}

// publishImport is publish for an import. The stage keeps its revision, unless the namespace has used that one.
func (c *change) publishImport(target *space) bool {
	if target.revision == 1 {
		return c.publish(target, 0)
	}
	return c.publish(target, target.revision+2) // above the next revision that a watch waits for
}
