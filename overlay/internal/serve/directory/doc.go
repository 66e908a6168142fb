// Package directory helps the clients of etcd and ZooKeeper find a healthy peer. It knows which peers serve a namespace at which
// addresses, and whether this peer reaches the namespace's leader. It implements members.Cluster.
//
//	port, err := dir.NewPort(directory.Config{Protocol: "etcd", Namespace: "app", Addr: listener.Addr()})
//	server, err := etcd.Serve(listener, etcd.Config{Cluster: port, ...})
//	port.Start(server.Done())
//
//	directory.go   this peer's ports, and announcing them
//	addresses.go   the addresses that a port announces; which of them a client gets
//	port.go        one port, as its server sees it
//	list.go        the other peers that serve a port's namespace
//	leader.go      whether there is a leader
//
// Any goroutine may call the exported methods. One goroutine updates all lists, and each port has one that looks for the leader.
//
// # The list
//
// A peer announces its ports in its signed record (wire.Ports), which the ring spreads. So a list needs no call and no majority.
// Peers of earlier releases pass such records on, and announce nothing themselves. In a ring that is too large for a table of
// all peers, a list has the peers that this one knows.
//
// Clients replace their addresses by the list. If it lost a peer too early, a client could be left with one peer that is cut off.
// So the list is also on disk, and a peer stays in it as follows:
//
//	it is in the ring, and announces the port     it stays
//	it has announced nothing since it started     for startTime
//	it is missing from the ring                   while it is a replica or this peer lacks a majority, and at least for awayTime
//	it leaves, was forgotten, or closed the port  it goes at once
//
// # The leader
//
// An idle log sends no heartbeats, so only a read shows whether it has a leader. A port reads once a second while a call, a
// stream or a session requires a leader, and without pause while it finds none. It also reads when most replicas drop out of the
// ring, so that the answer is ready for the next client. These reads are ordinary calls, which start an election if one is needed.
//
// Ending all streams of a port is costly, so a port waits before it decides that there is no leader. It waits briefly if most
// replicas are missing or suspected, since no election can succeed then. Otherwise it waits for much longer than a failover, or
// than a busy leader makes a read wait. It counts that time in ticks, so that a pause of this process adds nothing.
package directory
