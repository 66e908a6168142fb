package durable

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// maxMisses is how often an owner may miss a question before the first keeper takes its job over.
	maxMisses = 2
	// maxDoublings bounds how far keepers back off from a job whose owners commit nothing.
	maxDoublings = 4
	// maxEnded bounds the jobs that have ended and are still listed here. Their registers tell for a week how they ended.
	maxEnded = 4096
)

// tracked is what this peer knows of a durable job. It is a hint: the ledger may be old, and a keeper
// may have accepted a change of the register that was never decided.
type tracked struct {
	shard   store.ShardID // that has the register
	version uint64        // of the register
	ledger  compute.Ledger

	rank   int  // how many other keepers would take the job over before this one; -1 if this peer is no keeper
	misses int  // how many questions in a row the owner has missed
	heard  bool // the owner answered last that it works at the job

	first   time.Time // when this peer heard of the job first
	updated time.Time // when it heard of the register last
	ended   time.Time // when the job ended; zero if it goes on, or that is not known
}

// endedJob is a job that has ended, at the latest at a time.
type endedJob struct {
	id compute.ID
	at time.Time
}

// due reports whether this peer is to take the job over, unless another keeper hears the owner.
//
// The first keeper waits for maxMisses misses, and each further one for as many more. If the latest
// owners committed nothing, keepers probably disagree about who is there, and depose each other. So
// the wait doubles with each such owner after the first.
func (t *tracked) due() bool {
	doublings := min(max(t.fruitless(), 1)-1, maxDoublings)
	return t.rank >= 0 && t.misses >= maxMisses*(1+t.rank)<<doublings
}

// fruitless counts the latest epochs in which nothing was committed, without the present one.
func (t *tracked) fruitless() uint64 {
	last := uint64(0)
	if n := len(t.ledger.Batches); n > 0 {
		last = t.ledger.Batches[n-1].Epoch
	}
	if last == t.ledger.Epoch {
		return 0
	}
	return t.ledger.Epoch - last - 1
}

// Changed takes in a record of the system that was written to this peer's disk. The goroutine that
// writes calls it, so it does not block.
func (js *Jobs) Changed(shard store.ShardID, v store.View) {
	id, ok := jobOf(v)
	if !ok {
		return
	}
	reg, err := store.RegisterOf(v)
	if err != nil {
		return
	}
	ledger, err := compute.DecodeLedger(reg.State.Value)
	if err != nil {
		return // an operator may have set the register by hand: nobody can work at that job
	}
	latest := tracked{shard: shard, version: reg.State.Version, ledger: ledger}
	if at := reg.State.Expires(); at > 0 { // the last change set this, which ended the job
		if latest.ended = time.UnixMilli(at).Add(-Retention); time.Since(latest.ended) >= Retention {
			return
		}
	}
	js.mu.Lock()
	defer js.mu.Unlock()
	js.track(id, latest, time.Now())
	if j := js.owned[id]; j != nil {
		j.Heard(reg.State.Version)
	}
}

// jobOf returns the job whose register a record is.
func jobOf(v store.View) (id compute.ID, ok bool) {
	if string(v.Namespace()) != store.RegisterNamespace {
		return id, false
	}
	ns, name := store.SplitKey(string(v.Key()))
	id, err := compute.ParseID(name)
	return id, ns == Namespace && err == nil
}

// learn takes in what was read of a job's register, unless this peer knows as much. Other peers may
// be its only keepers.
func (js *Jobs) learn(id compute.ID, version uint64, ledger compute.Ledger) {
	js.mu.Lock()
	defer js.mu.Unlock()
	// Version 0 is a register that was never set.
	if t := js.tracked[id]; version == 0 || t != nil && t.version >= version {
		return
	}
	shard := store.Shard(store.Route(store.RegisterNamespace, RegisterKey(id)), js.mesh.Ring.Shards)
	js.track(id, tracked{shard: shard, version: version, ledger: ledger}, time.Now())
}

// track takes in what the register of a job says: the shard, version and ledger of latest and, if it is known,
// when the job ended. The lock is held.
func (js *Jobs) track(id compute.ID, latest tracked, at time.Time) {
	t := js.tracked[id]
	if t == nil {
		t = &tracked{first: at}
		js.tracked[id] = t
	}
	if latest.ledger.State != compute.LedgerRunning && t.ledger.State == compute.LedgerRunning {
		js.ended = append(js.ended, endedJob{id, cmp.Or(latest.ended, at)})
		// If the job had ended when this peer first heard of it, only the register may know the time of its end.
		if t.ended = latest.ended; t.ended.IsZero() && !t.first.Equal(at) {
			t.ended = at
		}
	}
	if latest.ledger.Epoch != t.ledger.Epoch {
		t.misses, t.heard = 0, false // they were of the owner before
	}
	t.shard, t.version, t.ledger, t.updated = latest.shard, latest.version, latest.ledger, at
	js.trim(at)
}

// trim forgets jobs that have ended: those whose results are gone, and those beyond maxEnded of which this peer
// heard first. The lock is held.
func (js *Jobs) trim(now time.Time) {
	excess := len(js.ended) - maxEnded
	js.ended = slices.DeleteFunc(js.ended, func(e endedJob) bool {
		if excess <= 0 && now.Sub(e.at) <= Retention {
			return false
		}
		excess--
		delete(js.tracked, e.id)
		return true
	})
}

// load finds the jobs of a shard whose registers are on this peer's disk since before it started.
func (js *Jobs) load(shard store.ShardID) error {
	registers := disk.Query{Prefix: store.JoinKey(store.RegisterNamespace, Namespace) + "/"}
	for page, err := range js.replica.Disk.Pages(shard, registers) {
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			ns, name := store.SplitKey(e.Key)
			_, err := js.replica.Disk.View(shard, ns, name, func(v store.View) error {
				js.Changed(shard, v)
				return nil
			})
			if err != nil && !errors.Is(err, disk.ErrCorrupt) {
				return err
			}
		}
	}
	return nil
}

// followEvery is how often a peer reads the registers of the jobs that it lists and others keep.
const followEvery = 2 * time.Second

// follow reads the registers of jobs that are listed here and that no keeper tells this peer about,
// until the context ends.
func (js *Jobs) follow(ctx context.Context) {
	for mesh.Sleep(ctx, followEvery) {
		for _, id := range js.unreported() {
			version, value, err := js.ReadRegister(ctx, id)
			if err != nil {
				break // a register that cannot be read takes seconds: the next round begins anew
			}
			if ledger, err := compute.DecodeLedger(value); err == nil {
				js.learn(id, version, ledger)
			}
			if j := js.Owned(id); j != nil {
				j.Heard(version)
			}
		}
	}
}

// unreported lists the jobs under way that other peers keep, unless a keeper still asks this peer for
// them as their owner.
func (js *Jobs) unreported() (ids []compute.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for id, t := range js.tracked {
		j := js.owned[id]
		if t.rank < 0 && t.ledger.State == compute.LedgerRunning && (!js.isOwned(id) || j != nil && !j.isAsked()) {
			ids = append(ids, id)
		}
	}
	return ids
}
