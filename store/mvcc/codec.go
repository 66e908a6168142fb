package mvcc

import (
	"encoding/binary"
	"fmt"
)

// An encoded command is the format byte, the kind with flagID, the ID if there is one, and the fields of that kind. Numbers are
// varints, except RequestID.Client. Byte strings have their length in front.
//
// Commands stay in logs, and all replicas must read them the same way. So every addition needs a new format, which older
// releases refuse with ErrNewer.
const (
	commandFormat = 2 // the newest; only Restore uses it, so older releases read all other commands
	firstFormat   = 1
	flagID        = 0x80
)

const (
	kindTxn byte = iota + 1
	kindCompact
	kindGrant
	kindRevoke
	kindExpire
	kindGuard
	kindDrop
	kindMarker
	kindJump
	kindRestore
)

// formatOf returns the format of a kind of command.
func formatOf(kind byte) byte {
	if kind == kindRestore {
		return commandFormat
	}
	return firstFormat
}

// AppendTo appends the encoding of c, which must pass Check, to b.
func (c *Command) AppendTo(b []byte) []byte {
	b = append(b, formatOf(c.kind()), c.kind())
	if c.ID.Client != 0 {
		b[len(b)-1] |= flagID
		b = binary.BigEndian.AppendUint64(b, c.ID.Client)
		b = binary.AppendUvarint(b, c.ID.Seq)
		b = binary.AppendUvarint(b, c.ID.Seq-c.ID.Done)
		b = binary.AppendUvarint(b, c.ID.Known)
	}
	switch {
	case c.Marker != 0:
		return binary.AppendUvarint(b, c.Marker)
	case c.Jump != 0:
		return appendInt(b, c.Jump)
	}
	b = appendBytes(b, c.Namespace)
	switch {
	case c.Txn != nil:
		b = c.Txn.appendTo(b)
		b = binary.AppendUvarint(b, uint64(len(c.Txn.Leases)))
		for _, l := range c.Txn.Leases {
			b = appendInt(appendInt(b, l.ID), l.TTL)
		}
		b = appendBool(b, c.Txn.Token != nil)
		if t := c.Txn.Token; t != nil {
			b = appendInt(appendBytes(b, t.Lock), t.Revision)
		}
	case c.Compact != 0:
		b = appendInt(b, c.Compact)
	case c.Grant != nil:
		b = appendInt(appendInt(b, c.Grant.ID), c.Grant.TTL)
	case c.Revoke != 0:
		b = appendInt(b, c.Revoke)
	case c.Expire != nil:
		b = appendInt(b, c.Expire.Lease)
		b = binary.AppendUvarint(b, c.Expire.Granted)
		b = binary.AppendUvarint(b, c.Expire.Term)
	case c.Guard != nil:
		b = appendBytes(appendBytes(b, c.Guard.Prefix), c.Guard.Lock)
	case c.Restore != nil:
		b = c.Restore.appendTo(b)
	}
	return b
}

func (c *Command) kind() byte {
	switch {
	case c.Txn != nil:
		return kindTxn
	case c.Compact != 0:
		return kindCompact
	case c.Grant != nil:
		return kindGrant
	case c.Revoke != 0:
		return kindRevoke
	case c.Expire != nil:
		return kindExpire
	case c.Guard != nil:
		return kindGuard
	case c.Marker != 0:
		return kindMarker
	case c.Jump != 0:
		return kindJump
	case c.Restore != nil:
		return kindRestore
	}
	return kindDrop
}

// DecodeCommand reads exactly one command, which passes Check. Its bytes alias b. An error is that of Check, or
// ErrBadCommand, or ErrNewer.
func DecodeCommand(b []byte) (Command, error) {
	var c Command
	if err := c.decode(b); err != nil {
		return Command{}, err
	}
	return c, nil
}

