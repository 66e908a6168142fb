package mvcc

// Txn is an atomic transaction. It runs Then if all comparisons of If hold, and Else otherwise. All comparisons, even those of
// nested transactions, see the keys as they were before it.
type Txn struct {
	If         []Compare
	Then, Else []Op
	// Leases are granted first, so that a put with its own time to live takes one entry. Each needs an ID, and is granted only
	// if a put that runs uses it.
	Leases []Lease
	Token  *Token // if set, the transaction is refused unless it holds its lock
}

// Op is one operation of a transaction. Exactly one field is set.
type Op struct {
	Put    *Put
	Delete *Delete
	Range  *Range
	Txn    *Txn // without Leases and Token
}

// Put writes a key. A transaction puts a key at most once, and does not delete it as well.
type Put struct {
	Key, Value  []byte
	Lease       int64 // the lease to attach the key to; 0: none
	Prev        bool  // the answer has the key as it was before
	IgnoreValue bool  // keep the value; the key must exist
	IgnoreLease bool  // keep the lease; the key must exist
	// Versions is by how much the key's version rises, as after so many puts; 0: by 1. More than 1 needs Command.Large.
	Versions int64
}

// Delete removes the keys from Key to End, see Range.
type Delete struct {
	Key, End []byte
	Prev     bool // the answer has the keys as they were before
}

// Range reads the keys from Key up to, but excluding, End. An empty End means Key alone. An End of one zero byte means all keys
// from Key on.
type Range struct {
	Key, End  []byte
	Revision  int64 // as of this revision; 0: now
	Limit     int64 // at most so many keys; 0: as many as a page holds
	KeysOnly  bool  // without values
	CountOnly bool  // nothing but the count
	Sort      Sort
	Descend   bool
	// Uncounted saves the time to count the keys beyond the page, so Count is not valid if More is set. It is not for a range in a
	// transaction, and earlier releases refuse it.
	Uncounted bool

	// Keys with revisions outside these bounds are left out, but still counted. 0 means no bound.
	MinMod, MaxMod, MinCreate, MaxCreate int64
}

// Sort is what the keys of an answer are sorted by.
type Sort byte

// The values of Sort are those of etcd.
const (
	SortKey Sort = iota
	SortVersion
	SortCreate
	SortMod
	SortValue
)

// Compare holds if "Target Relation constant" is true for each key from Key to End (see Range). If there is no such key, a
// comparison of the value fails, and all other targets are 0.
type Compare struct {
	Key, End []byte
	Target   Target
	Relation Relation
	Number   int64  // the constant, unless Target is TargetValue
	Value    []byte // the constant of TargetValue
}

// Target is what a Compare looks at.
type Target byte

// The values of Target are those of etcd.
const (
	TargetVersion Target = iota
	TargetCreate
	TargetMod
	TargetValue
	TargetLease
)

// Relation is how a Compare compares.
type Relation byte

// The values of Relation are those of etcd.
const (
	Equal Relation = iota
	Greater
	Less
	NotEqual
)
