// Package mesh is this peer among the others: who it is, who else is in the ring, what peers are
// called, and how one of them is called. All other parts of a node are built on it.
//
// It owns
//
//   - the peer's identity: its peer ID, and the incarnation of its disk. Both together are the
//     voter that shards count on. A peer that lost its disk has another incarnation, so nobody
//     takes it for the replica that it was;
//   - the view of the ring that operations go by;
//   - the book of peers, which the home keeps so that a restart needs no address. A short book is
//     saved at once: a peer that is killed in a young ring may know only one other peer;
//   - names of peers, and since when a missing peer is away. Both survive a restart, so that an
//     error can say which peer has to be started;
//   - goroutines that belong to the peer, not to one of its parts.
//
// It does not own membership (package ring), connections and addresses (internal/p2p), or any
// decision about keys and tasks.
//
// # Main types
//
//   - Peer is what all parts of a node share. Each part keeps a pointer to it.
//   - PeersSeen compares each view of the ring with the one before, and remembers the peers that have left it.
//   - Cache is a map with a bound, for what can be found again.
//
// A part that wants something of another peer finds it in Peer.View, and calls it by Call, with a function that
// parses the answer. The Host opens a connection if there is none.
//
// # Calling others
//
// A call that its caller does not bound ends after 5 seconds. Replicas are asked in the order of
// their measured round trips: this peer first, then the nearest, then those not measured yet, and
// last those that the ring suspects or misses. A read that waits for four times the slowest round
// trip asks a spare replica too (a hedged request), after at least 5 ms and at most 250 ms.
// Where voters are far, it waits for a round trip and a half.
//
// A wait for another peer is a fixed time plus the round trips that the answer needs (Peer.Trip). The
// fixed time is for disks and busy machines, so it is all that counts on a local network. A long poll has
// no useful time limit, and ends when its peer falls silent (Peer.UntilSilent).
//
// Where a step concerns many peers or shards, up to 32 calls are under way at a time. After the
// first error no more begin.
//
// # Goroutines
//
// All methods may be called from any goroutine. Short tasks run on a pool of goroutines, each of
// which waits a second for more work, because its stack has already grown to the size that calls
// need. When the peer stops, the pool refuses new work and waits for what runs.
package mesh
