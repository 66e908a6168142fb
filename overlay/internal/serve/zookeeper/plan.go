package zookeeper

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// plan turns one or more writes into one transaction. It adds the writes in order, each seeing the effects of the earlier ones,
// and collects comparisons for all that it assumes.
//
// The first plan guesses: a new node does not exist, and its parent does. So most writes need no read. If the comparisons fail,
// the next plan reads all that it relies on, at one revision.
//
// A plan belongs to one goroutine, and makes one transaction. It is unusable after an error of add.
type plan struct {
	ctx    context.Context //nolint:containedctx // of one request
	server *Server
	owner  int64 // the session, which owns ephemeral nodes
	view   view  // for what the plan has to read
	guess  bool
	now    int64 // the time of the changes, in milliseconds since 1970

	nodes   map[string]*draft  // by path: all that the writes touch, parents included
	order   []*draft           // the same in order of first use, so that the transaction is deterministic
	parents map[string]*family // by path: the nodes that gain or lose children
	ifs     []mvcc.Compare     // what must hold when the transaction is applied
	sets    []mvcc.Op          // the access list that is set, and its counter
	access

	// children has, by the path of their parent, the drafts that were first used or created since empty last looked at it.
	children map[string][]*draft
}

// errGuess says that a plan cannot be made without reading. The caller makes one that reads.
var errGuess = errors.New("needs to read")

// draft is a node as the writes planned so far leave it.
type draft struct {
	path    string
	was, is bool    // it exists before the transaction, and after the writes so far
	read    bool    // kv and node come from the namespace or from a hint; otherwise only was is known, by a guess
	kv      mvcc.KV // the key before the transaction, but for Lease, which is the one that the node is to have
	node    node    // as it is after the writes so far
	put     bool    // the transaction writes it
	exact   bool    // ifs say that the key has not changed since it was read, or that it does not exist
	home    bool    // ifs say that the node exists and may have children
	bare    bool    // ifs say that it has no children but those that the plan deletes
}

// anew reports whether the plan deletes the node and creates it again.
func (d *draft) anew() bool { return d.put && d.node.created == createdNow }

// family is what happens to the children of a node.
type family struct {
	path     string
	created  int      // how many the plan creates, each of which raises a counter
	deleted  int      // how many it deletes
	counted  bool     // sequence is set, and ifs say that no other child is created meanwhile
	sequence sequence // for the names of sequential nodes
}

// plan returns an empty plan for a session.
func (s *Server) plan(ctx context.Context, owner int64, guess bool) *plan {
	return &plan{
		ctx: ctx, server: s, owner: owner, guess: guess, view: view{server: s, strict: !guess, least: 0},
		now: max(time.Now().UnixMilli(), 0), nodes: map[string]*draft{}, parents: map[string]*family{},
		children: map[string][]*draft{}, access: access{lists: map[string]*listDraft{}},
	}
}

func (p *plan) require(key []byte, target mvcc.Target, relation mvcc.Relation, number int64) {
	p.ifs = append(p.ifs, mvcc.Compare{Key: key, Target: target, Relation: relation, Number: number})
}

// touch returns the draft of a node. A plan that guesses assumes what exists says. If read is set, it also looks the node up in
// the hints or at any replica, which may be stale. Other plans always read.
func (p *plan) touch(path string, exists, read bool) (*draft, error) {
	d := p.nodes[path]
	if d == nil {
		d = &draft{path: path, was: exists, is: exists}
		p.nodes[path] = d
		p.order = append(p.order, d)
		p.adopt(d)
	}
	if d.read || d.put || p.guess && !read || d.was && !d.is { // known, or written or deleted by this plan
		return d, nil
	}
	if kv, known := p.server.hints.node(path); known && p.guess {
		n, err := decodeNode(&kv)
		d.read, d.node, d.kv = true, n, kv
		return d, err
	}
	n, kv, err := p.view.node(p.ctx, path)
	if err != nil && !errors.Is(err, codeNoNode) {
		return nil, err
	}
	d.read, d.kv, d.was, d.is = true, withoutData(n, kv), err == nil, err == nil // a multi may name many large nodes
	if d.node = n; kv.Version == 0 {
		return d, nil
	}
	d.node, err = decodeNode(&d.kv)
	return d, err
}

