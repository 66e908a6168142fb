// Package watch follows the changes of keys and registers that begin with a prefix.
//
// It owns the watches of this peer and their cursors. The log of changes that it reads at each
// voter is package replica's.
//
//	Watches   begins watches, and answers the followers of other peers
//	Watcher   one watch: what its reader calls, and the coordinator, which finds a voter for each shard
//	follower  follows one voter for a watch, in all shards that the coordinator gave it
//	cursor    what the reader has seen, so that a later watch can go on from there
//
// # What a watch promises
//
// Each change that is acknowledged after Watch returned shows at least once, wherever its shard
// moves meanwhile. Of several changes of one key the last one shows; earlier ones may not. Changes
// may show again, and some come late. A watch that may have missed a delete ends with an error, and
// never goes on as if nothing had happened.
//
// # How it works
//
// A watch follows each shard at one voter. All shards that it follows at the same voter share one
// call, which waits there for news. A change that is acknowledged reaches every voter, by the write
// itself or by repair, and so the log that is followed.
//
// The cursor is a position in the log of each voter that is followed. If the log does not reach
// back that far, because another voter took over, the voter was restarted or too much has changed,
// the watch
//
//  1. takes the present position, from which further changes will come, and then
//  2. scans the shard, and shows all keys in it as changed.
//
// The order matters: a change between a scan and a later position would be lost. The cursor also
// has a checksum of what each shard held. A voter that holds the same needs no scan.
//
// The logs are in memory. On disk they would double the writes of every put for the sake of
// watches. So the price of a restart is the scan of some shards, and events that repeat.
//
// # Deletes
//
// A scan cannot show keys that were deleted and whose tombstones are gone. So a scan ends the watch
// with ErrLapsed if the shard's horizon has passed the time up to which the watch had followed it.
// That time is the safe time of the voter (package repair), not the time of its last answer: a
// voter that is cut off goes on answering, and knows of no delete.
//
// # Registers
//
// The log tells that a voter accepted a new state of a register, which may never be decided. So the
// watch reads the register, and shows what is decided. It also shows when a register expires, which
// no log tells.
//
// A register cannot be read while most voters of its shard are away. Its event waits for them, and so do those that follow
// in the same shard. The events of other shards go on. Until the last of these is shown, the cursor stays before the
// first, so that a watch which goes on from there shows them, and others again.
//
// # Namespaces that move
//
// If a namespace gets an N of its own, its keys are in other shards from then on. A watch of
// several namespaces looks for that every 3 seconds, and then follows the new shards from their
// first key on. If the one namespace of a watch becomes ordered, no shard that the watch follows will have its keys.
// The watch then ends with ErrLapsed, and a new one follows the namespace's log.
//
// # Bounds
//
// A watch whose events are not read stops asking once 1,024 of them wait, and ends after a minute.
//
// A Watch belongs to one goroutine. It has one goroutine that finds voters, and one for each voter
// that it follows.
package watch
