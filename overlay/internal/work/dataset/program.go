package dataset

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// format is the version of programs, and of the records that they read and write.
const format = 1

// program says what each task of a step does. It is the step's Params, as JSON. Durable runs store it, and peers of other releases read it:
// a change that they would misread needs a new format.
type program struct {
	Format int   `json:"format"`
	Rows   *expr `json:"rows"`
	// Ranges divides the rows among the parts by ranges of keys, and not by a hash. Samples is then the number of the read with the samples.
	Ranges  bool `json:"ranges,omitempty"`
	Samples int  `json:"samples,omitempty"`
}

// op names an operator.
type op string

const (
	opLines    op = "lines"    // of the task's inputs
	opFiles    op = "files"    // the task's inputs, each as one row
	opRead     op = "read"     // what earlier steps wrote
	opApply    op = "apply"    // a function over rows
	opCombine  op = "combine"  // a reducer before a shuffle
	opReduce   op = "reduce"   // a reducer after it
	opFold     op = "fold"     // a reducer over all values
	opJoin     op = "join"     // of two sorted inputs
	opSort     op = "sort"     // the rows of one or two inputs
	opGroup    op = "group"    // of a sorted input
	opDistinct op = "distinct" // which also sorts
	opTable    op = "table"    // the rows of the pieces that its input names
	opSave     op = "save"     // stores a file of a table
	opPublish  op = "publish"  // makes those files the table
	opCount    op = "count"
	opSample   op = "sample" // of a read
)

// Try says which rows a function gives if it fails for some.
type Try string

// The values of Try. With none of them the first error ends the run.
const (
	Good Try = "good" // what the function emits for the rows at which it does not fail
	Bad  Try = "bad"  // the rows at which it fails, with the reasons
)

// expr is an operator with its inputs.
type expr struct {
	Op op      `json:"op"`
	In []*expr `json:"in,omitempty"`

	Func      string `json:"func,omitempty"`
	Types     uint64 `json:"types,omitempty,string"` // a hash of the function's kind and types
	Try       Try    `json:"try,omitempty"`
	Param     []byte `json:"param,omitempty"`
	Broadcast bool   `json:"broadcast,omitempty"` // the parameter is the block of Read

	Key uint64 `json:"key,omitempty,string"` // of a reducer or a group: the shape of its keys, for errors

	Read int    `json:"read,omitempty"` // number of one of the step's reads
	Kept uint64 `json:"kept,omitempty"` // if it reads a kept set, a number that tells it from others

	Outer [2]bool   `json:"outer,omitzero"`  // of a join: whether left and right rows without a match stay
	Zero  [2][]byte `json:"zero,omitzero"`   // of a join: the encoded zero values of both sides
	Count int       `json:"count,omitempty"` // of samples

	from  steps.Read // at the owner: what Read will stand for
	whole bool       // at the owner: the function takes whole parts
}

var errProgram = errors.New("no step of a dataset")

// parseProgram reads the program of a step that has so many reads.
func parseProgram(b []byte, reads int) (*program, error) {
	var head struct{ Format int }
	if json.Unmarshal(b, &head) == nil && head.Format > format {
		return nil, &worker.Elsewhere{Err: fmt.Errorf("this peer runs datasets of format %d, and the plan has format %d; upgrade the peer", format, head.Format)}
	}
	p := new(program)
	if json.Unmarshal(b, p) != nil || p.Format != format || !p.Rows.valid(reads) || p.Ranges && (p.Samples < 0 || p.Samples >= reads) {
		return nil, errProgram
	}
	return p, nil
}

func (e *expr) valid(reads int) bool {
	if e == nil || (e.Op == opRead || e.Broadcast) && (e.Read < 0 || e.Read >= reads) {
		return false
	}
	for _, in := range e.In {
		if !in.valid(reads) {
			return false
		}
	}
	inputs, named := len(e.In), e.Func != ""
	switch e.Op {
	case opLines, opFiles, opRead:
		return inputs == 0 && !named
	case opApply, opCombine, opReduce, opFold:
		return inputs == 1 && named
	case opJoin:
		return inputs == 2 && !named
	case opSort:
		return inputs > 0 && !named
	case opGroup, opDistinct, opCount, opTable, opSave, opPublish:
		return inputs == 1 && !named
	case opSample:
		return inputs == 1 && !named && e.In[0].Op == opRead
	}
	return false
}

// walk calls visit with each operator, inputs first.
func (e *expr) walk(visit func(*expr)) {
	for _, in := range e.In {
		in.walk(visit)
	}
	visit(e)
}

// String lists the operators in the order in which rows pass them. The sorts that a join or a group needs count as a part of it.
func (e *expr) String() string {
	inner := make(map[*expr]bool)
	e.walk(func(e *expr) {
		for _, in := range e.In {
			inner[in] = in.Op == opSort && (e.Op == opJoin || e.Op == opGroup) && len(in.In) == 1 && in.In[0].Op == opRead
		}
	})
	var words []string
	e.walk(func(e *expr) {
		switch {
		case e.Op == opRead, inner[e]:
		case e.Op == opApply && e.Try != "":
			words = append(words, fmt.Sprintf("%s (%s rows)", e.Func, e.Try))
		case e.Op == opApply:
			words = append(words, e.Func)
		case e.Func != "":
			words = append(words, string(e.Op)+" by "+e.Func)
		default:
			words = append(words, string(e.Op))
		}
	})
	if len(words) == 0 {
		return "copy"
	}
	return strings.Join(words, ", ")
}
