package service

import (
	"context"

	"github.com/chorus-net/chorus/store/mvcc"
)

// Service serves the ordered namespaces of a ring. It may be used by many goroutines.
type Service interface {
	// Do runs a command exactly once, and sets its ID for that. Result.Err says why a command was refused, and then nothing has
	// changed. The error result is about reaching the namespace. Do sets Command.Large if the command needs it, and no response of
	// its result is omitted.
	Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error)
	// Range reads a page. The read is linearizable unless serializable is set. Then it may be stale, and needs no majority.
	Range(ctx context.Context, ns string, r mvcc.Range, serializable bool) (mvcc.RangeResult, error)
	// Status returns the size of a namespace. The read is linearizable.
	Status(ctx context.Context, ns string) (mvcc.Status, error)
	// Follow returns all changes of a namespace from a revision on, or from the next one if it is 0.
	Follow(ctx context.Context, ns string, from int64) (Follower, error)

	// Renew restarts a lease's time to live, and returns it in seconds.
	Renew(ctx context.Context, ns string, lease int64) (ttl int64, err error)
	// TimeToLive returns a lease, how many seconds remain, and all its keys, unless ctx is from WithFirstKeys.
	TimeToLive(ctx context.Context, ns string, lease int64) (l mvcc.Lease, remaining int64, keys [][]byte, err error)
	// Leases returns the IDs of all leases, sorted.
	Leases(ctx context.Context, ns string) ([]int64, error)
}

type firstKeys struct{}

// WithFirstKeys returns a context under which TimeToLive may return only the first keys of a lease, and count only those. That
// saves a caller who needs none of them the time to read very many.
func WithFirstKeys(ctx context.Context) context.Context {
	return context.WithValue(ctx, firstKeys{}, true)
}

// NeedsAllKeys reports whether TimeToLive must return all keys under ctx.
func NeedsAllKeys(ctx context.Context) bool { return ctx.Value(firstKeys{}) == nil }

// Follower yields the changes of a namespace, each once and in order. Only Close may be called concurrently.
type Follower interface {
	// Next waits for changes. It returns whole revisions, and the revision through which all were returned, which can rise
	// without events. mvcc.ErrCompacted means that unread changes are gone, or that the namespace was created again.
	// The events of a revision of more than 2 MiB may lack Prev, which a Range at the revision before finds.
	Next(ctx context.Context) (events []mvcc.Event, upTo int64, err error)
	Close() error
}
