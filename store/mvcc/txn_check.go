package mvcc

import (
	"bytes"
	"fmt"
	"slices"
	"sort"
)

// check is Command.Check for a whole transaction.
func (t *Txn) check(large bool) error {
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
		return t.Then[0].check(large) // the common case: a single operation conflicts with nothing
	}
	left := treeLimit(large)
	ops, err := t.measure(large, &left, 0)
	if err != nil {
		return err
	}
	if ops > MaxOps && !large {
		return fmt.Errorf("%d operations: %w", ops, ErrTooManyOps)
	}
	return new(writes).add(t)
}

// treeLimit returns how many comparisons and operations all branches of a transaction may have together.
func treeLimit(large bool) int {
	if large {
		return MaxLargeOps
	}
	return maxTree
}

// measure checks each operation, and returns the count that MaxOps limits. left counts down from treeLimit over all branches,
// nested ones included.
func (t *Txn) measure(large bool, left *int, depth int) (int, error) {
	if depth > MaxOps {
		return 0, fmt.Errorf("transactions nested more than %d deep: %w", MaxOps, ErrTooManyOps)
	}
	if *left -= len(t.If) + len(t.Then) + len(t.Else); *left < 0 {
		return 0, fmt.Errorf("more than %d comparisons and operations: %w", treeLimit(large), ErrTooManyOps)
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
			if err := ops[i].check(large); err != nil {
				return 0, err
			}
			if ops[i].Txn != nil {
				n, err := ops[i].Txn.measure(large, left, depth+1)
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

func (o *Op) check(large bool) error {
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
		return o.Put.check(large)
	case o.Delete != nil:
		return checkKeys(o.Delete.Key, o.Delete.End)
	case o.Range != nil && o.Range.Uncounted:
		return fmt.Errorf("uncounted range in a transaction: %w", ErrBadCommand)
	case o.Range != nil:
		return o.Range.check()
	case len(o.Txn.Leases) > 0 || o.Txn.Token != nil:
		return fmt.Errorf("nested transaction with leases or a token: %w", ErrBadCommand)
	}
	return nil
}

func (p *Put) check(large bool) error {
	switch {
	case p.IgnoreValue && len(p.Value) > 0:
		return ErrValueProvided
	case p.IgnoreLease && p.Lease != 0:
		return ErrLeaseProvided
	case p.Versions < 0:
		return fmt.Errorf("put of %d versions: %w", p.Versions, ErrBadCommand)
	case p.Versions > MaxLargeOps || p.Versions > 1 && !large:
		return fmt.Errorf("put of %d versions: %w", p.Versions, ErrTooManyOps)
	}
	return firstError(checkKeys(p.Key, nil), checkValue(p.Value))
}

func checkValue(value []byte) error {
	if len(value) > MaxValue {
		return fmt.Errorf("value of %d bytes, of at most %d: %w", len(value), MaxValue, ErrTooLarge)
	}
	return nil
}

func (r *Range) check() error {
	if r.Sort > SortValue || r.Revision < 0 || r.Limit < 0 {
		return fmt.Errorf("range with sort %d, revision %d and limit %d: %w", r.Sort, r.Revision, r.Limit, ErrBadCommand)
	}
	return checkKeys(r.Key, r.End)
}

// checkPage is check for a range outside a transaction, which may begin at the longest key plus a byte, as the page after it does.
func (r *Range) checkPage() error {
	page := *r
	if len(r.End) > 0 && len(r.Key) == MaxKey+1 {
		page.Key = r.Key[:MaxKey]
	}
	return page.check()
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
type writes struct{ puts, deletes []write }

// write is a put or a delete, and the index of the operation that has it in the list that is being checked.
type write struct {
	span
	op int
}

// add appends what either branch of t may change. It returns ErrDuplicateKey if one branch changes a key twice. Deletes may
// overlap.
func (w *writes) add(t *Txn) error {
	for _, ops := range [2][]Op{t.Then, t.Else} {
		firstPut, firstDelete, writers := len(w.puts), len(w.deletes), 0
		for i := range ops {
			puts, deletes := len(w.puts), len(w.deletes)
			switch o := &ops[i]; {
			case o.Put != nil:
				w.puts = append(w.puts, write{span: span{key: o.Put.Key}})
			case o.Delete != nil:
				w.deletes = append(w.deletes, write{span: span{o.Delete.Key, o.Delete.End}})
			case o.Txn != nil:
				if err := w.add(o.Txn); err != nil {
					return err
				}
			}
			for _, added := range [2][]write{w.puts[puts:], w.deletes[deletes:]} {
				for k := range added {
					added[k].op = i
				}
			}
			if len(w.puts) > puts || len(w.deletes) > deletes {
				writers++
			}
		}
		if writers > 1 && conflict(w.puts[firstPut:], w.deletes[firstDelete:]) {
			return ErrDuplicateKey
		}
	}
	return nil
}

// conflict reports whether one operation puts a key that another one puts or deletes. It sorts puts.
func conflict(puts, deletes []write) bool {
	slices.SortFunc(puts, func(a, b write) int { return bytes.Compare(a.key, b.key) })
	other := make([]int, len(puts)) // for each put, the index of the next one of another operation
	for i := len(puts) - 1; i >= 0; i-- {
		switch {
		case i+1 == len(puts):
			other[i] = i + 1
		case puts[i].op == puts[i+1].op:
			other[i] = other[i+1]
		case bytes.Equal(puts[i].key, puts[i+1].key):
			return true
		default:
			other[i] = i + 1
		}
	}
	for _, d := range deletes {
		i := sort.Search(len(puts), func(i int) bool { return bytes.Compare(puts[i].key, d.key) >= 0 })
		if i < len(puts) && puts[i].op == d.op {
			i = other[i]
		}
		if i < len(puts) && within(puts[i].key, d.key, d.end) {
			return true
		}
	}
	return false
}
