// Package guest is a peer whose pass has a role below member: a client, and not a lesser member. It
// is in no ring: it has no positions and no keys, votes nowhere, runs no tasks, serves no calls and
// listens nowhere. So the ring, the store and the scheduler need not know that there are guests.
//
// It owns the connections to a few members, whichever answer, and the way by which they carry out
// the guest's calls. What the guest's role allows is decided by the member that is asked (package
// control), and by nobody else. This package refuses only what no member would do for another peer.
//
// # Calls
//
// The row of a call in package wire says whether a guest refuses it, how long it waits for the answer,
// and whether it may make the call twice. Guest has methods of its own only for calls that the row tells it
// to answer: those about itself, jobs, MapReduce and watches.
//
// A Guest makes the calls of a client of a running peer at one of three members. If that member is
// lost, the call is made at another one, provided that it had not begun or may be made twice.
// Otherwise the error says that the outcome is not known. Messages travel in parts of up to 512
// KiB, so that each fits a frame.
//
// A member whose ping is 1.5 s late is silent. While another one answers, new calls go there, and so do
// the calls under way that may be made twice. The others wait until the member has missed two pings of 5 s.
//
// A job that is not durable is known to the member that took it, and ends with it. So the guest
// remembers which member has which job, and asks that one first.
//
// A watch goes on at another member, from the cursor of the last event that was read.
//
// All methods may be called from any goroutine. One goroutine looks after the connections.
package guest
