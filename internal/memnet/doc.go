// Package memnet is a network in memory: hosts within one process, whose connections behave like those of TCP. A [Host] is
// an overlay.Network. The network can be cut into groups and healed. It adds no delay and loses nothing; netsim/cluster/simnet does.
//
// All methods may be called from any goroutine. They wait only on channels and timers, so the network works in the virtual
// time of testing/synctest if it is made inside the bubble.
package memnet
