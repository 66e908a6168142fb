package mvcc

import (
	"bytes"
	"cmp"
	"slices"
)

// Range returns a page of keys. A namespace that was never changed is empty, at revision 1.
func (m *Machine) Range(ns string, r Range) (RangeResult, error) {
	if err := r.checkPage(); err != nil {
		return RangeResult{}, err
	}
	res, _, err := m.read(m.space(ns), &r, nil)
	return res, err
}

// read returns a page, and whether it has all that was asked for. own is the asking transaction, or nil.
func (m *Machine) read(sp *space, r *Range, own *change) (RangeResult, bool, error) {
	res := RangeResult{Revision: sp.revision}
	at := int64(now)
	if r.Revision != 0 {
		if err := sp.has(r.Revision); err != nil {
			return res, false, err
		}
		if r.Revision < sp.revision || own != nil {
			at = r.Revision
		}
	}
	p := page{m: m, sp: sp, r: r, at: at, res: &res, limit: MaxPageKeys, room: MaxPageBytes, uncounted: r.Uncounted}
	if r.Limit > 0 && r.Limit < MaxPageKeys {
		p.limit = int(r.Limit)
	}
	if own != nil {
		p.own = own.events
	}
	var err error
	switch {
	case len(r.End) == 0:
		err = p.one()
	case r.CountOnly:
		res.Count, err = p.count(r.Key)
	case r.Sort != SortKey:
		err = p.sorted()
	case r.Descend:
		err = p.backwards()
	default:
		err = p.inOrder()
	}
	if err != nil {
		return RangeResult{}, false, err
	}
	return res, !p.cut && (!res.More || len(res.KVs) == int(r.Limit)), nil
}

// has returns an error unless the namespace can be read at a revision.
func (s *space) has(revision int64) error {
	if revision > s.revision {
		return refuse(ErrFutureRevision, "revision %d of %d", revision, s.revision)
	}
	if revision < s.compacted {
		return refuse(ErrCompacted, "revision %d, and %d is the first", revision, s.compacted)
	}
	return nil
}

// page is a range being read.
type page struct {
	m         *Machine
	sp        *space
	r         *Range
	at        int64   // the revision to read, or now
	own       []Event // the asking transaction's changes so far
	res       *RangeResult
	limit     int  // most keys
	room      int  // most bytes
	bytes     int  // bytes in res so far
	cut       bool // the page ended at room, not at limit
	uncounted bool // the keys after the page need not be counted
}

// add appends a key to the page, or returns false if there is no room.
func (p *page) add(v *version) (bool, error) {
	size := len(v.Key)
	if !p.r.KeysOnly {
		size += v.size
	}
	if len(p.res.KVs) == p.limit || len(p.res.KVs) > 0 && p.bytes+size > p.room {
		p.cut = len(p.res.KVs) < p.limit
		p.res.More = true
		return false, nil
	}
	p.bytes += size
	kv := v.KV
	if p.r.KeysOnly {
		kv.Value = nil
	} else if v.far {
		if err := p.m.fetch(p.sp.id, v); err != nil {
			return false, err
		}
		kv.Value = v.Value
	}
	if len(kv.Value) == 0 {
		kv.Value = nil
	}
	p.res.KVs = append(p.res.KVs, kv)
	return true, nil
}

// one reads a single key.
func (p *page) one() error {
	return p.m.scan(p.sp, p.r.Key, nil, p.at, 0, func(v *version) (bool, error) {
		p.res.Count = 1
		if p.r.CountOnly || !p.r.takes(&v.KV) {
			return false, nil
		}
		p.res.KVs = make([]KV, 0, 1)
		return p.add(v)
	})
}

// takes reports whether the revisions of a key lie within the bounds.
func (r *Range) takes(kv *KV) bool {
	return (r.MinMod == 0 || kv.Mod >= r.MinMod) && (r.MaxMod == 0 || kv.Mod <= r.MaxMod) &&
		(r.MinCreate == 0 || kv.Create >= r.MinCreate) && (r.MaxCreate == 0 || kv.Create <= r.MaxCreate)
}

