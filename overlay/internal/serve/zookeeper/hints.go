package zookeeper

import (
	"bytes"
	"sync"

	"github.com/chorus-net/chorus/store/mvcc"
)

// hints caches the results of this server's own writes, so that a first plan need not read. Hints may be stale, since other
// servers write too. So a plan may use one only with a comparison that fails if it is wrong. The next plan then reads.
type hints struct {
	mu        sync.Mutex
	sequences map[string]sequence // by the path of the parent
	nodes     map[string]mvcc.KV  // by path: keys of nodes whose data were set, without the data
	lists     map[string][]byte   // by path: the values of the keys of access lists
}

// maxHints bounds the hints of each kind. With more, all are forgotten.
const maxHints = 10_000

func (h *hints) sequence(path string) (sequence, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, ok := h.sequences[path]
	return n, ok
}

func (h *hints) putSequence(path string, n sequence) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sequences == nil || len(h.sequences) >= maxHints {
		h.sequences = map[string]sequence{}
	}
	if old := h.sequences[path]; old.revision <= n.revision {
		h.sequences[path] = n
	}
}

func (h *hints) node(path string) (mvcc.KV, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	kv, ok := h.nodes[path]
	return kv, ok
}

func (h *hints) putNode(path string, kv mvcc.KV) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.nodes == nil || len(h.nodes) >= maxHints {
		h.nodes = map[string]mvcc.KV{}
	}
	if old := h.nodes[path]; old.Mod <= kv.Mod {
		h.nodes[path] = kv
	}
}

// maxListHint bounds a list that is remembered, in bytes. A transaction that follows the hint holds a copy of it.
const maxListHint = 512

// list returns the value of a list's key, or nil if there is no hint.
func (h *hints) list(path string) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lists[path]
}

// putList remembers the value of a list's key. An empty one drops the hint.
func (h *hints) putList(path string, value []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(value) == 0 || len(value) > maxListHint {
		delete(h.lists, path)
		return
	}
	if h.lists == nil || len(h.lists) >= maxHints {
		h.lists = map[string][]byte{}
	}
	h.lists[path] = bytes.Clone(value)
}

// forget drops the hint of a node that a plan was wrong about.
func (h *hints) forget(path string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.nodes, path)
}

// clear forgets all, since revisions may have begun again.
func (h *hints) clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sequences, h.nodes, h.lists = nil, nil, nil
}
