package overlay

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/overlay/client"
)

// Locks and elections of ordered namespaces.
type (
	// Lock is a lock that is held, or an election that was won.
	Lock = client.Lock
	// Token proves that a lock is held. It rises with each holder.
	Token = client.Token
	// Leader is who leads an election, or holds a lock.
	Leader = client.Leader
)

// WithToken has a write refused unless the lock is still held by its token: the error is ErrTokenLost. The key is in the
// ordered namespace of the lock.
func WithToken(t Token) PutOption { return client.WithToken(t) }

// locker returns a client of this node for calls about locks.
func (n *Node) locker() *client.Client { return n.control.Client() }

// Lock waits for its turn, and returns the lock with the name "NS/NAME", where NS is an ordered namespace. Waiters are
// served in the order in which they came. A lock whose holder has died passes on when its time to live is over: 15 s, or
// that of WithTTL in whole seconds.
//
// Whoever writes what the lock protects shows its token (WithToken, Txn.Token). A holder that stood still for longer than
// the time to live may not know yet that the lock has passed on, but its writes are refused.
func (n *Node) Lock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return n.locker().Lock(ctx, name, opts...)
}

// TryLock is Lock for who does not want to wait. If somebody holds the lock, or waits for it, the error is ErrConflict.
func (n *Node) TryLock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	return n.locker().TryLock(ctx, name, opts...)
}

// Elect waits until this candidate leads, and returns its leadership as a lock. Others read the value by Leader.
func (n *Node) Elect(ctx context.Context, name string, value []byte, opts ...PutOption) (*Lock, error) {
	return n.locker().Elect(ctx, name, value, opts...)
}

// Leader returns who leads an election. The error is ErrNotFound if nobody does.
func (n *Node) Leader(ctx context.Context, name string) (Leader, error) {
	return n.locker().Leader(ctx, name)
}

// Leaders returns who leads an election now, and then each change: another leader, another value, or nobody. Of several
// changes at once the last one shows. It waits for peers that do not answer. An error is the last thing that it returns,
// such as that of the context.
func (n *Node) Leaders(ctx context.Context, name string) iter.Seq2[Leader, error] {
	return n.locker().Leaders(ctx, name)
}

// Guard has a lock protect all keys that begin with a prefix, "NS/PREFIX": they take no write without its token, whoever
// writes. Where prefixes nest, the longest counts. An empty lock ends the protection of the prefix.
func (n *Node) Guard(ctx context.Context, prefix, lock string) error {
	return n.locker().Guard(ctx, prefix, lock)
}

// Guards returns which locks guard keys of a namespace: their names by the prefixes of the keys.
func (n *Node) Guards(ctx context.Context, ns string) (map[string]string, error) {
	return n.locker().Guards(ctx, ns)
}
