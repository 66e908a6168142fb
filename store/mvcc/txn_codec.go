package mvcc

import "encoding/binary"

func (t *Txn) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(t.If)))
	for i := range t.If {
		c := &t.If[i]
		b = append(b, byte(c.Target), byte(c.Relation))
		b = appendBytes(appendBytes(b, c.Key), c.End)
		if c.Target == TargetValue {
			b = appendBytes(b, c.Value)
		} else {
			b = appendInt(b, c.Number)
		}
	}
	for _, ops := range [2][]Op{t.Then, t.Else} {
		b = binary.AppendUvarint(b, uint64(len(ops)))
		for i := range ops {
			b = ops[i].appendTo(b)
		}
	}
	return b
}

// The first byte of an operation is its kind in the low 2 bits, and flags above.
const (
	opPut byte = iota
	opDelete
	opRange
	opTxn

	flagPrev        = 1 << 2 // put, delete
	flagIgnoreValue = 1 << 3 // put
	flagIgnoreLease = 1 << 4 // put
	flagLease       = 1 << 5 // put: a lease follows the value
	flagVersions    = 1 << 6 // put: Put.Versions follows, which is above 1

	flagKeysOnly  = 1 << 2 // range
	flagCountOnly = 1 << 3 // range
	flagDescend   = 1 << 4 // range
	flagBounds    = 1 << 5 // range: the sort and the bounds of revisions follow
	flagUncounted = 1 << 6 // range
)

var opFlags = [...]byte{
	opPut:    flagPrev | flagIgnoreValue | flagIgnoreLease | flagLease | flagVersions,
	opDelete: flagPrev,
	opRange:  flagKeysOnly | flagCountOnly | flagDescend | flagBounds | flagUncounted,
	opTxn:    0,
}

func (o *Op) appendTo(b []byte) []byte {
	switch {
	case o.Put != nil:
		p := o.Put
		b = append(b, opPut|flag(p.Prev, flagPrev)|flag(p.IgnoreValue, flagIgnoreValue)|flag(p.IgnoreLease, flagIgnoreLease)|
			flag(p.Lease != 0, flagLease)|flag(p.Versions > 1, flagVersions))
		b = appendBytes(appendBytes(b, p.Key), p.Value)
		if p.Lease != 0 {
			b = appendInt(b, p.Lease)
		}
		if p.Versions > 1 {
			b = appendInt(b, p.Versions)
		}
		return b
	case o.Delete != nil:
		b = append(b, opDelete|flag(o.Delete.Prev, flagPrev))
		return appendBytes(appendBytes(b, o.Delete.Key), o.Delete.End)
	case o.Range != nil:
		return o.Range.appendTo(b)
	}
	return o.Txn.appendTo(append(b, opTxn))
}

func (r *Range) appendTo(b []byte) []byte {
	bounds := [...]int64{int64(r.Sort), r.MinMod, r.MaxMod, r.MinCreate, r.MaxCreate}
	b = append(b, opRange|flag(r.KeysOnly, flagKeysOnly)|flag(r.CountOnly, flagCountOnly)|flag(r.Descend, flagDescend)|
		flag(bounds != [5]int64{}, flagBounds)|flag(r.Uncounted, flagUncounted))
	b = appendBytes(appendBytes(b, r.Key), r.End)
	b = appendInt(appendInt(b, r.Revision), r.Limit)
	if bounds != [5]int64{} {
		for _, n := range bounds {
			b = appendInt(b, n)
		}
	}
	return b
}

// txn reads what Txn.appendTo wrote: the comparisons and both lists of operations.
func (r *reader) txn(t *Txn) {
	t.If = list(r, 5, func(c *Compare) {
		c.Target, c.Relation = Target(r.byte()), Relation(r.byte())
		c.Key, c.End = r.bytes(), r.bytes()
		if c.Target == TargetValue {
			c.Value = r.bytes()
		} else {
			c.Number = r.int()
		}
	})
	t.Then = list(r, 3, r.op)
	t.Else = list(r, 3, r.op)
}

// op reads an operation. A flag that its kind does not have makes it malformed.
func (r *reader) op(o *Op) {
	head := r.byte()
	has := func(flag byte) bool { return head&flag != 0 }
	if head&^opFlags[head&3] > opTxn {
		r.bad = true // a new flag needs a new format, or replicas would diverge
		return
	}
	switch head & 3 {
	case opPut:
		p := &Put{
			Key: r.bytes(), Value: r.bytes(), Prev: has(flagPrev),
			IgnoreValue: has(flagIgnoreValue), IgnoreLease: has(flagIgnoreLease),
		}
		if has(flagLease) {
			p.Lease = r.int()
		}
		if has(flagVersions) {
			p.Versions = r.int()
			r.bad = r.bad || p.Versions <= 1
		}
		o.Put = p
	case opDelete:
		o.Delete = &Delete{Key: r.bytes(), End: r.bytes(), Prev: has(flagPrev)}
	case opRange:
		g := &Range{
			Key: r.bytes(), End: r.bytes(), Revision: r.int(), Limit: r.int(),
			KeysOnly: has(flagKeysOnly), CountOnly: has(flagCountOnly), Descend: has(flagDescend), Uncounted: has(flagUncounted),
		}
		if has(flagBounds) {
			sort := r.int()
			if sort < 0 || sort > int64(SortValue) {
				r.bad = true
			}
			g.Sort = Sort(sort)
			g.MinMod, g.MaxMod, g.MinCreate, g.MaxCreate = r.int(), r.int(), r.int(), r.int()
		}
		o.Range = g
	case opTxn:
		if r.deep++; r.deep > MaxOps {
			r.bad, r.full = true, true
			return
		}
		o.Txn = &Txn{}
		r.txn(o.Txn)
		r.deep--
	}
}
