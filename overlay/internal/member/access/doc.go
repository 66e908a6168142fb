// Package access decides who may be in a closed ring, and finds the ring when a peer starts.
//
// It owns this peer's pass, the ring's key if this peer has it, the revocations, the tokens spent here, and the guests let in
// here. Package bootstrap/pass decides what is valid. Package internal/p2p checks connections, and asks this package during the
// handshake.
//
//	Access  what the other parts call: to find the ring, invite, revoke, rotate the key
//	Finder  asks other peers which ring they are in, and whether they let this one in
//	Gate    knows who may be in the ring, and answers handshakes and newcomers
//	Gossip  spreads revocations and key changes
//	Servers keeps and spreads who is a server, also in an open ring
//
// # Entering
//
// An inviter prints a token. The newcomer shows it to that inviter, or to another one if the token allows it, and gets a pass.
// A running inviter must redeem the token, because a newcomer could evade an offline check of the expiry with a false date.
//
//  1. The inviter asks up to 8 peers for new revocations, for at most a second. One may have just voided the token.
//  2. It checks the token, and marks a single-use one as spent on disk.
//  3. It answers with the ring's description, the pass, and the key changes that the newcomer needs. If the answer is lost, the
//     same peer may ask again, but no other.
//
// A newcomer whose clock is more than 10 minutes off is refused. Either clock may be the wrong one, so both sides report the
// difference.
//
// # Revocations
//
// A revocation expels a peer for good. A key change, or rotation, replaces the ring's key. Both are signed statements of type
// pass.Decree, as are the links that name the inviters. All peers keep all of them, and spread them by gossip:
//
//   - A peer that learns of one closes the connections that it forbids, and pushes it to 8 random peers.
//   - Every 10 seconds each peer compares its whole set with one random peer.
//
// In a model of 1,000 peers that loses 30% of the calls, the last peer knows after at most 36 seconds. Revocations do not
// expire, since the revoked peer could show a later pass. Their number is bounded (package pass, What is kept).
//
// # Servers
//
// An inviter signs that a peer is a server, when the operator promotes it or when it redeems a token for servers. Package
// promotion says which such statements count. Each peer keeps them on its disk, and pushes new ones to 8 random peers. It compares
// its whole set with peers that come or return, and with a random one every 10 seconds. A peer without statements calls nobody.
// Servers only change what the leaders of shards propose, so peers that differ for a moment cost a move, and never data.
//
// The ring's key makes an inviter of a member by announcing its link. The member takes that link as its pass.
//
// # A new ring key
//
// What an inviter signs does not name the ring's key. So a rotation signs only the inviters' links and the revocations again.
// With these links any peer can renew any old pass by itself, so no member has to be asked, and none that was away is lost. A
// peer that meets a pass under an unknown key asks members for the key changes, as a stranger may.
//
// The new key is on disk before any other peer hears of it. Otherwise a crash could leave a ring whose key nobody has. A peer
// switches to its renewed pass halfway through the overlap of both keys, when the others know the new one. Its certificate
// still shows the pass that it started with, which the others renew in the same way.
//
// Methods may be called from any goroutine. Those that the handshake calls never wait for the disk or for another peer. One
// goroutine runs the gossip, one that of servers, and one saves the list of guests.
package access