// adopt lists a draft among the children that empty has to look at.
func (p *plan) adopt(d *draft) {
	if d.path != "/" {
		parent, _ := split(d.path)
		p.children[parent] = append(p.children[parent], d)
	}
}

// forget drops the hints that the plan may have followed, after its transaction did not hold.
func (p *plan) forget() {
	for path := range p.nodes {
		p.server.hints.forget(path)
	}
	for path := range p.lists {
		p.server.hints.putList(path, nil)
	}
}

func (p *plan) family(path string) *family {
	f := p.parents[path]
	if f == nil {
		f = &family{path: path}
		p.parents[path] = f
	}
	return f
}

// add plans a write, and returns the path of a node that it creates.
func (p *plan) add(w *write) (path string, err error) {
	if w.refused != nil {
		return "", w.refused
	}
	if err := p.keepConfig(w); err != nil {
		return "", err
	}
	switch w.op {
	case opDelete:
		return "", p.delete(w)
	case opSetData:
		return "", p.set(w)
	case opSetACL:
		return "", p.setAccess(w)
	case opCheck:
		_, err := p.existing(w, w.version >= 0)
		return "", err
	default:
		return p.create(w)
	}
}

// create plans a new node, and returns its path. Of a sequential one that is w.path with a number behind it.
func (p *plan) create(w *write) (string, error) {
	path := w.path
	list, err := p.newList(w)
	if err != nil {
		return "", err
	}
	if isBuiltin(path) && !w.sequential {
		return "", codeNodeExists
	}
	parent, _ := split(path)
	up, err := p.touch(parent, true, false)
	switch {
	case err != nil:
		return "", err
	case !up.is:
		return "", codeNoNode
	}
	if err := p.permitChild(up); err != nil {
		return "", err
	}
	f := p.family(parent)
	if w.sequential {
		if err := p.count(f); err != nil {
			return "", err
		}
		path += f.sequence.name(f.created)
	}
	d, err := p.touch(path, false, false)
	if err != nil {
		return "", err
	}
	if d.is {
		return "", codeNodeExists
	}
	d.node = node{kind: w.kind, ctime: p.now, mtime: p.now, ttl: w.ttl, data: w.data, marked: list.stored}
	p.lists[path] = list
	switch {
	case !d.was:
		if !d.exact {
			p.require(nodeKey(path), mvcc.TargetCreate, mvcc.Equal, 0)
		}
	case !d.read:
		return "", errGuess
	default: // deleted by this plan; a transaction changes a key once, so the old key continues as the new node
		p.pin(d)
		d.node.base, d.node.created = d.kv.Version, createdNow
	}
	d.is, d.put, d.exact = true, true, true
	d.kv.Lease = 0
	if w.kind == ephemeral {
		d.kv.Lease = p.owner
	}
	f.created++
	p.adopt(d)
	return path, nil
}

// pin requires that a node which was read has not changed.
func (p *plan) pin(d *draft) {
	if !d.exact && d.read {
		d.exact = true
		p.require(nodeKey(d.path), mvcc.TargetMod, mvcc.Equal, d.kv.Mod)
	}
}

// existing returns the node that a write needs, and checks the version that the write names. read makes a plan that guesses
// read the node. That is needed for a version, which the key's version alone does not give.
func (p *plan) existing(w *write, read bool) (*draft, error) {
	d, err := p.touch(w.path, true, read)
	if err != nil {
		return nil, err
	}
	if !d.is {
		return nil, codeNoNode
	}
	if isBuiltin(w.path) && !d.read {
		return nil, errGuess
	}
	if err := p.permitWrite(w, d); err != nil {
		return nil, err
	}
	if d.put || d.read && w.version >= 0 {
		version := d.node.version(d.kv.Version)
		if d.put { // written by this plan, as the next version of the key
			version = d.node.version(d.kv.Version + 1)
		}
		if w.version >= 0 {
			if version != w.version {
				return nil, codeBadVersion
			}
			p.pin(d)
		}
		return d, nil
	}
	if !d.exact && !read && !isBuiltin(w.path) {
		p.require(nodeKey(w.path), mvcc.TargetVersion, mvcc.Greater, 0)
	}
	return d, nil
}

