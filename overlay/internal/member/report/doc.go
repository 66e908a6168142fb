// Package report tells how the peer and its ring are, for people and for monitoring.
//
// It owns the status, the table of peers, the health of the ring, the doctor, metrics, and the
// measuring of lookups. It changes no data itself: it asks the other parts of this peer, and other peers,
// and puts the answers into words.
//
//	status        this peer at a glance; asks its neighbours alone
//	peers         how each peer of the ring is, up to 256 of them; two seconds at most
//	health        whether all keys have their copies, and whether this peer may be stopped now
//	overview      peers, health and top at once, for the page that shows them every second
//	doctor        what is wrong here, and the command that helps
//	lost          what damaged disks have lost for good; the operator accepts that here
//	risks         whether the ring depends on one peer, for its keys or to invite; two seconds at most
//	top           what the peers have to do
//	runs          which tasks the peers ran lately, and from whom they stole them
//	trace         how a key is found, in each way of lookup that this peer has
//	lookups       the cost of lookups: hops, time, messages and bytes
//	metrics       what all parts count, for Prometheus
//	journal       the lines of the log about peers, leaders, copies, the disk, tables and streams
//
// [Kinds] lists the kinds of state that a ring keeps. The health, the doctor, the metrics and the
// journal walk that list.
//
// # Rules
//
//   - An answer comes in bounded time. A peer that did not answer is listed with the reason, and
//     never left out.
//   - A replica that was away counts as one that lacks everything until it has been compared. So
//     the health never says that all is well only because nobody has looked yet.
//   - Of a shard none of whose voters is left, no peer would report. It counts all the same, by the
//     configuration that is known here.
//   - An ordered namespace is well only if a leader has just served a read to each replica, and each
//     has the leader's entries. That read may cause an election in a log that was idle.
//   - The doctor judges the loss of a zone or a host by the voters that shards have now, not by those that the ring
//     wants. Each peer tells them in one call, in runs of shards with the same members. These findings are warnings.
//   - Each finding of the doctor has a fix, as a command where there is one. Its remedy names the peer
//     at which to carry it out.
//
// # Metrics
//
// Metrics are gathered when they are scraped, so that they cost nothing otherwise. Those that have
// to be counted as things happen, such as the times of operations, are off unless Config.Metrics is
// set.
//
// All methods may be called from any goroutine.
package report
