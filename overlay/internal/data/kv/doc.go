// Package kv reads and writes keys by quorum. The peer that is called coordinates the operation,
// like in Dynamo: it finds the replicas of the key, asks them, and answers when enough of them
// have. Any peer can do that for any key.
//
// It owns the operations on plain keys and registers, the settings of namespaces, hinted handoff,
// and the way from a key to its shard. The rules by which an operation is complete are package
// store's; its machines (store.Write, store.Read, store.Scan, store.CAS) say whom to ask next. What
// a replica does with a request is package replica's.
//
//	locate.go, configs.go       find the shard of a key, and the peers that keep it
//	quorum.go                   runs a machine of package store: sends, waits, hedges, and keeps the reason of a failure
//	batcher.go                  has writes to one peer share a call
//	read_batcher.go             has reads that begin together share one
//	backlog.go                  bounds the large writes that a slow replica has not answered
//	write.go, read.go, list.go  the operations on plain keys
//	iterator.go, scan.go        go through the keys of all shards; scan_peers.go asks each peer once for that
//	write_at.go                 writes a record at the version that it has
//	sloppy.go, hints.go         writes while replicas are out of reach
//	cas.go, register.go         registers
//	namespaces.go               the settings of namespaces; settings_cache.go keeps them in memory
//	replica_count.go, banks.go  namespaces with a number of replicas of their own
//	owned.go                    namespaces that belong to one peer
//
// # A write
//
//  1. The namespace's settings give the level, the expiry and the number of replicas, N.
//  2. The key's SHA-256 is its position. The top bits of that, with N, name the shard.
//  3. The shard's configuration, an epoch and its voters, is known, or asked for.
//  4. The record gets a version of this peer's clock, and goes to all voters at once.
//  5. A voter that knows a newer configuration refers to it, and the operation goes on there. If a
//     voter holds a newer version, the record is stamped above it and sent again, so that the later
//     put wins.
//  6. When as many voters have synced the record as the level asks for, the receipt names them.
//
// Writes to one peer that are made at the same time share a call, and so a sync of the disk.
// Whoever brings an answer advances the operation; its caller wakes once, at the end.
//
// A write that failed for want of a quorum may have happened: some replicas may have it.
//
// # A read
//
// A read asks the nearest voters, as many as the level needs, and another one when an answer is
// late. The newest version wins. Voters that returned an older one are repaired in the background.
//
// Replicas refuse the keys that a damaged disk has put in doubt. If too few others are left, the operation
// waits for their repair. It fails at once if they say that no replica has a good copy (package repair).
//
// # Sloppy quorum and hinted handoff
//
// At level sloppy, peers that are no voters keep a record for voters that are out of reach (a
// hint). They write it to the voters when enough of those answer, at the version that it has. If
// the shard is settled beyond that version, the hint is dropped: its key may have been deleted
// since, and the delete forgotten. It is dropped after Config.ReclaimAfter too. A hint is no
// replica, and reads do not see it. A peer that leaves the ring hands its hints over first, or
// passes them on to others.
//
// # Registers
//
// A register changes by compare-and-swap alone, and its calls are linearizable (CASPaxos; package
// store, cas_doc.go). Two courtesies keep peers that change one register from interrupting each
// other for ever. Callers at one peer take turns, and a replica holds back a prepare with a higher
// ballot for up to 100 ms, so that the change that it has just promised to can finish. Nothing
// relies on either.
//
// # Namespaces
//
// The settings of namespace NS are the record "_ns/NS"; package internal/namespace has the table of
// all settings, and says how to add one. A change names the settings that it changes. All others
// stay, also those that only a newer release knows.
//
// A peer goes by the settings that it read for 5 seconds, and reads them again beside the calls
// while the namespace is in use. If no quorum has the settings, the old ones go on to hold: the
// shard with the settings is another than those with the keys, which may be whole.
//
// # Namespaces with an N of their own
//
// Shards come in banks. Bank 0 has the ring's N. Bank n has the same shards over again, each with n
// voters and a chain of configurations of its own. Storing the records of a namespace at only the
// first few voters of a shard would not do: such a record would be at none of the quorums from
// which a shard is handed over.
//
// A bank begins with the first namespace that wants it. One register, "_bank/n", decides once where
// all its shards start, so that two peers that begin it at the same time get the same bank. Its
// first voters are peers that answered: in a large ring the view also shows peers that others
// merely speak of. Until then nobody has anything of the bank, on disk or in memory.
//
// N is decided once, before the first key:
//
//  1. The register "_ns/NS" says that somebody wants another N. That orders attempts.
//  2. A majority of the replicas of every shard of bank 0 fences the namespace off. Each one
//     answers that it has no key of it, and refuses its keys from then on. One that has a key ends
//     the attempt. All fences for one peer share a call and a sync of its disk.
//  3. The register says that the N is decided. It never changes afterwards.
//
// A peer with old settings therefore meets a fence in any quorum, and learns better. So cached
// settings need not be fresh, and no keys ever move between banks. Package store proves it (Banks
// and fences).
//
// # Owned namespaces
//
// Namespace "@ID" belongs to the peer of that ID. The name holds the public key, so no record has
// to say who the owner is, which could itself be forged. A voter can check each record by its bytes
// alone. A list of writers in the settings would have to be read, from a quorum that may lie,
// before every check; grants therefore travel with the records, and end by their expiry.
//
// Records there are signed for one ring, key, version, expiry and value. Voters check before they
// store, by whichever call a record comes. Readers check each reply before it counts: a forged one
// is no answer, and is counted. A peer signs what its owner writes through it, and nothing on
// behalf of guests. Such namespaces have neither registers nor settings, which nothing would sign,
// and cannot be granted to a module.
//
// # Lists
//
// A list merges the pages of all shards in the order of their keys. It shows each key that was
// there all the while, even if shards move meanwhile.
//
//  1. All members of the shards are asked at once, each by one call. A peer answers with the first keys of all its
//     shards, merged, and with the configurations that are newer than the caller's.
//  2. A shard is done when a quorum of one configuration has answered under its epoch. The scan ends when all shards
//     are, so it waits for no peer that it does not need.
//  3. The remaining shards are scanned one by one (store.Scan): those whose members go by different epochs, have
//     damaged records, or are of an older release.
//  4. The result reaches as far as the shortest answer. If the caller needs more, the next scan begins there.
//
// The fences of one shard say which banks have the keys. They are read in the same way, while bank 0 is scanned.
//
// All methods may be called from any goroutine. The context bounds an operation; without a deadline
// it ends after 5 seconds without progress. A large record that is on its way over a slow line is progress (package rpc, Slow lines).
package kv
