// Package scrub reads all of a peer's data from time to time, so that damage is found while other peers still have good copies.
//
// It owns when the disk is read and how fast (scrubber.go), what is remembered of that (pass.go), and peer verify, for running
// peers (verify.go) and for a stopped home (home.go). It repairs nothing. Package disk mends its own files, package repair fetches
// damaged records, and the ordered logs and the registers act on the doubts that a scrub adds.
//
// # A pass
//
// A pass goes through the disk in steps of 256 KiB. Each step gives way to requests (replica.Throttle), and is followed by the pause
// that the rate asks for. The cursor is saved every ten seconds, and when the peer stops. Between two passes the peer wakes once
// an hour, to look at the wall clock. The first pass of a disk comes after half a period to a whole one, so that peers which
// were started together do not read together.
//
// The damaged values of a pass are kept in memory, and are read again until they are intact or gone. A peer that starts with some
// left makes a pass at once, which finds them again.
//
// # peer verify
//
// A verification begins a pass from the first key, without the pauses. It joins a pass that another verification has begun.
// The client asks for the progress several times a second. If nobody has asked for five seconds, the pass goes on at the usual rate.
// So the peer keeps nothing for a client, and a client may stop at any time. After the repairs the client has each peer compare the
// replicas of its ordered shards, one shard in a call, but for those that another peer has compared.
//
// The methods of a Scrubber may be called from any goroutine.
package scrub
