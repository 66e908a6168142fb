package mvcc

import "errors"

// Errors of commands and reads. They go through the codec, so that errors.Is finds them at another peer and in the
// answer to a repeated command.
var (
	ErrBadCommand     = errors.New("malformed command")
	ErrTooLarge       = errors.New("too large for one request: split it")
	ErrTooManyOps     = errors.New("too many operations in one transaction")
	ErrDuplicateKey   = errors.New("transaction changes a key twice")
	ErrEmptyKey       = errors.New("key is empty")
	ErrKeyNotFound    = errors.New("key does not exist, so it has no value or lease to keep")
	ErrValueProvided  = errors.New("value is given, though the old one shall stay")
	ErrLeaseProvided  = errors.New("lease is given, though the old one shall stay")
	ErrCompacted      = errors.New("revision has been compacted")
	ErrFutureRevision = errors.New("revision lies in the future")
	ErrLeaseNotFound  = errors.New("lease does not exist")
	ErrLeaseExists    = errors.New("lease exists already")
	ErrTooManyLeases  = errors.New("namespace has too many leases: revoke some, or share them")
	ErrLeaseFull      = errors.New("lease has too many keys: grant another")
	ErrBadTTL         = errors.New("time to live must be 1 second or more, and at most 9,000,000,000")
	ErrStaleExpiry    = errors.New("lease was renewed or granted anew, so it has not expired")
	ErrTokenLost      = errors.New("lock is not held by this token")
	ErrGuarded        = errors.New("key is guarded by a lock, so a write needs the lock's token")
	ErrTooManyGuards  = errors.New("namespace has too many guards")
	// ErrAnswered is the answer to a command that may have been carried out, but not now: its client has said that it
	// waits no longer, or has asked for too many others since, see MaxRequests.
	ErrAnswered = errors.New("request came again after its answer was forgotten")
	// ErrAnswerLost means that the command was carried out once, but that its answer was too large to keep.
	ErrAnswerLost = errors.New("request was carried out, but its answer is lost")
	// ErrNoSpace refuses a write while too few replicas have room for it. The machine itself never returns it.
	ErrNoSpace = errors.New("disk is nearly full: deletes are still taken")
	// ErrClientForgotten is the answer to a client of which the machine has nothing, though it may have had: it
	// remembers a bounded number of clients. If the command was proposed this once, it was not carried out, and the
	// client proposes it again with Result.Index as RequestID.Known. If it was proposed before, nobody knows.
	ErrClientForgotten = errors.New("shard no longer knows what this client did")
)

// ErrNewer is returned by Apply, and by decoders, for what a newer release has written. A replica that cannot read
// an entry must stop there, or it would differ from those that can.
var ErrNewer = errors.New("written by a newer release: update this peer")

// ErrCorrupt is returned by Open, Apply and reads if the storage has what no machine writes.
var ErrCorrupt = errors.New("ordered namespace is damaged on disk")

// codes has the errors that have a code in encoded results. The place is the code: add at the end alone.
var codes = [...]error{
	nil, ErrBadCommand, ErrTooLarge, ErrTooManyOps, ErrDuplicateKey, ErrEmptyKey, ErrKeyNotFound, ErrValueProvided,
	ErrLeaseProvided, ErrCompacted, ErrFutureRevision, ErrLeaseNotFound, ErrLeaseExists, ErrTooManyLeases, ErrLeaseFull,
	ErrBadTTL, ErrStaleExpiry, ErrTokenLost, ErrGuarded, ErrTooManyGuards, ErrAnswered, ErrAnswerLost,
	ErrClientForgotten, ErrNoSpace,
}

// IsRefusal reports whether err is one of those by which a command or a read is refused, at any replica alike. Others come from
// the storage of this one.
func IsRefusal(err error) bool {
	return code(err) > 1 || errors.Is(err, ErrBadCommand) || errors.Is(err, ErrNewer)
}

// code returns the code of err, and that of ErrBadCommand for one that has none.
func code(err error) byte {
	if err == nil {
		return 0
	}
	for i, e := range codes[1:] {
		if errors.Is(err, e) {
			return byte(i + 1)
		}
	}
	return 1
}
