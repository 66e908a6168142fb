package zookeeper

import (
	"slices"
	"sync/atomic"

	"github.com/chorus-net/chorus/store/mvcc"
)

// audience says who may be told of an event: those who may read its node. The first connection that sends the event reads the
// list, so that the feed never waits for it.
type audience struct{ list atomic.Pointer[accessList] }

// audienceOf returns the audience for what an event did to a node, or nil if the event shows that the node is open.
func audienceOf(e *mvcc.Event, typ eventType) *audience {
	kv := &e.KV
	if typ == nodeDeleted {
		kv = e.Prev
	}
	if kv != nil && len(kv.Value) > 0 && kv.Value[0] == nodeFormat {
		return nil
	}
	return new(audience)
}

// parentAudience returns the audience for the changes of a watched node's children. It serves until the node's list changes.
func (w *watches[C]) parentAudience(path string, revision int64) *audience {
	if revision == w.listChanged { // the transaction may have created or deleted the node, with its list
		return new(audience)
	}
	if w.audiences[path] == nil {
		if w.audiences == nil {
			w.audiences = map[string]*audience{}
		}
		w.audiences[path] = new(audience)
	}
	return w.audiences[path]
}

// noteList takes in an event that is not of a node, and may be of a list.
func (w *watches[C]) noteList(e *mvcc.Event) {
	key := e.KV.Key
	if n := len(key) - 2; n > len(atCount) && string(key[:len(atCount)]) == atCount && key[n] == 0 && key[n+1] == storedList {
		delete(w.audiences, string(key[len(atCount):n]))
		w.listChanged = e.KV.Mod
	}
}

// listRevision returns the revision whose list says who is told of an event. A deletion is judged by the list as it was before.
func (n *notice) listRevision() int64 {
	if n.deletion {
		return n.zxid - 1
	}
	return n.zxid
}

// readLists gives the audiences of some notices the lists that they lack.
func (c *conn) readLists(notices []notice) error {
	var lacking map[int64][]*notice // by listRevision
	for i := range notices {
		if n := &notices[i]; n.audience != nil && n.audience.list.Load() == nil {
			if lacking == nil {
				lacking = map[int64][]*notice{}
			}
			lacking[n.listRevision()] = append(lacking[n.listRevision()], n)
		}
	}
	for revision, notices := range lacking {
		v, ranges := view{server: c.server, revision: revision}, make([]mvcc.Range, len(notices))
		for i, n := range notices {
			ranges[i] = readList(n.path)
		}
		v.expect(ranges)
		for _, n := range notices {
			if n.audience.list.Load() != nil { // notices can share an audience
				continue
			}
			list, err := v.list(c.ctx, n.path)
			if err != nil {
				return err
			}
			n.audience.list.Store(&list)
		}
	}
	return nil
}

// audible returns the notices that the client may be told. It reuses the slice.
func (c *conn) audible(notices []notice) ([]notice, error) {
	for some := range slices.Chunk(notices, window) {
		if err := c.readLists(some); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(notices, func(n notice) bool {
		return n.audience != nil && !c.who.may(*n.audience.list.Load(), mayRead)
	}), nil
}
