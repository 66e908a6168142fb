package overlay

import (
	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/chorus-net/chorus/overlay/internal/serve/ipfs"
)

// Validator judges the values of routing keys, such as IPNS records. The validators of go-libp2p-record are of this
// form.
type Validator interface {
	// Validate returns an error for a value that must not be stored under key, or not be believed any more.
	Validate(key string, value []byte) error
	// Select returns the index of the best of several valid values.
	Select(key string, values [][]byte) (int, error)
}

// RoutingOption changes what Node.Routing returns.
type RoutingOption func(*nodeRouting)

// nodeRouting is what the options say.
type nodeRouting struct{ validator Validator }

// WithValidator makes routing refuse values that v refuses, and values that are worse than the present one. Without it,
// any value is stored, and the last one wins.
func WithValidator(v Validator) RoutingOption {
	return func(r *nodeRouting) { r.validator = v }
}

// Routing returns the node as libp2p's routing.Routing, for what is built on libp2p: discovery by rendezvous, IPNS,
// content routing.
//
// Values are records of the ring: replicated, synced to disk and kept until they are deleted. Node.Delete of
// RoutingKey(key) does that. Peers are found in the ring, and outside of it by Kademlia. Provider records are
// Kademlia's own: they are kept in memory, by the peers nearest to the key, for two days at the most, so a provider
// repeats them.
//
// A read heeds kad-dht's option Quorum: 1 takes the first value found, more than a majority of the replicas is Level
// All, everything else Level Quorum. With routing.Offline a call is routing.ErrNotSupported, since values live where
// the ring places them. A guest of the ring is in no Kademlia: it finds members only, and cannot provide. SearchValue
// yields the one value that GetValue returns, and like it waits for it.
//
// A plain kad-dht node takes part in the Kademlia of an open ring with dht.ProtocolPrefix("/chorus/" + id), where id is
// the ring's ID in 64 hex digits.
func (n *Node) Routing(opts ...RoutingOption) routing.Routing {
	var r nodeRouting
	for _, o := range opts {
		o(&r)
	}
	return n.ipfs.NewRouting(r.validator)
}

// RoutingKey returns the key under which Node.Routing keeps the value of a routing key. That may be any bytes; those
// that a URL's path would escape are escaped as there, so that routing keys can be listed and typed:
// RoutingKey("/v/hello") is "routing//v/hello".
func RoutingKey(key string) string { return ipfs.RoutingKey(key) }

// Datastore returns the ring as a go-datastore, for libraries that keep their data in one. Key "/a/b" of
// Datastore("blocks") is the ring's key "blocks/a/b", so datastores of different namespaces do not see each other's
// keys. What is put is synced by a majority of voters when Put or Commit returns; Sync has nothing left to do. Close
// does not close the node.
//
// Keys are those of the ring: full keys of up to 1 KiB that are valid UTF-8, one value for each key. A value
// may have up to 32 MiB. Has and GetSize fetch no value. A batch is not atomic: an error of Commit leaves open
// which of its operations happened, and Commit may be repeated.
//
// A query sees each key that was there all the while. It streams in the order of keys and holds a few values at a time;
// other orders gather all results first.
func (n *Node) Datastore(namespace string) datastore.Batching { return n.ipfs.Datastore(namespace) }
