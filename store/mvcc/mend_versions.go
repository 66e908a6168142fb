package mvcc

import (
	"bytes"
	"maps"
	"slices"
	"strings"
)

// This file has the part of Mend that fills holes among the events and the current versions of a namespace.

// gap is a range of places whose events a hole has taken. It lies between two intact records.
type gap struct {
	lo, hi place // hi is not included
	keys   Hole  // the storage keys between those records
}

// shape is what the intact records say about a namespace's history.
type shape struct {
	gaps []gap
	// Events before blocks lie alone, and all others in blocks. A version says which of the two holds for its event, so the events of a
	// gap must be stored as the intact versions expect them.
	blocks place
}

func (x *mender) mendVersions(sp *space) error {
	s, err := x.survey(sp)
	if err != nil {
		return err
	}
	if sp.deletion != nil || strings.Contains(sp.name, stageMark) { // the keys do not follow from a revision
		x.lost = append(x.lost, Loss{Namespace: sp.name, Key: []byte{}, End: []byte{0}})
		return nil
	}
	for _, g := range s.gaps {
		if err := x.mendEvents(sp, g, s.blocks); err != nil {
			return err
		}
	}
	for _, r := range x.holes.In(sp.of(atCurrent)) {
		if err := x.mendKeys(sp, r, s.blocks); err != nil {
			return err
		}
	}
	return nil
}

// survey reads the intact versions and events of a namespace.
func (x *mender) survey(sp *space) (s shape, err error) {
	single := func(v *version) {
		if v.Mod != 0 && !v.inBlock && !v.at.less(s.blocks) {
			s.blocks = v.at.next()
		}
	}
	err = x.intact(sp.of(atCurrent), func(_, value []byte) error {
		var v version
		err := v.decodeCurrent(value)
		single(&v)
		return err
	})
	if err == nil { // so that the next walk knows all holes
		err = x.intact(sp.of(atEvent), func(_, _ []byte) error { return nil })
	}
	open := gap{keys: sp.of(atEvent)}
	end := func(hi place, key string) {
		if open.hi, open.keys.To = hi, key; len(x.holes.In(open.keys)) > 0 {
			s.gaps = append(s.gaps, open)
		}
	}
	err = firstError(err, x.intact(sp.of(atEvent), func(key, value []byte) error {
		last, fault := cutPlace(key)
		first := last
		_, err := new(event).each(last, value, place{}, func(e *event) bool {
			if e.at.less(first) {
				first = e.at
			}
			if single(&e.version); e.inBlock {
				old, err := e.previous()
				single(&old)
				fault = firstError(fault, err)
			}
			return true
		})
		end(first, string(key))
		open = gap{lo: last.next(), keys: Hole{From: only(string(key)).To}}
		return firstError(fault, err)
	}))
	end(place{revision: sp.revision + 1}, sp.of(atEvent).To)
	if !x.own.header.blocks {
		s.blocks = place{revision: now}
	}
	return s, err
}

// borrow asks one replica after the other, until take accepts a reply. It reports whether it has.
func (x *mender) borrow(request []byte, take func(r *reader) bool) bool {
	for _, lend := range x.lenders {
		if reply, err := lend(request); err == nil && take(&reader{b: reply}) {
			return true
		}
	}
	return false
}

// mendEvents fills a gap, as far as other replicas have its events.
func (x *mender) mendEvents(sp *space, g gap, blocks place) error {
	first := place{revision: sp.compacted}
	if g.lo.less(first) {
		if done, err := x.mendCompacted(sp, &g, blocks); err != nil || !done {
			x.lost = append(x.lost, Loss{Namespace: sp.name, First: sp.compacted, Last: sp.revision})
			return err
		}
	}
	for g.lo.less(g.hi) {
		var changes []Change
		l := loan{kind: loanEvents, name: sp.name, id: sp.id, revision: sp.revision, compacted: sp.compacted, lo: g.lo, hi: g.hi}
		if !x.borrow(l.encode(), func(r *reader) (ok bool) { changes, ok = l.takeEvents(r, blocks); return ok }) {
			last := g.hi.revision
			if g.hi.sub == 0 {
				last--
			}
			x.lost = append(x.lost, Loss{Namespace: sp.name, First: max(g.lo.revision, 1), Last: last})
			return nil
		}
		g.lo = l.lo
		if err := x.advance(sp, &g, changes); err != nil {
			return err
		}
	}
	return x.replace(g.keys, nil)
}

// advance stores the records of a gap that lie before g.lo, and takes their keys out of the gap.
func (x *mender) advance(sp *space, g *gap, changes []Change) error {
	done := Hole{g.keys.From, string(appendEventKey(nil, atEvent, sp.id, g.lo))}
	if done.From >= done.To {
		return nil
	}
	g.keys.From = done.To
	return x.replace(done, changes)
}

