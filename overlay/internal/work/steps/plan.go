package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// MaxSteps bounds the steps of a plan.
	MaxSteps = 4096
	// MaxItems bounds the tasks of a step. The scheduler takes no more at once.
	MaxItems = 1 << 17
	// maxLabel is how many characters of a step's Name and About are shown.
	maxLabel = 80
)

// Plan is a list of steps, of which the last one gives the result. The run keeps the plan's slices, so nobody may change them.
//
// That of a durable run is kept in the ring, as JSON. Peers of other releases read it: add fields, never rename one.
type Plan struct {
	Name  string `json:"name"` // what the run's job shows as its code
	Steps []Step `json:"steps"`
	// Job has the options of the jobs that the steps run as. Its Deadline is that of the whole run. Its Inputs do not count, and its Code
	// only for a plain step.
	Job      client.JobSpec              `json:"job"`
	Meta     []byte                      `json:"meta,omitempty"` // the caller's; StoredRows.Meta returns it
	Progress func(client.MapReduceStats) `json:"-"`

	older bool // see older.go
}

// Step is a number of tasks that run one function. Each writes one block.
type Step struct {
	// Name and About are for people: "reduce 3", and what it does.
	Name   string `json:"name"`
	About  string `json:"about,omitempty"`
	Func   string `json:"func,omitempty"`   // the registered function, which calls Steps.Do
	Params []byte `json:"params,omitempty"` // for all tasks

	// Items makes one task of each. Inputs are not cut then, and Input.Task is the number of their item plus one.
	Items [][]byte `json:"items,omitempty"`
	// Inputs are cut into pieces by their size. Those that are shared go to all tasks whole, and to each peer once.
	Inputs []Input `json:"inputs,omitempty"`
	// Given are the blocks of a step that has no function and runs no tasks.
	Given [][]byte `json:"given,omitempty"`
	Reads []Read   `json:"reads,omitempty"`

	// Tasks is about how many tasks Inputs are cut into; 0: as Sizes say. Without Items, Inputs and Reads that decide it, Tasks is their number.
	Tasks int `json:"tasks,omitempty"`
	Parts int `json:"parts,omitempty"` // of each block; 0: 1

	Keep    bool `json:"keep,omitempty"`     // Run.Kept returns its blocks
	MayFail bool `json:"may_fail,omitempty"` // a task that fails is an Output, and does not end the run; for the last step only
	// Plain has Plan.Job.Code run in place of Func, as in any job. A task's input is its one Input or else its item, and its output is its block.
	Plain bool `json:"plain,omitempty"`
	// Sorted says that its blocks are records in the format of package shuffle, and that Func calls Steps.DoSorted. Sorted steps read
	// only each other, by part. Run.Rows merges the blocks of a last one.
	Sorted bool `json:"sorted,omitempty"`
	// Heavy is the size in bytes up to twice which a part is never divided: see Read.Spread. 0: Sizes.Piece.
	Heavy int64 `json:"heavy,omitempty"`
}

// Read says which blocks of another step the tasks of a step read.
type Read struct {
	Step int   `json:"step"` // an earlier one of the plan
	Kept *Kept `json:"-"`    // if not nil, a step of an earlier run instead
	How  How   `json:"how"`
	// Spread allows to divide a heavy part among several tasks. Each gets some blocks of this read, and all of the other reads. It needs ByPart.
	Spread bool `json:"spread,omitempty"`
	// Tables, if not nil, limits Spread to the blocks that were computed from one of these tables alone: see Input.Table.
	Tables map[string]bool `json:"tables,omitempty"`
}

// How is a way to read the blocks of a step.
type How int

// The ways. Plans in the ring have their numbers. ByTask and Whole need blocks of one part.
const (
	ByPart How = iota // task p reads part p of each block, unless that is empty: a shuffle
	ByTask            // task i reads the block of task i, or those of its shares, and runs where that is
	Whole             // each task reads all blocks, which each peer fetches once: a broadcast
)

// Open checks a plan, and returns its run. Nothing runs before Wait or Outputs. The caller must close the Run.
func (s *Steps) Open(ctx context.Context, plan *Plan) (*Run, error) {
	r, err := s.runOfPlan(plan, s.Sizes, mesh.CallerOf(ctx).ID)
	if err != nil {
		return nil, err
	}
	r.begin(newRunID())
	return r, nil
}

