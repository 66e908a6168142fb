package mvcc

// KV is one version of a key. Its bytes must not be changed.
type KV struct {
	Key, Value []byte
	Create     int64 // revision at which the key was created
	Mod        int64 // revision of this version
	Version    int64 // 1 at creation, and one more with each put
	Lease      int64 // 0: none
}

// Event is one change of a key. For a deletion, KV has only Key and Mod.
type Event struct {
	Deleted bool
	KV      KV
	Prev    *KV // the version before: nil if there was none, if it is compacted, or if the revision is large
}

// Result is what an entry did.
type Result struct {
	Index     uint64 // of the entry; for a duplicate, of the duplicate
	Revision  int64  // of the namespace when the command was done
	Succeeded bool   // of a transaction: its comparisons held
	Responses []Response
	Lease     int64   // the lease that was granted
	Events    []Event // the changes, for watches; a duplicate has none
	Err       error   // why the command was refused; nothing has changed then

	// Leases has the leases that the command granted or ended. A duplicate has none. The field is not encoded.
	Leases []LeaseChange
	// Skipped says that the revision may have advanced without events, so watches must check. It is not encoded either.
	Skipped bool
}

// LeaseChange says that a lease was granted or has ended.
type LeaseChange struct {
	Namespace string
	Lease
	Ended bool
}

// Response answers the Op at the same index of the branch that ran.
type Response struct {
	Prev    []KV         // of a put or delete that asked for it
	Deleted int64        // how many keys a delete removed
	Range   *RangeResult // of a range
	Txn     *TxnResult   // of a nested transaction
	Omitted bool         // Prev or Range is left out, and Result.Complete reads it
}

// TxnResult is the answer of a nested transaction.
type TxnResult struct {
	Succeeded bool
	Responses []Response
}

// Limits of a page. A range inside a transaction has no next page, so a transaction that reads more needs Command.Large.
const (
	MaxPageKeys  = 10_000
	MaxPageBytes = 1 << 20 // keys and values; the first key is returned whatever its size
)

// RangeResult is a page of keys.
//
// More means that the range has further keys. To read the next page, start [After] the last key, and pass Revision,
// so that all pages form one consistent view. With Descend, make the last key the End instead. A range that is not sorted by key
// has no next page. To get more than MaxPageKeys of it, read by key and sort.
type RangeResult struct {
	KVs      []KV
	More     bool
	Count    int64 // of all keys in the range, not only those of the page
	Revision int64 // the namespace's current revision, whichever was read
}

// Status says how large a namespace is.
type Status struct {
	// ID changes when a namespace is dropped and created again. It is 0 if the namespace does not exist.
	ID        uint32
	Revision  int64 // of the last transaction that wrote; 1 if there was none
	Compacted int64 // revisions below are gone; 0: none is
	Keys      int64
	Bytes     int64 // of the keys and the newest values
}