// mendCompacted fills the part of a gap before the compacted revision, and reports whether it could. Blocks are garbage there, but a
// single event is needed as long as its version can be read.
func (x *mender) mendCompacted(sp *space, g *gap, blocks place) (done bool, err error) {
	first, end := place{revision: sp.compacted}, g.hi
	if first.less(end) {
		end = first
	}
	l := loan{kind: loanKeys, name: sp.name, id: sp.id, revision: sp.compacted, compacted: sp.compacted, end: []byte{0}, lo: g.lo, hi: end}
	if blocks.less(end) {
		l.hi = blocks
	}
	var changes []Change
	for more := l.lo.less(l.hi); more; {
		var page keyPage
		if !x.borrow(l.encode(), func(r *reader) bool { return page.decode(r, &l) && page.revision == l.revision }) {
			return false, nil
		}
		for _, v := range page.versions {
			if v.live() {
				changes = append(changes, Change{appendEventKey(nil, atEvent, sp.id, v.at), (&event{version: v}).appendTo(nil)})
			}
		}
		l.from, more = page.next, page.next != nil
	}
	if sp.collected.less(end) { // an Expander would count on the lost blocks; the garbage that Collect passes over stays
		sp.collected = first
		key, value := sp.save()
		changes = slices.Insert(changes, 0, Change{key, value})
	}
	g.lo = end
	return true, x.advance(sp, g, changes)
}

// takeEvents returns the records for the events of a reply, and moves l.lo behind them. ok is false if the reply is of no use.
func (l *loan) takeEvents(r *reader, blocks place) (changes []Change, ok bool) {
	next, from := r.place(), l.lo
	if !from.less(next) || l.hi.less(next) {
		return nil, false
	}
	for grows := false; len(r.b) > 0; {
		var e event
		p, own, replaced := r.place(), r.bytes(), r.bytes()
		if r.bad || p.less(from) || !p.less(next) || e.decode(own, p) != nil {
			return nil, false
		}
		from, e.replaced = p.next(), replaced
		key := appendEventKey(nil, atEvent, l.id, p)
		if p.less(blocks) {
			changes = append(changes, Change{key, own})
			continue
		}
		old, err := e.previous()
		if err != nil {
			return nil, false
		}
		if old.inBlock, replaced = !old.at.less(blocks), nil; old.Mod != 0 {
			replaced = appendCurrent(nil, &old)
		}
		if !grows {
			changes = append(changes, Change{Value: []byte{blockMark}})
		}
		b := &changes[len(changes)-1]
		b.Key, b.Value = key, appendBytes(appendBytes(appendPlace(b.Value, p), own), replaced)
		grows = len(b.Value) < blockBytes
	}
	l.lo = next
	return changes, true
}

// keyPage is a reply with keys.
type keyPage struct {
	revision int64
	next     []byte // nil: the range is done
	versions map[string]version
}

// decode reads the reply to a request, and reports whether it is well formed.
func (p *keyPage) decode(r *reader, l *loan) bool {
	*p = keyPage{r.int(), r.bytes(), map[string]version{}}
	if p.next != nil && bytes.Compare(p.next, l.from) <= 0 {
		return false
	}
	if p.next != nil && !within(p.next, l.from, l.end) {
		p.next = nil
	}
	for len(r.b) > 0 && !r.bad {
		var v version
		key := r.bytes()
		r.bad = v.decodeCurrent(r.bytes()) != nil || r.bad || !within(key, l.from, l.end)
		v.Key = key
		p.versions[string(key)] = v
	}
	return !r.bad && p.revision <= l.revision
}

// mendKeys fills a hole among the current versions, as far as other replicas or this one's history have them.
func (x *mender) mendKeys(sp *space, r Hole, blocks place) error {
	prefix := string(appendSpace(nil, atCurrent, sp.id))
	l := loan{kind: loanKeys, name: sp.name, id: sp.id, revision: sp.revision, compacted: sp.compacted, end: []byte{0}, hi: place{revision: now}}
	l.from = []byte(r.From[spaceKey:])
	if end, ok := strings.CutPrefix(r.To, prefix); ok {
		if l.end = []byte(end); isOpen(l.end) { // no key is below that one
			return x.replace(r, nil)
		}
	}
	for r.From < r.To {
		var page keyPage
		if !x.borrow(l.encode(), func(r *reader) bool { return page.decode(r, &l) && x.replay(sp, &l, &page) }) {
			if page = (keyPage{versions: map[string]version{}}); !x.replay(sp, &l, &page) {
				loss := Loss{Namespace: sp.name, Key: l.from, End: l.end}
				if r == only(r.From) {
					loss.End = nil
				}
				x.lost = append(x.lost, loss)
				return nil
			}
		}
		var changes []Change
		for _, key := range slices.Sorted(maps.Keys(page.versions)) {
			if v := page.versions[key]; !v.deleted || v.Mod >= sp.compacted { // Collect would not come by an older deletion
				v.inBlock = !v.at.less(blocks)
				changes = append(changes, Change{[]byte(prefix + key), appendCurrent(nil, &v)})
			}
		}
		done := r
		if l.from = page.next; page.next != nil {
			done.To = prefix + string(page.next)
		}
		if err := x.replace(done, changes); err != nil {
			return err
		}
		r.From = done.To
	}
	return nil
}

// replay brings a page up to this state's revision, by this state's events. It reports whether they are all there.
func (x *mender) replay(sp *space, l *loan, p *keyPage) bool {
	if p.revision == sp.revision {
		return true
	}
	end := l.end
	if p.next != nil {
		end = p.next
	}
	return p.revision+1 >= max(sp.compacted, 1) && (p.revision > 0 || sp.compacted == 0) &&
		x.own.events(sp, place{revision: p.revision + 1}, func(e *event) bool {
			if within(e.Key, l.from, end) {
				p.versions[string(e.Key)] = detached(e.version)
			}
			return true
		}) == nil
}
