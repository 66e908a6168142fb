package mvcc

import "errors"

// Errors of commands and reads. They are encoded with results, so errors.Is finds them at another peer, and in the answer to a
// duplicate.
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
	// ErrAnswered means that a command may have run earlier, and did not run now. Its answer is forgotten, because its client
	// declared it done, or has sent more than MaxRequests others since.
	ErrAnswered = errors.New("request came again after its answer was forgotten")
	// ErrAnswerLost means that the command ran earlier, but its answer was too large to keep.
	ErrAnswerLost = errors.New("request was carried out, but its answer is lost")
	// ErrNoSpace refuses a write while too few replicas have room for it. The machine itself never returns it.
	ErrNoSpace = errors.New("disk is nearly full: deletes are still taken")
	// ErrClientForgotten means that the machine does not know the client, and may have forgotten it (see MaxClients). If this
	// was the command's first attempt, it did not run, and the client retries with Result.Index as RequestID.Known. Otherwise
	// the outcome is unknown.
	ErrClientForgotten = errors.New("shard no longer knows what this client did")
	// ErrBusy refuses a command while its namespace is busy, see Machine.Busy. The refusal is not remembered, so the command may
	// be sent again with the same RequestID.
	ErrBusy = errors.New("namespace is busy with a long deletion")
	// ErrLost refuses a read or a command that needs data of which no replica has given an intact copy. The machine itself never
	// returns it.
	ErrLost = errors.New("data is damaged on disk, and no replica has given an intact copy")
)

// ErrNewer is returned by Apply and by decoders for data of a newer release. A replica that cannot read an entry must stop
// there, or it would diverge from those that can.
var ErrNewer = errors.New("written by a newer release: update this peer")

// ErrCorrupt is returned by Open, Apply and reads if the stored data is malformed.
var ErrCorrupt = errors.New("ordered namespace is damaged on disk")

// codes lists the errors of encoded results. The index is the code, so add only at the end.
var codes = [...]error{
	nil, ErrBadCommand, ErrTooLarge, ErrTooManyOps, ErrDuplicateKey, ErrEmptyKey, ErrKeyNotFound, ErrValueProvided,
	ErrLeaseProvided, ErrCompacted, ErrFutureRevision, ErrLeaseNotFound, ErrLeaseExists, ErrTooManyLeases, ErrLeaseFull,
	ErrBadTTL, ErrStaleExpiry, ErrTokenLost, ErrGuarded, ErrTooManyGuards, ErrAnswered, ErrAnswerLost,
	ErrClientForgotten, ErrNoSpace, ErrBusy, ErrLost,
}

// IsRefusal reports whether err refuses a command or a read, as every replica would. Other errors come from this replica's
// storage.
func IsRefusal(err error) bool {
	return code(err) > 1 || errors.Is(err, ErrBadCommand) || errors.Is(err, ErrNewer)
}

// code returns the code of err. An unknown error gets that of ErrBadCommand.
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
