// Package access decides who may be in a closed ring, and finds the ring when a peer starts.
//
// It owns what this peer knows of the ring's rules: the ring's key, if it has that, its own pass,
// the revocations, the tokens spent here, and the guests that it let in. What makes a pass or a
// revocation valid is package bootstrap/pass's. Connections are checked by internal/p2p, which asks
// this package during the handshake.
//
//	Access  what the other parts of the peer call: to find the ring, invite, revoke, rotate the key
//	Finder  asks other peers which ring they are in, and whether they let this one in
//	Gate    knows who may be in the ring, and answers the handshake and newcomers
//	Gossip  spreads revocations and keys among the peers
//
// # Entering
//
// An inviter prints a token. The newcomer shows it to the inviter, or to another one if the token
// allows that, and gets a pass. A token is no pass by itself: an inviter that runs must redeem it.
// An expiry that the newcomer could check offline could be evaded with an older date.
//
//  1. The inviter asks up to 8 peers for news, for a second at most: a revocation may have voided
//     the token a moment ago.
//  2. It checks the token. One for a single use is noted as spent on disk.
//  3. It answers with the ring's description, the pass, and the revocations and keys that the newcomer
//     needs. If the answer is lost, the same peer may ask again, and no other.
//
// A newcomer whose clock is more than 10 minutes off is refused with the difference. Nobody can
// tell which of the two clocks is wrong, so both sides are told.
//
// # Revocations
//
// A revocation puts a peer out for good, and a rotation replaces the ring's key. Both are signed
// statements of type pass.Decree, which this package calls decrees. All peers keep all of them, and
// learn of them by gossip:
//
//   - Whoever learns of one ends the connections that it forbids, and pushes it to 8 random peers.
//   - Every 10 seconds each peer compares all that it knows with one random peer.
//
// In a model of 1,000 peers with 30% of the calls lost, the last peer knows after 36 seconds at
// most. Revocations do not expire, since the peer in question could show a pass that was made
// later. Their number is bounded (package pass, What is kept).
//
// # A new ring key
//
// What an inviter signs does not name the ring's key. So a rotation makes only the links of the
// inviters anew, and the revocations. Whoever knows these links turns every old pass into a new one
// by itself: no member has to be asked, and none that was away is lost. A peer that met passes of a
// key that it does not know asks members for the news, as a stranger may.
//
// The new key is on disk before any other peer hears of it. Otherwise a crash could leave a ring
// whose key nobody has. A peer goes over to its renewed pass in the middle of the overlap of both
// keys, when the others have heard of the new one. Its certificate goes on showing the pass of its
// start, which others renew by the same decrees.
//
// Methods may be called from any goroutine. Those that the handshake calls never wait for the disk
// or for another peer. One goroutine spreads decrees, and one keeps the list of guests.
package access
