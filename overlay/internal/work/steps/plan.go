package steps

import (
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/client"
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

// Spec describes a run.
//
// That of a durable run is kept in the ring, as JSON. Peers of other releases read it: add fields, never rename one.
type Spec struct {
	Func   string  `json:"func"`             // the registered function that runs the tasks
	Params []byte  `json:"params,omitempty"` // what the tasks hand to its Open
	Inputs []Input `json:"inputs"`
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

// Input is one input of a run: what the owner reads by Source, or the value of a key.
type Input struct {
	Name    string         `json:"name"` // path or key
	Size    int64          `json:"size"`
	Source  blocks.Source  `json:"-"`
	Copied  bool           `json:"copied,omitempty"`  // the Source reads a copy in the ring, which a durable run has
	Version string         `json:"version,omitempty"` // of the value
	Format  shuffle.Format `json:"format"`
	Table   string         `json:"table,omitempty"`  // of a query, whose rows the input has
	Shared  bool           `json:"shared,omitempty"` // all map tasks read it, instead of one
	Task    int            `json:"task,omitempty"`   // if not 0, adjacent inputs with the same number go to one task
	Offer   string         `json:"-"`                // see client.InputFile
}

// piece returns a piece of an input, which is number i.
func (in *Input) piece(i int, p shuffle.Piece) piece {
	return piece{
		Input: i, Name: in.Name, Size: in.Size, Key: in.Source == nil, Version: in.Version, Format: in.Format,
		Table: in.Table, Shared: in.Shared, Offer: in.Offer, Piece: p,
	}
}

// plan divides the inputs among map tasks, in their order, and returns the number of parts. Both follow from the
// inputs alone.
func (s Sizes) plan(inputs []Input) (tasks [][]piece, parts int) {
	var total int64
	var shared []piece
	for i := range inputs {
		if inputs[i].Shared {
			shared = append(shared, inputs[i].piece(i, shuffle.Piece{Length: inputs[i].Size}))
		} else {
			total += inputs[i].Size
		}
	}
	size := max(min(s.Piece, total/fewTasks), s.Least, total/maxTasks)
	var task []piece
	var held int64
	text := 0
	for i := range inputs {
		in := &inputs[i]
		if in.Shared {
			continue
		}
		described := len(in.Name) + len(in.Offer) + pieceText
		for _, p := range shuffle.Cut(in.Size, shuffle.CutOptions{Format: in.Format, Piece: size}) {
			full := held+p.Length > size || len(task) == maxPieces || text+described > maxText
			if in.Task != 0 && len(task) > 0 {
				full = inputs[task[0].Input].Task != in.Task
			}
			if len(task) > 0 && full {
				tasks, task, held, text = append(tasks, task), nil, 0, 0
			}
			text += described
			task = append(task, in.piece(i, p))
			held += p.Length
		}
	}
	if len(task) > 0 {
		tasks = append(tasks, task)
	}
	for i := range tasks {
		tasks[i] = append(tasks[i], shared...)
	}
	return tasks, int(max(1, min(total/s.Part, usualParts), min(total/largePart, maxParts)))
}
