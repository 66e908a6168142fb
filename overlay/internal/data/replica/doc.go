// Package replica keeps this peer's copies of shards, and answers for them: it has both ends of the
// store.* calls between peers.
//
// It owns the configurations that this peer knows, the acceptor's state of its shards, the peer's
// clock, the fences of namespaces, the log of recent changes, and for how long each peer has been
// in the ring. It does not own what a record or a configuration means (package store), the files
// (store/disk), or the decision who keeps a shard (package placement). Bringing replicas up to date
// is package repair's.
//
// Operations of this peer on its own shards take the same path as those of others, without network
// and encoding.
//
// # Main types
//
//   - Local is this peer's storage. It holds all of the following, and has a method Ask for each call to
//     another replica.
//   - Server answers such calls. Each method is one of them.
//   - Shards has the newest configuration of each shard, and what this peer promised as an acceptor. It admits
//     requests, and counts the writes that are on their way to the disk.
//   - Clock issues the versions of writes.
//   - Fences, ChangeLog and Tenure are explained below.
//
// # A write
//
//  1. The record is decoded, and refused if it has a bad format, is a register, or lacks the
//     signature that its namespace demands.
//  2. A newer configuration that came with the request is learnt.
//  3. The epoch is checked. A request of an older epoch is answered with the newer configuration.
//  4. A record is refused if its version is too far ahead of this peer's clock, if it is at or
//     below the horizon, up to which the shard is settled, or if its namespace is fenced off.
//  5. The record is queued for the disk in the same step as it is admitted. The answer leaves when
//     it is synced.
//
// # A configuration counts when it is on disk
//
// From the moment that a peer learns a newer configuration it serves nothing by older epochs. It
// answers, votes and hands records over by the new configuration only once that is saved. Not to
// answer is safe at any time. But if a peer answered and then forgot the configuration in a crash, it
// would serve the old epoch again, beside the voters of the new one.
//
// Writes that were admitted under the former epoch may still wait for the disk when the epoch
// changes. InFlight counts them, and whoever hands a shard over waits until they are synced.
// Without that the copy could lack a write that is acknowledged a moment later.
//
// # Clock
//
// Versions come from a hybrid logical clock. It never issues one above a ceiling that is on disk,
// so that no version repeats after a restart, whatever happened to the wall clock.
//
// # Fences
//
// A fence is a record "_fence/NS" in a shard: the shard refuses all keys of namespace NS, because
// they are kept in other shards. A replica that is asked for a fence first stops admitting the
// namespace, then waits for the writes under way, and then looks whether it holds a key of it. If
// it does, it refuses the fence. The order matters: a write between the look and the fence would be
// lost. The peer remembers which namespaces have keys at all, so that a new one costs no search of 256
// shards.
//
// # Tenure
//
// For how long a peer has been in the ring decides which seats it may have (package store, Elders).
// Each peer goes by what it saw itself, and keeps that in its home. It never takes another's word,
// since whoever lied could make an elder of a newcomer. Only the operator's word counts besides, that
// a peer is a server (package access).
//
// # Changes
//
// The last 32,768 changes of this peer's records are kept in memory, in the order in which the disk
// took them. Watches follow this log. A position in it means nothing at another peer or after a
// restart; a random number, drawn at the start, tells such positions apart.
//
// # Load
//
// Work in the background gives way to reads and writes. While this peer serves any, background work
// proceeds one step at a time, and pauses after each for three times as long as the step took, at
// most 100 ms. So it takes a quarter of a processor and of the disk, however much there is to do.
//
// # Damage
//
// This replica does not answer for a key that is in doubt (disk.Doubt), since what it has may be older
// than what it had. Reads, scans and requests about registers are refused with ErrDamaged while package
// repair fetches the key, and with ErrLost if no replica has a good copy. Writes are taken. A chunk is
// served if it is there, because its reader checks it. A shard with doubts takes no part in raising
// the horizon, and its fingerprint agrees with no other.
//
// If the folder cannot be opened at all, the peer sets it aside and starts with an empty disk,
// provided that others are there. That disk has a new incarnation, so the shards take the peer in
// as a new voter, and fill it.
//
// All methods may be called from any goroutine. No lock is held while the disk or another peer is
// waited for.
package replica