// runOfPlan returns the run of a plan, which has not begun.
func (s *Steps) runOfPlan(plan *Plan, sizes Sizes, by chord.PeerID) (*Run, error) {
	if n := len(plan.Steps); n == 0 || n > MaxSteps {
		return nil, mesh.Usage("a plan has 1 to %d steps, and this one has %d; ask for a result in between, and keep it", MaxSteps, n)
	}
	// The steps that a plan reads of earlier runs must stay until its own stages refer to them.
	var earlier []*stage
	defer func() { s.release(earlier...) }()
	stages := make([]*stage, len(plan.Steps))
	for i := range plan.Steps {
		x := &stage{Step: plan.Steps[i], number: i, older: plan.older}
		x.Name, x.About, x.Parts = label(cmp.Or(x.Name, fmt.Sprint("step ", i+1))), label(x.About), cmp.Or(x.Parts, 1)
		for _, read := range x.Reads {
			e := edge{how: read.How, spread: read.Spread, tables: read.Tables}
			switch {
			case read.Kept != nil:
				if e.from = read.Kept.hold(s); e.from == nil {
					return nil, ErrDropped
				}
				earlier = append(earlier, e.from)
			case read.Step >= 0 && read.Step < i:
				e.from = stages[read.Step]
			default:
				return nil, mesh.Usage("%s reads step %d, which does not come before it", x.Name, read.Step)
			}
			if x.reads = append(x.reads, e); e.spread {
				x.heavy = cmp.Or(x.Heavy, sizes.Piece)
			}
		}
		x.Reads = nil // a Kept in it would hold its lineage in memory
		if err := errors.Join(x.divideInputs(sizes), x.checkReads(), x.checkOptions(i == len(stages)-1)); err != nil {
			return nil, mesh.Usage("%s: %w", x.Name, err)
		}
		stages[i] = x
	}
	return s.newRun(plan, by, stages), nil
}

// label shortens a text for people.
func label(text string) string {
	if runes := []rune(text); len(runes) > maxLabel {
		return string(runes[:maxLabel-3]) + "..."
	}
	return text
}

// divideInputs sets the number of tasks, and what each reads of the inputs.
func (s *stage) divideInputs(sizes Sizes) error {
	s.shared, _ = sharedOf(s.Inputs)
	switch {
	case s.Given != nil:
		s.width = len(s.Given)
	case s.Items != nil:
		s.width, s.pieces = len(s.Items), make([][]piece, len(s.Items))
		for i := range s.Inputs {
			in := &s.Inputs[i]
			if in.Shared {
				continue
			}
			if in.Task < 1 || in.Task > s.width {
				return fmt.Errorf("the input %s belongs to item %d of %d", in.Name, in.Task, s.width)
			}
			s.pieces[in.Task-1] = append(s.pieces[in.Task-1], in.piece(i, shuffle.Piece{Length: in.Size}))
		}
	case len(s.Inputs) > len(s.shared):
		s.pieces = sizes.cut(s.Inputs, s.Tasks)
		s.width = len(s.pieces)
	default:
		s.width = s.Tasks
		for _, e := range s.reads {
			if s.Tasks == 0 && e.how != Whole {
				s.width = e.readers()
			}
		}
	}
	if s.width < 0 || s.width > MaxItems {
		return fmt.Errorf("it has %d tasks, and %d are allowed", s.width, MaxItems)
	}
	return nil
}

// checkReads refuses reads that do not fit the tasks of the stage.
func (s *stage) checkReads() error {
	for _, e := range s.reads {
		switch {
		case e.how < ByPart || e.how > Whole || e.spread && e.how != ByPart:
			return fmt.Errorf("it reads %s in a way that is not known", e.from.Name)
		case e.from.Sorted != s.Sorted || s.Sorted && e.how != ByPart:
			return fmt.Errorf("it reads %s, and sorted steps read only each other, by part", e.from.Name)
		case e.how != ByPart && e.from.Parts != 1:
			return fmt.Errorf("it reads whole blocks of %s, which have %d parts", e.from.Name, e.from.Parts)
		case e.how != Whole && e.readers() != s.width:
			return fmt.Errorf("it has %d tasks, and %s has written for %d", s.width, e.from.Name, e.readers())
		}
	}
	if blocks := s.blocksRead(); blocks > maxMaps {
		return fmt.Errorf("each of its tasks would read %d blocks, and %d are allowed; use fewer parts, or put small files together", blocks, maxMaps)
	}
	return nil
}

// blocksRead returns how many blocks of shuffles and broadcasts each task reads.
func (s *stage) blocksRead() (blocks int) {
	for _, e := range s.reads {
		if e.how != ByTask {
			blocks += e.from.width
		}
	}
	return blocks
}

// checkOptions refuses fields that contradict each other. last says that the stage is the last of its plan.
func (s *stage) checkOptions(last bool) error {
	switch {
	case s.Parts < 1 || s.Parts > shuffle.MaxParts:
		return fmt.Errorf("it has %d parts, and 1 to %d are allowed", s.Parts, shuffle.MaxParts)
	case s.MayFail && (!last || s.Keep):
		return errors.New("only the tasks of a last step that is not kept may fail")
	case s.Given != nil && (s.Parts > 1 || s.Items != nil || len(s.Inputs)+len(s.reads) > 0):
		return errors.New("its blocks are given, so it has one part and reads nothing")
	case s.Sorted && (s.Plain || s.MayFail || s.Given != nil):
		return errors.New("its blocks are sorted, so each has to be written by its function")
	case s.Plain && (s.Items == nil || s.Parts > 1 || len(s.shared)+len(s.reads) > 0):
		return errors.New("a plain function takes an item or one file, and no files that are shared")
	}
	return nil
}
