package dataset

import (
	"cmp"
	"context"
	"fmt"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

const (
	// A small dataset has one part for each leastPart bytes, up to fewParts. Larger ones have the parts of a MapReduce.
	leastPart = 1 << 20
	fewParts  = 8
	// inheritedParts bounds the parts that a shuffle takes over from a source that was cut finely. Each task writes a piece of each part.
	inheritedParts = 64
)

// find returns the inputs of a source as they are now.
func (p *Peer) find(ctx context.Context, s Source) ([]steps.Input, error) {
	spec := client.MapReduceSpec{Whole: s.Whole}
	var err error
	if spec.Files, err = client.OpenInputs(s.Patterns...); err != nil {
		return nil, err
	}
	if err := spec.CheckFiles(); err != nil {
		return nil, err
	}
	inputs, err := p.steps.FindInputs(ctx, spec.Files, s.Prefix, nil, s.Whole)
	if err == nil && len(inputs) == 0 {
		err = &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no key begins with %q", s.Prefix)}
	}
	for i := range inputs {
		inputs[i].Format.CR = !s.Whole
	}
	return inputs, err
}

// partsOf returns the number of parts for so many bytes that are cut into so many tasks. It never depends on the peers.
func (pl *planner) partsOf(bytes int64, tasks int) int {
	return max(pl.peer.steps.Sizes.Parts(bytes), int(min(bytes/leastPart+1, fewParts)), min(tasks, inheritedParts))
}

func (pl *planner) source(n *Node) chain {
	c := chain{rows: &expr{Op: opLines}, inputs: pl.sources[n], tasks: n.parts}
	var bytes int64
	for i := range c.inputs {
		bytes += c.inputs[i].Size
	}
	if n.source.Whole {
		c.rows.Op = opFiles
	} else if bytes == 0 { // there would be no task
		return pl.given(new(Node))
	}
	c.parts = pl.partsOf(bytes, n.parts)
	return c
}

// given divides the rows of a program into blocks with the same number of rows.
func (pl *planner) given(n *Node) chain {
	bytes := int64(len(n.rows))
	blocks := make([][]byte, cmp.Or(n.parts, pl.partsOf(bytes, min(n.count, fewParts))))
	rest, row := n.rows, 0
	for i := range blocks {
		size := 0
		for end := int(int64(i+1) * int64(n.count) / int64(len(blocks))); row < end; row++ {
			_, _, record := parseRecord(rest[size:])
			size += record
		}
		blocks[i], rest = rest[:size:size], rest[size:]
	}
	step := pl.add("rows", steps.Step{About: fmt.Sprintf("%d rows of the program", n.count), Given: blocks})
	return stored{layout: layout{parts: pl.partsOf(bytes, len(blocks))}, from: steps.Read{Step: step, How: steps.ByTask}}.chain()
}
