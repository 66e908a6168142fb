// Package memnet is a network in memory: hosts within one process, whose connections behave like those of TCP. A [Host] is
// an overlay.Network. The network can be cut into groups and healed. It loses nothing; netsim/cluster/simnet does.
//
// Hosts may stand on sites, between which a [Line] has a delay and a rate, and a host may have an uplink of its own. Connections
// take turns on a line that they share. Each has a send buffer as Linux would give it, so what a program writes after a large
// message waits behind that message. There is no slow start, and a cut holds bytes back until it is healed.
//
// All methods may be called from any goroutine. They wait only on channels and timers, so the network works in the virtual
// time of testing/synctest if it is made inside the bubble.
package memnet
