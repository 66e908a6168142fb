package zookeeper

import (
	"github.com/chorus-net/chorus/store/mvcc"
)

// watchKind is a set of watch types, since a client can have several watches on a node.
type watchKind byte

const (
	watchData       watchKind = 1 << iota // once: the node is created, changed or deleted
	watchChildren                         // once: the node is deleted, or a child is created or deleted
	watchPersistent                       // every time, for both of these
	watchRecursive                        // every time this node or one below it is created, changed or deleted
)

const once = watchData | watchChildren

// eventType is what clients are told of a node.
type eventType int32

const (
	nodeCreated         eventType = 1
	nodeDeleted         eventType = 2
	nodeDataChanged     eventType = 3
	nodeChildrenChanged eventType = 4
)

// notice is an event for one client.
type notice struct {
	zxid int64 // of the change, or unknownZxid
	typ  eventType
	path string

	audience *audience // nil: everybody
	deletion bool      // the change has deleted the node, or a child
}

// unknownZxid is the zxid of an event that does not come from the namespace's history.
const unknownZxid = -1

// watches has the watches of all clients C, or of one. It has no lock of its own.
type watches[C comparable] struct {
	paths     map[string]map[C]watchKind
	recursive int // how many are recursive: without any, match need not look at all nodes above a changed one

	audiences   map[string]*audience // of some of paths, see parentAudience
	listChanged int64                // the last revision that has changed a list
}

// add returns which of the kinds are new.
func (w *watches[C]) add(of C, path string, kinds watchKind) watchKind {
	if w.paths == nil {
		w.paths = map[string]map[C]watchKind{}
	}
	at := w.paths[path]
	if at == nil {
		at = map[C]watchKind{}
		w.paths[path] = at
	}
	added := kinds &^ at[of]
	at[of] |= kinds
	if added&watchRecursive != 0 {
		w.recursive++
	}
	return added
}

// remove returns which of the kinds there were.
func (w *watches[C]) remove(of C, path string, kinds watchKind) watchKind {
	at := w.paths[path]
	removed := at[of] & kinds
	if removed == 0 {
		return 0
	}
	if at[of] &^= kinds; at[of] == 0 {
		if delete(at, of); len(at) == 0 {
			delete(w.paths, path)
			delete(w.audiences, path)
		}
	}
	if removed&watchRecursive != 0 {
		w.recursive--
	}
	return removed
}

// match calls fn for each notice that an event causes. spent has the one-shot watches of n.path that have fired, which the
// caller removes.
func (w *watches[C]) match(e *mvcc.Event, fn func(of C, n notice, spent watchKind)) {
	if len(w.paths) == 0 {
		return
	}
	path := nodePath(e.KV.Key)
	if path == "" {
		w.noteList(e)
		return
	}
	for _, typ := range typesOf(e, path) {
		w.tell(notice{zxid: e.KV.Mod, typ: typ, path: path, audience: audienceOf(e, typ), deletion: typ == nodeDeleted}, fn)
	}
}

// typesOf returns what has happened to a node. A built-in node exists before its key does, so it is never created.
func typesOf(e *mvcc.Event, path string) []eventType {
	if e.Deleted {
		return []eventType{nodeDeleted}
	}
	n, err := decodeNode(&e.KV)
	if n.kept {
		return nil
	}
	if e.KV.Version == 1 && !isBuiltin(path) {
		return []eventType{nodeCreated}
	}
	if err == nil && n.created == createdNow {
		return []eventType{nodeDeleted, nodeCreated} // in one transaction
	}
	return []eventType{nodeDataChanged}
}

// tell calls fn for the watches of the node itself, for recursive ones above it, and for those of its parent's children.
func (w *watches[C]) tell(n notice, fn func(of C, n notice, spent watchKind)) {
	told := map[C]bool{} // a client is told once, whichever of its watches match
	for of, kinds := range w.paths[n.path] {
		if n.typ != nodeDeleted {
			kinds &^= watchChildren
		}
		if kinds != 0 {
			told[of] = true
			fn(of, n, kinds&once)
		}
	}
	for up := n.path; w.recursive > 0 && up != "/"; {
		up, _ = split(up)
		for of, kinds := range w.paths[up] {
			if kinds&watchRecursive != 0 && !told[of] {
				told[of] = true
				fn(of, n, 0)
			}
		}
	}
	if n.typ == nodeDataChanged || n.path == "/" {
		return
	}
	parent, _ := split(n.path)
	for of, kinds := range w.paths[parent] {
		if kinds&(watchChildren|watchPersistent) != 0 {
			n.typ, n.path, n.audience = nodeChildrenChanged, parent, w.parentAudience(parent, n.zxid)
			fn(of, n, kinds&watchChildren)
		}
	}
}
