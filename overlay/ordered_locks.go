package overlay

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/overlay/client"
)

// Locks and elections of ordered namespaces.
type (
	// Lock is a held lock, or a won election.
	Lock = client.Lock
	// Token is a fencing token: it proves that a lock is held. Each holder gets a higher one.
	Token = client.Token
	// Leader is the leader of an election, or the holder of a lock.
	Leader = client.Leader
)

// WithToken makes a write fail with ErrTokenLost unless the token still holds its lock. The key must be in the lock's
// namespace.
func WithToken(t Token) PutOption { return client.WithToken(t) }

// locker returns a client of this node for calls about locks.
func (n *Node) locker() *client.Client { return n.control.Client() }

// Lock blocks until it holds the lock "NS/NAME", where NS is an ordered namespace. Waiters are served in order of arrival. If a
// holder dies, the lock is released after its time to live: 15 s, or that of WithTTL, rounded up to seconds.
//
// Pass the lock's fencing token with each write that it protects (WithToken, Txn.Token). A holder that was paused for longer
// than the time to live may not know that it has lost the lock, but such writes are then refused.
func (n *Node) Lock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return n.locker().Lock(ctx, name, opts...)
}

// TryLock is like Lock, but does not wait. It returns ErrConflict if the lock has a holder or waiters.
func (n *Node) TryLock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return n.locker().TryLock(ctx, name, opts...)
}

// Elect blocks until this candidate leads, and returns the leadership as a lock. Others read value with Leader.
func (n *Node) Elect(ctx context.Context, name string, value []byte, opts ...PutOption) (*Lock, error) {
	return n.locker().Elect(ctx, name, value, opts...)
}

// Leader returns the leader of an election, or ErrNotFound if there is none.
func (n *Node) Leader(ctx context.Context, name string) (Leader, error) {
	return n.locker().Leader(ctx, name)
}

// Leaders yields the current leader of an election, and then each change: another leader, another value, or no leader. Of
// several quick changes it may yield only the last. After the first result it retries transient errors. Any other error, such
// as that of ctx, ends the sequence.
func (n *Node) Leaders(ctx context.Context, name string) iter.Seq2[Leader, error] {
	return n.locker().Leaders(ctx, name)
}

// Guard makes a lock protect the keys under the prefix "NS/PREFIX": every write to them needs the lock's token. If prefixes
// nest, the longest applies. An empty lock removes the guard.
func (n *Node) Guard(ctx context.Context, prefix, lock string) error {
	return n.locker().Guard(ctx, prefix, lock)
}

// Guards returns the guards of a namespace, as a map from prefix to lock name.
func (n *Node) Guards(ctx context.Context, ns string) (map[string]string, error) {
	return n.locker().Guards(ctx, ns)
}
