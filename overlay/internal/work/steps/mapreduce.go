package steps

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
)

// Spec describes a MapReduce, or the part of a query that peers answer.
//
// That of a durable run is kept in the ring, as JSON. Peers of other releases read it: add fields, never rename one.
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
	By       chord.PeerID                `json:"-"` // the guest that asked for it; "": the peer's owner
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
	r, err := s.runOf(spec, spec.sizes(s.Sizes))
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

// runOf returns the run of a Spec, which has not begun. Its plan is a map step, and unless the Spec is direct a reduce step. Both have
// sorted blocks, and tasks in the form that peers of all releases read.
func (s *Steps) runOf(spec *Spec, sizes Sizes) (*Run, error) {
	if spec.Direct { // the caller has already sized the inputs for tasks
		sizes.Piece, sizes.Least = 4*sizes.Piece, 1
	}
	shared, total := sharedOf(spec.Inputs)
	pieces := sizes.cut(spec.Inputs, 0)
	if len(pieces) > maxMaps {
		return nil, &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("mapreduce: %d inputs are too many at once: they would make %d tasks, and %d are allowed", len(spec.Inputs), len(pieces), maxMaps),
			Fix: "put small files together, or read them in several runs",
		}
	}
	plan := &Plan{
		Name: cmp.Or(spec.Name, spec.Func), Progress: spec.Progress,
		Job: client.JobSpec{Time: spec.Time, Priority: spec.Priority, Verify: spec.Verify, Retries: spec.Retries},
	}
	maps := &stage{
		Step:   Step{Name: "map", Func: spec.Func, Params: spec.Params, Inputs: spec.Inputs, Parts: 1},
		sorted: true, width: len(pieces), pieces: pieces, shared: shared,
	}
	if spec.Direct {
		return s.newRun(plan, spec.By, []*stage{maps}), nil
	}
	maps.Parts = sizes.Parts(total)
	reduces := &stage{
		Step:   Step{Name: "reduce", Func: spec.Func, Params: spec.Params, Parts: 1},
		sorted: true, number: 1, reads: []edge{{from: maps, how: ByPart, tables: spec.Spread}}, heavy: spec.Heavy,
	}
	if spec.Parts > 0 {
		maps.Parts, maps.shared, reduces.shared = spec.Parts, nil, shared
	}
	if len(pieces) > 0 { // else no input has any records
		reduces.width = maps.Parts
	}
	r := s.newRun(plan, spec.By, []*stage{maps, reduces})
	r.joins = spec.Parts > 0
	return r, nil
}
