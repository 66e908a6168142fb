// Package mvcc is the state machine of ordered namespaces: it applies the entries of a shard's log to keys, leases and locks.
// Two machines that apply the same entries have the same state, whatever their clocks, disks and settings. It owns
//
//   - commands and their versioned encoding, see [Command];
//   - keys, with all their versions since the last compaction, see [Machine.Range] and [Machine.History];
//   - leases, but not their timers; fencing tokens and guards;
//   - restoring keys from a backup, and importing those of another store, see [Restore];
//   - deduplication of retried commands, see [RequestID].
//
// The log, the disk and access control belong to the driver under overlay/internal.
//
// # Duties of the caller
//
// A [Machine] has no lock. Apply, Unsaved, Saved and Collect need exclusive access. So do Lean, UseBlocks, SetCacheLimit,
// AgeCache and NoteRead. All other methods only read, and may run concurrently.
//
//	m, err := mvcc.Open(storage)
//	for each committed entry after m.Applied() {
//		result, err := m.Apply(index, term, entry)
//	}
//	batch := m.Unsaved()
//	write(batch.Changes) // atomically, and after all earlier batches
//	m.Saved(batch)       // and the log may be cut up to batch.Index
//
// The driver may delay Unsaved as long as it keeps the log and has the memory, since the machine reads unsaved changes from
// memory. After a crash the driver opens the machine at the last batch that was written, and applies the later entries again.
//
// # The life of a command
//
//  1. Apply decodes the entry. If its [RequestID] shows a duplicate, Apply returns the earlier answer (see once).
//  2. The command writes to a layer in memory. A refusal drops that layer, so nothing has changed.
//  3. commit merges the layer into the next one, and updates counts, leases and lock holders.
//  4. Unsaved hands that layer to the driver as a batch. Reads search all layers, and then storage. Saved drops the layers that
//     are on disk.
//
// # Invariants
//
// Replicas agree because each result depends only on the entries. Caches, indexes (sparse counts, holders, the
// boundaries of counts) and the layout of the history may differ between replicas, and must not affect any result. For
// the same reason the limits of a command are part of its format.
//
// A [Hasher] computes a hash of what must be equal, so that replicas can check that. A change to what it covers needs a new HashVersion.
//
// # History in blocks
//
// After [Machine.UseBlocks] the events of a batch share stored values of about 8 KiB (blocks.go). Each event there carries the version
// that it replaces, so nothing needs an old block, and Collect deletes it whole. Values of more than 256 bytes lie under keys of
// their own in both layouts. A namespace may have single events from before its first block.
//
// A state with blocks has a newer format. An [Expander] translates it into one with single events, for a copy that any release reads.
//
// # Damage
//
// An error of the storage ends a read or a command, and is never taken for a missing key. [Mend] fills the holes that a disk has left
// in a stored state, with what other replicas [Lend] it.
//
// # The cache
//
// A machine caches nothing until [Machine.SetCacheLimit] allows it (cache.go). It then keeps
//
//   - all keys of each interval (see below) that commands or reads use often, without their long values;
//   - the new blocks and long values of namespaces that are being read, and the long values of keys that are read often.
//
// Reads must not change the machine, so the driver tells it of a sample of them with [Machine.NoteRead]. The driver also calls
// [Machine.AgeCache] now and then, which frees what is no longer used.
//
// # Large commands
//
// A command with Command.Large has a newer format, and higher limits: MaxLargeCommand, MaxLargeOps, and ranges of any size. A
// proposer sets it only if the command needs it and all replicas know it. From the first such command on the stored state has a
// newer format too. So an earlier release stops with ErrNewer, at the entry or at a snapshot, and cannot diverge.
//
// Such a command keeps its entry short, and its memory small, in two ways:
//
//   - It omits responses beyond 2 MiB. The proposer reads them afterwards, in pages, from the revisions before and after the
//     transaction (Result.Complete). So a duplicate has the whole answer too.
//   - A delete of more than a few thousand keys only counts them, takes its revision, and records the range. So does the end of
//     such a lease. From then on the delete is certain, and the namespace is busy (Machine.Busy): it refuses commands with ErrBusy,
//     and the caller makes reads wait. Each Command.Resume removes the next keys, and writes their events. Entries of other
//     namespaces run between these steps, and after a crash the steps go on.
//
// # The cost of a range
//
// Counts divide a namespace into intervals of about 100 live keys (counts.go). They give the number of keys in a range, and let a
// range be read backwards. An interval with many deleted keys keeps its live ones in memory (sparse.go). So a page in key order,
// rising or falling, costs about as much as it has keys, however many the range has or had. Two reads cost more: one in another
// order reads all live keys of its range, and one at a past revision also reads the changes since, or the keys that were deleted.
//
// # Semantics
//
// The semantics are those of etcd's API, version 3. A namespace begins at revision 1, and each transaction that changes a key
// takes the next one. Reads, and deletes that find nothing, take none. A key has a create revision, a mod revision and a
// version. An expired lease deletes all its keys in one revision.
//
// Compacting to revision C keeps what a read at C or later needs, and all events from C on. Machine.Collect then frees the
// space in small steps.
//
// # Locks
//
// Locks follow etcd's recipe, so that all kinds of client can share one. A candidate for the lock LOCK puts the key
// "LOCK/<lease ID in hex>", attached to its lease. The key with the lowest create revision holds the lock, and that revision is
// the holder's [Token]. So each holder has a higher token. The entry that deletes the holder's key, by a release or an expiry,
// makes the next key the holder.
//
// A transaction with a token is refused if that token no longer holds the lock. A [Guard] also refuses writes without a token.
package mvcc
