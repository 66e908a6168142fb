// Package etcd serves an ordered namespace to the clients of etcd: the v3 API over gRPC and JSON.
//
// It stands on service.Service alone. It owns the translation between the two, the watches of its
// clients, and who may connect. It does not own keys, leases and locks: those are of store/mvcc.
//
//	listener, err := net.Listen("tcp", "127.0.0.1:2379")
//	server, err := etcd.Serve(listener, etcd.Config{Service: ordered, Namespace: "app"})
//	defer server.Close()
//
// Semantics, errors and limits are etcd's, since its clients rely on them. What the ring does by
// itself is refused as "not capable": changes of members, snapshots, defragmentation, users and roles.
//
// # A call
//
//	mux.go, gateway.go      which server a connection is for; JSON becomes a call like any other
//	access.go               who may call, and which errors clients see
//	kv.go, range.go         changes; reads, whose answers may take many pages of the namespace
//	request.go, response.go translation to the commands of mvcc, and back
//	lease.go                leases
//	lock.go, election.go    queues of callers that wait for a lock, or to lead
//	watch.go                requests of a client about its watches, and sending to it
//	stream.go               the watches of a client, and the queue of what it is to be sent
//	feed.go, index.go       following the namespace for all watches; which of them want a key
//
// Take a put over JSON. The HTTP server has the gateway call the gRPC server of this process. That checks
// the token, and the request as etcd would. It translates the put to a transaction, which service.Service
// carries out once. The response has the revision, and goes back the same way.
//
// What has an unknown outcome must not look to clients as if their own time were over: etcd's Go client
// repeats such calls, writes as well. Server.outcome sees to that.
//
// # Connections
//
// One listener serves both: a connection that begins with HTTP/2 speaks gRPC, and any other JSON, whose
// requests go on as calls to the same gRPC server. Package port decides who is served. With a
// token, clients log in as any user with the token as the password, or show it as
// "Authorization: Bearer TOKEN".
//
// # Watches
//
// All watches of a server share one service.Follower, which the feed reads as long as there are any. It
// finds the watches of each changed key in an index, and queues the change at their streams. A queue is
// bounded. A watch that finds no room, or that begins in the past, falls behind: its stream reads what it
// has missed with a follower of its own, at the pace of its client, and hands the watch back to the
// feed once it has caught up. So a client that does not read costs the others nothing.
//
//	      Follower ──► feed ──► queue of a stream ──► client
//	Follower of a stream that is behind ──┘
//
// Each watch is told each change once and in order, since either the feed tells it changes or its stream,
// and never both. It changes hands under the lock of the feed, and goes back only when all changes up to the
// revision of the feed are in the queue.
//
// The lock of the feed is taken before that of a stream, never after it.
package etcd
