// Package clone stops the later of two processes that run with one identity, as after a home was
// copied and both copies were started.
//
// It owns the search for such a process and the orderly stop. How another process is found and
// proven is internal/p2p's (clone.go there).
//
// Two processes with one identity are dangerous for data. Others count on them as on one replica,
// and each write reaches only one of the two.
//
//  1. A peer asks others whether its identity answers from a second place: before it joins, and
//     every 30 seconds after that. The two cannot find each other directly, since a libp2p host
//     never dials its own ID.
//  2. Only a proof counts: a signature by the shared key over a number that this peer has just
//     drawn. So no member can stop another one by a lie.
//  3. The process that served the ring first goes on. The later one takes no more writes, gives the
//     other replicas what it may have taken since its start, and stops. Node.Err then says why.
package clone