// inOrder reads a range in key order until the page is full, and counts the rest.
func (p *page) inOrder() error {
	var next []byte // the first key that did not fit
	err := p.m.scan(p.sp, p.r.Key, p.r.End, p.at, p.limit+1, func(v *version) (bool, error) {
		if p.r.takes(&v.KV) {
			if ok, err := p.add(v); err != nil || !ok {
				next = v.Key
				return false, err
			}
		}
		p.res.Count++
		return true, nil
	})
	if err != nil || next == nil || p.uncounted {
		return err
	}
	rest, err := p.count(next)
	p.res.Count += rest
	return err
}

// backwards reads a range in falling key order until the page is full. Storage only walks forwards, so it reads one count's
// interval after the other, from the last one on.
func (p *page) backwards() (err error) {
	if p.res.Count, err = p.count(p.r.Key); err != nil || p.res.Count == 0 {
		return err
	}
	end, i := p.r.End, len(p.sp.counts)-1
	if !isOpen(end) {
		i = p.sp.block(end)
	}
	var found []version
	for first := p.sp.block(p.r.Key); i >= first; i-- {
		from := p.sp.counts[i].from
		if i == first {
			from = p.r.Key
		}
		found = found[:0]
		err := p.m.scan(p.sp, from, end, p.at, maxStep, func(v *version) (bool, error) {
			if p.r.takes(&v.KV) {
				// At a past revision an interval may have any number of keys. Only the last ones can be in the page.
				if found = append(found, *v); len(found)-1 > p.limit {
					found = found[1:]
				}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
		for k := len(found) - 1; k >= 0; k-- {
			if ok, err := p.add(&found[k]); err != nil || !ok {
				return err
			}
		}
		end = from
	}
	return nil
}

// count returns the number of keys in the range from a key on.
func (p *page) count(from []byte) (int64, error) {
	return p.m.count(p.sp, from, p.r.End, p.at, p.own)
}

// sorted reads a range in any order but that of the keys. It scans all keys. Whenever it holds twice a page, it sorts them and
// drops the excess, so its memory is bounded.
func (p *page) sorted() error {
	var best []version
	held := 0
	sort := func() {
		slices.SortStableFunc(best, p.r.compare)
		if len(best) > p.limit+1 {
			clear(best[p.limit+1:])
			best = best[:p.limit+1]
		}
		held = 0
		for i := range best {
			held += len(best[i].Value)
		}
	}
	err := p.m.scan(p.sp, p.r.Key, p.r.End, p.at, 0, func(v *version) (bool, error) {
		p.res.Count++
		if !p.r.takes(&v.KV) {
			return true, nil
		}
		if p.r.Sort == SortValue {
			if err := p.m.fetch(p.sp.id, v); err != nil {
				return false, err
			}
		}
		best = append(best, *v)
		held += len(v.Value)
		if len(best) > 2*p.limit+64 || held > maxSorted {
			if sort(); held > maxSorted {
				return false, refuse(ErrTooLarge, "keys sorted by values of more than %d MiB", maxSorted>>20)
			}
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	sort()
	for i := range best {
		if ok, err := p.add(&best[i]); err != nil || !ok {
			return err
		}
	}
	return nil
}

// maxSorted bounds the values that sorting holds in memory.
const maxSorted = 16 << 20

// compare orders two versions as the range wants them sorted.
func (r *Range) compare(a, b version) int {
	order := 0
	switch r.Sort {
	case SortKey: // see inOrder and backwards
	case SortVersion:
		order = cmp.Compare(a.Version, b.Version)
	case SortCreate:
		order = cmp.Compare(a.Create, b.Create)
	case SortMod:
		order = cmp.Compare(a.Mod, b.Mod)
	case SortValue:
		order = bytes.Compare(a.Value, b.Value)
	}
	if r.Descend {
		order = -order
	}
	return order
}
