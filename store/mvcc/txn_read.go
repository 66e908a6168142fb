package mvcc

import (
	"bytes"
	"cmp"
	"errors"
)

// each yields the keys of a range, including the transaction's own changes, and counts them against maxWork.
func (c *change) each(from, end []byte, fn func(v *version) (bool, error)) error {
	return c.m.scan(c.sp, from, end, now, 0, func(v *version) (bool, error) {
		if err := c.worked(v.Key); err != nil {
			return false, err
		}
		return fn(v)
	})
}

// compare reports whether a comparison holds for all keys of its range.
func (c *change) compare(q *Compare) (bool, error) {
	holds, any := true, false
	err := c.each(q.Key, q.End, func(v *version) (bool, error) {
		any = true
		if q.Target == TargetValue {
			if err := c.m.fetch(c.sp.id, v); err != nil {
				return false, err
			}
		}
		holds = q.holds(&v.KV)
		return holds, nil
	})
	if err == nil && !any {
		return q.Target != TargetValue && q.holds(&KV{}), nil
	}
	return holds, err
}

func (q *Compare) holds(kv *KV) bool {
	order := 0
	switch q.Target {
	case TargetVersion:
		order = cmp.Compare(kv.Version, q.Number)
	case TargetCreate:
		order = cmp.Compare(kv.Create, q.Number)
	case TargetMod:
		order = cmp.Compare(kv.Mod, q.Number)
	case TargetValue:
		order = bytes.Compare(kv.Value, q.Value)
	case TargetLease:
		order = cmp.Compare(kv.Lease, q.Number)
	}
	switch q.Relation {
	case Equal:
		return order == 0
	case Greater:
		return order > 0
	case Less:
		return order < 0
	case NotEqual:
		return order != 0
	}
	return false
}

// read runs a range inside a transaction, and sees its changes. If the result exceeds a page or the room in the answer, a large
// transaction omits it, and any other is refused.
func (c *change) read(r *Range, to *Response) error {
	if r.Revision != 0 {
		if err := c.sp.has(r.Revision); err != nil {
			return err
		}
	}
	// The keys that later steps will delete are still there.
	if room, _ := c.answers(0); !room || r.Revision == 0 && c.deletion.touches(span{r.Key, r.End}) {
		to.Omitted = true
		return nil
	}
	res, whole, err := c.m.read(c.sp, r, c)
	if err == nil && !whole {
		err = refuse(ErrTooLarge, "range in a transaction has more than a page")
	}
	if to.Omitted = c.large && errors.Is(err, ErrTooLarge); to.Omitted {
		return nil
	} else if err != nil {
		return err
	}
	for i := range res.KVs {
		room, err := c.answers(len(res.KVs[i].Key) + len(res.KVs[i].Value))
		if to.Omitted = !room; to.Omitted {
			return err
		}
	}
	res.Revision = c.sp.revision
	if c.sub > 0 {
		res.Revision = c.revision
	}
	to.Range = &res
	return nil
}
