package mvcc

import "fmt"

// Limits of a command. They decide what an entry does, so all replicas must agree on them. Changing one needs a new command
// format.
const (
	// MaxCommand bounds an encoded command without Command.Large, in bytes. It is etcd's bound of a request.
	MaxCommand = 3 << 19
	// MaxNamespace bounds the name of a namespace, in bytes.
	MaxNamespace = 1 << 10
	// MaxKey bounds a key, in bytes.
	MaxKey = 8 << 10
	// MaxValue bounds a value, in bytes.
	MaxValue = MaxCommand
	// MaxOps bounds how deep transactions nest. Without Command.Large it also bounds the comparisons of a transaction, and the
	// operations that it runs, nested ones included.
	MaxOps = 128
	// maxTree bounds the comparisons and operations in all branches of a transaction together.
	maxTree = 8 * MaxOps

	// MaxLargeCommand bounds an encoded command with Command.Large, in bytes. One of more than 2 MiB is compressed, and may have
	// had 32 MiB before.
	MaxLargeCommand = 4<<20 - 64<<10
	// MaxLargeOps bounds the comparisons and operations in all branches of such a command together.
	MaxLargeOps = 1 << 20
)

// Command is what an entry of the log does. Exactly one of the fields after Namespace is set.
type Command struct {
	ID RequestID
	// Large lifts the limits of the command, see Large commands in the package's documentation. Earlier releases stop at such a
	// command with ErrNewer, and cannot open the machine after it.
	Large     bool
	Namespace string // not for Marker and Jump, which concern the whole shard

	Txn     *Txn
	Compact int64   // revisions below this one may be discarded; it must not be in the future
	Grant   *Lease  // a new lease; with ID 0 the machine chooses the ID, see Result.Lease
	Revoke  int64   // ends the lease with this ID, and deletes its keys
	Expire  *Expiry // ends a lease whose time is over
	Guard   *Guard
	Drop    bool   // deletes the namespace and all its data; its revisions start over
	Marker  uint64 // an epoch, see Machine.Epoch
	Jump    int64  // all namespaces skip this many revisions, and earlier ones count as compacted
	Restore *Restore
	Resume  bool // takes the next step of a long deletion, if the namespace is busy with one; it needs Large
}

// RequestID makes a command take effect once, however often it is in the log. A duplicate changes nothing, and gets the answer
// of the first.
type RequestID struct {
	Client uint64 // random, new for each run of a proposer; 0: no deduplication
	Seq    uint64 // rises with each command of the client, from 1
	Done   uint64 // the client waits for no answer below this Seq
	// Known is an index that the shard had applied before this command was first proposed, such as the client's newest
	// Result.Index, or 0. A retry keeps it. See ErrClientForgotten.
	Known uint64
}

// Lease is a time to live that keys share.
type Lease struct {
	ID      int64  // above 0
	TTL     int64  // seconds, from 1 to MaxTTL
	Granted uint64 // index of the entry that granted it, or 0 while an import hides it; set by the machine
	Keys    int    // number of attached keys; set by the machine
}

// MaxTTL is the longest time to live of a lease, in seconds. It is etcd's.
const MaxTTL = 9_000_000_000

// Expiry ends a lease, but only if the entry's term is Term and the lease was granted at index Granted. So a deposed leader
// cannot end a lease that its successor has renewed.
type Expiry struct {
	Lease   int64
	Granted uint64 // Lease.Granted
	Term    uint64 // of the leader that proposes it
}

// Guard makes a lock protect the keys under Prefix: a transaction that writes one needs a Token of Lock. The lock's own queue
// is exempt. If prefixes nest, the longest applies. An empty Lock removes the guard of exactly this Prefix.
type Guard struct{ Prefix, Lock []byte }

// Token is a fencing token: it proves that a lock is held. See Locks in the package's documentation.
type Token struct {
	Lock     []byte
	Revision int64 // create revision of the holder's key
}

// Check returns the error that Apply would give if c is malformed. A proposer calls it first, to keep bad commands out of the
// log.
func (c *Command) Check() error {
	set := 0
	for _, is := range [...]bool{
		c.Txn != nil, c.Compact != 0, c.Grant != nil, c.Revoke != 0, c.Expire != nil, c.Guard != nil, c.Drop, c.Marker != 0,
		c.Jump != 0, c.Restore != nil, c.Resume,
	} {
		if is {
			set++
		}
	}
	shard := c.Marker != 0 || c.Jump != 0
	switch {
	case set != 1:
		return fmt.Errorf("command does %d things, want 1: %w", set, ErrBadCommand)
	case (c.Namespace == "") != shard:
		return fmt.Errorf("command for namespace %q: %w", c.Namespace, ErrBadCommand)
	case len(c.Namespace) > MaxNamespace:
		return fmt.Errorf("namespace of %d bytes: %w", len(c.Namespace), ErrTooLarge)
	case c.ID.Client != 0 && (c.ID.Seq == 0 || c.ID.Done > c.ID.Seq):
		return fmt.Errorf("request %d of a client that is done up to %d: %w", c.ID.Seq, c.ID.Done, ErrBadCommand)
	case c.Compact < 0 || c.Jump < 0 || c.Jump > maxJump:
		return fmt.Errorf("command with revision %d: %w", c.Compact+c.Jump, ErrBadCommand)
	case c.Grant != nil:
		return c.Grant.check()
	case c.Guard != nil:
		return c.Guard.check()
	case c.Restore != nil && c.Restore.imports() && !c.Large:
		return fmt.Errorf("step of an import that is not large: %w", ErrBadCommand)
	case c.Restore != nil:
		return c.Restore.check(c.Namespace)
	case c.Txn != nil:
		return c.Txn.check(c.Large)
	case c.Resume && !c.Large:
		return fmt.Errorf("step of a deletion that is not large: %w", ErrBadCommand)
	case c.Expire != nil && c.Expire.Lease == 0:
		return fmt.Errorf("expiry of no lease: %w", ErrBadCommand)
	}
	return nil
}

// maxJump leaves room for 2^20 jumps.
const maxJump = 1 << 42

func (l *Lease) check() error {
	if l.TTL < 1 || l.TTL > MaxTTL {
		return fmt.Errorf("time to live of %d s: %w", l.TTL, ErrBadTTL)
	}
	if l.ID < 0 {
		return fmt.Errorf("lease %d: %w", l.ID, ErrBadCommand)
	}
	return nil
}

func (g *Guard) check() error {
	if len(g.Prefix) > MaxKey || len(g.Lock) > MaxKey {
		return fmt.Errorf("guard of a key that is too long: %w", ErrTooLarge)
	}
	return nil
}
