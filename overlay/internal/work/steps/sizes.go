package steps

import (
	"cmp"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// Sizes say how the inputs of a run are split into tasks. All peers should use the same.
type Sizes struct {
	// Piece is how many bytes a map task reads. It grows if there would be more than maxTasks tasks. It shrinks, down to Least, if there would
	// be fewer than fewTasks.
	Piece, Least int64
	Part         int64 // there is a part for so many bytes of inputs, up to maxParts
}

// DefaultSizes are those of all peers.
var DefaultSizes = Sizes{Piece: 8 << 20, Least: 1 << 20, Part: 16 << 20}

const (
	fewTasks   = 8
	maxTasks   = 1024
	usualParts = 64
	largePart  = 1 << 30
	maxParts   = 512
	maxPieces  = 512       // inputs, or pieces of them, of one map task
	maxText    = 256 << 10 // bytes that describe them, since a task's input has up to 512 KiB
	pieceText  = 256       // what describes a piece beside its name
	// maxMaps bounds the map tasks, since each reduce task is told of all their blocks.
	maxMaps = 3500
)

// Input is one input of a run: what the owner reads by Source, or the value of a key.
type Input struct {
	Name    string         `json:"name"` // path or key
	Size    int64          `json:"size"`
	Source  blocks.Source  `json:"-"`
	Copied  bool           `json:"copied,omitempty"`  // the Source reads a copy in the ring, which a durable run has
	Version string         `json:"version,omitempty"` // of the value
	Format  shuffle.Format `json:"format"`
	Table   string         `json:"table,omitempty"`  // of a query, whose rows the input has
	Shared  bool           `json:"shared,omitempty"` // all tasks read it, instead of one
	Task    int            `json:"task,omitempty"`   // if not 0, adjacent inputs with the same number go to one task; see also Step.Items
	Offer   string         `json:"-"`                // see client.InputFile

	number int // if not 0, one more than the number by which tasks ask for it
}

// numberAt returns the number by which tasks ask for an input, which has a place among those of its step.
func (in *Input) numberAt(place int) int { return cmp.Or(in.number, place+1) - 1 }

// piece returns a piece of an input, which has place i among those of its step.
func (in *Input) piece(i int, p shuffle.Piece) piece {
	return piece{
		Input: in.numberAt(i), Name: in.Name, Size: in.Size, Key: in.Source == nil, Version: in.Version, Format: in.Format,
		Table: in.Table, Shared: in.Shared, Offer: in.Offer, Piece: p,
	}
}

// Parts returns the number of parts for inputs of so many bytes.
func (s Sizes) Parts(bytes int64) int {
	return int(max(1, min(bytes/s.Part, usualParts), min(bytes/largePart, maxParts)))
}

// Tasks returns how many tasks a step has whose Inputs and Tasks are these.
func (s Sizes) Tasks(inputs []Input, want int) int { return len(s.cut(inputs, want)) }

// sharedOf returns the inputs that all tasks read, and the bytes of the others.
func sharedOf(inputs []Input) (shared []piece, rest int64) {
	for i := range inputs {
		if inputs[i].Shared {
			shared = append(shared, inputs[i].piece(i, shuffle.Piece{Length: inputs[i].Size}))
		} else {
			rest += inputs[i].Size
		}
	}
	return shared, rest
}

// cut divides the inputs that are not shared among tasks, in their order. There are about want tasks or, if that is 0, as many as
// the sizes say. The result follows from the arguments alone.
func (s Sizes) cut(inputs []Input, want int) (tasks [][]piece) {
	_, total := sharedOf(inputs)
	size := max(min(s.Piece, total/fewTasks), s.Least, total/maxTasks)
	if want > 0 {
		size = max((total+int64(want)-1)/int64(want), 1)
	}
	var task []piece
	var held int64
	text, group := 0, 0 // group is the Task of the first input of the task
	for i := range inputs {
		in := &inputs[i]
		if in.Shared {
			continue
		}
		described := len(in.Name) + len(in.Offer) + pieceText
		for _, p := range shuffle.Cut(in.Size, shuffle.CutOptions{Format: in.Format, Piece: size}) {
			full := held+p.Length > size || len(task) == maxPieces || text+described > maxText
			if in.Task != 0 && len(task) > 0 {
				full = group != in.Task
			}
			if len(task) > 0 && full {
				tasks, task, held, text = append(tasks, task), nil, 0, 0
			}
			if len(task) == 0 {
				group = in.Task
			}
			text += described
			task = append(task, in.piece(i, p))
			held += p.Length
		}
	}
	if len(task) > 0 {
		tasks = append(tasks, task)
	}
	return tasks
}
