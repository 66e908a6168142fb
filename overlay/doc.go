// Package overlay is Chorus as a library: a peer of a ring that keeps replicated keys and shares
// work.
//
// Join makes a Node, which is one peer. Any peer serves any call: Put, Get, Delete and List reach
// the peers that hold a key, and Submit starts tasks that run wherever a peer is idle. There is no
// master.
//
//	func main() {
//		overlay.Init() // lends this program as the WebAssembly sandbox
//		ctx := context.Background()
//		node, err := overlay.Join(ctx, overlay.Config{Home: "/var/lib/app", Peers: []string{addr}})
//		if err != nil {
//			log.Fatal(err)
//		}
//		defer node.Close()
//		receipt, err := node.Put(ctx, "photos/7", jpeg)
//		record, err := node.Get(ctx, "photos/7")
//	}
//
// # Beside the keys
//
// Node.Routing and Node.Datastore are for programs that are built on libp2p or go-datastore.
// Node.Metrics is an http.Handler for Prometheus, and Node.HTTP one for programs in other languages.
//
//	rendezvous := discovery.NewRoutingDiscovery(node.Routing()) // of go-libp2p
//	http.Handle("/metrics", node.Metrics())
//
// # Goroutines
//
// All methods of a Node may be called from any goroutine. The context of Join bounds joining only.
// Close stops the peer and keeps its data for the next start. Leave hands the data over to other
// peers, and ends the peer's membership.
//
// # What a program links
//
// Join links a whole peer, because other peers may give it any kind of work. examples/quickstart, which uses a key and a task, has
// 85 MB on linux/amd64. Of its 25 MB of machine code (go tool nm -size), libp2p has 4, Parquet with its codecs 1.6, wazero 1.2,
// and Badger 0.8. DuckDB is not linked: it is in the program peer-sql.
//
// [Node.StartStream] forces Parquet's reader on programs that never call it. Any peer that finds peer-sql runs the streams that
// others have started, and it prepares their input in its own process, with the code that also reads Parquet. [Query] needs the
// reader too. A program that only talks to a running peer can import overlay/client, which links none of these.
//
// # The parts of a peer
//
// This package is the public API, the configuration, and the order in which the parts start and stop. Each part is a package under
// overlay/internal, whose documentation says how it works. ARCHITECTURE.md lists them.
package overlay