func (c *Command) decode(b []byte) error {
	if len(b) > MaxCommand {
		return fmt.Errorf("command of %d bytes: %w", len(b), ErrTooLarge)
	}
	if err := checkFormat(b, commandFormat); err != nil {
		return err
	}
	r := reader{b: b[1:], ops: maxTree + 1}
	kind := r.byte()
	if kind&flagID != 0 {
		c.ID.Client = r.fixed()
		c.ID.Seq = r.uint()
		c.ID.Done = c.ID.Seq - r.uint()
		c.ID.Known = r.uint()
		if c.ID.Client == 0 {
			r.bad = true
		}
	}
	kind &^= flagID
	r.bad = r.bad || b[0] != formatOf(kind)
	if kind != kindMarker && kind != kindJump {
		c.Namespace = string(r.bytes())
	}
	switch kind {
	case kindTxn:
		c.Txn = &Txn{}
		r.txn(c.Txn)
		c.Txn.Leases = list(&r, 2, func(l *Lease) { l.ID, l.TTL = r.int(), r.int() })
		if r.bool() {
			c.Txn.Token = &Token{Lock: r.bytes(), Revision: r.int()}
		}
	case kindCompact:
		c.Compact = r.int()
	case kindGrant:
		c.Grant = &Lease{ID: r.int(), TTL: r.int()}
	case kindRevoke:
		c.Revoke = r.int()
	case kindExpire:
		c.Expire = &Expiry{Lease: r.int(), Granted: r.uint(), Term: r.uint()}
	case kindGuard:
		c.Guard = &Guard{Prefix: r.bytes(), Lock: r.bytes()}
	case kindDrop:
		c.Drop = true
	case kindMarker:
		c.Marker = r.uint()
	case kindJump:
		c.Jump = r.int()
	case kindRestore:
		c.Restore = r.restore()
	default:
		r.bad = true
	}
	if r.full {
		return fmt.Errorf("transaction of more than %d comparisons and operations: %w", maxTree, ErrTooManyOps)
	}
	if err := r.end("command"); err != nil {
		return err
	}
	return c.Check()
}

// checkFormat checks the first byte of an encoding. Up to 16 above newest it means a newer release, and beyond that garbage.
func checkFormat(b []byte, newest byte) error {
	switch {
	case len(b) == 0 || b[0] == 0 || b[0] > newest+16:
		return fmt.Errorf("unknown format: %w", ErrBadCommand)
	case b[0] > newest:
		return fmt.Errorf("format %d: %w", b[0], ErrNewer)
	}
	return nil
}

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

	flagKeysOnly  = 1 << 2 // range
	flagCountOnly = 1 << 3 // range
	flagDescend   = 1 << 4 // range
	flagBounds    = 1 << 5 // range: the sort and the bounds of revisions follow
)

var opFlags = [...]byte{
	opPut:    flagPrev | flagIgnoreValue | flagIgnoreLease | flagLease,
	opDelete: flagPrev,
	opRange:  flagKeysOnly | flagCountOnly | flagDescend | flagBounds,
	opTxn:    0,
}

func (o *Op) appendTo(b []byte) []byte {
	switch {
	case o.Put != nil:
		p := o.Put
		b = append(b, opPut|flag(p.Prev, flagPrev)|flag(p.IgnoreValue, flagIgnoreValue)|flag(p.IgnoreLease, flagIgnoreLease)|
			flag(p.Lease != 0, flagLease))
		b = appendBytes(appendBytes(b, p.Key), p.Value)
		if p.Lease != 0 {
			b = appendInt(b, p.Lease)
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
		flag(bounds != [5]int64{}, flagBounds))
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
		o.Put = p
	case opDelete:
		o.Delete = &Delete{Key: r.bytes(), End: r.bytes(), Prev: has(flagPrev)}
	case opRange:
		g := &Range{
			Key: r.bytes(), End: r.bytes(), Revision: r.int(), Limit: r.int(),
			KeysOnly: has(flagKeysOnly), CountOnly: has(flagCountOnly), Descend: has(flagDescend),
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
		o.Txn = &Txn{}
		r.txn(o.Txn)
	}
}
