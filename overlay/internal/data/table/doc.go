// Package table keeps the tables of a ring: logs of events, and tables that a query has made. It owns appending,
// reading, compaction, retention and dropping. It stores nothing by itself: all is in keys of the ring, so a guest runs the same code
// with the keys of a member, who checks the guest's role.
//
//	table.go, info.go      making a table, its limits; its state, its damage, the list of all
//	names.go               names of tables, and the keys that users may not write
//	format.go, senders.go  errors about values; what a table remembers of senders
//	append.go, commit.go   the queue of appends; the transaction that carries a group of them
//	forward.go, serve.go   appends that go by the leader of the table's log
//	read.go                reading and following
//	compact.go             retention, merging and moving batches
//	sweep.go               doing that for tables to which nobody appends
//	drop.go, made.go       deleting a table; tables that a query has made
//	stats.go               counters and the log
//
// # Keys
//
// A table is an ordered namespace of its own, so its order, its syncs at a quorum and its transactions are those of the namespace.
// Package internal/tablefmt lists the keys, and has their format.
//
// # Appends
//
// The appends that wait at a peer share one transaction. It compares the version of the head, and puts the batch and the new head.
// So the appends of all peers are in one order, and no position is given twice. A peer whose transaction came too late forwards
// its next appends to the leader of the table's log, so that all peers share transactions.
//
// # Compaction
//
// The peer that commits appends compacts the table beside them. Besides, each table is assigned to the first voter of its shard that
// is in the ring. That peer reads the revision of its own replica every 5 s. It makes a pass when changes have ceased, once a minute
// while they go on, and when the oldest batch expires. So an idle table costs no message. Each step of a pass compares the version of
// NAME/kept, so it does no harm if two peers take a table for theirs.
//
// # Earlier clients
//
// Programs that were built with an earlier release of package client append and compact by themselves, with the same keys and
// transactions. So each step here must stay correct when others take the same steps at the same time, or die between two of them.
package table
