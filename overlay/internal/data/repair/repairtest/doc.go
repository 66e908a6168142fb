// Package repairtest opens the lower parts of a peer, up to package repair, so that the parts above
// them can be tested without a whole node.
//
// The peer is alone in its ring: it has no network, keeps its disk in memory, and votes in all shards.
// It opens in milliseconds.
//
//	local := repairtest.Open(t)
//	store := kv.New(local.Mesh, local.Replica, local.Repair)
package repairtest
