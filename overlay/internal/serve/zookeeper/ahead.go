package zookeeper

import (
	"context"
	"errors"

	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// window is the number of nodes whose reads a view is told at a time.
	window = 1024
	// minAhead is the least number of reads that are made together. That takes the leader, while any replica answers a single one.
	minAhead = 16
)

// ahead has the reads that a view expects, so that one call answers many of them. It never changes what a read returns: one that
// comes unexpected, or out of order, takes a call of its own. It holds the answers of one call, so its memory is bounded.
type ahead struct {
	ranges []mvcc.Range    // in the order in which they will be read
	last   map[rangeID]int // the highest index of each in ranges
	next   int             // the first of ranges that was not fetched
	pages  map[rangeID]mvcc.RangeResult
}

// rangeID has the fields of a range that this package sets.
type rangeID struct {
	key, end            string
	limit               int64
	keysOnly, countOnly bool
}

func idOf(r *mvcc.Range) rangeID {
	return rangeID{string(r.Key), string(r.End), r.Limit, r.KeysOnly, r.CountOnly}
}

// expect tells a view its next reads, in place of those that it has expected so far.
func (v *view) expect(ranges []mvcc.Range) {
	v.ahead = nil
	if len(ranges) < minAhead || v.server.Ranges == nil {
		return
	}
	v.ahead = &ahead{ranges: ranges, last: make(map[rangeID]int, len(ranges)), pages: map[rangeID]mvcc.RangeResult{}}
	for i := range ranges {
		v.ahead.last[idOf(&ranges[i])] = i
	}
}

// expected returns the page of a range, or false if the caller has to read it. The view must have its revision.
func (v *view) expected(ctx context.Context, r *mvcc.Range) (page mvcc.RangeResult, ok bool, err error) {
	a := v.ahead
	if a == nil {
		return page, false, nil
	}
	id := idOf(r)
	if page, ok = a.pages[id]; ok {
		return page, true, nil
	}
	if last, listed := a.last[id]; !listed || last < a.next {
		return page, false, nil
	}
	for idOf(&a.ranges[a.next]) != id {
		a.next++
	}
	pages, err := v.server.Ranges(ctx, v.server.Namespace, v.revision, a.ranges[a.next:])
	if errors.Is(err, mvcc.ErrNewer) { // the leader is of an earlier release
		v.ahead = nil
		return page, false, nil
	}
	if err != nil {
		return page, false, err
	}
	clear(a.pages)
	for i := range pages {
		a.pages[idOf(&a.ranges[a.next+i])] = pages[i]
	}
	a.next += len(pages)
	return pages[0], true, nil
}

// The reads of a view.

func readNode(path string) mvcc.Range { return mvcc.Range{Key: nodeKey(path)} }

func readNodes(paths []string) []mvcc.Range {
	ranges := make([]mvcc.Range, len(paths))
	for i, path := range paths {
		ranges[i] = readNode(path)
	}
	return ranges
}

func readList(path string) mvcc.Range { return mvcc.Range{Key: listKey(path)} }

func readCounters(path string) mvcc.Range {
	from, end := countersOf(path)
	return mvcc.Range{Key: from, End: end, KeysOnly: true}
}

func readCreated(path string) mvcc.Range {
	from, end := within(string(createdKey(path, 0)))
	return mvcc.Range{Key: from, End: end, KeysOnly: true}
}

func readChildren(path string) mvcc.Range {
	from, end := childrenOf(path)
	return mvcc.Range{Key: from, End: end, KeysOnly: true}
}

func countChildren(path string) mvcc.Range {
	from, end := childrenOf(path)
	return mvcc.Range{Key: from, End: end, CountOnly: true}
}

// appendStatReads appends the reads of view.stat.
func appendStatReads(ranges []mvcc.Range, path string) []mvcc.Range {
	return append(ranges, readNode(path), readCounters(path), countChildren(path))
}

// expect tells the plan's view what it will read for the next writes. It first counts the children of the parents of sequential
// nodes, since that gives their paths.
func (p *plan) expect(ws []write) error {
	if len(ws) == 1 {
		return nil
	}
	if err := p.countAll(ws); err != nil {
		return err
	}
	var ranges []mvcc.Range
	listed := map[string]bool{}
	node := func(path string) {
		if d := p.nodes[path]; !listed[path] && (d == nil || !d.read && !d.put) {
			listed[path], ranges = true, append(ranges, readNode(path))
		}
	}
	asked := map[string]bool{}
	list := func(path string) {
		if !asked[path] && p.lists[path] == nil {
			asked[path], ranges = true, append(ranges, readList(path))
		}
	}
	created := map[string]int{} // by parent
	for i := range ws {
		w := &ws[i]
		if w.refused != nil {
			break
		}
		parent, _ := split(w.path)
		switch {
		case p.guess:
			if _, known := p.server.hints.node(w.path); !known && (w.op == opSetData || w.version >= 0) {
				node(w.path)
				list(w.path)
			}
		case w.op == opDelete:
			list(parent)
			node(w.path)
			ranges = append(ranges, countChildren(w.path))
		case w.op == opCheck, w.op == opSetData, w.op == opSetACL:
			node(w.path)
			list(w.path)
		default:
			path := w.path
			if f := p.parents[parent]; w.sequential {
				path += f.sequence.name(f.created + created[parent])
			}
			created[parent]++
			node(parent)
			list(parent)
			node(path)
		}
	}
	p.view.expect(ranges)
	return nil
}

// countAll calls count for the parents of the sequential nodes among some writes.
func (p *plan) countAll(ws []write) error {
	var families []*family
	var ranges []mvcc.Range
	listed := map[*family]bool{}
	for i := range ws {
		if ws[i].refused != nil || !ws[i].sequential {
			continue
		}
		parent, _ := split(ws[i].path)
		if f := p.family(parent); !f.counted && !listed[f] {
			listed[f], families, ranges = true, append(families, f), append(ranges, readCreated(parent))
		}
	}
	p.view.expect(ranges)
	for _, f := range families {
		if err := p.count(f); err != nil {
			return err
		}
	}
	return nil
}
