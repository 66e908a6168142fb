// Package ipfs offers the ring through the interfaces of the libp2p and IPFS libraries: as a
// go-datastore, and as libp2p's routing.
//
// It owns the translation of names and options, and nothing else. Data is read and written like any
// key.
//
// # Datastore
//
// Key "/a/b" of the datastore "blocks" is the ring's key "blocks/a/b". What is put is on disk at a
// majority of the replicas when Put returns, so Sync has nothing left to do. A batch is not atomic:
// if Commit fails, some of its operations may have happened, and it may be repeated.
//
// A value of more than 512 KiB is stored in chunks, like any large value. Has, GetSize and queries for sizes read
// records without their values.
//
// # Routing
//
//	values      keys of the ring, in namespace "routing": replicated, and kept until they are deleted
//	peers       the ring first, then Kademlia for those outside of it
//	providers   Kademlia, and with them rendezvous
//
// Kademlia itself keeps no values. kad-dht would report success without a single remote copy, and
// would not store a value again when the peers that have it go. Provider records are kept in memory
// by the peers nearest to the key, for two days at most, so a provider repeats them.
//
// Kademlia runs on the same host, under the ring's own protocol name. Its routing table follows the
// ring: it is told of each new peer, and, where the ring's view is complete, drops those that are
// gone.
//
// All methods may be called from any goroutine.
package ipfs
