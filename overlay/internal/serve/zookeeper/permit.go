package zookeeper

import (
	"context"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/store/mvcc"
)

// maxListBytes bounds the lists that one transaction stores. The scheme auth can make them far larger than the request.
const maxListBytes = 4 << 20

// access is the part of a plan that is about access lists. The plan's comparisons hold only while each list that it has relied on
// is unchanged. So a write is checked against the lists as they are when it takes effect, at whichever peer they were set.
type access struct {
	who   *principal
	large bool                  // the plan has more writes than a batch, and leaves out the comparisons that it can do without
	lists map[string]*listDraft // by path
	size  int                   // of the lists that the plan stores, in bytes
}

// listDraft is the list of a node as the writes planned so far leave it.
type listDraft struct {
	list   accessList
	stored bool   // it has a key
	put    []byte // the value that the transaction gives that key; nil: none
}

// unlisted is the list of an open node that has no key for it. Plans share it, since they never change a listDraft.
var unlisted = new(listDraft)

// permit returns codeNoAuth unless the client has a permission at a node.
func (p *plan) permit(path string, wanted permission) error {
	l, err := p.listOf(path)
	if err == nil && !p.who.may(l.list, wanted) {
		return codeNoAuth
	}
	return err
}

// listOf returns the list of a node, and requires that it stays so. A plan that guesses follows a hint, or takes the node for open.
func (p *plan) listOf(path string) (*listDraft, error) {
	if l := p.lists[path]; l != nil {
		return l, nil
	}
	key, d := listKey(path), p.nodes[path]
	value := p.server.hints.list(path)
	switch {
	case p.guess && value != nil:
		p.ifs = append(p.ifs, mvcc.Compare{Key: key, Target: mvcc.TargetValue, Value: value})
	case p.guess && (d == nil || !d.wasMarked()):
		p.require(key, mvcc.TargetMod, mvcc.Equal, 0)
	default:
		kv, err := p.view.key(p.ctx, key)
		if err != nil {
			return nil, err
		}
		value = kv.Value
		p.require(key, mvcc.TargetMod, mvcc.Equal, kv.Mod)
		p.server.hints.putList(path, value)
	}
	list, err := decodeList(value)
	p.lists[path] = &listDraft{list: list, stored: len(value) > 0}
	return p.lists[path], err
}

// wasMarked reports whether the node was read, and had the mark before the transaction.
func (d *draft) wasMarked() bool { return len(d.kv.Value) > 0 && d.kv.Value[0] == markedFormat }

// takeAsOpen spares the comparison of a node's list. The caller requires that the node has no mark, which says the same.
func (p *plan) takeAsOpen(path string) {
	if p.lists[path] == nil {
		p.lists[path] = unlisted
	}
}

// permitChild checks that the client may create children in a node, and requires that the node exists and is not ephemeral.
func (p *plan) permitChild(up *draft) error {
	if up.was && !up.home && !isBuiltin(up.path) {
		up.home = true
		format, key := byte(nodeFormat), nodeKey(up.path)
		if up.wasMarked() || !up.read && p.server.hints.list(up.path) != nil {
			format = markedFormat
			p.ifs = append(p.ifs, mvcc.Compare{Key: key, Target: mvcc.TargetValue, Relation: mvcc.Greater, Value: []byte{format}})
		} else {
			p.takeAsOpen(up.path)
		}
		if !up.exact { // its value begins with a kind below ephemeral, so it also exists
			p.ifs = append(p.ifs, mvcc.Compare{Key: key, Target: mvcc.TargetValue, Relation: mvcc.Less, Value: []byte{format, byte(ephemeral)}})
		}
	}
	if err := p.permit(up.path, mayCreate); err != nil || up.node.kind != ephemeral {
		return err
	}
	return codeChildrenEphemeral
}

// permitWrite checks that the client may make a write to an existing node. A delete depends on the parent's list instead.
func (p *plan) permitWrite(w *write, d *draft) error {
	compared := w.op == opSetData || w.version >= 0 // see plan.same and plan.pin
	if p.large && compared && d.kv.Version != 0 && !d.wasMarked() && !isBuiltin(w.path) {
		p.takeAsOpen(w.path)
	}
	switch w.op {
	case opSetData:
		return p.permit(w.path, mayWrite)
	case opSetACL:
		return p.permit(w.path, mayAdmin)
	case opCheck:
		return p.permit(w.path, mayRead)
	default:
		return nil
	}
}

