// Package repair makes the replicas of a shard alike (anti-entropy). A replica misses writes while
// it is down or cut off, and nobody may ever read what it missed, so that read repair alone would
// not do.
//
// It owns the comparisons of replicas, the pulls that follow from them, and what this peer knows
// about the lag of itself and of others. The hash trees and the steps of a pull are package store's
// (Reconciliation). The records and the answers to others are package replica's, which asks this
// package when a shard needs to catch up.
//
// Replicas pull, none pushes. So a replica is never made to store more than it asked for, and the
// work is done by whoever lacks something. The one exception is below (Handing back).
//
// # Main types
//
//   - Repairer does all that is described here. The other types are parts of it.
//   - Source is a voter from which a shard is pulled, with the configuration by which that is done.
//   - Progress is how far this peer has caught up as a new voter.
//   - SafeTimes and Lags are what this peer and the others may lack, see below.
//
// # A round
//
// Every 30 seconds (Config.RepairEvery), and soon after a peer came back, a peer compares all
// shards that it shares with each of the others:
//
//  1. It sends its fingerprints of the shards in one call, and is told which differ.
//  2. It asks again 200 ms later. Writes under way reach replicas at different times, and most
//     differences are gone by then.
//  3. For each shard that still differs it walks down the other's hash tree to the keys in
//     question.
//  4. It pulls the records that are newer there, and remembers what the other one lacks.
//
// The answer also has the configurations that differ. The peer learns newer ones, and tells a voter that does not know of its seat.
//
// One peer has a minute in a round, then the next one's turn comes: a slow replica must not hold up
// the others. If that was too short for a large shard, the next round goes on where it stopped. After a round that found something another one follows within a second.
//
// # New voters
//
// A peer that is to become a voter compares every key, unless the fingerprints agree. It starts
// when it learns the configuration that names it, and says from which voters it has everything when
// the leader asks. It counts as a voter only after it has synchronised from enough of them (package
// store, Why no acknowledged write is lost).
//
// What is pulled is stored only while the shard is still at the epoch at which the pull began.
// After that some of it may have been deleted and forgotten, and would come back.
//
// # Damaged records
//
// A record that fails its checksum is reported by whoever reads it (Repairer.Damage). The shard is then compared
// key by key with all its other voters, since more of its records may be damaged. Until all that can be reached
// have answered, this peer refuses reads of the keys in question (package replica, Damage). They must also be so
// many that one of them has each write that a majority acknowledged: both others of three voters, or three of five.
// Shards whose files the disk misses when it opens count as damaged from the start. In a large shard the comparison
// takes several attempts, each of which goes on where the one before was cut off. If a record stays damaged, the
// pause between two attempts grows to a minute.
//
// # Handing back
//
// A shard can go on by force while some of its voters are away, and one that was made anew from a backup
// goes on without any of them. A voter that returns may then hold writes that were acknowledged and that no
// present voter has. Nobody pulls from it before it has a vote again, which takes up to a day, and it may
// get none. So it hands back what the members lack, as soon as it has learned the new configuration.
//
// # Safe time
//
// The safe time of a shard is the time up to which this peer holds all that was acknowledged. For
// each other voter the peer remembers when its last comparison began that ended with both alike;
// the oldest of these times is the safe time. Watches rely on it, and so does the health of the
// ring. A voter that is cut off goes on answering, but its safe time stands still, and thus tells
// that it may have missed deletes.
//
// # Lag
//
// What a voter seemed to lack is checked once more before it is reported, since writes may have
// been under way. A voter that was away counts as lacking everything until it has been compared.
//
// One goroutine runs the rounds. At most 16 pulls are under way at a time, 8 of them for rounds, so
// that new voters always find room. Steps that use the disk give way to requests (package replica,
// Load).
package repair
