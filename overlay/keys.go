package overlay

import (
	"context"
	"io"

	"github.com/chorus-net/chorus/overlay/client"
)

// PutStream stores what r holds under key, up to 4 GiB less 256 KiB. A value of more than 512 KiB is stored in chunks,
// a few of which are in memory at a time. It becomes visible with the last chunk: until then, and if PutStream fails,
// key has the value that it had. Chunks that an earlier attempt stored within the last 12 hours are not sent again.
// With WithSize, a value that does not fit is refused at once.
//
// The errors are those of Put and of r.
func (n *Node) PutStream(ctx context.Context, key string, r io.Reader, opts ...PutOption) (Receipt, error) {
	return n.calls.PutStream(ctx, key, r, opts...)
}

// GetStream opens the value of key, whatever its size, in the version that Get would return. The context bounds the
// whole stream, and the caller closes it. Chunks are fetched while they are read, from any replica whose bytes match
// their hash. If no replica has a chunk, Read returns ErrDamaged.
func (n *Node) GetStream(ctx context.Context, key string, opts ...GetOption) (*Stream, error) {
	return n.calls.GetStream(ctx, key, opts...)
}

// CompareAndSwap sets the register of a key to value, of at most 512 KiB less some bytes, if the register is at
// version. A register without a value is at version 0, and each change adds one. It returns the register as it is
// afterwards. All calls on one register are linearizable, at whichever peers they are made.
//
// If the register is at another version, nothing changes, and the error is ErrConflict beside the register as it is.
// After an error with ErrUnknownOutcome the change may have been made, or may still be made. After another error with
// ErrQuorum it never will. Update handles all of that.
//
// Registers and plain keys are apart: Put, Get and List do not see registers.
func (n *Node) CompareAndSwap(ctx context.Context, key string, version uint64, value []byte) (Register, error) {
	return n.calls.CompareAndSwap(ctx, key, version, value)
}

// ReadRegister returns the register of a key. It has version 0 if it was never set, was deleted, or has expired. The
// call sees every change that returned before it began.
func (n *Node) ReadRegister(ctx context.Context, key string) (Register, error) {
	return n.calls.ReadRegister(ctx, key)
}

// Put stores value under key: "name" or "namespace/name". It has at most 512 KiB, or 1.5 MiB in an ordered namespace.
// When it returns without an error, as
// many voters of the key's shard as the level asks for have the record on stable storage. The receipt names them.
// PutStream takes larger values.
//
// After an error with ErrQuorum some replicas may have the record, so the write may still take effect. The error comes
// at once if too many replicas are out of reach. For replicas that are silent, Put waits until the context's deadline,
// or 5 s if there is none, and half a second if the ring misses them. All operations on keys do so. The 5 s begin anew
// while the value is on its way over a slow line. A guest without a deadline waits up to 20 s for the member that does the work.
func (n *Node) Put(ctx context.Context, key string, value []byte, opts ...PutOption) (Receipt, error) {
	return n.calls.Put(ctx, key, value, opts...)
}

// Delete removes key. It writes a tombstone, which wins over all older versions. It is no error if there is no such
// key.
func (n *Node) Delete(ctx context.Context, key string, opts ...PutOption) (Receipt, error) {
	return n.calls.Delete(ctx, key, opts...)
}

// DeletePrefix deletes all plain keys that begin with a prefix, and returns how many it deleted, also after an error. It is
// not atomic. See [client.Client.DeletePrefix] for what it refuses and what stays.
func (n *Node) DeletePrefix(ctx context.Context, spec client.DeletePrefixSpec) (int64, error) {
	return n.control.Client().DeletePrefix(ctx, spec)
}

// Get returns the newest version of key among as many voters as the level asks for. The error is ErrNotFound if there
// is no such key, or if it was deleted or has expired. It is ErrTooLarge for a value of more than 512 KiB, which
// GetStream reads.
func (n *Node) Get(ctx context.Context, key string, opts ...GetOption) (Record, error) {
	return n.calls.Get(ctx, key, opts...)
}

// List returns keys that begin with prefix and sort after the key after, in order. It returns up to limit keys (0:
// 1,000, at most 4,096). Fewer mean that there are no more. A key that is there during the whole call is always listed,
// also while shards move.
func (n *Node) List(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	return n.calls.List(ctx, prefix, after, limit)
}

