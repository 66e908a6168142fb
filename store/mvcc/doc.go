// Package mvcc is the state machine of ordered namespaces: what the entries of a shard's log do to
// keys, leases and locks. Two machines that apply the same entries are the same, whatever their
// clocks, disks and settings are. It owns
//
//   - commands, [Command], with an encoding that says its format;
//   - keys with all their versions since the last compaction, [Machine.Range] and [Machine.History];
//   - leases, but not their clocks; tokens and guards of locks;
//   - bringing keys back from a backup, [Restore];
//   - the answers to commands that may come again, see [RequestID].
//
// It does not own the log, the disk, and who may do what. The driver under overlay/internal does.
//
// # Duties of the caller
//
// A [Machine] has no lock. Apply, Unsaved, Saved and Collect need it for themselves; all other
// methods only read, and may run beside each other.
//
//	m, err := mvcc.Open(storage)
//	for each committed entry after m.Applied() {
//		result, err := m.Apply(index, term, entry)
//	}
//	batch := m.Unsaved()
//	write(batch.Changes) // atomically, and after all earlier batches
//	m.Saved(batch)       // and the log may be cut up to batch.Index
//
// The driver may wait with Unsaved for as long as it keeps the log and the memory suffices: until
// then the machine reads its changes from memory. After a crash it opens the machine again, at
// whichever batch was written last, and applies the entries since.
//
// # The life of a command
//
//  1. Apply decodes the entry. If the command has a [RequestID] that was carried out before, it returns that answer (once).
//  2. A change collects what the command does, in a layer of memory of its own. Any refusal drops that layer, and then
//     nothing has changed.
//  3. commit moves the layer into the one below it, and brings the counts, leases and holders of locks up to date.
//  4. Unsaved hands that layer to the driver as a batch. Reads look through all layers, and then into storage. Saved drops
//     the layers that are on disk.
//
// # What must always hold
//
// Replicas agree because a result follows from the entries alone. What a machine keeps for speed (folders, holders, the places
// where counts begin) may differ between replicas, and must not show in any result. The bounds of a command are part
// of its format for the same reason.
//
// # Semantics
//
// They are those of etcd's API, version 3. A namespace begins at revision 1, and each transaction
// that changes something takes the next one. Reads alone, and a delete that finds nothing, take none.
// A key has a create revision, a mod revision and a version. An expired lease takes one revision for
// all its keys.
//
// Compacting to revision C leaves what a read at C or later needs, and all events from C on.
// Machine.Collect then frees the space, bit by bit.
//
// # Locks
//
// A lock is etcd's recipe, so that all clients share it. Who wants the lock LOCK puts a key
// "LOCK/<lease ID in hex>" that goes with its lease. The key with the lowest create revision has the
// lock, and this revision is the holder's [Token]. It rises with each grant. The one entry that
// deletes the holder's key, by its will or with its lease, makes the next one the holder.
//
// A transaction with a token is refused if the lock has passed on. A [Guard] refuses those without.
package mvcc
