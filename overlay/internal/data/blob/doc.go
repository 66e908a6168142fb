// Package blob stores values of any size as chunks, and collects the chunks that nothing needs any
// more.
//
// It owns the upload (upload.go), the question which chunks are there already (held.go, inventory.go), the
// search for a chunk (download.go), the garbage collector (gc.go), and the check whether there is room for
// a value (room.go). How a value is cut, and the manifest, are package internal/chunk's. Chunks are records
// like others, so replication and repair need not know about them.
//
// # Layout
//
// A value of more than 512 KiB is cut into chunks of 256 KiB.
//
//	KEY                 the manifest: lists the chunks by their SHA-256; marked store.Record.Large
//	_chunk/SCOPE/HASH   a chunk; SCOPE is half of KEY's position
//	_large/KEY          a note that there may be chunks of KEY
//
// Chunks belong to one key. Whether a chunk is needed follows from a single manifest, so the
// collector needs no reference counts, locks or marks that span the ring. The price is that the
// same content under two keys is stored twice.
//
// # An upload
//
//  1. Write the note, so that the collector looks after whatever follows.
//  2. Store each chunk, unless a quorum holds it already in a version younger than 12 hours. Where
//     there was no note before, there are no chunks, and nobody is asked for any. Otherwise members
//     are asked for the first few chunks one by one, and then each for a list of all that it holds of KEY.
//  3. Commit: write the manifest, if the oldest chunk is at most 18 hours old. Look at the clock
//     again when a quorum has it, and fail if the chunk is older now.
//
// Nothing shows before the commit, and nothing is locked. An upload that was cut short may be
// repeated, and finds the chunks that are there. A reader takes each chunk from any one replica
// whose bytes match the hash.
//
// # Slow lines
//
// Package internal/chunk decides how many chunks are under way, and package rpc how they share the line with small calls. A
// chunk has 5 seconds without progress, however long it takes as a whole. A download asks a second replica for a chunk only if
// the first one does not say that it is coming, or takes far longer than other chunks did. If replicas fall silent, a transfer
// goes on trying for 40 seconds (stall.go). If their machines refuse connections, it fails after five tries.
//
// # The collector
//
// Every hour the first live voter of a shard goes through the notes in it. If the manifest of a key
// has changed since the last time, it reads the manifest at a quorum and lists the key's chunks. It
// replaces each chunk that the manifest does not name, and that is more than 24 hours old, by a
// tombstone. The note stays until all voters, not only a quorum, list no such chunk any more.
//
// A replica reads no chunk for such a list, only the head of its record (disk.Store.WalkHeads). If a head is damaged, or keys are in doubt,
// that replica's list does not count.
//
// # Why no chunk goes that a manifest names
//
// The collector deletes one version of a chunk, not the chunk: its tombstone has the version right
// after the one that it judged. Whatever was or is written later wins over it, however late the
// tombstone arrives.
//
// An upload relies on a version up to the age of 18 hours, and by then its manifest is at a quorum.
// The collector judges a version from the age of 24 hours on, by a manifest that it reads after
// that. So it sees the manifest of every upload that relied on the version and did not fail, or a
// manifest that replaced it. This takes clocks that are less than 6 hours apart; the store refuses
// versions from clocks that are more than a minute ahead.
//
// A reader of a value that was replaced or deleted has an hour before its chunks may go. Of a
// deleted key the note says since when it is gone.
//
// # Tombstones below the horizon
//
// Such a tombstone is old when it is written, and lies below the shard's horizon. Replicas accept
// it all the same, in the namespaces _chunk and _large alone. So what package store proves about
// deletes does not hold there: if a voter missed the tombstone of a chunk, the chunk comes back.
// The next sweep removes it again, since the note stays until that voter has answered. Nobody sees
// it meanwhile, because chunks are only read by a manifest.
//
// The note is written to a quorum at least, whatever the level of the upload. It counts as a key of
// its namespace, so the namespace cannot be given another N between the chunks and their manifest,
// which would put them into different shards.
//
// All methods may be called from any goroutine. One goroutine collects.
package blob
