package dataset

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// maxOperators is how many operators a chain has before it becomes a step of its own. It bounds the size of a program.
const maxOperators = 32

// layout says how the rows of a dataset are divided.
type layout struct {
	parts int // what a shuffle of these rows makes, unless the program says otherwise
	// hashed says that there is one task for each of the parts, that it has the keys with that hash, and that it has them in order.
	hashed bool
}

// chain is the operators that one step will run, as far as they are known.
type chain struct {
	layout
	rows   *expr
	inputs []steps.Input // if it begins with a source
	tasks  int           // if not 0, how many the source is cut into
}

// stored is the rows of a step or a kept set, which any number of chains can read.
type stored struct {
	layout
	from steps.Read
	kept uint64
}

func (s stored) chain() chain {
	return chain{layout: s.layout, rows: &expr{Op: opRead, from: s.from, Kept: s.kept}}
}

// planner makes the steps of one run. It puts as many operators as it can into each.
type planner struct {
	peer    *Peer
	durable bool // the plan has the whole lineage, and keeps nothing
	family  *Family
	steps   []steps.Step
	keeps   []newKeep
	err     error

	readers map[*Node]int
	stored  map[*Node]stored
	sources map[*Node][]steps.Input
	pieces  map[*Node]*Node // of tables
	params  map[*Param]int  // the steps of broadcasts
}

// newKeep is a set that this run computes and keeps.
type newKeep struct {
	keep   *keep
	step   int
	layout layout
}

// plan returns the steps that compute a dataset.
func (p *Peer) plan(ctx context.Context, root *Node, durable bool) (*planner, error) {
	if err := root.check(); err != nil {
		return nil, err
	}
	pl := &planner{
		peer: p, durable: durable, pieces: make(map[*Node]*Node),
		readers: make(map[*Node]int), stored: make(map[*Node]stored), sources: make(map[*Node][]steps.Input), params: make(map[*Param]int),
	}
	if err := pl.visit(ctx, root); err != nil {
		return nil, err
	}
	pl.addStep(spread(pl.chain(root)), 1, nil)
	return pl, pl.err
}

// visit counts the readers of each node, and finds the inputs of sources. It does not go beyond what is kept already.
func (pl *planner) visit(ctx context.Context, n *Node) (err error) {
	if pl.readers[n]++; pl.readers[n] > 1 {
		return nil
	}
	if n.kind == kindKeep && !pl.durable {
		if k, _ := n.keep.state(pl.peer); k != nil {
			pl.stored[n] = stored{k.layout, steps.Read{Kept: k.blocks, How: steps.ByTask}, n.keep.id}
			return nil
		}
	}
	if n.kind == kindTable {
		pl.pieces[n], err = pl.tablePieces(ctx, n)
		return err
	}
	if n.kind == kindSource {
		pl.sources[n], err = pl.peer.find(ctx, n.source)
		return err
	}
	if f := n.function; f != nil {
		if pl.family = cmp.Or(pl.family, f.family); pl.family != f.family {
			between := "keep"
			if pl.durable { // it uses no kept sets
				between = "save and load"
			}
			return mesh.Usage("a plan has functions of the families %s and %s; put them into one, or %s what one of them computes, and run that first",
				pl.family.name, f.family.name, between)
		}
	}
	for _, in := range n.inputs {
		if err := pl.visit(ctx, in); err != nil {
			return err
		}
	}
	return nil
}

// chain returns the operators that give the rows of a node. A node with several readers is computed once, by a step of its own.
func (pl *planner) chain(n *Node) chain {
	if s, ok := pl.stored[n]; ok {
		return s.chain()
	}
	c := pl.extend(n)
	operators := 0
	c.rows.walk(func(*expr) { operators++ })
	if n.kind == kindKeep && !pl.durable {
		if _, wanted := n.keep.state(pl.peer); wanted {
			s := pl.store(c)
			s.kept, pl.steps[s.from.Step].Keep = n.keep.id, true
			pl.keeps, pl.stored[n] = append(pl.keeps, newKeep{n.keep, s.from.Step, s.layout}), s
			return s.chain()
		}
	}
	switch {
	case pl.readers[n] > 1 && c.rows.Op == opRead:
		pl.stored[n] = stored{c.layout, c.rows.from, c.rows.Kept}
	case pl.readers[n] > 1 && n.kind != kindSource || operators > maxOperators:
		pl.stored[n] = pl.store(c)
	default:
		return c
	}
	return pl.stored[n].chain()
}

// extend adds the operator of a node to the chains of its inputs.
func (pl *planner) extend(n *Node) chain {
	in := make([]chain, len(n.inputs))
	for i := range in {
		in[i] = pl.chain(n.inputs[i])
	}
	switch n.kind {
	case kindSource:
		return pl.source(n)
	case kindRows:
		return pl.given(n)
	case kindApply:
		return pl.apply(n, in[0])
	case kindKeep:
		return in[0]
	case kindTable:
		return pl.given(pl.pieces[n]).then(&expr{Op: opTable, Param: n.table.encode()})
	case kindSave:
		return in[0].then(&expr{Op: opSave, Param: n.table.encode()})
	case kindPublish:
		return in[0].then(&expr{Op: opPublish, Param: n.table.encode()})
	case kindCount:
		return in[0].then(&expr{Op: opCount})
	case kindFold:
		return in[0].then(n.call(opFold))
	case kindSort:
		return pl.sort(in[0], cmp.Or(n.parts, in[0].parts))
	default:
		return pl.byKey(n, in)
	}
}

