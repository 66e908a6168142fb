package zookeeper

import (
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

// mayHear reports whether the client may be told of an event. A deletion is judged by the list as it was before.
func (c *conn) mayHear(n notice) (bool, error) {
	if n.audience == nil {
		return true, nil
	}
	list := n.audience.list.Load()
	if list == nil {
		v := view{server: c.server, revision: n.zxid}
		if n.deletion {
			v.revision--
		}
		read, err := v.list(c.ctx, n.path)
		if err != nil {
			return false, err
		}
		list = &read
		n.audience.list.Store(list)
	}
	return c.who.may(*list, mayRead), nil
}

// audible returns the notices that the client may be told. It reuses the slice.
func (c *conn) audible(notices []notice) ([]notice, error) {
	left := notices[:0]
	for _, n := range notices {
		may, err := c.mayHear(n)
		if err != nil {
			return nil, err
		}
		if may {
			left = append(left, n)
		}
	}
	return left, nil
}