// newList returns the list that a write gives to its node. The protocol cannot say why a list is refused, so the log does.
func (p *plan) newList(w *write) (*listDraft, error) {
	if w.list == nil {
		return unlisted, nil
	}
	list, fault := p.who.resolve(w.list)
	if fault != "" {
		return nil, p.refuseList(fault, "correct the list in the client; the schemes are world, auth, digest, ip and x509")
	}
	if list == nil {
		return unlisted, nil
	}
	l := &listDraft{list: list, stored: true, put: list.encode()}
	first := p.size == 0
	if p.size += len(l.put); p.size > maxListBytes {
		return nil, p.refuseList(fmt.Sprintf("the lists of one multi have more than %d bytes", maxListBytes), "create the nodes in several requests")
	}
	if first && w.op != opSetACL {
		return l, p.mayMark()
	}
	return l, nil
}

// mayMark refuses to protect further nodes while older peers are in the ring. They cannot read such a node, but would delete it.
func (p *plan) mayMark() error {
	if p.server.Older == nil {
		return nil
	}
	if older := p.server.Older(); len(older) > 0 {
		return p.refuseList(fmt.Sprintf("these peers run a release without access lists: %.300q", strings.Join(older, ", ")), "upgrade them")
	}
	return nil
}

func (p *plan) refuseList(reason, fix string) error {
	p.server.guard.Warn("access list is refused", p.who.from, reason, fix)
	return codeInvalidACL
}

// setAccess plans a change of a node's list. It is the only write of its plan.
func (p *plan) setAccess(w *write) error {
	next, err := p.newList(w)
	if err != nil {
		return err
	}
	d, err := p.existing(&write{op: opSetACL, path: w.path, version: -1}, true)
	if err != nil {
		return err
	}
	key := counterKey(w.path, countAccess)
	if w.version >= 0 {
		kv, err := p.view.key(p.ctx, key)
		if err != nil {
			return err
		}
		if kv.Version != int64(w.version) {
			return codeBadVersion
		}
		p.require(key, mvcc.TargetVersion, mvcc.Equal, int64(w.version))
	}
	if next.list != nil && !d.node.marked {
		if err := p.mark(d); err != nil {
			return err
		}
	}
	p.same(d)
	p.sets = append(p.sets, mvcc.Op{Put: &mvcc.Put{Key: key, Lease: d.kv.Lease}})
	if next.stored || p.lists[w.path].stored {
		p.putList(d, next.list)
	}
	return nil
}

func (p *plan) putList(d *draft, list accessList) {
	p.server.hints.putList(d.path, nil)
	p.sets = append(p.sets, mvcc.Op{Put: &mvcc.Put{Key: listKey(d.path), Value: list.encode(), Lease: d.kv.Lease}})
}

// mark plans to write a node again with the mark. Clients see no change of it.
func (p *plan) mark(d *draft) error {
	if p.guess {
		return errGuess
	}
	whole, _, err := p.view.node(p.ctx, d.path) // the draft lacks the data
	if err != nil {
		return err
	}
	p.pin(d)
	d.put, d.node = true, whole
	d.node.marked, d.node.kept, d.node.modified = true, true, d.kv.Mod
	d.node.base++
	if d.node.created == createdNow {
		d.node.created = d.kv.Mod
	}
	return p.mayMark()
}

// announce helps a setACL that cannot mark its node, since other clients keep setting the data. It gives the open node a key
// for its list, which makes their next write set the mark. If that fails, the next try of the setACL finds out why.
func (c *conn) announce(ctx context.Context, path string) {
	p := c.server.plan(ctx, c.session.id, false)
	p.who = &c.who
	d, err := p.existing(&write{op: opSetACL, path: path, version: -1}, true)
	if err != nil || p.lists[path].stored {
		return
	}
	p.same(d)
	p.putList(d, nil)
	_, _ = c.server.Service.Do(ctx, mvcc.Command{Namespace: c.server.Namespace, Txn: &mvcc.Txn{If: p.ifs, Then: p.sets}})
}

// rememberLists leaves hints of the lists that the transaction has stored.
func (p *plan) rememberLists() {
	for path, l := range p.lists {
		if l.put != nil {
			p.server.hints.putList(path, l.put)
		}
	}
}

// listOps returns what happens to the list of a node that the transaction puts.
func (p *plan) listOps(d *draft) []mvcc.Op {
	if l := p.lists[d.path]; l != nil && l.put != nil {
		return []mvcc.Op{{Put: &mvcc.Put{Key: listKey(d.path), Value: l.put, Lease: d.kv.Lease}}}
	}
	if d.anew() && d.wasMarked() {
		return []mvcc.Op{{Delete: &mvcc.Delete{Key: listKey(d.path)}}}
	}
	return nil
}
