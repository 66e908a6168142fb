package steps

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
)

// task is the input of a task, as JSON. Peers of other releases read it: add fields, never rename one. Exactly one
// of Map and Reduce is set.
type task struct {
	Run      []byte      `json:"run"`
	Owner    []byte      `json:"owner"`
	Params   []byte      `json:"params,omitempty"`
	Map      *mapTask    `json:"map,omitempty"`
	Reduce   *reduceTask `json:"reduce,omitempty"`
	Verified bool        `json:"alike,omitempty"` // several peers run it, and compare their results
}

// mapTask writes one block from some pieces of inputs.
type mapTask struct {
	Number int     `json:"number"`
	Parts  int     `json:"parts"`
	Pieces []piece `json:"pieces"`
}

// piece is a part of an input.
type piece struct {
	Input   int            `json:"input"`         // number of the input
	Name    string         `json:"name"`          // path or key
	Size    int64          `json:"size"`          // of the whole input
	Key     bool           `json:"key,omitempty"` // the input is the value of a key; else the owner reads it
	Version string         `json:"version,omitempty"`
	Format  shuffle.Format `json:"format"`
	Table   string         `json:"table,omitempty"`
	Shared  bool           `json:"shared,omitempty"`
	Offer   string         `json:"offer,omitempty"` // by which peers of the same user find it on the owner's machine
	shuffle.Piece
}

// reduceTask writes one block from a part of all blocks of the map tasks.
type reduceTask struct {
	Number int          `json:"number"`
	Peers  [][]byte     `json:"peers"`
	Blocks []blockRange `json:"blocks"`
	Shared []piece      `json:"shared,omitempty"` // whole inputs that the task reads beside them
}

// blockRange is a part of a block of a map task.
type blockRange struct {
	Task int    `json:"t"` // number of the map task
	Peer int    `json:"p"` // index in Peers
	Name []byte `json:"n"`
	At   int64  `json:"a"`
	Size int64  `json:"s"`
	Sum  []byte `json:"h"`
}

// result is the output of a task, as JSON.
type result struct {
	Block []byte `json:"block,omitempty"`
	Index []byte `json:"index,omitempty"` // of the block
	// Lost has the numbers of map tasks whose blocks could not be read. There is no block then.
	Lost []int `json:"lost,omitempty"`
	// Figures are omitted if several peers run the task, because their results must be identical.
	Figures figures `json:"figures,omitzero"`
}

var errTask = errors.New("no task of a run")

// check refuses a task that no run has made.
func (t *task) check() error {
	if len(t.Run) != len(wire.RunID{}) || len(t.Owner) == 0 || (t.Map == nil) == (t.Reduce == nil) {
		return errTask
	}
	if t.Map != nil && (t.Map.Parts < 1 || t.Map.Parts > shuffle.MaxParts) {
		return errTask
	}
	if t.Reduce != nil {
		for i := range t.Reduce.Blocks {
			b := &t.Reduce.Blocks[i]
			if b.Peer < 0 || b.Peer >= len(t.Reduce.Peers) || len(b.Name) != len(wire.BlockName{}) || len(b.Sum) != sha256.Size || b.At < 0 || b.Size < 0 || b.Size > 1<<60 {
				return errTask
			}
		}
	}
	return nil
}

func (t *task) run() wire.RunID { return wire.RunID(t.Run) }

func (t *task) owner() chord.PeerID { return chord.PeerID(t.Owner) }

// sourceName returns the name by which tasks read an input from the owner.
func sourceName(input int) (name wire.BlockName) {
	binary.BigEndian.PutUint64(name[8:], uint64(input))
	return name
}

// blockName names a block after its task and its records.
func blockName(step string, number int, index shuffle.Index) wire.BlockName {
	h := sha256.New()
	h.Write([]byte(step))
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(number))
	h.Write(b[:])
	for i := range index {
		h.Write(index[i].Sum[:])
		h.Write(binary.BigEndian.AppendUint64(b[:0], uint64(index[i].Length)))
	}
	return wire.BlockName(h.Sum(nil))
}
