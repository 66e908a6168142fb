package overlay

import (
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/leave"
)

// Errors that callers tell apart with errors.Is. Each is, or is wrapped by, a
// *client.Error with a code and, where there is one, a command that helps.
var (
	// ErrNotFound: there is no such key or job.
	ErrNotFound = client.ErrNotFound
	// ErrQuorum: fewer replicas than the level needs answered.
	ErrQuorum = client.ErrQuorum
	// ErrConflict: a register is at another version than expected, or a lock is held by another.
	ErrConflict = client.ErrConflict
	// ErrUnknownOutcome: whether a register was changed is not known.
	ErrUnknownOutcome = client.ErrUnknownOutcome
	// ErrTooLarge: a value beyond the bound of 512 KiB, or of 4 GiB less 256 KiB for streams.
	ErrTooLarge = client.ErrTooLarge
	// ErrDamaged: a key of which no replica has a good copy (Node.Lost), or a large value whose chunks are not all there.
	ErrDamaged = client.ErrDamaged
	// ErrLagging: a watch that was not read.
	ErrLagging = client.ErrLagging
	// ErrLapsed: a watch that may have missed deletes.
	ErrLapsed = client.ErrLapsed
	// ErrTokenLost: a lock has passed on, or a key is written without the token of the lock that guards it.
	ErrTokenLost = client.ErrTokenLost
	// ErrNoFunction: a function that the peer does not know and no other has.
	ErrNoFunction = client.ErrNoFunction
	// ErrHomeLocked: another process runs a peer in the home.
	ErrHomeLocked = client.ErrHomeLocked
	// ErrLastPeer: the last peer of a ring cannot leave it.
	ErrLastPeer error = leave.ErrLastPeer
	// ErrClosed: the node was closed, or is closing.
	ErrClosed = client.ErrClosed
)
