// Package etcdsnap reads and writes the snapshots of etcd 3.4 and later. It is the only package that imports bbolt.
//
//	snapshot, err := etcdsnap.Open(file) // checks all of it
//	defer snapshot.Close()
//	for event, err := range snapshot.Events() { ... }
//
//	w, err := etcdsnap.NewWriter(folder, revision)
//	defer w.Close()
//	err = w.Add(event)
//	file, err := w.Finish(ctx, leases)
//
// A [Snapshot] and a [Writer] belong to one goroutine each.
//
// # File
//
// A snapshot is a bbolt database, followed by its SHA-256. The file member/snap/db of a server is the same without the hash.
// These buckets matter here:
//
//	key     each change since the last compaction, and before that the last one of each key. Its name is the revision, "_" and
//	        its place in that revision, with "t" added for a deletion. Its value is an mvccpb.KeyValue.
//	lease   the ID and the time to live of each lease, as a leasepb.Lease
//	meta    the revision of the last compaction
//
// The revision of the store is that of the last change, or of the compaction if that is later.
//
// # What is kept
//
// Both directions carry the state of a store that was compacted at its last revision: the last change of each key that
// exists, and the deletions of that revision. So a watch from that revision on misses nothing, and one from before fails as
// compacted. A lease keeps its whole time to live, as it does when etcd restores a snapshot.
package etcdsnap
