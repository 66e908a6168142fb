// Package promotion records which peers of a ring are servers: peers of which the operator has said that they will stay.
// It is plain data, is handed the time, and does no I/O. Package access spreads and saves it.
//
// A [Statement] says that one peer is a server, or that it is none any more. It counts if all of this holds:
//
//  1. Its signature is right, for this ring.
//  2. It is not a promotion that the peer has signed itself.
//  3. In a closed ring, the signer's pass is valid now and lets it invite, and the peer was not revoked ([Judge]).
//     The ring's key signs with a pass that it has made out to itself.
//  4. It was not issued more than 10 minutes ahead of this peer's clock. Otherwise no later one could replace it.
//
// A [Set] keeps the latest statement about each peer, and of those the latest [Max]. So peers that have seen the same
// statements hold the same set, in whatever order these came. A signer issues each statement later than the one that it
// replaces ([Set.Next]), so the clocks of inviters need not agree.
//
// Statements are not among the revocations of package pass, since earlier releases refuse a list with a kind that they do not know.
//
// # Encoding
//
// A list is its statements, one after the other. Integers are big-endian.
//
//	format 1, peer 32, server 1, issued 8 (milliseconds since 1970), signer 32, length of the pass 1, pass, signature 64
//
// What is signed is "chorus/promotion/1", a zero byte, the ring's ID, and all fields before the signature.
package promotion
