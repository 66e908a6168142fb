// Package backup copies all that a ring holds into a file while the ring is in use, and brings it
// back.
//
// It owns the reading of shards for a backup (export*.go, gather.go), the restore into a running ring
// (restore.go, write.go), and the making of a new home from a backup (home.go, load.go). Files with
// "ordered" in their names do the same for ordered namespaces. The file's format is package
// internal/backupfmt's; package overlay/client writes and reads the file, and asks for one page or block
// at a time. Package internal/backupfmt/contents knows which keys belong together. A client may stop at any
// time: the peer knows its backup or restore as a run (runs.go), which lapses unless the client renews it.
//
// A backup has the keys of the peer and, where the peer has it, of the ring. Whoever reads the file
// can read everything and rule the ring. So guests cannot make one, the command line writes it with
// mode 0600, and it can be encrypted.
//
// # Making a backup
//
// Every write that was acknowledged before the backup began is in it, unless it was overwritten or
// deleted since. There is no common point in time for all keys.
//
// Each shard is read in bulk from one voter. Before the first page that voter makes sure that it
// holds all that was acknowledged so far: a quorum has the same fingerprint, or it pulls what it
// lacks. From then on it only gains, so all pages together have what was promised. If no voter can
// do that, as with peers of earlier releases, the shard is gathered key by key from a quorum, which
// takes several times as long.
//
// Small shards share their calls. The client asks for many shards that have the same nearest voter. That voter compares
// the fingerprints of all of them by one call to each other voter, and answers with as many first pages as fit. A shard
// whose replicas differ at that moment is read by calls of its own.
//
// Registers of durable jobs are read before everything else, because the records that they speak of
// are stored before them. Expired and deleted keys are left out. A backup gives way to reads and
// writes: while the peer serves any, it takes half of one processor.
//
// Ordered namespaces are read before plain keys, because tables and streams refer to those. Each is read from
// the leader of its log, page by page, all as of one revision. The members of all logs keep a hold for the
// run: they spare those revisions from compaction, and tables do not delete batches or rows. If a revision
// is compacted nevertheless, the namespace begins again in the file, with a later one. For a stream and its
// tables, whose revisions have to fit together, the backup fails instead. Keys of locks and sessions are left
// out: they belong to programs that run.
//
// # Restoring into a running ring
//
// Records keep their versions, so of two versions of a key the newer one stays, whoever wrote it.
// If the key was deleted since, or its shard is settled beyond the version, the record gets the
// next version after that. A write at the same time is newer still, and stays. Registers are set
// only if they have no value, and so are keys of ordered namespaces. Durable jobs are left out.
//
// The keys of an ordered namespace that is vacant go into a hidden stage first (stage.go). One entry of the
// log makes them visible, after all plain keys are stored. Tables and trees come back only that way. So does an
// import (import.go), whose keys come from another store and keep their revisions.
//
// # Salvage
//
// A data folder that was set aside is opened as a copy (folder.go). Its records go to the ring one by one (salvage.go), as in a
// restore, but a newer delete stays. Where the shard is settled beyond a record and has nothing of its key, nobody can tell a loss
// from a delete, so the key is only named. A manifest is written only when the ring has all its chunks. A folder can also answer the calls of a backup
// (folder_backup.go), which is how its ordered namespaces come back.
//
// # Making a new home
//
// A restored home starts the first peer of the ring anew, and no peer of that ring may be running.
// Its shards go on in an epoch above any that the lost peers can have reached. So a home that turns
// up later joins, and cannot fork a shard; what it holds that is newer comes with it.
//
// A home has all of the backup, or belongs to no ring: everything is synced before the home names
// its ring.
//
// The logs of ordered namespaces begin behind what was restored. Revisions start far above those of the
// backup, as the lost peers may have gone on, and none may come again with other changes.
//
// For a new ring, durable jobs are left out, as they must not go on in two rings. So are records of
// owned namespaces, which were signed for the old ring.
package backup
