package mvcc

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Restore is one step of restoring a namespace from a backup, or of importing the keys of another store with their revisions.
//
// With a Stage the keys are collected in a hidden namespace, and RestorePublish swaps that in. So readers see all keys or none.
// Without a Stage, missing keys go straight into the namespace.
//
// Earlier releases stop at this command with ErrNewer, so the proposer asks the replicas first.
type Restore struct {
	Step  RestoreStep
	Stage uint64 // a random number that all steps of one restore share; 0: there is no stage
	// Revision is, for RestoreBegin, the lowest revision at which the namespace may continue. For RestorePublish it is the
	// revision that the real namespace must still have.
	Revision int64
	Keys     []RestoredKey // of RestoreKeys and RestoreImport, at most MaxRestoredKeys
	Leases   []Lease       // of a RestoreImport without keys, at most MaxRestoredKeys
}

// RestoreStep says what a Restore does.
type RestoreStep byte

// The steps of a restore. Their numbers are stored in logs.
const (
	// RestoreBegin raises the revision. With a Stage it makes that stage, and drops all others of the namespace.
	RestoreBegin RestoreStep = iota + 1
	// RestoreKeys puts the keys that are missing. See Result.Restored.
	RestoreKeys
	// RestorePublish replaces the namespace by the stage. Earlier revisions count as compacted. The namespace keeps its
	// leases, and none of its keys. Result.Succeeded is false if the namespace has changed, or has a guard or a leased key.
	RestorePublish
	// RestoreAbandon drops the stage, if it is there.
	RestoreAbandon
	// RestoreImport adds leases to the stage, or keys with the revisions that they have. None may be above the revision of
	// RestoreBegin. Each key comes once, and after its lease. This step and the next need Command.Large.
	RestoreImport
	// RestorePublishImport is RestorePublish after RestoreImport. The namespace continues at the revision of RestoreBegin,
	// unless it has come that far by itself. The time of the leases begins now.
	RestorePublishImport
)

// MaxRestoredKeys bounds the keys of one Restore.
const MaxRestoredKeys = 2048

// RestoredKey is a key as a backup has it. RestoreKeys gives it a new mod revision.
//
// For RestoreImport all numbers stay as they are, only the ID of Lease counts, and Version 0 is a deletion. Deletions at the
// stage's revision make the history whole from that revision on.
type RestoredKey struct {
	Key, Value []byte
	Create     int64 // its create revision; 0: that of the restore
	Version    int64 // its version; 0: 1
	Lease      Lease // it is granted unless the namespace has one with this ID; ID 0: none

	Mod int64  // for RestoreImport: its mod revision
	Sub uint32 // for RestoreImport: its place among the changes of that revision
}

// Restored returns the outcome of a RestoreKeys: how many keys were put or had this value already, how many have another value,
// and how many stay missing because of a guard.
func (r *Result) Restored() (restored, kept, guarded int64) {
	var counts [3]int64
	for i, one := range r.Responses {
		if i < len(counts) && one.Range != nil {
			counts[i] = one.Range.Count
		}
	}
	return counts[0], counts[1], counts[2]
}

// stageMark stands between the name of a namespace and the number of a stage. No real namespace has a slash in its name.
const stageMark = "/restore-"

// maxStageName is by how many bytes the name of a stage is longer than that of its namespace.
const maxStageName = len(stageMark) + 16

func (r *Restore) stageName(ns string) string {
	return fmt.Sprintf("%s%s%016x", ns, stageMark, r.Stage)
}

