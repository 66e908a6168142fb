// Package rollback finds out that this peer's disk is older than what the peer has acknowledged, as after its home, or
// the whole machine, was restored from an old copy.
//
// Others count on what a replica has acknowledged. If it has forgotten that, a majority may no longer hold a write that
// was confirmed. So such a peer must not vote as the same replica. It sets its data aside and starts with an empty disk,
// which the others fill.
//
//  1. The disk numbers its commits. A running peer tells the ring now and then how far it has come: the record
//     "_disk/ID" has the incarnation of the disk and the number, signed by the peer.
//  2. A peer that returns to its ring asks for its record before it serves. If that is of the same incarnation and
//     has a higher number than the disk, the disk is old.
//
// Only the peer's own signature counts, so no member can have another one drop its data. What was acknowledged since
// the last record is not covered: that is a minute, or leastNews commits of a peer that has little to do.
package rollback
