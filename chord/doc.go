// Package chord decides who is a member of the ring, and who owns which keys.
//
// It implements Chord, a distributed hash table without a master. Keys and peers are hashed onto
// one circle of 2^256 points. Each peer stands at a few of them, its positions. The owner of a key
// is the peer with the first position at or after the key. Each position knows the positions that
// follow it, its successor list, and the one before it, its predecessor. From this alone any peer
// can find the owner of any key.
//
// The package is a pure core. It does no I/O, starts no goroutine, and reads no clock: a driver
// hands it messages and the time, and sends what it returns. So a simulation can run thousands of
// peers, and the same seed always gives the same run. The core does not own connections,
// addresses, signatures or persistence, and knows nothing of the values of keys. Package store
// builds on View.
//
// # Terms
//
//   - Position: a point of the circle at which a peer stands. A peer has 1 to 64.
//   - Virtual node (vnode): what a peer knows at one of its positions, which is the predecessor and
//     the successor list. The state of a vnode is these two.
//   - Anchor: the first position in a peer's record. Its fingers begin there.
//   - Finger: a peer far away on the circle, which shortens lookups.
//   - Table: the other peers that a peer knows. Beside neighbours and fingers it holds all peers of
//     the ring if they fit.
//   - View: the members of the table, as a snapshot for other packages.
//   - Suspect: a member that has failed to answer, and is being probed.
//   - Departed: a peer that was evicted, or has left. It is remembered for an hour.
//   - Small ring: one of at most 33 peers (Config.SmallRing). Everybody knows everybody, and
//     hears of each change at once. Rings of more peers are large, and count the bytes.
//
// ID, Peer and Arc are the vocabulary that all other packages share.
//
// # Duties of the caller
//
// One goroutine owns a Ring, and runs a loop like this:
//
//	out := ring.Join(time.Now(), contacts) // or Create, or Rejoin after a restart
//	for {
//		send(out.Messages)
//		select {
//		case m := <-received:
//			out = ring.Step(time.Now(), m)
//		case <-at(ring.Deadline()):
//			out = ring.Tick(time.Now())
//		}
//	}
//
// The caller must
//
//   - set Message.From to the peer that the transport has authenticated, and verify the signature
//     of each record in Message.Peers. If a message is unreadable or a signature is wrong, hand it
//     in with From and Bad alone, so that it is counted;
//   - call Tick when Deadline has come, and ask for Deadline again after each call;
//   - send Output.Messages before the next call. Best effort is enough: messages may be lost,
//     doubled, or overtake each other;
//   - call Unreachable when a peer refuses a connection, or when a connection is lost;
//   - put the addresses of Output.Learned into its address book. Addresses of peers that the Ring no
//     longer Knows may be forgotten;
//   - take the View when Output.Changed is set, and publish it. Any goroutine may read it;
//   - raise Peer.Seq at each start, which tells the lives of a peer apart;
//   - save the peers of the view. After a restart hand them to Rejoin. Now and then hand those that
//     are no longer in the view to Hint, so that the parts of a split ring find each other;
//   - before it tells people what Agreement says, call Refresh for the peers that differ, and wait
//     until none of them is Awaited. What is known of distant peers may be old.
//
// # States of a peer
//
//	new ──Join, Rejoin──► joining ──every position has successors──► member ──Leave──► left
//	 └───────────────────────────────Create────────────────────────────▲
//
// A joining peer owns nothing, and is in nobody's list. A peer that has left only answers that it has
// left. To join again, make a new Ring.
//
// # Messages
//
//	Ask    a request: everything that one peer wants of another at one moment
//	Reply  the answer to one Ask
//	Tell   pushes a changed state to a predecessor, unasked
//	Leave  says farewell
//
// Any answer proves that its sender lives. An Ask that asks nothing is a probe. Since one message
// carries the questions of all positions, the cost of maintenance grows with the number of
// neighbours and not with the number of positions. A state that the receiver holds already travels as
// its digest.
//
// # Inside the core
//
// Ring is the only type that a driver calls. Its state is divided by mechanism: a vnode for each own position, the
// table of other peers, the requests under way, the lookups, and so on. A message takes this way through them:
//
//  1. receive checks the message, and resolves its references to places on the circle (receive.go, resolve.go).
//     Up to here nothing has changed, so a message that is refused has no effect.
//  2. What it says of its sender is taken in first, and then what it asks, or answers.
//  3. Whoever wants to know something of another peer notes the question (Ring.ask, Ring.requestState).
//  4. finish lets lookups take their next step, and sends all questions to one peer in one message (request.go).
//
// # The protocol
//
// The papers describe these operations for one position. Each vnode runs them:
//
//	operation            what it does                                          file
//	join                 finds the successors of a new position                join.go
//	stabilize            copies the successor's list, adopts a closer one      stabilize.go
//	notify, rectify      tells the successor of its predecessor                notify.go
//	find_successor       answers who owns a key, or who knows more             find_successor.go
//	closest_preceding    picks the next hop                                    closest_preceding.go
//	fix_fingers          replaces missing fingers                              fix_fingers.go
//	check_predecessor    notices that a peer has died                          failure.go
//	leave                tells the neighbours                                  leave.go
//	reposition           adds or drops positions of a member                   reposition.go
//
// Join: the new peer looks up the member before its position, and takes that member's successor list.
// It is a member once the first living peer on the list has answered, for all its positions. An
// attempt goes on while it gets answers. The next attempt goes through another contact.
//
// Stabilize: in each round a vnode asks its successor for its state. The answer replaces the vnode's
// own list. If the successor has a predecessor that stands between the two, that peer becomes the
// successor, but only once it has answered with its own list.
//
// Notify: the vnode tells its successor that it stands before it. The successor takes it for its
// predecessor if it has none, or if the vnode stands closer than the present one. Otherwise it makes
// sure that the present one lives.
//
// Reposition: a member may drop positions or add some, except the first (Announce). A new position takes
// its first list from the table. Others learn of it as of a newcomer's, also peers of earlier releases.
//
// # Why the ring stays whole
//
// The protocol of the Chord paper can lose its order. Pamela Zave has shown that, corrected the
// operations, and proved them right (see References). We use the corrected operations.
//
// Call a position a principal if no successor list skips it: not the list of a member, not one that
// is on its way in a message, and not one that a joiner has been told. The invariant is:
//
//	Each member's list has an entry that lives, and more than r peers have a principal,
//
// where r is Config.SuccessorPeers. From it follows that the lists form one ring in the right order.
// A list changes in only four ways, and none of them skips a principal:
//
//   - A new successor is put before its own list. It stands between the vnode and the old successor,
//     where the old list skipped nobody.
//   - A dead entry is taken out.
//   - The peer's own positions are put in. That only makes the steps of the list smaller.
//   - A joiner takes the list of the member before it. It must not rely on its successor, which may
//     not know yet of others that have joined right before it. For the same reason it looks its place up
//     again if the first peer on the list does not answer: the list has grown old meanwhile.
//
// Three additions to Zave's operations keep the invariant. Own positions are put into own lists. Any
// peer of the table that stands between a vnode and its successor may become the successor, under
// the same condition as the successor's predecessor. And departed peers are left out when a list is
// copied, until they have answered again.
//
// The proof assumes that nobody is suspected falsely, that no crash takes all living entries of a
// list at once, and that more than r peers with principals remain. If a crash, a split or heavy loss
// breaks that, the parts find each other through the table, departed peers and Hint, and the ring
// converges once messages flow again. netsim/model checks the invariant after every step of random
// histories.
//
// Fingers and table never decide what is right. They make lookups short and repairs fast.
//
// # Small rings
//
// A ring of at most r+1 peers cannot fill a list with r other peers, and the proof does not cover it.
// There a list holds all other positions in order, and ends before its own vnode. A ring of one is its
// own successor. As in a large ring, only peers that answer are adopted, and only peers that have left
// requests unanswered, or have said farewell, are dropped. At rest all peers but one may crash at
// once. While the ring changes, the peers that remain must still be connected through their lists.
//
// # Failure detection
//
// A peer becomes a suspect when a request to it times out, or when the driver reports it as
// Unreachable. A suspect is probed, and anything that it sends clears it. It is evicted when
// Config.Probes more requests have failed, and either none of them could be delivered or it has been
// silent for Config.Silence. So neither a lost message nor a process that was stopped for a moment
// costs a peer its place. Meanwhile a few other members probe a silent suspect as well, as in SWIM.
// If one of them hears of it, the eviction waits, for three times Config.Silence at most.
//
// Less evidence is enough if others report the departure too, and for a peer that is no neighbour. In
// a large ring an unreachable peer that is no neighbour is not probed at once: its neighbours notice,
// and announce its death.
//
// If the driver calls long after Deadline, this process itself was stopped, or the machine was busy.
// Then all requests get new time-outs, since their answers may wait to be read.
//
// # Lookups
//
// A lookup is iterative. It asks the peer that it believes to own the target. If that one does not
// answer or does not know, it asks peers before the target, which name others that are closer. It ends
// when the owner itself has answered: a peer that claims the target, or the first living peer on the
// successor list of the position before the target. A peer does not claim a target if it knows of a
// member between the two. A possible owner counts as dead only after two requests without an
// answer, or after one if it was evicted.
//
// If an answer is late, the next peer is asked as well, up to three at a time. A lookup that runs out
// of peers to ask waits and begins anew, six times within 6.3 s, since a ring that has lost many peers
// heals meanwhile. Then it ends with the first peer that has answered, or with ErrLookup.
//
// In a small ring, and wherever the table holds all peers, a lookup takes one hop or none. Otherwise it
// goes by fingers, two for each power of two. If a peer has several positions, the one that leads to the
// target in the fewest hops is not always the one closest to it; closest_preceding.go explains that.
//
// In a ring that anybody may join, a peer may lie (Config.Wary). Then no peer is believed alone, and a
// lookup goes four ways that share no peer. It costs about five times the messages. See lookup_wary.go.
//
// # How members hear of changes
//
//   - Small rings use gossip: news ride on the messages of maintenance (gossip.go).
//   - Large rings use broadcast: each event goes down a tree, so that each peer hears of it once
//     (broadcast.go).
//   - In both, members compare their tables by digest. That finds what news did not reach, and fills the
//     tables of newcomers (compare_tables.go).
//
// What others say is only a hint. A record is signed, but a peer enters the view only once it has
// answered this peer. In a ring of more than Config.VerifyPeers peers it enters at once, and leaves on
// evidence. A reported departure is always checked by asking the peer itself. If the ring changes so fast
// that there are no bytes for checks, the report counts after 15 s, unless the peer denies it.
//
// Each peer estimates how fast the ring changes. If a table of all peers would cost more than
// Config.Budget, newcomers fill theirs slowly, and View.Complete is false meanwhile. If news alone would
// cost more, peers keep neighbours and fingers only, until the ring is calmer.
//
// # What maintenance costs
//
// Nothing is sent that has not changed. In a large ring, rounds are six times as far apart as in a small
// one. What makes that safe is that changed states are pushed to predecessors at once (push_state.go). Where
// nothing changes, the predecessors of one peer take turns to ask it, and after fifty quiet rounds all
// rounds are twice as far apart (rest.go). A peer that falls silent in such a ring, with no connection that
// breaks, is suspected up to 6 s later than otherwise, and all lists are right without it after about half a
// minute instead of 23 s.
//
// # Splits
//
// When a network splits, each part evicts the peers of the other part, and goes on as a ring of its own.
// Departed peers are asked now and then whether they are back. If one answers in the life in which it was
// evicted, it was never dead, and the parts begin to merge: tables are compared at once, and peers look
// up their own positions in the other part. Whoever is found there becomes a candidate for stabilize. See
// merge.go.
//
// # What is refused
//
// A message is refused if it is malformed, of another ring, misrouted, or a reply that nobody asked for.
// A refused message changes nothing but a counter (Reason). A position cannot be chosen: it follows from
// the peer's ID and an index below 1024 that the signed record lists, and any other position is refused. A
// record is refused if its Seq lies more than 10 minutes ahead of our clock, or if it changes more often
// than once a second, apart from four changes at once.
//
// # Decisions
//
// The view is an opinion. Two peers may see different members, and no vote is behind either view. So the
// ring proposes who should keep a key, and never decides it: package store decides by a majority of the
// voters that keep the key now. A wrong view costs time, never data.
//
// Silence is not death. A peer whose host refuses connections has ended, and is evicted within a second. A
// peer that is merely silent is evicted after five seconds and a few probes. Five seconds are enough for a
// process that was stopped for a moment, and short enough for a machine that lost its power. Lookups pass
// over a suspect meanwhile, so that nobody waits for the eviction.
//
// A split heals by memory. The records of the peers that were evicted in a split are still known. So tables
// merge by exchanging keys of four bytes instead of records. The word of a third peer readmits an evicted
// peer only once. If it is evicted again, it has to answer itself; otherwise two peers could keep a dead one
// alive by repeating each other.
//
// Everything has a bound: tables, queues, messages, retries, and what others can make a peer send.
//
// # References
//
//   - Stoica, Morris, Liben-Nowell, Karger, Kaashoek, Dabek and Balakrishnan, "Chord: A Scalable
//     Peer-to-peer Lookup Protocol for Internet Applications", IEEE/ACM Transactions on Networking, 2003.
//   - Zave, "Reasoning about identifier spaces: how to make Chord correct", IEEE Transactions on Software
//     Engineering, 2017 (arXiv 1610.01140). It has the corrected operations and the proof.
//   - Das, Gupta and Motivala, "SWIM", DSN 2002: indirect probes.
//   - Monnerat and Amorim, arXiv 1408.7070: D1HT, broadcast along trees.
package chord
