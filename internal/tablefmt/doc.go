// Package tablefmt has the format in which tables are stored: the names of their keys, and their values. It does no I/O. A peer
// works on tables by package overlay/internal/data/table, and a client checks those in a backup file.
//
//	NAME/head        the next position and a checksum of the events, see Head
//	NAME/kept        what is kept, and for how long, see Kept
//	NAME/e/...       a Batch of events each; the key has the position of its last event, so one List finds any position
//	NAME/sender/NN   the last number of each recent sender, by a hash of its name
//	NAME/turn        who appends next, after it came too late several times
//	NAME/made        in place of all these, for a table that a query has made, see Made
//
// NAME is an ordered namespace. Its replicas carry all of it, and a new one copies it. So full batches move to keys NAME.events/...,
// and rows lie under NAME.rows/. These namespaces are of class eventual, and spread over all peers. A key of rows ends with the
// checksum of its value, see RowsSum.
package tablefmt
