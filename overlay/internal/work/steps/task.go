package steps

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
)

// task is the input of a task, as JSON. Peers of other releases read it: add fields, never rename one.
type task struct {
	Run      []byte      `json:"run"` // under which peers keep the blocks of its step
	Owner    []byte      `json:"owner"`
	Params   []byte      `json:"params,omitempty"`
	Map      *mapTask    `json:"map,omitempty"` // this or Reduce is in place of Step, see older.go
	Reduce   *reduceTask `json:"reduce,omitempty"`
	Step     *stepTask   `json:"step,omitempty"`
	Verified bool        `json:"alike,omitempty"` // several peers run it, and compare their results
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

// stepTask says what a task reads and writes.
type stepTask struct {
	Number int        `json:"number"`
	Parts  int        `json:"parts"`
	Inline int        `json:"inline,omitempty"` // a block of up to so many bytes goes into the result
	Item   []byte     `json:"item,omitempty"`
	Pieces []piece    `json:"pieces,omitempty"`
	Peers  [][]byte   `json:"peers,omitempty"`
	Reads  []taskRead `json:"reads,omitempty"`
	Sorted bool       `json:"sorted,omitempty"` // see Step
	Share  int        `json:"share,omitempty"`  // its place among the tasks of the step, if it is a further share of a heavy part
}

// place returns a number that no other task of the step has.
func (t *stepTask) place() int { return cmp.Or(t.Share, t.Number) }

// taskRead is what a task reads of the blocks of one step.
type taskRead struct {
	Run    []byte       `json:"run"`             // under which peers keep these blocks
	Whole  bool         `json:"whole,omitempty"` // the ranges are whole blocks, of which the task's peer keeps a copy
	Blocks []blockRange `json:"blocks,omitempty"`
}

// blockRange is a part of a block.
type blockRange struct {
	Task int    `json:"t"` // number of the task that wrote it
	Peer int    `json:"p"` // index in Peers
	Name []byte `json:"n"`
	At   int64  `json:"a"`
	Size int64  `json:"s"`
	Sum  []byte `json:"h"`
	Rows int64  `json:"r,omitempty"`
	Data []byte `json:"d,omitempty"` // the bytes themselves, if there are Size of them; no peer is asked then
}

// result is the output of a task, as JSON.
type result struct {
	Block []byte `json:"block,omitempty"`
	Index []byte `json:"index,omitempty"` // of the block
	Lost  []int  `json:"lost,omitempty"`  // in place of Missed, see older.go: the map tasks whose blocks could not be read
	// Missed has the blocks that could not be read. There is no block then.
	Missed []miss `json:"missed,omitempty"`
	Inline bool   `json:"inline,omitempty"` // the block is Data, and no file
	Data   []byte `json:"data,omitempty"`
	Note   []byte `json:"note,omitempty"`
	// Figures are omitted if several peers run the task, because their results must be identical.
	Figures figures `json:"figures,omitzero"`
}

// miss names a block that a task could not get from a peer.
type miss struct {
	Read int    `json:"r"`
	Task int    `json:"t"`
	Peer []byte `json:"p"`
}

var errTask = errors.New("no task of a run")

// parseTask reads the input of a task, and refuses one that no run has made.
func parseTask(input []byte) (*task, error) {
	t := new(task)
	if json.Unmarshal(input, t) != nil || !t.readOlder() || t.Step == nil {
		return nil, errTask
	}
	ok := len(t.Run) == len(wire.RunID{}) && len(t.Owner) > 0 && t.Step.Parts >= 1 && t.Step.Parts <= shuffle.MaxParts && t.Step.Inline <= maxInline
	for _, read := range t.Step.Reads {
		ok = ok && len(read.Run) == len(wire.RunID{}) && validRanges(read.Blocks, len(t.Step.Peers)) && !(read.Whole && t.Step.Sorted)
	}
	if !ok {
		return nil, errTask
	}
	return t, nil
}

// validRanges reports whether ranges can be those of blocks at so many peers.
func validRanges(ranges []blockRange, peers int) bool {
	for i := range ranges {
		b := &ranges[i]
		if b.Peer < 0 || b.Peer >= peers || len(b.Name) != len(wire.BlockName{}) || len(b.Sum) != sha256.Size || b.At < 0 || b.Size < 0 || b.Size > 1<<48 {
			return false
		}
	}
	return true
}

func (t *task) run() wire.RunID { return wire.RunID(t.Run) }

func (t *task) owner() chord.PeerID { return chord.PeerID(t.Owner) }

// sourceName returns the name by which tasks read an input from the owner.
func sourceName(input int) (name wire.BlockName) {
	binary.BigEndian.PutUint64(name[8:], uint64(input))
	return name
}

// stepKind goes into the names of blocks.
const stepKind = "step"

// blockName names a block after its task and its records.
func blockName(kind string, number int, index shuffle.Index) wire.BlockName {
	h := sha256.New()
	h.Write([]byte(kind))
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(number))
	h.Write(b[:])
	for i := range index {
		h.Write(index[i].Sum[:])
		h.Write(binary.BigEndian.AppendUint64(b[:0], uint64(index[i].Length)))
	}
	return wire.BlockName(h.Sum(nil))
}
