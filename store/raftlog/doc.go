// Package raftlog is the core of one shard's Raft group. Its log orders the commands of the shard's ordered namespaces (package
// mvcc). The protocol is go.etcd.io/raft. This package decides who votes, and validates messages.
//
//	g, err := raftlog.New(self, config, saved, applied)
//	g.Propose(entry)
//	for g.HasWork() {
//		w := g.Work()
//		// send w.Messages, begin to save w.Save, apply w.Committed
//		g.Done()
//	}
//	// when a Save is on disk: send what g.Saved returns
//
// A Group does no I/O and has no clock. It belongs to one goroutine.
//
// # The life of an entry
//
//  1. Propose appends it to the leader's log. The next Work has it in Messages and in Save.
//  2. A follower passes the message to Step. Its next Work has the entry in Save, and Saved returns the acknowledgement.
//  3. The leader passes the acknowledgements to Step. With a majority, including its own Saved, the entry is committed and
//     appears in Committed. The followers learn that from the next message.
//
// # Duties of the caller
//
//  1. Write each Save in order, head and entries atomically, and call Saved when it is on disk. Several may be in flight. Saved
//     returns the replies that depend on the write. A leader sends entries while it saves them, since it counts its own copy
//     only afterwards.
//  2. A Save with Written set needs no write. Call Saved when the earlier ones are on disk.
//  3. A Save without Sync has only a newer commit index or term, on which no reply depends. It may share a later write.
//  4. Keep an entry in the log until its effects are on disk, not just applied. Then Compact may drop it. While another member
//     copies a snapshot, keep the dropped entries in an [Archive], or the snapshot will be too old.
//  5. Call Learn with each configuration of the shard, in order, once it and every Save are on disk.
//
// # Who votes
//
// The voters are those of the shard's decided configuration (package store), and no log entry changes them. Two authorities
// could disagree, and the chain of configurations has all that a group needs: joint sets, incarnations, and forced recovery. A
// replica's Raft ID is the incarnation of its disk, so a peer that lost its disk is a new replica.
//
//   - Each message carries the epoch of its sender's configuration, and is valid only in that epoch.
//   - The leader of a joint configuration writes a marker, an entry that names the epoch. The move completes only when the
//     marker is committed. A majority of the new voters then holds all earlier committed entries.
//   - A leader stays leader only in the very next configuration. If it skips one, or a move is abandoned, it restarts from disk
//     as a follower. Otherwise it could count on a set of voters that was never decided.
//
// The tests run thousands of schedules with lost and repeated messages, restarts and moves, and show what breaks without each
// of these rules.
//
// # Reads
//
// A leader starts a linearizable read only after it has applied an entry of its own term. A majority then confirms by a
// heartbeat that no other replica has taken the lead (ReadIndex). When a move completes, the leader repeats that for the open
// reads.
//
// # Elections
//
// Raft's election timeout never fires here, so an idle group sends nothing. The driver calls Campaign when it finds that the
// leader does not answer. A candidate uses PreVote, so a replica that was cut off disturbs nobody when it returns.
//
// Two members that campaign within half a round trip would grant each other's pre-votes, and then split the vote. So the later
// one in the configuration gives way: it drops the pre-votes that it gets, until Campaign is called again. That is as safe as
// a lost message. A candidate whose log is too short cannot win, and Work.Ahead tells that to the member which can.
//
// After a forced recovery, terms start at the next multiple of 2^32, so no lost member's log can outrank the survivors'. The
// survivor whose log counts inserts an entry of the caller's after its commit index (Force), because the lost members may have
// committed other entries there.
//
// # Damage
//
// A group needs its head and all its entries. [Mend] plans how a replica whose disk has lost some gets them from the others.
//
// # Bad messages
//
// The library panics at some messages that no honest member sends. Step refuses those that are known. After any other panic the
// group is broken, and must be made again from disk.
package raftlog
