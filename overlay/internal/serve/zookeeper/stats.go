package zookeeper

import (
	"errors"
	"slices"

	"github.com/chorus-net/chorus/store/mvcc"
)

// changes returns the first write to each node whose data or access list is set. Their answers need the stats of these nodes.
func changes(ws []write) (firsts []*write) {
	listed := map[string]bool{}
	for i := range ws {
		if w := &ws[i]; (w.op == opSetData || w.op == opSetACL) && !listed[w.path] {
			listed[w.path], firsts = true, append(firsts, w)
		}
	}
	return firsts
}

// readCost is what the reads for one node count against mvcc.MaxOps: a range, and a nested transaction with up to two
// comparisons or ranges.
const readCost = 4

// statReads returns the operations that a transaction begins with, to learn the stats of nodes before it changes them: two for
// each. It returns none if they do not fit beside its other operations, or if a node may have children without keys.
func statReads(firsts []*write, others int) (ops []mvcc.Op) {
	if others+len(firsts)*readCost > mvcc.MaxOps || slices.ContainsFunc(firsts, func(w *write) bool { return isBuiltin(w.path) }) {
		return nil
	}
	for _, w := range firsts {
		counters, children := readCounters(w.path), countChildren(w.path)
		ops = append(ops, mvcc.Op{Range: &mvcc.Range{Key: nodeKey(w.path), KeysOnly: w.op == opSetData}}, mvcc.Op{Txn: &mvcc.Txn{
			// Most nodes have no counters, and checking two keys is faster than two ranges.
			If: []mvcc.Compare{
				{Key: createdKey(w.path, 0), Target: mvcc.TargetVersion},
				{Key: counterKey(w.path, countAccess), Target: mvcc.TargetVersion},
			},
			Else: []mvcc.Op{{Range: &counters}, {Range: &children}},
		}})
	}
	return ops
}

// before returns the stats that nodes had before the plan's transaction, which took a revision. A node that did not exist has an
// empty one. reads has the responses to statReads. Without them it reads the previous revision.
func (p *plan) before(firsts []*write, revision int64, reads []mvcc.Response) (map[string]*stat, error) {
	stats := make(map[string]*stat, len(firsts))
	if len(reads) > 0 {
		for i, w := range firsts {
			s, err := p.readStat(w, revision, reads[2*i].Range.KVs, reads[2*i+1].Txn.Responses)
			if err != nil {
				return nil, err
			}
			stats[w.path] = &s
		}
		return stats, nil
	}
	old, after := view{server: p.server, revision: revision - 1}, view{server: p.server, revision: revision}
	for some := range slices.Chunk(firsts, window) {
		var keys, counts []mvcc.Range
		for _, w := range some {
			keys, counts = append(keys, readNode(w.path), readCounters(w.path)), append(counts, countChildren(w.path))
		}
		old.expect(keys)
		after.expect(counts)
		for _, w := range some {
			p.server.hints.forget(w.path)
			s, err := p.oldStat(&old, &after, w.path)
			if err != nil && !errors.Is(err, codeNoNode) {
				return nil, err
			}
			stats[w.path] = &s
		}
	}
	return stats, nil
}

// oldStat returns a node's stat before the plan's transaction, from views before and after it. It counts the children after it,
// since a count before it would have to go through all its changes.
func (p *plan) oldStat(old, after *view, path string) (stat, error) {
	n, kv, err := old.node(p.ctx, path)
	if err != nil {
		return stat{}, err
	}
	c, err := old.counters(p.ctx, path)
	var children int64
	if err == nil && c.mayHaveChildren(path) {
		children, err = after.childCount(p.ctx, path)
		if f := p.parents[path]; f != nil {
			children -= int64(f.created - f.deleted)
		}
	}
	return n.stat(&kv, c, children), err
}

// readStat returns a stat from the responses to the two operations of statReads. It also leaves a hint of a node that was put.
func (p *plan) readStat(w *write, revision int64, kvs []mvcc.KV, rest []mvcc.Response) (stat, error) {
	d, kv := p.nodes[w.path], mvcc.KV{Create: revision}
	if len(kvs) == 1 {
		kv = kvs[0]
	}
	if d.put {
		p.server.hints.putNode(w.path, withoutData(d.node, mvcc.KV{Create: kv.Create, Mod: revision, Version: kv.Version + 1, Lease: d.kv.Lease}))
	}
	if kv.Version == 0 {
		return stat{}, nil
	}
	if w.op == opSetData { // the value was not read, but the transaction has compared its header
		kv.Value = d.kv.Value
	}
	n, err := decodeNode(&kv)
	if len(rest) == 0 {
		return n.stat(&kv, counters{}, 0), err
	}
	return n.stat(&kv, countersIn(rest[0].Range.KVs, w.path), rest[1].Range.Count), err
}

// replay fills in the stat that each write of the plan has left. stats has those before the first write, see before.
func (p *plan) replay(ws []write, results []done, revision int64, stats map[string]*stat) {
	changeParent := func(path string, by int32) {
		parent, _ := split(path)
		if s := stats[parent]; s != nil {
			s.children, s.cversion, s.childrenModified = s.children+by, s.cversion+1, revision
		}
	}
	for i := range ws {
		w, to := &ws[i], &results[i]
		switch w.op {
		case opCheck:
		case opDelete:
			changeParent(w.path, -1)
		case opSetData:
			s := stats[w.path]
			s.version, s.modified, s.mtime, s.length = s.version+1, revision, p.now, int32(len(w.data))
			to.stat = *s
		case opSetACL:
			stats[w.path].access++
			to.stat = *stats[w.path]
		default:
			to.stat = stat{created: revision, modified: revision, childrenModified: revision, ctime: p.now, mtime: p.now, length: int32(len(w.data))}
			if w.kind == ephemeral {
				to.stat.owner = p.owner
			}
			if s := stats[to.path]; s != nil {
				*s = to.stat
			}
			changeParent(to.path, 1)
		}
	}
}
