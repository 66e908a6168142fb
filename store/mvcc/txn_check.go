package mvcc

import (
	"bytes"
	"fmt"
)

// check is Command.Check for a whole transaction.
func (t *Txn) check() error {
	if len(t.Leases) > MaxOps {
		return fmt.Errorf("%d leases: %w", len(t.Leases), ErrTooManyOps)
	}
	for i := range t.Leases {
		if err := t.Leases[i].check(); err != nil {
			return err
		}
		if t.Leases[i].ID == 0 {
			return fmt.Errorf("lease of a transaction without an ID: %w", ErrBadCommand)
		}
	}
	if t.Token != nil && (len(t.Token.Lock) == 0 || len(t.Token.Lock) > MaxKey) {
		return fmt.Errorf("token without a lock: %w", ErrBadCommand)
	}
	if len(t.If) == 0 && len(t.Then) == 1 && len(t.Else) == 0 && t.Then[0].Txn == nil {
		return t.Then[0].check() // the common case: a single operation conflicts with nothing
	}
	left := maxTree
	ops, err := t.measure(&left)
	if err != nil {
		return err
	}
	if ops > MaxOps {
		return fmt.Errorf("%d operations: %w", ops, ErrTooManyOps)
	}
	_, err = t.writes()
	return err
}

// measure checks each operation, and returns the count that MaxOps limits. left counts down from maxTree over all branches,
// nested ones included.
func (t *Txn) measure(left *int) (int, error) {
	if *left -= len(t.If) + len(t.Then) + len(t.Else); *left < 0 {
		return 0, fmt.Errorf("more than %d comparisons and operations: %w", maxTree, ErrTooManyOps)
	}
	most := len(t.If)
	for i := range t.If {
		if err := t.If[i].check(); err != nil {
			return 0, err
		}
	}
	for _, ops := range [2][]Op{t.Then, t.Else} {
		sum := len(ops)
		for i := range ops {
			if err := ops[i].check(); err != nil {
				return 0, err
			}
			if ops[i].Txn != nil {
				n, err := ops[i].Txn.measure(left)
				if err != nil {
					return 0, err
				}
				sum += n
			}
		}
		most = max(most, sum)
	}
	return most, nil
}

func (o *Op) check() error {
	set := 0
	for _, is := range [...]bool{o.Put != nil, o.Delete != nil, o.Range != nil, o.Txn != nil} {
		if is {
			set++
		}
	}
	switch {
	case set != 1:
		return fmt.Errorf("operation does %d things, want 1: %w", set, ErrBadCommand)
	case o.Put != nil:
		return o.Put.check()
	case o.Delete != nil:
		return checkKeys(o.Delete.Key, o.Delete.End)
	case o.Range != nil:
		return o.Range.check()
	case len(o.Txn.Leases) > 0 || o.Txn.Token != nil:
		return fmt.Errorf("nested transaction with leases or a token: %w", ErrBadCommand)
	}
	return nil
}

func (p *Put) check() error {
	switch {
	case p.IgnoreValue && len(p.Value) > 0:
		return ErrValueProvided
	case p.IgnoreLease && p.Lease != 0:
		return ErrLeaseProvided
	}
	return checkKeys(p.Key, nil)
}

func (r *Range) check() error {
	if r.Sort > SortValue || r.Revision < 0 || r.Limit < 0 {
		return fmt.Errorf("range with sort %d, revision %d and limit %d: %w", r.Sort, r.Revision, r.Limit, ErrBadCommand)
	}
	return checkKeys(r.Key, r.End)
}

func (q *Compare) check() error {
	if q.Target > TargetLease || q.Relation > NotEqual {
		return fmt.Errorf("comparison of %d by %d: %w", q.Target, q.Relation, ErrBadCommand)
	}
	return checkKeys(q.Key, q.End)
}

func checkKeys(key, end []byte) error {
	switch {
	case len(key) == 0:
		return ErrEmptyKey
	case len(key) > MaxKey || len(end) > MaxKey:
		return fmt.Errorf("key of %d bytes, of at most %d: %w", max(len(key), len(end)), MaxKey, ErrTooLarge)
	}
	return nil
}

// writes holds the keys that operations may change. As in etcd, a transaction may not change a key twice, since the order of
// its operations would then matter.
type writes struct {
	puts    [][]byte
	deletes []*Delete
}

// writes returns what either branch may change, or ErrDuplicateKey if one branch changes a key twice. Deletes may overlap.
func (t *Txn) writes() (both writes, err error) {
	for _, ops := range [2][]Op{t.Then, t.Else} {
		var list writes
		for i := range ops {
			var one writes
			switch o := &ops[i]; {
			case o.Put != nil:
				one.puts = [][]byte{o.Put.Key}
			case o.Delete != nil:
				one.deletes = []*Delete{o.Delete}
			case o.Txn != nil:
				if one, err = o.Txn.writes(); err != nil {
					return writes{}, err
				}
			}
			if list.meet(one) || one.overlap(list.deletes) {
				return writes{}, ErrDuplicateKey
			}
			list.add(one)
		}
		both.add(list)
	}
	return both, nil
}

// meet reports whether a key that w puts is put or deleted by o too.
func (w writes) meet(o writes) bool {
	for _, key := range w.puts {
		for _, other := range o.puts {
			if bytes.Equal(key, other) {
				return true
			}
		}
	}
	return w.overlap(o.deletes)
}

// overlap reports whether a key that w puts is in the range of one of these deletes.
func (w writes) overlap(deletes []*Delete) bool {
	for _, d := range deletes {
		for _, key := range w.puts {
			if within(key, d.Key, d.End) {
				return true
			}
		}
	}
	return false
}

func (w *writes) add(o writes) {
	w.puts = append(w.puts, o.puts...)
	w.deletes = append(w.deletes, o.deletes...)
}

// within reports whether key lies in the range from from to end, see Range.
func within(key, from, end []byte) bool {
	switch {
	case len(end) == 0:
		return bytes.Equal(key, from)
	case isOpen(end):
		return bytes.Compare(key, from) >= 0
	}
	return bytes.Compare(key, from) >= 0 && bytes.Compare(key, end) < 0
}

// isOpen reports whether a range with this end has all keys from its first on.
func isOpen(end []byte) bool { return len(end) == 1 && end[0] == 0 }
