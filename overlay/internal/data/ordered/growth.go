package ordered

import (
	"slices"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/store/mvcc"
)

// maxUpkeep bounds the key and the value of a put that counts as upkeep, in bytes.
const maxUpkeep = 1 << 10

// growth returns an upper bound of the bytes that a command adds. replaced returns the size of a key's present value. If it is
// nil, all keys count as new.
func growth(c *mvcc.Command, replaced func(key []byte) int64) int64 {
	if c.Restore != nil {
		return restoreGrowth(c.Restore, replaced)
	}
	if c.Txn == nil {
		return 0
	}
	return txnGrowth(c.Txn, replaced)
}

// restoreGrowth is growth for a step of a restore, which adds only the keys that are missing.
func restoreGrowth(r *mvcc.Restore, replaced func(key []byte) int64) (sum int64) {
	for i := range r.Keys {
		if k := &r.Keys[i]; r.Stage != 0 || replaced == nil || replaced(k.Key) == 0 {
			sum += keySize(k.Key, k.Value)
		}
	}
	return sum
}

// txnGrowth is growth for the larger branch of a transaction.
func txnGrowth(t *mvcc.Txn, replaced func(key []byte) int64) (most int64) {
	for _, ops := range [2][]mvcc.Op{t.Then, t.Else} {
		sum, deletes := int64(0), slices.ContainsFunc(ops, func(op mvcc.Op) bool { return op.Delete != nil })
		for _, op := range ops {
			if op.Txn != nil {
				sum += txnGrowth(op.Txn, replaced)
			}
			if op.Put == nil || isUpkeep(op.Put, deletes) {
				continue
			}
			sum += keySize(op.Put.Key, op.Put.Value)
			if replaced != nil && !op.Put.IgnoreValue {
				sum -= replaced(op.Put.Key)
			}
		}
		most = max(most, sum)
	}
	return most
}

// keySize returns the bytes that a key is charged, see mvcc.Machine.Size.
func keySize(key, value []byte) int64 { return int64(len(key)+len(value)) + mvcc.KeyOverhead }

// isUpkeep reports whether a put is accepted even without space, because users need it to delete anything. deletes says whether
// its branch also deletes a key.
func isUpkeep(p *mvcc.Put, deletes bool) bool {
	switch {
	case len(p.Key)+len(p.Value) > maxUpkeep:
		return false
	case deletes && len(p.Value) == 0: // ZooKeeper counts a deleted child this way
		return true
	case p.Lease != 0 && namesLease(p.Key, p.Lease): // a lock or a session
		return true
	}
	// Dropping a table, or its old events, first writes these two keys.
	return string(p.Key) == tablefmt.KeptKey[1:] || string(p.Key) == tablefmt.TurnKey[1:]
}