func (r *Restore) check(ns string) error {
	switch {
	case r.Step < RestoreBegin || r.Step > RestorePublishImport, r.Stage == 0 && r.Step > RestoreKeys,
		r.Revision < 0 || r.Revision > maxJump<<20, r.Step != RestoreKeys && r.Step != RestoreImport && len(r.Keys) > 0:
		return fmt.Errorf("step %d of a restore: %w", r.Step, ErrBadCommand)
	case len(ns)+maxStageName > MaxNamespace:
		return fmt.Errorf("namespace of %d bytes: %w", len(ns), ErrTooLarge)
	case len(r.Keys)+len(r.Leases) > MaxRestoredKeys:
		return fmt.Errorf("restore of %d keys and leases: %w", len(r.Keys)+len(r.Leases), ErrTooManyOps)
	case r.imports() || len(r.Leases) > 0:
		return r.checkImport()
	}
	for i := range r.Keys {
		k := &r.Keys[i]
		err := firstError(checkKeys(k.Key, nil), checkValue(k.Value))
		if err == nil && k.Lease.ID != 0 {
			err = k.Lease.check()
		}
		if err == nil && (k.Create < 0 || k.Version < 0) {
			err = fmt.Errorf("key %q with a negative number: %w", k.Key, ErrBadCommand)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Restore) appendTo(b []byte) []byte {
	if r.imports() {
		return r.appendImport(b)
	}
	b = appendInt(binary.AppendUvarint(append(b, byte(r.Step)), r.Stage), r.Revision)
	b = binary.AppendUvarint(b, uint64(len(r.Keys)))
	for i := range r.Keys {
		k := &r.Keys[i]
		b = appendBytes(appendBytes(b, k.Key), k.Value)
		if b = appendInt(appendInt(appendInt(b, k.Create), k.Version), k.Lease.ID); k.Lease.ID != 0 {
			b = appendInt(b, k.Lease.TTL)
		}
	}
	return b
}

// restore reads what Restore.appendTo wrote.
func (r *reader) restore() *Restore {
	out := &Restore{Step: RestoreStep(r.byte()), Stage: r.uint(), Revision: r.int()}
	r.ops, r.bad = MaxRestoredKeys+1, r.bad || out.imports()
	out.Keys = list(r, 5, func(k *RestoredKey) {
		k.Key, k.Value, k.Create, k.Version = r.bytes(), r.bytes(), r.int(), r.int()
		if k.Lease.ID = r.int(); k.Lease.ID != 0 {
			k.Lease.TTL = r.int()
		}
	})
	return out
}

// restore carries out Command.Restore on the namespace of the change.
func (c *change) restore(r *Restore) (res Result, err error) {
	m, target := c.m, c.sp
	if r.Stage != 0 {
		name := r.stageName(target.name)
		switch {
		case r.Step == RestoreBegin:
			for _, other := range m.Namespaces() {
				if strings.HasPrefix(other, target.name+stageMark) {
					m.drop(m.spaces[other])
				}
			}
		case m.spaces[name] == nil && r.Step != RestoreAbandon:
			return res, refuse(ErrKeyNotFound, "stage %q, which another restore has replaced", name)
		}
		c.sp = m.space(name)
		c.revision = c.sp.revision + 1
	}
	res.Succeeded = true
	switch r.Step {
	case RestoreBegin:
		m.born(c.sp)
		m.raise(c.sp, max(r.Revision, target.revision))
	case RestoreKeys:
		if res.Responses, err = c.restoreKeys(r.Keys); err != nil {
			return Result{}, err
		}
		if events := c.commit(); r.Stage == 0 {
			res.Events = events
		}
	case RestorePublish:
		// The revision is above the next one that a watch waits for.
		res.Succeeded = target.revision == r.Revision && c.publish(target, max(c.sp.revision, target.revision+1)+1)
	case RestoreImport:
		if err := firstError(c.importLeases(r.Leases), c.importKeys(r.Keys)); err != nil {
			return Result{}, err
		}
	case RestorePublishImport:
		res.Succeeded = target.revision == r.Revision && c.publishImport(target)
	case RestoreAbandon:
		m.drop(c.sp)
	}
	res.Skipped = r.Step == RestoreBegin || r.Step == RestorePublish || r.Step == RestorePublishImport
	return res, nil
}

// raise lifts a namespace's revision to at least revision. Earlier ones then count as compacted.
func (m *Machine) raise(sp *space, revision int64) {
	if sp.revision < revision {
		sp.revision = revision
		m.cut(sp, revision)
	}
}

// restoreKeys puts the keys that are missing, and returns the counts for Result.Restored.
func (c *change) restoreKeys(keys []RestoredKey) ([]Response, error) {
	m := c.m
	c.restores = true
	c.sp.holders = nil // a restored key can be older than the holder of a lock
	var restored, kept, guarded int64
	for i := range keys {
		k := &keys[i]
		key := m.memory.keep(append(appendSpace(m.memory.take(spaceKey+len(k.Key)), atCurrent, c.sp.id), k.Key...))
		old, err := m.current(c.sp, key)
		if err == nil && old.live() {
			err = m.fetch(c.sp.id, &old)
		}
		switch {
		case err != nil:
			return nil, err
		case old.live() && bytes.Equal(old.Value, k.Value):
			restored++
		case old.live():
			kept++
		case c.allowed(k.Key) != nil:
			guarded++
		default:
			if err := c.restoreKey(key, &old, k); err != nil {
				return nil, err
			}
			restored++
		}
	}
	return []Response{{Range: &RangeResult{Count: restored}}, {Range: &RangeResult{Count: kept}}, {Range: &RangeResult{Count: guarded}}}, nil
}

// restoreKey puts a missing key. key is its storage key.
func (c *change) restoreKey(key []byte, old *version, k *RestoredKey) error {
	if k.Lease.ID != 0 && c.lease(k.Lease.ID) == nil {
		if err := c.grant(k.Lease); err != nil {
			return err
		}
	}
	if err := c.moveLease(k.Key, 0, k.Lease.ID); err != nil {
		return err
	}
	c.write(key, old, &version{KV: KV{
		Key: key[spaceKey:], Value: k.Value, Create: min(cmp.Or(k.Create, c.revision), c.revision), Mod: c.revision,
		Version: max(k.Version, 1), Lease: k.Lease.ID,
	}}, false)
	return nil
}

// publish replaces a namespace by its stage, at a revision or above. It reports false if that would lose a guard or a leased key.
func (c *change) publish(target *space, revision int64) bool {
	m, stage := c.m, c.sp
	if len(target.guards) > 0 {
		return false
	}
	for _, l := range target.leases {
		if l.keys > 0 {
			return false
		}
	}
	m.drop(target)
	// The stage takes over the storage key of the dropped namespace, so its record must be saved last.
	m.layers[1].put(append([]byte{atSpace}, stage.name...), nil)
	m.dirty = slices.DeleteFunc(m.dirty, func(r record) bool { return r == record(stage) })
	stage.dirty = false
	delete(m.spaces, stage.name)
	for _, id := range slices.Sorted(maps.Keys(stage.leases)) { // the driver's lease timers are keyed by namespace
		if l := stage.leases[id]; l.granted == 0 { // see importLeases
			l.granted = m.header.applied + 1
			m.touch(l, &l.dirty)
		}
		l := stage.leases[id].public()
		c.leases = append(c.leases, LeaseChange{Namespace: stage.name, Lease: l, Ended: true}, LeaseChange{Namespace: target.name, Lease: l})
	}
	stage.name = target.name
	m.spaces[stage.name] = stage
	for _, id := range slices.Sorted(maps.Keys(target.leases)) {
		if stage.leases[id] != nil {
			continue
		}
		l := *target.leases[id]
		l.space, l.dirty = stage, false
		stage.grant(&l)
		m.touch(&l, &l.dirty)
	}
	m.raise(stage, revision)
	m.touch(stage, &stage.dirty)
	return true
}
