// Package etcd serves an ordered namespace to the clients of etcd: the v3 API over gRPC and JSON.
//
// It reaches the namespace through service.Service, and learns of other peers and the leader from members.Cluster.
// It owns the translation, its clients' watches, and who may connect.
// Keys, leases and locks belong to store/mvcc.
//
//	listener, err := net.Listen("tcp", "127.0.0.1:2379")
//	server, err := etcd.Serve(listener, etcd.Config{Service: ordered, Namespace: "app"})
//	defer server.Close()
//
// Semantics, errors and limits are etcd's, since its clients rely on them. What the ring does by itself is refused as "not
// capable": changes of members, defragmentation, users and roles.
//
// # A call
//
//	mux.go, gateway.go       routing a connection to its server; turning JSON into gRPC calls
//	access.go                who may call, and which errors clients see
//	call.go, call_http.go    the memory of a call: reading its request, and sending its answer
//	leader.go                calls and streams that require a leader
//	cluster.go               the member list and the status
//	hash.go                  the hash of the keys
//	probes.go, metrics.go    the HTTP paths for probes and Prometheus
//	kv.go, range.go          writes; reads, which may take many pages of the namespace
//	request.go, response.go  translation to mvcc commands, and back
//	lease.go                 leases
//	lock.go, election.go     the queues of locks and elections
//	snapshot.go              the namespace as a file for etcd's tools
//	snapshot_source.go       reading it through the leader, or from this peer's replica
//	watch.go                 a client's watch requests, and sending its events
//	prev.go                  the previous versions that the events of a long revision lack
//	stream.go, catchup.go    one client's watches, and its send queue; serving those that are behind
//	feed.go, index.go        following the namespace for all watches; finding the watches of a key
//
// For a put over JSON, the gateway calls the gRPC server of this process. That checks the token, and validates the request as
// etcd would. It translates the put to a transaction, which service.Service runs exactly once.
//
// An unknown outcome must not look like the client's own timeout, because etcd's Go client would retry, even a write.
// Server.outcome prevents that.
//
// # Connections
//
// One listener serves both protocols. A connection that begins with HTTP/2 speaks gRPC, and any other JSON. Package port
// decides who is served. With a token, clients log in as any user with the token as the password, or send "Authorization:
// Bearer TOKEN".
//
// # Memory
//
// Each call has one claim on the budget of the peer (see package port), also if it passes the HTTP server and then the gRPC server.
// With two, it could wait for itself.
//
//   - A request is claimed by its length, before it is read. Until then flow control keeps it at the client.
//   - A range is claimed by an estimate from its first page, and a transaction by one from the first keys of its ranges.
//   - A large answer stays claimed until its last piece is written. gRPC tells that by freeing the pieces.
//   - A stream of watches claims its queue. The feed never waits for that: the watch falls behind, and its stream waits.
//   - The previous versions that a long revision lacks are claimed before they are read, and until they are sent.
//
// # Watches
//
// All watches of a server share one service.Follower, which the feed reads while there are any. The feed looks up each changed
// key in an index of watches, and queues the event at their streams. A watch falls behind if its stream's queue is full, or if
// it starts in the past. Its stream then catches up with a follower of its own, at the client's pace, and hands the watch back
// to the feed. So a client that does not read costs the others nothing.
//
//	      Follower ──► feed ──► queue of a stream ──► client
//	Follower of a stream that is behind ──┘
//
// Each watch gets each event once and in order, since either the feed or its stream serves it, never both. It changes hands
// under the feed's lock, and returns to the feed only when all events through the feed's revision are queued.
//
// The feed's lock is taken before a stream's, never after it.
package etcd
