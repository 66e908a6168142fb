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
// The disk keeps the ranges of keys in which it may have lost changes (disk.Doubt). Whoever reads a record that fails its
// checksum reports it (Repairer.Damage), and its key becomes a doubt too. This replica answers for no key in doubt
// (package replica, Damage). It gives other replicas what it has left, with store.StatusDamaged, so that damaged replicas
// repair each other.
//
// A goroutine of its own restores such shards. It pulls the keys in doubt from each other voter, and asks the voter for its
// own doubts. For each key it then counts the voters that have no doubt there:
//
//   - So many that one of them is in each majority: the doubt ends.
//   - Fewer, and a voter has not answered: the doubt stays. The pause between two attempts grows to a minute. A voter that
//     was forgotten, or is back with another disk, is not waited for.
//   - Fewer, and all have answered: a write may have been acknowledged without them, and nothing can prove the opposite.
//     The doubt ends with a warning, unless they turn out to have been behind. They were if they lacked records that the
//     damaged voters still have, or if their copy is not the version that this replica's fingerprint counts. Then they
//     are told to doubt the keys too. So are all voters that lack a record which is unreadable here.
//   - None: the key is lost. The doubt stays until the key is written anew, or the operator accepts the loss.
//
// So a loss is stored nowhere: it is a doubt that all voters have, and a restart finds it again.
//
// A record in a doubted range may be back after its removal. All voters have what counts at or below the horizon. So
// ordinary pulls take no such record from a damaged voter, and a replica removes one that the voters without doubts lack.
//
// A replica whose registers are in doubt may have forgotten a promise, or a ballot that it has accepted and that is about
// to be chosen. It first has the shard begin a new epoch, which outranks all of those ballots (package store, Registers).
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
// One goroutine runs the rounds, and one restores.
// At most 16 pulls are under way at a time, 8 of them for rounds, so that new voters find room.
// Steps that use the disk give way to requests (package replica, Load).
package repair
