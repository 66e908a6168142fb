// Package tablefmt defines the keys and values in which tables are stored. It does no I/O. Peers use it in
// overlay/internal/data/table, and clients use it to check the tables in a backup file.
//
//	NAME/head        the next position and a checksum of the events, see Head
//	NAME/kept        the retention, and how far compaction has come, see Kept
//	NAME/e/...       one Batch of events each, sorted by the position of its last event
//	NAME/sender/NN   the last number of each recent sender, by a hash of its name
//	NAME/turn        held by an appender that has lost several races, and blocks the others
//	NAME/made        the only key of a materialised table, see Made
//
// NAME is an ordered namespace, so each of its replicas holds all of it. To keep it small, full batches move to
// NAME.events/..., and rows are stored under NAME.rows/. These two namespaces are of class eventual, and spread over all peers.
// A key of rows ends with the checksum of its value, see RowsSum.
package tablefmt
