package members

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"github.com/chorus-net/chorus/store/mvcc"
)

// ErrNoLeader says that this peer reaches no leader of the namespace, and has tried for longer than a failover takes.
var ErrNoLeader = errors.New("this peer reaches no leader of the namespace")

// Cluster is the peers that serve one namespace in one protocol, as one of them sees them. Any goroutine may call it.
type Cluster interface {
	// Members returns the list for a client whose connection ends at local, sorted by ID. It leaves out the peers that this
	// client cannot reach, and always has this peer. It asks nobody, so it needs no majority.
	Members(local net.Addr) []Member
	// Changed returns a channel that is closed when the list may have changed. Call it before Members.
	Changed() <-chan struct{}
	// RequireLeader returns ErrNoLeader if there is no leader, and waits while that is not known. Otherwise it returns a context
	// that ends with the cause ErrNoLeader when the leader is lost. The caller calls done when it needs a leader no longer.
	RequireLeader(ctx context.Context) (led context.Context, done context.CancelFunc, err error)
	// Log describes the log at the leader that answered last. If that one is gone, it describes this peer's replica.
	Log(ctx context.Context) Log
	// Replica returns the size of this peer's replica, which may be stale. It asks nobody. ok is false if the peer has none.
	Replica() (s mvcc.Status, ok bool)
	// Full reports whether too few replicas have room for a write of the largest size. It needs no leader.
	Full(ctx context.Context) bool
}

// Member is a peer that serves the namespace.
type Member struct {
	ID   uint64 // the same at all peers, for as long as the peer has its identity
	Name string
	Self bool // it is this peer
	Away bool // it is down, or has not opened its port since it started
	TLS  bool
	// Addrs have the form host:port. Only Self may have none. Then the address that the client has used is the best one.
	Addrs []string
}

// Log is the progress of a namespace's Raft log. Other namespaces may share that log.
type Log struct {
	Leader        uint64 // the ID that the leader has as a Member, whether it is one or not; 0: not known
	Term, Index   uint64 // of the last entry
	Applied       uint64 // the last index that this peer has applied; Index if it has no replica
	LeaderChanges uint64 // that this peer's replica has seen since the peer started
}

// ID hashes names to an ID. It is never 0, which etcd takes for none. A Member's ID is that of the ring's ID, the namespace and
// the peer's ID.
func ID(names ...string) uint64 {
	h := sha256.New()
	for _, name := range names {
		fmt.Fprintf(h, "%d:%s", len(name), name)
	}
	return max(binary.BigEndian.Uint64(h.Sum(nil)), 1)
}

// Alone is the Cluster of a server whose namespace is in its own process. It has one member, which always leads.
type Alone struct{ Member Member }

// Members implements Cluster.
func (a Alone) Members(net.Addr) []Member {
	a.Member.Self = true
	return []Member{a.Member}
}

// Changed implements Cluster.
func (Alone) Changed() <-chan struct{} { return nil }

// RequireLeader implements Cluster.
func (Alone) RequireLeader(ctx context.Context) (context.Context, context.CancelFunc, error) {
	return ctx, func() {}, nil
}

// Log implements Cluster.
func (a Alone) Log(context.Context) Log { return Log{Leader: a.Member.ID, Term: 1} }

// Replica implements Cluster.
func (Alone) Replica() (mvcc.Status, bool) { return mvcc.Status{}, false }

// Full implements Cluster.
func (Alone) Full(context.Context) bool { return false }