// then returns the chain with one more operator.
func (c chain) then(e *expr) chain {
	e.In, c.rows = []*expr{c.rows}, e
	return c
}

func (n *Node) call(op op) *expr {
	return &expr{Op: op, Func: n.function.name, Types: n.function.types, Key: n.key}
}

func (pl *planner) apply(n *Node, in chain) chain {
	e := n.call(opApply)
	e.Try, e.whole = n.try, n.function.whole
	switch {
	case n.param == nil:
	case len(n.param.Bytes) <= maxInline:
		e.Param = n.param.Bytes
	default:
		step, ok := pl.params[n.param]
		if !ok {
			pl.err = cmp.Or(pl.err, checkBroadcast(e.Func, int64(len(n.param.Bytes)), pl.peer.Stats().Budget))
			step = pl.add("broadcast", steps.Step{About: "parameter of " + e.Func, Given: [][]byte{n.param.Bytes}})
			pl.params[n.param] = step
		}
		e.Broadcast, e.from = true, steps.Read{Step: step, How: steps.Whole}
	}
	in.hashed = in.hashed && (n.function.keepsKeys || n.try == Bad)
	return in.then(e)
}

// byKey plans an operator that needs all rows of a key in one task. Only inputs that are not in the right parts are moved.
func (pl *planner) byKey(n *Node, in []chain) chain {
	out := chain{layout: layout{parts: cmp.Or(n.parts, partsFor(in)), hashed: true}, rows: &expr{Key: n.key}}
	for _, c := range in {
		if !c.hashed || c.parts != out.parts {
			if n.kind == kindReduce {
				c = c.then(n.call(opCombine))
			}
			c = chain{rows: &expr{Op: opRead, from: steps.Read{Step: pl.addStep(spread(c), out.parts, nil), How: steps.ByPart}}}
			if n.kind == kindGroup || n.kind == kindJoin {
				c = c.then(&expr{Op: opSort})
			}
		} else if n.kind == kindUnion && len(in) == 1 {
			return c
		}
		out.rows.In = append(out.rows.In, c.rows)
	}
	switch e := out.rows; n.kind {
	case kindReduce:
		e.Op, e.Func, e.Types = opReduce, n.function.name, n.function.types
	case kindJoin:
		e.Op, e.Outer = opJoin, n.outer
		if n.outer != [2]bool{} {
			e.Zero = n.zero
		}
	case kindGroup:
		e.Op = opGroup
	case kindDistinct:
		e.Op = opDistinct
	default:
		e.Op = opSort
	}
	return out
}

// partsFor chooses the parts of a shuffle. It takes those of an input that can then stay where it is, unless another is far larger.
func partsFor(in []chain) int {
	most, hashed := 0, 0
	for _, c := range in {
		if most = max(most, c.parts); c.hashed {
			hashed = max(hashed, c.parts)
		}
	}
	if 4*hashed >= most {
		return hashed
	}
	return most
}

// sort plans a sort: the rows are stored and sampled, divided into ranges of keys, and sorted within each.
func (pl *planner) sort(in chain, parts int) chain {
	var samples *steps.Read
	if parts > 1 {
		s := stored{in.layout, in.rows.from, in.rows.Kept}
		if in.rows.Op != opRead || s.kept == 0 {
			s = pl.store(in)
		}
		step := pl.addStep(s.chain().then(&expr{Op: opSample, Count: 100 + parts/4}), 1, nil)
		in, samples = s.chain(), &steps.Read{Step: step, How: steps.Whole}
	}
	from := steps.Read{Step: pl.addStep(in, parts, samples), How: steps.ByPart}
	return chain{layout: layout{parts: parts}, rows: &expr{Op: opRead, from: from}}.then(&expr{Op: opSort})
}

// store ends a chain with a step whose rows stay with their tasks.
func (pl *planner) store(c chain) stored {
	return stored{layout: c.layout, from: steps.Read{Step: pl.addStep(c, 1, nil), How: steps.ByTask}}
}

// addStep ends a chain with a step that writes so many parts, and returns its number. With samples the parts are ranges of keys.
func (pl *planner) addStep(c chain, parts int, samples *steps.Read) int {
	step := steps.Step{About: c.rows.String(), Func: pl.name(), Inputs: c.inputs, Tasks: c.tasks, Parts: parts}
	p := program{Format: format, Rows: c.rows}
	c.rows.walk(func(e *expr) {
		if e.from.Spread {
			step.Heavy = heavyBytes
		}
		if e.Op == opRead || e.Broadcast {
			e.Read, step.Reads = len(step.Reads), append(step.Reads, e.from)
		}
	})
	if samples != nil {
		p.Ranges, p.Samples, step.Reads = true, len(step.Reads), append(step.Reads, *samples)
		step.About += ", divide by ranges"
	}
	var err error
	step.Params, err = json.Marshal(&p)
	pl.err = cmp.Or(pl.err, err)
	return pl.add(step.About[:strings.IndexAny(step.About+",", ", ")], step)
}

func (pl *planner) add(name string, step steps.Step) int {
	step.Name = fmt.Sprintf("%s %d", name, len(pl.steps)+1)
	pl.steps = append(pl.steps, step)
	return len(pl.steps) - 1
}

// name returns the registered function that runs the plan's tasks.
func (pl *planner) name() string { return cmp.Or(pl.family, plain).name }
