// Package raftlog is the core of one shard's Raft group. Its log orders what the ordered namespaces
// of the shard do (package mvcc). The protocol is go.etcd.io/raft; this package decides who votes, and
// what a message may say.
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
//  1. Propose appends it to the log of the leader. The next Work has it in Messages for the others, and in Save.
//  2. A follower takes the message in by Step. Its next Work has the entry in Save, and the confirmation leaves
//     when Saved is called.
//  3. The leader takes the confirmations in by Step. With those of a majority, its own Saved among them, the entry is
//     committed, and the leader's next Work has it in Committed. The followers hear of that with the next message.
//
// # What the caller has to do
//
//  1. Save each Save in its order, head and entries at once, and call Saved when that is on disk. Several may
//     be on their way, so that the log goes on meanwhile. Answers that rest on a Save leave with Saved. A
//     leader sends entries while it saves them itself, since it counts its own copy only afterwards.
//  2. A Save that is Written already needs no write. Call Saved when those before it are on disk.
//  3. A Save without Sync has no entries, and nothing that others were told rests on it: it is a newer commit index or term.
//     It may go along with a later one.
//  4. Keep an entry in the log until what it did is on disk, not just applied. Then Compact may drop it. While
//     another member copies the state, keep the dropped entries in an [Archive], or its copy is too old when it is done.
//  5. Call Learn with each configuration of the shard, in order, when it and all that was to be saved is on disk.
//
// # Who votes
//
// The voters of a group are those of the shard's decided configuration (package store), and no entry
// of the log changes them. Two authorities could disagree, and the chain of configurations has what a
// group needs: joint sets, incarnations, and going on by force. In Raft's words a replica's ID is the
// incarnation of its disk, so a peer that lost its disk is another replica.
//
//   - Each message bears the epoch of its sender's configuration, and counts under no other.
//   - The leader of a joint configuration writes a marker, an entry that names the epoch. The shard
//     settles on its new voters only when that is committed: then a majority of them holds all that was
//     committed before.
//   - A leader goes on under the very next configuration. Who skips one, or sees a move given up,
//     begins again as a follower, from what is on disk. Otherwise a leader could count on a set of
//     voters that was never decided.
//
// The tests play thousands of schedules with lost and repeated messages, restarts and moves, and show
// what goes wrong without each of these rules.
//
// # Reads
//
// A leader begins a linearizable read only when it has applied an entry of its own term. Then a majority confirms, by its
// answers to a heartbeat, that no other replica has taken the lead. When the shard settles on new voters, the
// leader asks again for the reads that are still open.
//
// # Elections
//
// Raft's own timeouts never end here. Whoever finds that the leader does not answer calls Campaign. So
// an idle group sends nothing. Before it raises its term a candidate asks whether it could win
// (PreVote), so that one that is cut off disturbs nobody when it is back.
//
// After a force, terms begin at a multiple of 2^32. So no log of those who are gone can outrank the
// survivors'. The one survivor whose log counts puts an entry of the caller's behind what it knows to be
// committed (Force), because the dead may have committed others in place of the rest.
//
// # Messages of others
//
// The library panics at messages that no honest member sends. Step refuses those that are known, and
// if there is a panic all the same the group is broken, and has to begin anew from what is on disk.
package raftlog
