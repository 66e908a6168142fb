// Package control carries out calls for others: for programs of the peer's owner, which come by the
// control socket in the home, and for guests of a closed ring, which come by the network.
//
// It owns the control socket, the member's side of a guest's calls, and the watches and uploads of
// clients. What a call does is documented at the method of overlay.Node with the same name. The
// other end of the socket is package overlay/client, and the guest's end is package guest.
//
// # A call through the types
//
//	SocketServer  accepts the connection of a program; package rpc reads the request
//	GuestServer   takes the place of both for guests, whose requests may come in parts
//	Client        makes calls in the peer's own process, for Node and HTTP
//	Handlers      has the method, which decodes the request and encodes the answer
//	Server        has the parts of the peer that do the work; most of them by the interface Calls
//
// # One set of methods
//
// The command line, guests and Server.Client speak the same protocol and meet the same handlers. Each call
// has a row in package wire, with the role that it needs: read, submit, member or control. The row also
// says whether a guest runs the handler, or has package guest forward or refuse the call. The registry of
// package internal/rpc checks the role before the handler runs. So rights are enforced at the
// member that does the work, and what a guest believes about itself does not matter. Whoever can
// open the control socket has the role control. The socket has mode 0600, so that is the user who
// owns the peer.
//
// A request is a document in JSON and a body of bytes, and so is its answer. Most handlers only pass the
// document on to a part of the peer, and return what that returns (forward).
//
// Calls that wait for news are long polls: wait and results answer after a minute at the latest,
// the next events of a watch after half a minute, and the client asks again. A watch ends when
// nobody has asked for its events for two minutes.
//
// # Guests
//
// A guest of a closed ring has members carry out its calls, on these terms:
//
//   - Guests see the jobs that they submitted, and no others.
//   - Role submit writes no keys. Inputs and modules travel with the job, and results come back with it. A
//     grant would let a module write for the guest, so only members can give one.
//   - A member signs nothing for a guest (package kv, Owned namespaces).
//
// # Bounds
//
// At one member a guest has
//
//	32      calls under way; all guests together 128, half of the member's workers
//	16      watches
//	1,024   jobs that have not ended, with 16,384 tasks
//	32 MiB  of messages in parts; all guests together 64 MiB
//
// More is refused at once with a named error. What jobs leave in the ring counts against the quotas
// of the peers that keep it.
//
// # Goroutines
//
// One goroutine accepts connections at the socket. Handlers run on the workers of package internal/rpc,
// and end when the peer stops.
package control
