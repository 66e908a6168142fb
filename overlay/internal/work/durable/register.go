package durable

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// retryEvery is the pause before a register that could not be read is read again.
const retryEvery = 50 * time.Millisecond

// Settle carries out the steps that a core asks for, until it asks for nothing more. It goes on while
// there is no quorum, until the context ends: only then the outcome of a swap is certain.
func (js *Jobs) Settle(ctx context.Context, id compute.ID, core *compute.Durable, step compute.DurableStep) (compute.DurableStep, error) {
	for {
		var err error
		switch step.Kind {
		case compute.DurableSwap:
			step, err = js.swap(ctx, id, core, step)
		case compute.DurableRead:
			var version uint64
			var value []byte
			if version, value, err = js.ReadRegister(ctx, id); err == nil {
				step, err = core.Read(version, value)
			} else if mesh.Sleep(ctx, retryEvery) {
				err = nil // the quorum may come back: the same step is tried again
			}
		default:
			return step, nil
		}
		if err != nil {
			return step, err
		}
	}
}

// swap tries to set the register of a job, and tells the core how that went.
func (js *Jobs) swap(ctx context.Context, id compute.ID, core *compute.Durable, step compute.DurableStep) (compute.DurableStep, error) {
	bounded, cancel := rpc.WithPatience(ctx, mesh.OpTimeout)
	defer cancel()
	change := store.Change{Expect: step.Version, Value: step.Value}
	if step.Final {
		change.TTL = Retention.Milliseconds() // the records of the job expire earlier
	}
	verdict, state, err := js.keys.CAS(bounded, "swap", RegisterKey(id), change)
	// A swap whose outcome is not known may still take effect. The core reads the register to find out.
	if err != nil || verdict == store.Unsure {
		return core.Unknown(), ctx.Err()
	}
	version, value := ledgerOf(state)
	return core.Swapped(verdict == store.Applied, version, value)
}

// ledgerOf returns the version of a job's register, and its compute.Ledger. Version 0 says that it has none.
func ledgerOf(s store.CASState) (version uint64, value []byte) {
	if s.Gone() {
		return 0, nil
	}
	return s.Version, s.Value
}

// ReadRegister reads the register of a job, whose value is a compute.Ledger. Version 0 says that there is no
// such job: the register was never set, or has expired after the end of the job.
func (js *Jobs) ReadRegister(ctx context.Context, id compute.ID) (version uint64, value []byte, err error) {
	ctx, cancel := rpc.WithPatience(ctx, mesh.OpTimeout)
	defer cancel()
	_, state, err := js.keys.CAS(ctx, "read", RegisterKey(id), store.Change{Read: true})
	version, value = ledgerOf(state)
	return version, value, err
}

// Cancel ends a job by setting its register, whoever owns the job. The error is compute.ErrNoJob if there
// is none.
func (js *Jobs) Cancel(ctx context.Context, id compute.ID) error {
	version, value, err := js.ReadRegister(ctx, id)
	if err != nil {
		return err
	}
	core := compute.NewDurable(js.mesh.Self.Peer)
	step, err := core.Cancel(version, value)
	if err == nil {
		_, err = js.Settle(ctx, id, core, step)
	}
	if err != nil {
		return err
	}
	// The owner is told at once, by a question with the new version. If it does not hear that, it
	// learns of the end when it commits.
	if owner := core.Ledger().Owner; owner != js.mesh.Self.Peer {
		js.ask(ctx, owner, wire.MethodOwns, wire.DurableQuery{Jobs: []compute.ID{id}, Versions: []uint64{core.Version()}})
	} else if j := js.Owned(id); j != nil {
		j.Heard(core.Version())
	}
	return nil
}