// set plans a change of a node's data.
func (p *plan) set(w *write) error {
	d, err := p.existing(w, true)
	if err != nil {
		return err
	}
	if d.put {
		d.node.base-- // the key gets one version, and the node two
	}
	p.same(d)
	if !d.put && d.node.created == createdNow {
		d.node.created = d.kv.Mod
	}
	d.put, d.node.data, d.node.mtime = true, w.data, p.now
	d.node.marked, d.node.kept = d.node.marked || p.lists[w.path].stored, false // see conn.announce
	return nil
}

// same requires that a node which was read still exists, with the same header. Another client may set its data meanwhile.
func (p *plan) same(d *draft) {
	if d.put || d.exact {
		return
	}
	if d.kv.Version == 0 { // a built-in node without a key
		p.pin(d)
		return
	}
	key, header := nodeKey(d.path), d.kv.Value[:headerSize:headerSize]
	p.ifs = append(p.ifs,
		mvcc.Compare{Key: key, Target: mvcc.TargetValue, Relation: mvcc.Greater, Value: header},
		mvcc.Compare{Key: key, Target: mvcc.TargetValue, Relation: mvcc.Less, Value: append(header, 0xff)})
}

// delete plans the end of a node that has no children.
func (p *plan) delete(w *write) error {
	if isBuiltin(w.path) {
		return codeBadArguments
	}
	parent, _ := split(w.path)
	if err := p.permit(parent, mayDelete); err != nil {
		return err
	}
	d, err := p.existing(w, w.version >= 0)
	if err != nil {
		return err
	}
	if err := p.empty(d); err != nil {
		return err
	}
	d.is, d.put = false, false
	p.lists[w.path] = unlisted
	p.family(parent).deleted++
	return nil
}

// empty requires that a node has no children, except those that the plan deletes.
func (p *plan) empty(d *draft) error {
	gone := map[string]bool{}
	for _, other := range p.children[d.path] {
		if other.is {
			return codeNotEmpty
		}
		if other.was {
			gone[string(nodeKey(other.path))] = true
		}
	}
	delete(p.children, d.path)
	if !d.was || d.bare || d.node.kind == ephemeral {
		return nil
	}
	d.bare = true
	if !p.guess {
		res, err := p.view.read(p.ctx, countChildren(d.path))
		if err != nil {
			return err
		}
		if res.Count > int64(len(gone)) {
			return codeNotEmpty
		}
	}
	from, end := childrenOf(d.path)
	// The comparisons still see the children that the plan deletes, so they check the gaps between those.
	for _, key := range sorted(gone) {
		p.ifs = append(p.ifs, mvcc.Compare{Key: from, End: []byte(key), Target: mvcc.TargetCreate})
		from = append([]byte(key), 0)
	}
	p.ifs = append(p.ifs, mvcc.Compare{Key: from, End: end, Target: mvcc.TargetCreate})
	return nil
}

// ops returns the changes of the transaction. No key may be in two of them.
func (p *plan) ops() []mvcc.Op {
	ops := p.sets
	for _, d := range p.order {
		switch {
		case d.put:
			ops = append(ops, mvcc.Op{Put: &mvcc.Put{Key: nodeKey(d.path), Value: d.node.encode(), Lease: d.kv.Lease}})
			ops = append(ops, p.listOps(d)...)
			if d.node.kind == container || d.node.kind == timed {
				ops = append(ops, mvcc.Op{Put: &mvcc.Put{Key: sweepKey(d.path)}})
			}
			if f := p.parents[d.path]; d.anew() && (f == nil || f.created == 0) { // otherwise the counters continue
				from, _ := countersOf(d.path)
				ops = append(ops, mvcc.Op{Delete: &mvcc.Delete{Key: from, End: listKey(d.path)}})
			}
		case d.was && !d.is:
			from, end := countersOf(d.path)
			ops = append(ops, mvcc.Op{Delete: &mvcc.Delete{Key: nodeKey(d.path)}}, mvcc.Op{Delete: &mvcc.Delete{Key: from, End: end}})
		}
	}
	for _, path := range sorted(p.parents) {
		f := p.parents[path]
		if up := p.nodes[path]; up != nil && (!up.is || up.anew() && f.created == 0) { // its counters are deleted above
			continue
		}
		ops = appendCreated(ops, path, f.created)
		if f.deleted > 0 {
			ops = append(ops, mvcc.Op{Put: &mvcc.Put{Key: counterKey(path, countDeleted)}})
		}
	}
	return ops
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
