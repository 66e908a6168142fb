package steps

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// Spec describes a MapReduce, or the part of a query that peers answer. It runs as a Plan.
//
// That of a durable run is kept in the ring, as JSON, in place of the Plan. Peers of other releases read it: add fields, never rename one.
type Spec struct {
	Func   string  `json:"func"`             // the registered function that runs the tasks
	Params []byte  `json:"params,omitempty"` // what the tasks hand to its Open
	Inputs []Input `json:"inputs"`
	// Name is what people call Func; "": the same.
	Name string `json:"name,omitempty"`
	// Maps, if not 0, is about how many map tasks there are. Least, if not 0, replaces that of Sizes. A durable run keeps the Sizes that follow.
	Maps  int   `json:"-"`
	Least int64 `json:"-"`
	// Direct leaves the second step out: the rows are what the map tasks emit.
	Direct bool `json:"direct,omitempty"`
	// Parts, if not 0, fixes the number of parts. The shared inputs then go to the reduce tasks instead of the map tasks.
	Parts int `json:"parts,omitempty"`
	// Spread marks the tables whose records may be spread over several reduce tasks, in a part of more than Heavy bytes. A durable run ignores
	// it.
	Spread map[string]bool `json:"-"`
	Heavy  int64           `json:"-"`

	Time     time.Duration               `json:"time,omitempty"` // limit of one attempt at a task; 0: the default
	Priority int                         `json:"priority,omitempty"`
	Verify   int                         `json:"verify,omitempty"` // how many peers run each task, as in client.JobSpec
	Retries  int                         `json:"retries,omitempty"`
	Progress func(client.MapReduceStats) `json:"-"`
}

// leastOfFunctions is the Least of a user's functions. Nobody knows how long these take for a record, so a short list is shared, too.
const leastOfFunctions = 1 << 10

// sizes returns the sizes by which the inputs are cut as the Spec asks. Peers of all releases cut alike by them.
func (spec *Spec) sizes(s Sizes) Sizes {
	s.Least = cmp.Or(spec.Least, s.Least)
	if _, total := sharedOf(spec.Inputs); spec.Maps > 0 {
		s.Least = total/int64(spec.Maps) + 1
		s.Piece = s.Least
	}
	return s
}

// Start runs all steps of a Spec, and returns when the rows can be read. The caller must close the Run.
func (s *Steps) Start(ctx context.Context, spec *Spec) (*Run, error) {
	plan, sizes, err := spec.plan(spec.sizes(s.Sizes))
	if err != nil {
		return nil, err
	}
	plan.older = !job.IsVariant(spec.Func) // older peers have no variants
	r, err := s.runOfPlan(plan, sizes, mesh.CallerOf(ctx).ID)
	if err != nil {
		return nil, err
	}
	r.begin(newRunID())
	if err := r.Wait(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// plan returns the plan of a Spec, and the sizes to run it with. It has a map step and, unless the Spec is direct, a reduce step.
func (spec *Spec) plan(sizes Sizes) (*Plan, Sizes, error) {
	if spec.Direct { // the caller has already sized the inputs for tasks
		sizes.Piece, sizes.Least = 4*sizes.Piece, 1
	}
	tasks := sizes.Tasks(spec.Inputs, 0)
	if tasks > maxMaps {
		return nil, sizes, &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("mapreduce: %d inputs are too many at once: they would make %d tasks, and %d are allowed", len(spec.Inputs), tasks, maxMaps),
			Fix: "put small files together, or read them in several runs",
		}
	}
	plan := &Plan{
		Name: cmp.Or(spec.Name, spec.Func), Progress: spec.Progress,
		Job: client.JobSpec{Time: spec.Time, Priority: spec.Priority, Verify: spec.Verify, Retries: spec.Retries},
	}
	maps := Step{Name: "map", Func: spec.Func, Params: spec.Params, Sorted: true, Inputs: spec.Inputs}
	if spec.Direct || tasks == 0 { // without tasks no input has any records
		plan.Steps = []Step{maps}
		return plan, sizes, nil
	}
	reduces := Step{
		Name: "reduce", Func: spec.Func, Params: spec.Params, Sorted: true, Heavy: spec.Heavy,
		Reads: []Read{{Step: 0, How: ByPart, Spread: spec.Heavy > 0 && spec.Spread != nil, Tables: spec.Spread}},
	}
	if _, total := sharedOf(spec.Inputs); spec.Parts == 0 {
		maps.Parts = sizes.Parts(total)
	} else {
		maps.Parts, maps.Inputs = spec.Parts, nil
		for i, in := range spec.Inputs {
			if in.number = i + 1; in.Shared { // peers may have a copy under that number from an earlier owner
				reduces.Inputs = append(reduces.Inputs, in)
			} else {
				maps.Inputs = append(maps.Inputs, in)
			}
		}
	}
	plan.Steps = []Step{maps, reduces}
	return plan, sizes, nil
}
