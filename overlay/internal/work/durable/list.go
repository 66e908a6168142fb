package durable

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

const (
	// originTimeout is how long a list waits for the origins of its jobs. Those that are not there by then
	// are left out.
	originTimeout = time.Second
	// maxOrigins is how many origins one list reads.
	maxOrigins = 256
)

// Origin tells where a job comes from. Its register does not say that.
type Origin struct {
	Submitted time.Time
	By        chord.PeerID // a guest, or the peer that it was submitted at
}

// OriginOf returns the origin of a job. Specs of earlier releases have none, or only its time.
func OriginOf(spec *wire.DurableSpec) Origin {
	return Origin{spec.Submitted, cmp.Or(spec.Submitter, spec.At)}
}

// Summary is what this peer knows of a durable job by itself.
type Summary struct {
	ID     compute.ID
	Ledger compute.Ledger
	Origin           // its fields are zero if it is not known
	First  time.Time // when this peer heard of the job first
	Ended  time.Time // when the job ended; zero if it goes on, or that is not known
}

// List returns the jobs that are known here, ordered by ID, with their ledgers as this peer heard last.
func (js *Jobs) List(ctx context.Context) []Summary {
	js.mu.Lock()
	ids := slices.SortedFunc(maps.Keys(js.tracked), func(a, b compute.ID) int { return slices.Compare(a[:], b[:]) })
	js.mu.Unlock()
	js.readOrigins(ctx, ids)
	list := make([]Summary, 0, len(ids))
	for _, id := range ids {
		list = append(list, js.summary(id))
	}
	return list
}

// summary returns what is known here of a job.
func (js *Jobs) summary(id compute.ID) Summary {
	from, _ := js.origins.get(id)
	s := Summary{ID: id, Origin: from}
	js.mu.Lock()
	defer js.mu.Unlock()
	if t := js.tracked[id]; t != nil {
		s.Ledger, s.First, s.Ended = t.ledger, t.first, t.ended
	}
	return s
}

// Read returns a job with the ledger that its register has now. The error is compute.ErrNoJob if there
// is no such job.
func (js *Jobs) Read(ctx context.Context, id compute.ID) (Summary, error) {
	version, value, err := js.ReadRegister(ctx, id)
	if err != nil {
		return Summary{}, err
	}
	if version == 0 {
		return Summary{}, compute.ErrNoJob
	}
	s := js.summary(id)
	s.Ledger, err = compute.DecodeLedger(value)
	return s, err
}

// readOrigins reads the origins of jobs that are not remembered, up to maxOrigins of them and for
// originTimeout at most.
func (js *Jobs) readOrigins(ctx context.Context, ids []compute.ID) {
	ctx, cancel := context.WithTimeout(ctx, originTimeout)
	defer cancel()
	missing := slices.DeleteFunc(slices.Clone(ids), func(id compute.ID) bool {
		_, known := js.origins.get(id)
		return known
	})
	// What cannot be read is left out of the list: there is no error to return.
	_ = js.mesh.Each(ctx, min(len(missing), maxOrigins), func(ctx context.Context, i int) error {
		b, err := js.get(ctx, missing[i], "spec", store.LevelOne)
		if err != nil {
			return nil //nolint:nilerr // the next list tries again
		}
		if spec, err := wire.ParseDurableSpec(b); err == nil {
			js.origins.put(missing[i], OriginOf(&spec))
		}
		return nil
	})
}

// AskState asks the owner of a job how the tasks stand that have no result yet.
func (js *Jobs) AskState(ctx context.Context, id compute.ID, owner chord.PeerID) (wire.DurableState, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout+js.mesh.TripTo(owner))
	defer cancel()
	b, err := js.call(ctx, owner, wire.MethodLive, wire.AppendDurableQuery(nil, &wire.DurableQuery{Jobs: []compute.ID{id}, Versions: []uint64{0}}))
	if err != nil {
		return wire.DurableState{}, err
	}
	return wire.ParseDurableState(b)
}

// ServeState answers AskState of another peer.
func (js *Jobs) ServeState(ctx context.Context, req *rpc.Request) ([]byte, error) {
	q, err := wire.ParseDurableQuery(req.Payload)
	if err != nil || len(q.Jobs) != 1 {
		return nil, fmt.Errorf("read query of %d jobs: %w", len(q.Jobs), cmp.Or(err, wire.ErrMalformed))
	}
	var state wire.DurableState
	j := js.Owned(q.Jobs[0])
	if j == nil {
		return wire.AppendDurableState(nil, &state), nil
	}
	if j.IsLed() {
		state.Tasks = []wire.DurableTask{{State: compute.TaskRunning.String(), Peer: js.mesh.Self.Peer, Attempts: 1}}
		return wire.AppendDurableState(nil, &state), nil
	}
	run, indexes := j.Run()
	err = js.tasks.Look(ctx, func(core *compute.Scheduler) {
		if st, ok := core.Job(run); ok && st.State == compute.JobWaiting {
			state.Waits, state.Able = st.Why, st.Able
		}
		for i, st := range core.Tasks(run, 0, len(indexes)) {
			t := wire.DurableTask{Index: indexes[i], State: st.State.String(), Peer: st.Peer, Attempts: st.Tries}
			if st.State.Final() {
				t.State = compute.TaskRunning.String() // its result is not committed yet
			}
			state.Tasks = append(state.Tasks, t)
		}
	})
	return wire.AppendDurableState(nil, &state), err
}
