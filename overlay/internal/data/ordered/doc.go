// Package ordered serves the ordered namespaces: all changes of one are in one order, transactions
// change several keys at once, and leases, locks and watches rest on that. Each shard of an ordered bank
// has a Raft log (package raftlog), whose entries a state machine applies (package mvcc). This package
// connects both to the disk and to other peers.
//
// # Main types
//
// [Logs] is the part of the peer, and any goroutine may call it. It finds the leader of any shard's log, and has a
// group for each shard of which this peer is a member.
//
// A group is this peer's part in one log. Its loop is the one goroutine that touches the log, the leases and all
// writes to the disk. Others hand it functions by group.do. They may read the state machine themselves, under
// group.state.
//
//	logs.go, parts of a peer   which shards have a log here
//	group.go                   the loop of one shard's log
//	work.go                    what the log wants done: saving, sending, applying
//	saving.go                  writes on their way to the disk
//	leading.go                 what a leader does besides
//	callers.go                 moving the lead to the member by which most requests come
//	resign.go                  handing the lead over before this peer stops, or is replaced
//	compact.go                 which past revisions stay
//	storage.go                 what lies on disk
//	ask.go                     calls of any peer: finding the leader, trying again
//	detour.go                  calling a member through a third peer when the link to it is cut
//	serve.go                   what a member answers
//	elect.go                   when a member stands for election
//	read.go, lease.go          linearizable reads; the clocks of leases
//	ages.go, ages_disk.go      how long leases have lasted, for the next leader
//	follow.go, tail.go         watches: following a log; telling the newest changes to all
//	lock.go, turn.go           locks; telling a waiter that it is its turn
//	deferred.go                commands that wait for the write of another one
//	copy.go, prepare.go        bringing a replica the state that the log has left behind; doing so before it is a member
//	backlog.go                 the entries that such a replica misses while it copies
//	refill.go                  copying the state of others in place of a damaged one
//	health.go, glance.go       whether a leader serves and this replica is whole; what the logs hold here
//	full.go, growth.go         which writes are refused for want of room; rooms.go has what the voters have told of theirs
//	export.go, hold.go         pages for a backup; what stays until a backup has read it
//	stage.go, restore.go       restoring keys: with their counts of changes, or beside members of an older release
//	force.go                   going on without a majority
//
// # A change
//
//  1. Any peer takes it (Logs.Do). It gives the command a number, so that it counts once however often it is sent.
//  2. The peer sends it to the leader of the shard's log (Logs.ask). A member that does not lead says who does.
//  3. The leader writes it to its log and sends it to the others (group.propose, group.work). Entries that arrive
//     together share a message and a sync.
//  4. When a majority has it on disk, each member applies it (group.apply). The leader answers with the result.
//
// What entries have done reaches the disk with a later write, or after 50 ms. Until then the log has it.
//
// # What must always hold
//
//   - The writes of a log reach the disk in the order in which the loop queued them.
//   - The head on disk names the first and the last entry of the log, and all between them are there. So a head is
//     written with the entries that it names, or after them, and never after a newer head.
//   - The log is cut up to what the state on disk has applied, and no further. Whatever a crash takes from the
//     state can be applied again.
//   - Who reads the disk anew has first waited for all writes under way (group.abandon).
//   - Each caller gets an answer: the result of its entry, or errMoved when this member stops to lead. Then it
//     asks the next leader, with the same number.
//
// # Elections
//
// An idle group sends nothing, but for a read each 10 s where somebody follows its changes. So nobody
// notices that its leader is gone until there is something to do. Then the caller tells another member
// whom it could not reach. That member asks the leader itself, and stands for election if there is no
// answer. So a caller that is cut off deposes nobody.
//
// Members stand for election by themselves where work waits that only a leader can do: a lease has to end, or the
// shard's voters change.
//
// A leader applies only what its own disk has. When that takes half a second, and a majority without this disk has long had
// the same entries, the leader hands over to one of them. Without such a majority the next leader could commit nothing either.
//
// A leader hands over before its peer stops, and when the shard moves to voters of which it is none. If that fails, or
// the move is completed first, the others hold an election.
//
// The lead also moves to the member by which most requests come. So a program that alone uses a namespace has the leader
// beside it, and its requests cross the network once. The leader stays if a lease may have lost its owner, since the next one
// would give it its full time again.
//
// # Cut links
//
// When a call to a member fails, the caller pings that member directly and through a few other peers. If only a third peer gets an
// answer, further calls go through that peer until the direct way works again. Raft's messages take no detour. So a member that is
// cut off from the leader falls behind, and watches at its peer move to another member.
//
// # Leases
//
// The leader has the clocks. A renewal is confirmed like a read, by a majority, so that a deposed leader confirms none. The end
// of a lease is an entry that counts only under the leader that wrote it.
//
// A new leader gives a key with a time to live the time that it has left, by the ages that each member keeps. A lease that has an
// owner gets its full time again if the last leader may have renewed it. Otherwise it gets the time that it has left, and at
// least a minute or its full time, whichever is shorter: its owner could not renew it while there was no leader.
//
// # Full disks and quotas
//
// The leader proposes a write that adds bytes only if a majority of the voters has room for it, on their disks and in their
// quotas. It asks them once a second while it takes writes. A replica applies all that is committed, also beyond its quota. One
// whose disk takes nothing any more falls behind, and catches up later. A leader with a full disk hands over to a voter with room.
//
// # Moves
//
// The voters of a log are those of the shard's configuration. The leader writes an entry that names a joint
// configuration; package placement settles on the new voters when that is applied. A replica that lacks
// more than the log has fetches a copy of the state. Until it has caught up, the member that gave the copy keeps the entries
// that leave its log in a temporary file, up to the size of the copy and 64 MiB more.
package ordered
