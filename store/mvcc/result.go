package mvcc

// KV is one version of a key. Its bytes must not be changed.
type KV struct {
	Key, Value []byte
	Create     int64 // revision at which the key began to exist
	Mod        int64 // revision of this version
	Version    int64 // 1 when the key begins to exist, and one more with each put
	Lease      int64 // 0: none
}

// Event is one change of a key. For a deletion KV has the key and the revision as Mod, no more.
type Event struct {
	Deleted bool
	KV      KV
	Prev    *KV // the version before: nil if there was none, or if it is compacted
}

// Result is what an entry did.
type Result struct {
	Index     uint64 // of the entry; if it repeats a command, that of the repetition
	Revision  int64  // of the namespace when the command was done
	Succeeded bool   // of a transaction: its comparisons held
	Responses []Response
	Lease     int64   // the lease that was granted
	Events    []Event // what changed, for watches; a repeated command has none
	Err       error   // why the command was refused: then it has changed nothing

	// Leases are those that the command has granted or ended. A repeated command has none, and no encoded result.
	Leases []LeaseChange
	// Skipped says that the revision may have gone on without events, so that watches have to look. It is not encoded either.
	Skipped bool
}

// LeaseChange says that a lease was granted or has ended.
type LeaseChange struct {
	Namespace string
	Lease
	Ended bool
}

// Response answers one Op, at the same place in the list that was carried out.
type Response struct {
	Prev    []KV         // of a put or delete that asked for it
	Deleted int64        // how many keys a delete removed
	Range   *RangeResult // of a range
	Txn     *TxnResult   // of a nested transaction
}

// TxnResult is the answer of a nested transaction.
type TxnResult struct {
	Succeeded bool
	Responses []Response
}

// Bounds of a page. A range in a transaction cannot go on with a next page, so a transaction that reads more is refused
// with ErrTooLarge.
const (
	MaxPageKeys  = 10_000
	MaxPageBytes = 1 << 20 // keys and values; the first key is returned whatever its size
)

// RangeResult is a page of keys.
//
// If More is set, there are more keys in the range than the page has. The next page begins at the last key with a zero
// byte behind it, and takes Revision as its own, which makes all pages one consistent view. A range that is sorted by
// anything but the key has no next page: who needs more than MaxPageKeys of it reads all by key and sorts them.
type RangeResult struct {
	KVs      []KV
	More     bool
	Count    int64 // of all keys in the range, whatever the page has
	Revision int64 // of the namespace now, whichever was asked for
}

// Status says how large a namespace is.
type Status struct {
	// ID is another one when a namespace begins again after it was dropped, and 0 before it begins.
	ID        uint32
	Revision  int64 // of the last transaction that wrote; 1 if there was none
	Compacted int64 // revisions below are gone; 0: none is
	Keys      int64
	Bytes     int64 // of the keys and the newest values
}
