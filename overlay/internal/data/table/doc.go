// Package table keeps the tables of a ring. There are two kinds: logs of events, and materialised tables, which hold the result
// of a query. It owns appending, reading, compaction, retention and dropping. All its state is in keys of the ring, so a guest
// runs the same code through a member, which checks the guest's role.
//
//	table.go, info.go      creating a table, and its limits; describing and listing tables
//	names.go               valid names, and the keys that users may not write
//	format.go, senders.go  errors for bad values; deduplication by sender
//	append.go, commit.go   the queue of appends; the transaction that commits a group of them
//	forward.go, serve.go   forwarding appends to the leader of the table's log
//	read.go                reading and following
//	compact.go, sweep.go   retention, merging and moving batches; the same for idle tables
//	drop.go, made.go       dropping a table; materialised tables
//	saved.go               materialised tables that datasets save, and the files of saves that died
//	stats.go               counters and log lines
//
// # Keys
//
// A table is an ordered namespace of its own, from which it gets its order, its durability and its transactions. Package
// internal/tablefmt defines the keys and their format.
//
// # Appends
//
// The appends that wait at a peer share one transaction. It compares the version of the head, and puts the batch and the new
// head. So the appends of all peers are in one order, and no position is used twice. A peer whose transaction lost a race
// forwards its next appends to the leader of the table's log, so that all peers share transactions.
//
// # Compaction
//
// The peer that commits appends also compacts the table, in the background. In addition, each table is assigned to the first
// voter of its shard that is in the ring. That peer checks the revision of its own replica every 5 s, so an idle table costs no
// message. It compacts when changes have stopped, once a minute while they continue, and when the oldest batch expires. Each
// step compares the version of NAME/kept, so it does no harm if two peers compact the same table.
//
// # Earlier clients
//
// Programs built with an earlier release of package client append and compact by themselves, with the same keys and
// transactions. So each step here must stay correct when others run it concurrently, or crash between two steps.
package table
