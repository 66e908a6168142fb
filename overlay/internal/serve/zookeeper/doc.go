// Package zookeeper serves an ordered namespace to the clients of ZooKeeper, which connect to any peer
// with the protocol of release 3.9.
//
// It reaches the namespace only through service.Service. It owns the protocol, the layout of nodes in the namespace,
// watches, and who may connect. It does not own keys and leases: those are of store/mvcc.
//
//	listener, err := net.Listen("tcp", "127.0.0.1:2181")
//	server, err := zookeeper.Serve(listener, zookeeper.Config{Service: ordered, Namespace: "app"})
//	defer server.Close()
//
// A zxid, ZooKeeper's number of a transaction, is a revision of the namespace. Package port decides who is served.
// Clients show the token by "addauth digest USER:TOKEN", with any user.
//
// # A request
//
//	server.go, conn.go         accept a client, read its requests, answer them in turn
//	memory.go                  claim the memory of large requests, answers and queued events
//	refuse.go                  answer a client that cannot authenticate
//	protocol.go, codec.go      the numbers and the encoding of requests and answers
//	session.go                 sessions and their leases
//	ping.go                    answering pings and renewing the lease, also during a long request
//	request.go, view.go        reads
//	builtin.go                 /zookeeper and its children, which exist without keys
//	config.go                  the list of peers in /zookeeper/config, and its watches
//	ahead.go                   reading many nodes in one call
//	batch.go                   writes that a client sends without waiting for answers
//	write.go                   decoding and answering writes
//	change.go                  carrying out writes: plan them, send the transaction, try again
//	plan.go, sequence.go       the transaction that some writes make
//	stats.go                   the stat that each of these writes leaves
//	hints.go                   what a server remembers of nodes, so that the first plan need not read
//	feed.go, watch.go          following the namespace, and who is told of a change
//	watches.go                 beginning and ending watches, and those of a client that comes back
//	identity.go, subject.go    who a client is
//	acl.go, permit.go          access lists, and their check for reads and for writes
//	audience.go                who may hear of a change
//	sweep.go                   deleting empty containers and expired nodes
//	words.go, traffic.go       the four-letter commands, and their figures
//
// A connection has three goroutines: one reads requests into a bounded queue, one answers pings, and one does all else.
// Take a create. That last goroutine decodes it and looks which of the requests behind it are writes too.
// It plans them as one transaction, and sends that to the namespace. If the transaction did not hold, since
// a node was not as the plan took it to be, it plans anew. Then it waits until the feed has reached the
// revision of the change, sends the events that the client has by then, and last the answer.
//
// # Keys
//
//	zk/n                        the root, once it has data
//	zk/n/a/b//c                 node /a/b/c: the last slash is there twice, so the children of a node are a range
//	zk/c/a/b 0 +  and  + 1..    counts the children that were created in /a/b: the sum of the keys' versions
//	zk/c/a/b 0 -                was written when a child was deleted last
//	zk/c/a/b 0 a                counts how often the access list was set
//	zk/c/a/b 0 l                the access list, unless that has always been world:anyone:cdrwa
//	zk/t/a/b                    /a/b is a container or has a time to live
//	zk/s/<ID in hex>            a session; 0 above is a zero byte
//	zk/o/<ID in hex>            the last batch of writes of a session that has several under way
//
// The version of a node is that of its key, so two clients that set its data do not get in each other's
// way. Counters are written without being read, for the same reason: a put of an empty value raises the
// version of the key, and that is the count. Values begin with a format. The end of a session deletes its
// nodes without writing the counters of their parents: the stat of a parent then has the new number of
// children, but pzxid stays.
//
// # Writes
//
// A write, or a multi, is one transaction. Its comparisons say what the plan takes for granted, such as
// that the parent exists. The first plan guesses instead of reading. Sequential nodes are prepared for
// several numbers at once (sequence.go), so that clients that queue for a lock do not make each other try
// again. Writes that a client sends without waiting for answers are tried as one transaction, in their
// order. They then share a zxid. If a client sends more than one transaction takes, several are under way
// at once (batch.go).
//
// A request has up to 1 MiB, so a multi has up to some 50,000 writes. It is still one transaction, which
// the namespace takes as a large command (see store/mvcc) unless a replica is of an earlier release. A plan
// takes time linear in the number of its writes, and reads the nodes for a thousand of them in one call.
//
// # Access lists
//
// A list has a key of its own, so that setting it and setting the data do not get in each other's way. The
// transaction of a write compares that key, or that there is none. So a list holds at all peers from the
// revision at which it was set.
//
// A node with a list is marked: its value has another format. Reads and events of other nodes need not look
// for a list, and releases without lists fail on the node instead of serving it. The first setACL writes the
// node again with the mark, which clients do not see as a change. If others keep setting the data meanwhile,
// they are made to set the mark (conn.announce). A node keeps its mark until it is deleted.
//
// # Sessions
//
// A session is a lease, with which its ephemeral nodes go. Each write requires that the session is still
// at this connection, so nothing that is under way at one peer counts after the client has gone on at
// another.
//
// # Reads and watches
//
// One follower feeds the watches of all connections. A client that has watches reads the namespace as of
// the revision that the feed has reached, after it was sent all events up to there. So it never sees a
// change before the event, nor an older state than before. A client that comes back says what it has seen
// last, and is told what it has missed since from the history of the namespace.
//
// # Invariants
//
//   - A transaction holds only if the nodes are as its plan took them to be. A wrong guess costs another
//     try, and never makes a wrong change. So each comparison must name the node itself: one that was
//     deleted and created again can have the same version.
//   - A node whose list is not the open one is marked. Both change in one transaction.
//   - Answers have the order of the requests, except for those to pings. The zxid in them never falls.
//   - A ping is answered only while the session's lease was renewed recently.
//   - The event of a change is sent before any answer that shows the change.
//   - Writes of a session take effect only while it belongs to the connection that sent them.
package zookeeper
