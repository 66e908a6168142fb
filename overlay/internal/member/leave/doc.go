// Package leave takes a peer out of its ring for good: it hands the peer's keys, and the writes that it keeps for others, over
// to other peers.
//
// The peer first announces the weight 0, so that it is nobody's choice for new shards, and package placement moves away those that
// it has. It may go when no shard's configuration counts on it, and its hints are delivered. If one of these steps cannot end, or
// the caller gives up meanwhile, the peer announces its old weight and stays. Otherwise it gives tasks of other peers back to them,
// which cannot be undone, and tells its neighbours.
//
// A leave that would make shards depend on a full peer is refused before it begins (room.go).
//
// While shards move, [Leaver.Waiting] says what they wait for. A leave that makes no progress for two minutes gives up, and its
// error names the cause (progress.go).
package leave
