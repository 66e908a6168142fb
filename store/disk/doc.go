// Package disk keeps one peer's records, the states of its shards and a few values of its own on
// disk, behind go-datastore.
//
// It owns the folder, the layout of its keys, and when things are written. It does not own what a
// record or a state means (package store), nor which shards a peer should hold: it stores what it
// is handed if that is newer than what it has, and tells which it was.
//
//	s, err := disk.Open(ctx, dir, disk.Options{})
//	shard := store.Shard(record.Position, s.Shards())
//	outcome, err := s.Apply(ctx, shard, record.AppendTo(nil)) // synced
//	record, found, err := s.Get(shard, "photos", "7")
//	err = s.Close()
//
// All methods may be called from any goroutine, and from many. A function handed to View runs while
// the engine is held open, and must not call the Store.
//
// # A write through the types
//
//	Store.Queue   checks the record, and puts a request into the queue
//	committer     takes what waits there, and decides what of it is newer than what is on disk
//	splitEngine   appends large values to the value log, and has a pointer written in their place
//	journal       has the commit on disk; the caller gets its answer now
//	applier       brings it to Badger, with others, a moment later
//
// A read asks the cache of small records first (cache.go), and then goes down the same way: it finds what the applier has not
// brought to Badger yet, or else what Badger has, and splitEngine follows the pointers.
//
// Records below 1 KiB are stored without what follows from their keys and versions (packed.go). Badger writes each to its log, to a
// table, and a few times at each level that it sinks to. A level is ten times as large as the one above, so the bytes for a put grow
// with the logarithm of the store.
//
// # One writer commits in groups
//
// One goroutine, the committer, writes. Whatever was queued when it comes back from the disk
// becomes one transaction with one sync (group commit). So a lone write waits for nobody, and many
// writes share the cost. Badger 4 does not share a sync between concurrent writers by itself.
//
// The committer compares versions, with what is on disk and with each other. For most new keys a filter
// in memory tells that there is nothing on disk. Nothing is answered before it is synced. The queue
// keeps its order: what was queued first is on disk first, or in the same instant, whatever its kind.
// Queue takes a place in it without blocking. Package store's proofs rely on that order.
//
// A register (package store) answers in the committer too, by what is on disk then. What it
// accepted is a record. What it only promised lies beside that, and goes when something is accepted
// at that ballot or above, or when the shard is dropped.
//
// # Errors
//
// When a commit fails, every write in its group fails. Reads go on. The next write opens the engine
// anew before it tries, because an engine that failed half-way does not know its own files any
// more. If Badger 4 fails behind the journal, the next write hears of it. The batches of a Sequence fail
// with the first of them that does.
//
// # A full disk
//
// Engines that run out of space in the middle of their own work stop the process. So the store refuses writes
// with ErrFull before that, in steps (room.go):
//
//  1. Below Options.Reserve, or what the engine's next compaction may take, it refuses records and registers
//     that take more room. It still takes deletes, what reading a register writes, named values, and the
//     batches of logs.
//  2. Below 48 MiB it refuses large values and batches, and below 32 MiB everything else.
//  3. Badger 4 has blocks for its journal and for the log of its memtable. Small changes go on in these at any
//     free space, until that log is full. Batches leave its last MiB to deletes and named values.
//
// # The journal
//
// Badger4 is the default engine. On Linux a commit first goes to a journal, is synced there, and is
// answered. Badger gets it up to 50 ms later, with others, unsynced. So a write waits for one
// sync of one file, whose blocks are on the disk already. Badger with SyncWrites would sync two
// files for each commit: its vlog, which is empty, and a log whose blocks are new. Callers would
// also wait for its write path.
//
// What Badger has in tables is on disk. Open gives Badger again what came after that, which is up to
// about 16 MiB. So whatever a loss of power leaves of its logs is made good. The logs are synced only if
// tables do not come in time (checkpoint.go). Badger
// gets each batch sorted, in small transactions (pieces.go). Reads look at what Badger does not have yet.
//
// On other systems Badger syncs for itself, two files for each commit. On macOS a sync may leave
// data in the disk's cache, and this package completes it.
//
// # The engines
//
//   - Badger4 runs without compactors, which poll, until there are tables to compact. Then it is
//     opened anew, once, and reads and writes wait some 50 ms. Log files of no length, which a loss
//     of power leaves and at which Badger would not open, are removed.
//   - Badger 4 writes to memory that is mapped from files with holes. The log of a memtable gets its blocks
//     as soon as it appears (memtable_log.go). Tables cannot, since Badger makes and fills them in one
//     step. If another process takes the last space while Badger writes a table, the process ends with
//     SIGBUS. Nothing acknowledged is lost by that, and the next Open says ErrFull until there is space.
//   - Badger is Badger 1.6, by choice only; it syncs for itself. Its asserts call log.Fatal. Those
//     remain that concern its own tables: an impossible order of keys, or a log file that cannot be
//     removed. What is known to trip the others is taken care of. A torn tail opens. A failed
//     write, after which it would write at the wrong place, leads to a new opening. The copy of
//     everything that its vlog keeps is collected by the amount written.
//   - Memory is the twin of both, for tests and simulations.
//
// # Large records
//
// Records of 32 KiB and more are appended once to files beside the engine, the value log, and the
// engine keeps a pointer. An LSM tree would write them to its log, to a table, and to another table
// at each level that they sink to. Medium records, from 1 KiB on, lie there too if there is a journal and the reserve is
// free. Badger needs several times their size in memory to build tables of them. Load puts them into tables all the same.
//
// They are synced before the pointer is committed or, where there is a journal, at the same time.
// In that case Open takes back a last commit that lacks one of them, as nobody was told of it. The
// kernel runs these syncs asynchronously, so that no processor of the Go runtime waits for them. A commit
// that appends little has it copied into the journal instead, and so waits for one sync (extent.go). Both
// engines have the value log. It is this package's own, and lies in the folder annex. Badger has a value log
// too, which these comments call its vlog. That would not do: it says nothing when a sync of it
// fails, writes to mapped memory, and learns what is garbage only when tables are compacted, which
// takes gigabytes if they hold pointers alone.
//
// A file of the value log is collected when less than half of it is live. Commits carry the live
// records elsewhere, as much as they wrote or made garbage of themselves, and the committer goes on
// with it when nothing comes for 20 ms. Commits begin with a file only when half of all is garbage, so that
// they have less to move. So at most half of the value log is garbage, and
// Options.Segment more. Files that nothing points to are removed at once. Store.Squeeze lowers the half to a sixteenth.
//
// The file that is being appended to is sealed early, and so collected, if half of it and 4 MiB are garbage while the disk takes
// less than 64 MiB more. So it is on any disk if three quarters and 16 MiB are garbage, and nothing comes for 20 ms.
//
// With Badger 4, plain values of 1 KiB and more have a value log of their own, which works in the same way. A value
// may point into another one (Write.Within). So what a log has in an entry and in its state is written once: see
// engine_plain.go.
//
// Format 2 of the folder has the value log and the journal, and format 3 packed records and extents. An older folder becomes
// one of format 3 when it is opened. Its records stay where and as they are until they are written anew.
//
// # Damage
//
// Each record carries a checksum, and so do the values beside the records. A record that fails is a
// CorruptError with its key from View, and is listed by Scan. It gives way to any good copy that is
// applied, which may be older. Damage counts how often one was met, for those who rely on nothing
// being lost. A record in the cache is served from there until a scan finds that it is damaged on disk.
//
// Badger 4's tables are checked when they are opened, read and compacted, and mended while the engine is closed: see package
// internal/sst. A read that meets damage there returns ErrChecking, and the committer opens the engine anew. What the mending may have lost
// becomes a Doubt: a range of a shard's keys, which stays on disk until its owner resolves it (doubt.go, mend.go). Nothing in such a range
// counts as absent. Records whose pointers were lost are found again in the value log (valuelog_relink.go).
// If the journal or a log has lost commits that nothing else has, all keys are in doubt.
//
// The incarnation, the states of shards, named values and doubts have a second copy (spare.go), so that the store stays the same voter.
// Open returns ErrCorrupt only if both copies are damaged. With Badger 1.6 it does so for any damaged table or log, and reads are not
// checked.
//
// Files of the value log are not verified at the opening, but for what the last commit has there: damage costs single records. Open does
// notice pointers into files that are gone or too short. It logs a warning, and Store.Missing names their shards.
//
// Files whose end was cut off look like those of a process that died while it wrote. So the number
// of the last commit that is known to be synced lies beside the engine's files (COMMITTED), and
// tells the two apart.
//
// Some damage cannot be told from a torn tail: that of the very last transaction of a log or frame
// of the journal; after a loss of power also that of the large values of this frame; and, of Badger
// 1.6, that of log files before the newest.
//
// Package powerloss, in a folder and a module of its own, takes the power away under a store, and
// looks whether all that was answered is there.
package disk
