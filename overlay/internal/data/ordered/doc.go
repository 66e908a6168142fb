// Package ordered serves the ordered namespaces. All changes of such a namespace are in one order, and transactions, leases,
// locks and watches build on that. Each shard of an ordered bank has a Raft log (package raftlog), whose entries a state
// machine applies (package mvcc). This package connects both to the disk and to other peers.
//
// # Main types
//
// [Logs] is the entry point, and any goroutine may call it. It finds the leader of any shard, and has a group for each shard of
// which this peer is a member.
//
// A group is this peer's replica of one log. Its loop is the only goroutine that touches the log, and that
// writes to the disk. Other goroutines pass it functions with group.do. They may read the state machine under group.state.
//
//	logs.go, group.go          which logs run here; the loop of one log
//	work.go, saving.go         saving, sending and applying entries; disk writes in flight
//	storage.go, entries.go     the layout on disk; runs of entries
//	shared.go                  long values that the state shares with the log on disk
//	do.go, ask.go, detour.go   the client side: numbering commands, finding the leader, routing around a cut link
//	large.go, deletion.go      commands that need the newer format; the steps of a long deletion
//	serve.go                   the server side
//	elect.go, leading.go       elections; a leader's timers
//	callers.go, resign.go      transferring the lead: to the busiest caller; before a stop or a move
//	compact.go                 compacting past revisions, by the setting of each namespace
//	memory.go                  the peer's budget for caches and for the entries of logs
//	sending.go                 telling callers that large entries are on their way over a slow line
//	busy.go                    renewals and callers of a leader whose loop is busy
//	read.go                    linearizable reads
//	lease*.go, ages*.go        lease timers and calls; lease ages, which survive a change of leader
//	watch.go, follow.go        watches; long polls for changes, which tail.go shares among watches
//	lock.go, turn.go           locks; waking the next waiter
//	gather.go, deferred.go     commands that wait to share a round or a write
//	copy.go, backlog.go        snapshots for a lagging replica; the entries that it misses meanwhile
//	prepare.go, refill.go      snapshots for a future member, and for a damaged replica
//	repair.go, mend.go         the repair of a damaged replica, with its invariants; what it asks of the others
//	doubt.go, remains.go       the disk's doubts; reading what is left of a damaged log
//	loss.go                    what has no good copy
//	compare.go, verdict.go     comparing the states of the replicas; what a replica does with the outcome
//	hash.go, hash_keys.go      hashing the state at an entry; hashing a namespace for a client
//	health.go, glance.go       health probes; local status
//	progress.go                whether a log has a leader, and how far it has come, for the servers of clients
//	full.go, growth.go         refusing writes for lack of space; rooms.go caches the voters' free space
//	export.go, hold.go         reading a backup; protecting what it has yet to read
//	lease_use.go               which keys of a lease a backup leaves out
//	rescue.go                  reading this peer's replica without a leader
//	stage.go, restore.go       restoring and importing keys with their metadata, or by plain puts beside an older release
//	force.go                   forced recovery without a majority
//
// # A change
//
//  1. Any peer accepts it (Logs.Do), and numbers the command, so that retries take effect once.
//  2. The peer sends it to the shard's leader (Logs.ask). A follower redirects it.
//  3. The leader appends it to its log and sends it to the followers (group.propose, group.work). Entries that arrive together
//     share a message and a sync. With many callers and near members, new commands wait for the round before, for 5 ms at most.
//  4. When a majority has it on disk, each member applies it (group.apply). The leader answers with the result.
//
// The state machine's changes reach the disk with a later write, or after 50 ms. Until then the log protects them. A long value
// stays where the log has written it, and the state points there.
//
// # Invariants
//
//   - The writes of a log reach the disk in the order in which the loop queued them. After one that has failed, none does.
//   - The head on disk names the first and last entry of the log, and all entries between them are there. So a head is written
//     with or after the entries that it names, and never after a newer head.
//   - The log is never cut beyond the applied index of the state on disk. So a crash loses only what can be applied again.
//   - Before a group reloads from disk, it waits for all writes in flight (group.abandon).
//   - Each caller gets an answer: the result of its entry, or errMoved if this member loses the lead. It then retries at the
//     next leader, with the same number.
//
// # Large commands
//
// A command that exceeds the limits of earlier releases is sent as a large one (mvcc.Command.Large), if no member runs such a
// release. Otherwise the refusal names those members. A member that is away and was not seen since this peer started counts as
// upgraded. If it is not, it stops at the entry, and logs why. Once a log has applied a large command, it does not move to older
// peers.
//
// The caller's peer reads what a large answer omits (Logs.complete). The leader proposes the steps of a long deletion, one at a time,
// so that the entries of other namespaces come between them. Reads, writes and watches of the busy namespace wait meanwhile, but
// renewals of its leases do not.
//
// # Elections
//
// An idle group sends no heartbeats, only a read every 10 s if it is watched. So a dead leader is noticed by the next caller,
// which names it to another member. That member checks the leader itself, and campaigns if there is no answer. So a caller that
// is cut off deposes nobody. If the member lacks the leader's last entries, one that has them checks and campaigns in its place.
//
// Each wait is a fixed time plus the round trips that its step needs. A write finds a new leader in about 0.5 s and seven round
// trips: two until the caller gives up, one to check the leader, two for the votes, and two to commit.
//
// A caller must wait for a silent leader only once. So a member that is asked during an election lets the caller wait for the
// outcome (group.elect), and the search for a newer configuration, which asks that leader too, runs in the background.
//
// A healthy holder keeps its lock only if a renewal gets through within half the time to live. On a far line a quick election
// is not enough for that. Three things would add up to a lost lock:
//
//   - A renewal is two reads. If it had a time limit of its own, a failover would use that up, and both would start over. So
//     the holder lets it run until the lock is lost (package client).
//   - A call may run out of time at a healthy member. If that one became the suspect while the old leader is still remembered,
//     the next call would wait for the old leader again. So the suspect is always the member that was last taken for the leader.
//   - An attempt gets at most half of its caller's time, which can be less than a healthy leader needs. So the round trips
//     come on top of that (Logs.travel).
//
// Members campaign on their own only if a leader is needed to expire a lease, or to change the shard's voters.
//
// A leader transfers the lead in these cases:
//
//   - Its disk has stalled for 500 ms, and a majority without it already has the entries. A leader applies only what its own
//     disk has. Without such a majority the next leader could commit nothing either.
//   - Its peer stops, or the shard moves to voters that exclude it. If the transfer fails or the move completes first, the
//     others hold an election.
//   - Another member sends most requests. So a program that is a namespace's only user has the leader beside it, and saves a
//     round trip. The leader stays if a lease may have lost its owner, since the next leader would restart that lease.
//
// # Cut links
//
// When a call to a member fails, the caller pings that member directly and through a few other peers. If only a third peer gets
// an answer, calls take that detour until the link works again. Raft messages take no detour. So a member that is cut off from
// the leader falls behind, and the watches at its peer switch to another member.
//
// # Leases
//
// The leader has the timers. A majority confirms each renewal, like a read, so a deposed leader cannot confirm one. An expiry
// is a log entry that is valid only in the term of the leader that wrote it.
//
// A new leader sets its timers from the ages that each member keeps:
//
//   - A key with a time to live gets the time that it has left.
//   - A lease that the last leader may have renewed gets its full time.
//   - Any other lease gets the time that it has left, but at least a minute, or its full time if that is shorter. Its owner
//     could not renew it while there was no leader.
//
// # A busy leader
//
// The loop may take seconds to apply and save a large entry, at the leader and at the followers. That must cost nobody a lease:
//
//   - A renewal that waits for 100 ms bypasses the loops (group.serveRenewal). The leader asks the voters who leads, and restarts
//     the timer if a majority names it. A later leader then starts its own timers later, so the lease lives as long as confirmed.
//   - Rounds of more than 500 ms and long deletions do not count against a lease, up to a minute between two renewals. Its owner
//     may need a read or a write before it can renew.
//   - The leader reports progress to its callers, so they neither suspect it nor give up.
//   - A write that has ended is no stall, even if the loop has not seen that yet. A large write gets time for its size.
//
// # Full disks and quotas
//
// The leader proposes a write that adds bytes only if a majority of the voters has room, on disk and in quota. It asks them
// once a second while it takes writes. A replica applies all committed entries, even beyond its quota. If its disk takes
// nothing more, it falls behind and catches up later. A leader with a full disk transfers the lead to a voter with room. If it
// is idle, the others elect another one when the shard is to move.
//
// # Memory
//
// All logs of a peer share one budget, which follows the peer's memory. One part is for the caches of the state machines, and one for
// the entries that logs keep for members that lag. Each group claims what it needs, and is sure of an equal part. A log whose share
// is small is cut earlier, but a leader waits a while for a member that lacks the entries. An idle group empties its cache, and
// gives its entries up if more than half of their part is taken.
//
// # Moves
//
// The voters of a log are those of the shard's configuration. For a joint configuration the leader writes a marker entry, and
// package placement completes the move once that is applied. A replica that needs entries which were cut from the log copies a
// snapshot. Until it has caught up, the snapshot's source keeps the entries that it cuts in a temporary file, up to the
// snapshot's size plus 64 MiB. A snapshot has no blocks of history, so peers of all releases copy from each other.
package ordered