// Namespace returns the settings of a namespace, as a quorum has them.
func (n *Node) Namespace(ctx context.Context, name string) (Namespace, error) {
	return n.calls.Namespace(ctx, name)
}

// SetNamespace changes the settings W, R and TTL of a namespace to those of ns, and Replicas and Class unless they are zero.
// [Node.ChangeNamespace] says what they do, and changes single ones.
func (n *Node) SetNamespace(ctx context.Context, ns Namespace) (Receipt, error) {
	return n.calls.SetNamespace(ctx, ns)
}

// ChangeNamespace changes the named settings of a namespace to what ns has. The names are those of the flags of "peer
// ns set": "w", "r", "ttl", "n". Other settings stay as they are, also those that this release does not know. If it
// does not know a named setting, it changes nothing and returns an error.
//
// The settings are defaults for calls on keys of the namespace. Other peers use new ones within 5 s. A peer that cannot
// read them uses those that it read last, or those of any one replica. Records that are there keep their time to live.
//
// The setting "n" (Replicas) is the number of replicas of each key, up to store.MaxN. It can be changed once, before
// the first key is put. Afterwards another number is refused with the code replicas-fixed. All peers use it when
// ChangeNamespace returns.
func (n *Node) ChangeNamespace(ctx context.Context, ns Namespace, settings ...string) (Receipt, error) {
	return n.calls.ChangeNamespace(ctx, ns, settings...)
}

// Namespaces returns up to limit namespaces that have settings, in the order of their names, from behind after on. A
// limit of 0 means 100, the most is 1,000.
func (n *Node) Namespaces(ctx context.Context, after string, limit int) ([]Namespace, error) {
	return n.calls.Namespaces(ctx, after, limit)
}

// Grant lets another peer write in this peer's own namespace, "@ID" with its ID, until the grant expires (0: after 7
// days). Revoke takes a grant back. Honest writers look for that once a minute, and others can write until the grant
// expires, so keep it short where that matters. What was written stays, whatever becomes of the grant.
//
// Errors: "not-found" if no peer has the ID, and "usage" for an expiry out of bounds.
func (n *Node) Grant(ctx context.Context, spec client.GrantSpec) (client.Grant, error) {
	return n.calls.Grant(ctx, spec)
}

// SetRegister is CompareAndSwap with options. WithTTL lets the value expire, and has to be given with each change. The
// value expires when its time has passed at a majority of the replicas, however wrong the clocks of others are: see
// package store.
//
// The version goes on rising when a register is set again after it was deleted or has expired, so no version ever
// stands for two values. A lock that is made of a register can therefore show its version to what it protects.
func (n *Node) SetRegister(ctx context.Context, key string, version uint64, value []byte, opts ...PutOption) (Register, error) {
	return n.calls.SetRegister(ctx, key, version, value, opts...)
}

// DeleteRegister deletes the register of a key if it is at version, or at any version with AnyVersion. The error is
// ErrConflict if it is at another one. With AnyVersion it is no error if there is no register.
func (n *Node) DeleteRegister(ctx context.Context, key string, version uint64) error {
	return n.calls.DeleteRegister(ctx, key, version)
}

// Update changes the register of a key to what change returns. It calls change with the value, and with whether there
// is one. If somebody else changes the register meanwhile, it calls change again with the new value, after a pause,
// until the context ends. So change may run several times, and should only compute. If change returns an error, nothing
// is written, and Update returns that error beside the register as it is.
//
// The result of the last call is written once or never. If that is not known because too many replicas were lost on the
// way, the error is ErrUnknownOutcome. Callers at one peer take turns, so many of them can update one register.
func (n *Node) Update(ctx context.Context, key string, change func(old []byte, exists bool) ([]byte, error), opts ...PutOption) (Register, error) {
	return n.calls.Update(ctx, key, change, opts...)
}

// Count adds by to the number that the register of a key holds as decimal digits, and returns the sum. A register
// without a value counts as 0. Like Update, it adds once or never.
func (n *Node) Count(ctx context.Context, key string, by int64) (int64, error) {
	return n.calls.Count(ctx, key, by)
}

// Registers returns registers that have a value and whose keys begin with prefix and sort after the key after, in
// order. It returns at most limit (0: 1,000), and fewer where values are large. Only an empty answer means that there
// are no more. Each register is as a ReadRegister during the call would return it.
func (n *Node) Registers(ctx context.Context, prefix, after string, limit int) ([]Register, error) {
	return n.calls.Registers(ctx, prefix, after, limit)
}
