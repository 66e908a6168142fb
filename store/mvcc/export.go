package mvcc

import (
	"bytes"
	"cmp"
)

// Export returns a page for copying a namespace: about size bytes of the keys starting at from, at a revision (0: the current
// one). For the next page, pass the last key plus a zero byte, and the page's Revision.
//
// Unlike Range it does not count the remaining keys, which is costly at an old revision.
func (m *Machine) Export(ns string, from []byte, revision int64, size int) (RangeResult, error) {
	sp := m.space(ns)
	res := RangeResult{Revision: cmp.Or(revision, sp.revision)}
	r := Range{Key: from, End: []byte{0}, Revision: res.Revision}
	if len(from) == 0 {
		r.Key = []byte{0}
	}
	if err := r.checkPage(); err != nil {
		return RangeResult{}, err
	}
	if err := sp.has(r.Revision); err != nil {
		return RangeResult{}, err
	}
	p := page{m: m, sp: sp, r: &r, at: r.Revision, res: &res, limit: exportKeys, room: min(size, MaxPageBytes), uncounted: true}
	if err := p.inOrder(); err != nil {
		return RangeResult{}, err
	}
	return res, nil
}

// exportKeys bounds the keys of a page, since writes wait while one is read.
const exportKeys = 2000

// Guards returns about size bytes of a namespace's guards with prefixes greater than after, sorted by prefix. It returns at
// least one if there is any.
func (m *Machine) Guards(ns string, after []byte, size int) (list []Guard, more bool) {
	for _, g := range m.space(ns).guards {
		if after != nil && bytes.Compare(g.prefix, after) <= 0 {
			continue
		}
		if size -= len(g.prefix) + len(g.lock); size < 0 && len(list) > 0 {
			return list, true
		}
		list = append(list, Guard{Prefix: g.prefix, Lock: g.lock})
	}
	return list, false
}
