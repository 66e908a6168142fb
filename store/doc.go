// Package store is the core of the replicated key-value store: what a record is, who holds it, when
// a write is safe, and how all of it survives crashes and moves. It does no I/O. It owns
//
//   - formats: [Record], [Config], [State], each with an encoding that says its version; signatures
//     of records in owned namespaces, [CheckOwned];
//   - quorum operations: [Write], [Read], [Scan], one machine for each request;
//   - configurations: the acceptor in [State], the [Proposer], and [Situation.Next], which tells a
//     shard's leader what to do, by force, too;
//   - who votes: [Stays], by which peers that have been there for long keep the majority, and [Spread],
//     by which seats go to different zones;
//   - reconciliation: [Fingerprint], [Tree], [Diff] and [Pull];
//   - deletes: the horizon in [Config], and [Raise], which moves it on;
//   - registers: the acceptor in [Register], and [CAS], which changes one.
//
// It does not own the ring's opinion of who should hold a shard (chord), the disk (store/disk),
// sending, retrying and waiting (the driver, under overlay/internal).
//
// Nothing here locks or starts goroutines. A machine belongs to the goroutine of its request; a
// State and a Clock are guarded by whoever keeps them. Values of type Config are immutable and may
// be shared.
//
// # A write through the types
//
//	Route, Shard            the key's position on the ring, and the shard that it belongs to
//	Config                  the peers that keep the shard, and the epoch under which they do
//	Clock                   gives the record its version
//	Record                  is what travels and what is stored, in one encoding
//	Write                   says whom to send it to, and when enough have it
//	State.Admit, Judge      say what each replica answers: may it store this, and is it news?
//	Tree, Diff, Pull        bring it later to a replica that missed it
//
// A shard moves to other peers by Situation.Next, which plans a step, Proposer, which has the voters
// decide it, State.Prepare and State.Accept, which are a voter's part in that, and Pull, by which
// the new voters get the records.
//
// # Shards and configurations
//
// A key "ns/key" has a position on the ring, [Route], whose top bits name its shard. Each shard has
// a chain of configurations, C(1), C(2), and so on. C(1) is [Genesis]. C(e+1) is decided by
// single-decree Paxos among the voters of C(e):
//
//	                move to N                 N synchronised
//	stable {V} ------------------> joint {V, N} -----------------> stable {N}
//	     ^                              |
//	     +------------------------------+
//	                give up
//
// Only by force, see there, does another configuration follow.
//
// A stable configuration may also be followed by itself with a higher horizon: see Deletes and
// expiry.
//
// An operation at epoch e takes its quorum of the members of C(e): a majority of the voters at
// [LevelQuorum], and in a joint configuration a majority of both sets. A replica serves the newest
// epoch that it holds and no other: to an older request it answers with its configuration
// (StatusReferral), to a newer one with StatusBehind, and the caller sends the configuration along.
//
// # Messages
//
// Each request is a call with one reply. Shard and epoch travel in the call's envelope, the rest in
// these:
//
//	write        WriteRequest -> WriteReply     a record to all members
//	read         ReadRequest  -> ReadReply      a key from R of them
//	scan         ScanRequest  -> ScanReply      a page of keys from R of them that can read all theirs
//	prepare      Proposal     -> Vote           phase 1, to the voters of the base
//	accept       Proposal     -> Vote           phase 2
//	config       []ShardInfo  -> []ShardInfo    the newest configurations known
//	learn        []ShardInfo  -> []ShardInfo    decided ones, answered as by config
//	fingerprint  []ShardInfo  -> []ShardInfo    and the fingerprints of what is held
//	nodes        NodesRequest -> NodesReply     nodes of the shard's tree
//	sync         SyncRequest  -> SyncReply      a page of versions, or those of some keys
//	fetch        FetchRequest -> FetchReply     the records of some keys
//	horizon      HorizonRequest -> HorizonReply a step of a Raise, to all voters
//	cas          CASRequest   -> CASReply       both phases of a register, to all members
//
// # Reconciliation
//
// Replicas miss writes, and nobody may ever read what they missed. So the driver compares a voter
// with the others, now and then and when it has been away:
//
//	fingerprint  of all shards that both keep, in one call; most are equal
//	nodes        of one that differs: down the source's tree where the sums differ ([Diff])
//	sync         the versions of the keys found, and
//	fetch        the records of those that are newer than what is held ([Pull])
//
// Each replica pulls and none pushes, but for a voter that returns after a force (below). The first
// call costs some 30 bytes a shard, the others about 1 KB for each differing key. If thousands
// differ, the replica walks through all versions of the shard instead. The tree is kept current with
// each write. It is in memory, takes 16 bytes a key, and is built from the disk when it is first
// asked for. Most shards never need one, since their fingerprints agree.
//
// A new voter does not rely on the tree: it walks through all versions unless the fingerprints agree.
//
// # What the caller has to do
//
// The promise below holds if the driver keeps to these rules; the model in this package's tests
// breaks them one by one and shows what is lost. Further rules stand where their subject is
// explained: 8 to 10 under Registers, 11 to 15 under Deletes, 16 and 17 under Force, and 18 to 20
// under Banks.
//
//  1. A State is on stable storage before anything that follows from it leaves the peer: a vote, an
//     answer to learn, a page of sync, an answer under a new epoch. Refusing because of it may
//     begin at once.
//  2. A write is admitted ([State.Admit]) and queued for commit in one step with respect to changes
//     of the State, and the disk commits in the order of the queue; or else pages of sync wait
//     until the writes admitted under former epochs are committed. Otherwise a page handed over at
//     epoch e+1 could miss a write admitted at e.
//  3. [Judge] is asked in the order of commits, and a write is acknowledged, or found superseded,
//     when the version held is on stable storage.
//  4. A peer's incarnation lives on the disk with its records and changes when they are lost. It
//     draws versions from one [Clock] whose ceiling is saved.
//  5. A new voter reports a source as synchronised ([ShardInfo].Synced) under the epoch that it
//     pulled by, from start to end, once the records and that epoch's configuration are on its
//     disk. What it reports may be forgotten in a crash, and is then pulled again.
//  6. A peer keeps the State of a shard when it is no voter any more. Its records it may drop once
//     it holds a stable configuration without it. It goes on asking [Situation.Next], and leaves
//     for good only when that rests: until a majority of the new voters holds the configuration
//     that dismissed it, the move is not complete.
//  7. A coordinator without a configuration, or whose operation failed, asks the peers that the
//     ring proposes for theirs and goes by the newest: it may hold one so old that none of its
//     members is left to refer it.
//
// # Invariants
//
// Epochs do not fork: two peers that hold a configuration of one epoch hold the same. Paxos gives
// that, as acceptors are fixed by C(e), ballots are unique, and their state survives crashes. A
// ballot names its proposer's incarnation; a proposer that restarts and forgets its counter is
// refused an equal ballot by at least one acceptor of any majority that promised it before.
//
// Neighbours share a set: the voters of C(e+1) are the voters of C(e) or its Next, so a quorum at
// epoch e meets every majority of the voters of C(e+1).
//
// # Why no acknowledged write is lost
//
// The promise: a write acknowledged at level quorum or all is returned, or a newer version is, by
// every read of level quorum or all that begins later, while fewer than a majority of a shard's
// voters lose their disks between completed moves and repairs.
//
// (1) Once an operation was acknowledged at an epoch above e, none can be at e any more. If at e+1:
// its quorum includes a majority of the voters of C(e+1), all of whom hold C(e+1) and refuse epoch
// e; every quorum at e meets them, as neighbours share a set. If at e+2 or above: C(e+2) was
// decided, so a majority of the voters of C(e+1) accepted it with C(e+1) as its base, and holds
// C(e+1) or a newer one on disk; the same follows. So a reader with an old configuration gets a
// referral, not an old value. (This is also why a replica that has accepted a successor and does
// not know its fate serves on: nothing is gained by a fence, and a proposer that dies half-way
// stalls nobody.)
//
// (2) At all times a write acknowledged at epochs up to e is held by a majority of each set of
// C(e), by the time that a quorum operation at e can succeed.
//
//   - stable to joint: the voters stay. Of Next nothing is claimed: reads still take a majority of
//     Voters.
//   - giving up: the voters stay, and writes under the joint configuration took a majority of them.
//   - joint {V, N} at e+1 to stable {N} at e+2: a write acknowledged at e+1 is held by a majority
//     of N. One acknowledged at e or before is held by W = majority(V) members of V. A new voter
//     synchronised from |V|-W+1 members of V that held e+1, so from one, s, of those. s took the
//     write before it held e+1, since after that it refused it, so the page that s handed over at
//     e+1 had it (rule 2). So all of N\V hold it, and of the members of both sets at least W-|V\N|.
//     Where the sum is below majority(N), the members of both sets must synchronise too
//     ([Config.SyncSources]), so that all of N hold it; or, where some of those are lost for now,
//     the others, if they are a majority of N.
//
// Holding means this version or a newer one: replicas replace records only by newer ones, and
// reconciliation merges by the same rule. A voter that lost its disk is not that voter any more:
// requests name an incarnation, so it neither answers nor votes for its former life until a move
// makes it a voter again.
//
// (3) A later put wins: a write whose first round meets a newer version takes the newest that a
// quorum reports, which is at least that of every put acknowledged before, stamps the record above
// it, and goes again.
//
// Level one promises none of this; all that it adds is speed. Nor does a write that peers keep for
// voters out of reach, as a [Hint]: it is the late write of its record, by another coordinator, and
// harms no more than any late write does.
//
// # Deletes and expiry
//
// A delete is the write of a tombstone, a record that wins over older ones and is acknowledged like
// any. A value that expires carries the time, absolute, and is treated as a tombstone from then on.
// Both take up space until they are reclaimed, and if one were while any replica holds an older
// value of its key, that value would come back.
//
// So each configuration has a horizon, a clock. What is at or below it is settled: replicas refuse
// writes there (StatusStale, and the write is stamped anew), and drop dead records ([Entry.Dead]).
// The horizon is a shard's causal clock in one word. A dot of a version vector tells a replica
// whether it has seen one write; the horizon tells it, of all writes with a clock up to there, that
// whatever counts of them is with the voters. It needs no vector that grows with every writer, and
// no gap in it; and a write that nobody had seen when its key was deleted is covered too, which a
// vector would take for new.
//
// A stable configuration C(e) is followed by itself with a higher horizon h, once each of its
// voters, asked by the leader ([Raise]), has
//
//	closed     it accepts no write at or below h any more, and those that it had
//	           accepted are on its disk
//	confirmed  it holds what any voter holds at or below h, or newer: when all had
//	           closed, the leader pulled from each of them, then each from the leader
//
// A voter that is not live prevents that, until it is back, or replaced, or forgotten by the
// operator; [Situation.Blockers] names it. So does one that refuses, until it does what it is asked
// for. A peer that is no voter any more has no say: losing its seat retires it. Should it return,
// as a member of a later configuration, it drops what the horizon covers before anything else,
// tombstones and values alike ([State.Unclean]), and gets what counts of them from the voters while
// it synchronises. What it holds above the horizon it keeps.
//
// The driver keeps to the rules above, and to these:
//
//  11. A write is refused by [State.Settled] in the step in which it is admitted. (A
//     driver that lets some in has no promise for their keys but that no value is lost.)
//     An answer to a HorizonRequest leaves when the State is on stable storage and
//     the writes admitted before it are committed.
//  12. A confirmation is given after a pull from the leader that began, and ended,
//     under the epoch at which the voter had closed.
//  13. Records of Unclean are dropped when the writes admitted before are committed,
//     and before the configuration is served by, or saved.
//  14. What is pulled is stored only while the shard is at the epoch of the pull,
//     in one step with respect to changes of the State, like a write.
//  15. Dead records are dropped by the horizon of a saved configuration, when the
//     writes admitted under former ones are committed.
//
// Why nothing returns. Let a replica drop a dead record T of key k by the horizon h that C(e+1)
// raised. The claim is that no member ever serves, or hands over, an older record of k from then
// on. The voters of C(e) hold T or newer: one of them held T, or a later record of k that was
// settled too, when all had closed; for after that records at or below h come by pulls from voters
// alone. Each took that over before it confirmed. A record older than T comes to one of them later
// by
//
//   - a write: it is at or below h, and refused since the voter closed;
//   - a pull or a read repair: the first is stored only under the epoch that it began under (14),
//     at which its source held T or newer, or C(e), at which T is held here; the second is refused
//     as a write is;
//   - a member of another configuration: each that follows draws its new members from peers that
//     either confirmed under C(e), or learn of a horizon raised after the epoch up to which they
//     are clean, and have dropped k. Clean says which, by the epoch, as two raises may come to the
//     same horizon.
//
// Dropping loses nothing acknowledged: it is done by members that have yet to synchronise, whom (2)
// above does not count upon. A write of level one that only such a peer had is lost with it.
//
// # Elders
//
// All of the above holds whoever the voters are. Who they should be is the ring's opinion, and that
// changes with each peer that comes or goes. Two peers that join for some seconds could become a
// majority of the voters of some shards, and take it with them when they go. So what a peer gets
// depends on how long it has been in the ring ([Stays]):
//
//   - An elder has been there for a day, or for three quarters of the ring's life if that is less.
//     Whoever founded a ring is an elder at any time.
//   - A peer is past its trial after ten minutes, or after three quarters of the ring's life if
//     that is less.
//   - A server is an elder from the start, since the operator has said that it will stay. Only for
//     Pairs it needs a day like any other peer: two voters are worse than one, whoever they are.
//
// The leader of a shard goes by these rules ([Situation.Next]):
//
//   - Follow. While all voters are live, seats go to the peers that the ring proposes, if these are
//     past their trial. A majority of the seats goes to elders. If the ring proposes too few, the
//     voters that have served longest stand in. But a leader that is no elder by tenure then moves
//     nobody: any voter may be an elder that it has not seen for long enough.
//   - Fill. The seat of a voter that is gone, or leaves, goes to an elder, else to a peer past its
//     trial, else to anybody. No other voter gives way meanwhile.
//   - Grow. If there are fewer voters than are wanted, new peers get copies at once, in a joint
//     configuration. They get votes when the majority is no larger with them, or when elders alone
//     make it up. Until then the configuration stays open, and Voters alone can end it.
//   - Pairs. Below the number that is wanted, an even number of voters is avoided: two voters need
//     each other, where one goes on alone. So the last new peer has a copy and no vote, until most
//     have stayed for a day. Then it gets one, because no deletes are settled while a configuration
//     is open.
//   - Order. Config.Voters names elders by tenure first, then other servers, then peers by how long
//     they have served, then new ones. The first live voter leads. So a newcomer or a new server,
//     which has not seen anybody for long, does not lead while an elder by tenure is there.
//
// The invariant: once a majority of a shard's Voters are elders who stay up and in reach, the same
// is true of every later configuration, whatever all other peers do, as long as those do not become
// elders. So the shard goes on, but for the time that it takes to notice that new peers are gone,
// and to end an open configuration.
//
// Proof, by induction over the epochs. A joint configuration keeps Voters. So does one that is
// given up, or whose horizon is raised. That leaves the configurations that settle on Next. Elders
// who stay are a majority of Voters, so one of them voted for it. There are three ways to a Next:
//
//   - Fill takes no seat from a voter that is there. If Next is no larger than Voters, neither is
//     its majority, and the same elders make it up.
//   - Grow settles on a larger majority only when live elders make it up.
//   - Follow has room for a minority of others. All other seats go to elders, and the premise says
//     that there are enough.
//
// A leader that is an elder by tenure knows the other elders, since it has been there as long. Any
// other leader follows the ring only if the servers that it knows make up the majority. A voter may
// also become an elder during a move. If Next then lacks the majority that Voters has, the leader
// gives the move up.
//
// None of this touches the other invariants. The rules only choose what is proposed, and a peer of
// an earlier release, which goes by others, is refused nothing. TestEldersKeepTheMajority plays
// thousands of rings in which peers come and go, and shows what is lost without each of the rules.
//
// Where deletes have piled up, the leader ends an open configuration for as long as it takes to
// raise the horizon ([Situation.Pause]). The new peers then drop what the horizon covers, and fetch
// anew what is left of it.
//
// # Zones
//
// A zone is what peers may fail together with ([Situation.Zone]). A peer without one shares it with
// nobody. Wherever the rules above take the first peers of some kind, each seat goes to the first
// one whose zone has the fewest seats so far ([Spread]). So zones choose among elders, and among
// the others, but never between the two kinds, and the invariant holds as before
// (TestEldersUnderZonesAndServers). Without zones the choice is that of the ring's order.
//
//   - If the elders near a shard stand in fewer zones than it has seats, the leader looks 16 peers
//     further for each seat ([Situation.Nearby]). A zone of a few peers in a large ring therefore
//     gets only a part of the shards.
//   - A newborn ring, whose order means little yet, moves a shard only if that spreads it better.
//   - A leader of an older release would move the shard back. So while such a peer is in the
//     proposal, seats go by the ring's order, unless that would spread them worse than they are.
//
// # Room
//
// Room changes only the order in which peers are tried ([Situation.Room]). A peer that lacks room
// and has no vote comes last, so the rules of elders and zones hold as they are, and it gets a seat
// only where they need it. A peer into which the shard does not fit is left out, unless the shard
// would lack a voter then. A voter keeps its place in the order, however full it is. So no leader
// moves a shard because a voter is short of room, and none moves one to such a peer.
//
// The full voter itself begins the moves that relieve it ([Situation.GiveAway]), since only it knows
// how many are enough. It plans as the leader would if it had lost its vote already, and proposes the
// result if that is without it. The leader comes to the same choice afterwards, so the shard rests.
//
// # Force
//
// If a majority of a shard's voters is gone for good, none of the above goes on. Only the operator
// can know that they are. What they alone held is lost, and with it, perhaps, writes that were
// acknowledged. The survivors go on with what they have ([Situation.Forced], [Config.Force]):
//
//  16. A voter is marked only by the operator's explicit word. As long as one member of the configuration is neither live nor
//     marked, the shard waits: it may come back.
//  17. The first live member asks every peer that it sees in the ring for a newer configuration, and starts again if there is one
//     or if one does not answer. Then it pulls from all other live members, and then proposes.
//
// All survivors decide what follows, as acceptors of the same ballots as ever. Two proposers that
// count on different survivors have one in common, unless each was told that all survivors of the
// other are gone. So one value comes out. Its only voter is the proposer, who holds what any
// survivor holds. The others synchronise from it like any new voter, and (2) above holds from there
// on, for what the survivors held.
//
// The new epoch lies in a range above that of all who are gone. Whoever returns after all, alone or
// with a majority of them, has an older epoch. So it is referred to the new configuration, serves
// no more, and takes a seat again like a peer that was away. It hands the members what they lack of
// the writes that it took above the horizon, and these decide by the versions.
//
// Two parts of a ring can both serve a shard only while they are apart, and each was forced because
// it was told that the other is dead. When they meet, the one with the higher epoch goes on. Only
// the operator can bring that about.
//
// If no member at all is left, and all are marked, there is nobody to decide. Then the first peer
// that the ring gives the shard to asks every peer that it sees, as by rule 17, and begins anew
// with others of the ring ([Config.Reopen]). The shard has lost its keys. Whoever returns after all
// has an older epoch, and hands back what it holds above the horizon. A lone voter that returns serves
// what it holds until it hears of the new configuration.
//
// # Banks and fences
//
// All of the above is about one shard. Shards with the same positions and another number of voters
// are another bank ([ShardID]); each has a chain of its own, which begins with voters that were
// decided with the bank. A namespace is in one bank for ever: in 0, or where a register says, once
// that is decided. Before that it is fenced off in all shards of bank 0. A fence is a record in the
// shard, "_fence/NS", written at level quorum at the version that the register gives the attempt;
// the driver keeps to these rules:
//
//  18. A replica that is asked for a fence admits no request on a key of the namespace
//     from then on, waits until what it admitted before is on disk, and refuses if it
//     holds a key of it that is neither deleted nor expired, a register among them.
//     It does so under the epoch that the request is served by, and before it
//     stores the record.
//  19. A replica that holds the fence, however it came by it, admits no such request, be
//     it a write, a read, or either phase of a change of a register.
//  20. A later attempt, and the end of one, have later versions: the register orders them.
//     The namespace moves on only if the register says of the same attempt that it may.
//
// Why nothing is acknowledged in both banks. Let a fence be acknowledged at epoch f, and a write of
// the namespace in the same shard at e. If e = f, their quorums share a replica. It admitted the
// write before it was asked for the fence, and then it held the key when it looked, and refused; or
// after that, and refused the write. If e < f, the write is held by a majority of each set of C(f)
// by the time that the fence can succeed, by (2), and one of those refuses. If e > f, the same
// holds of the fence, and one refuses the write. A read of the namespace that a quorum answers in
// bank 0 was answered by one that had no fence: it began before the fence was up, and before
// anything was acknowledged elsewhere. Level one promises none of this.
//
// A fence that a minority holds spreads by reconciliation like any record. It closes the namespace
// until the attempt goes on, or whoever meets it takes it back.
//
// # Clocks that are wrong
//
// Replicas refuse versions that are more than DefaultSkew ahead of their clock, by whichever way
// they come: writes, repairs and pulls. A peer whose clock is ahead by more is then alone with what
// it wrote. Nobody copies it; a read does not go by one replica's word for such a version, nor does
// a write give way to it ([Quorum.Believe]); where a quorum says so, it is the reader's clock that
// is behind. A peer whose clock is behind, at 1970 say, refuses all writes as a replica, and is
// refused by its own clock as a coordinator where the key has a version; it reads. It cannot become
// a voter while it would have to pass over records, and no horizon is raised into the future of any
// voter. What is settled is believed whatever the clock says: every voter's had come that far.
//
// Nothing that is held gives way to an older version, however far ahead it is: a peer that is back
// at 1970 would take all that it holds for that, and could not be told from one whose clock was
// ahead once.
//
// # Registers
//
// A register changes by compare-and-swap alone ([Register], [CAS]). The file cas_doc.go has its
// protocol, and says how a register is deleted or expires.
//
// # Decisions
//
// Keys are held by fixed shards with decided configurations, not by arcs of the ring. A peer's view
// of the ring is an opinion: two peers may see different members, and a quorum of opinions proves
// nothing. So the ring proposes voters, and a majority of the present voters decides.
//
// All voters of a shard change together, through a joint configuration, and not one at a time. A
// move then takes two epochs however many voters change, no operation depends on whether it
// succeeds, and giving up is an epoch like any other.
//
// A replica that has accepted a successor of its configuration, and does not know whether that was
// decided, serves on. Stopping it would add nothing: a vote carries the configuration that it is
// based on, so every quorum at the old epoch meets a voter that has the newer one on disk. It would
// only stall the shard when a proposer dies.
//
// The ballots of a register order by epoch first. A promise then binds within one epoch only, and
// moving a shard moves what was accepted, as records. If ballots ignored epochs, a state that a
// dismissed voter kept could return and outrank newer ones.
//
// The ID of a shard is its bank times the number of shards, plus its index. So bank 0 has the IDs
// that shards had before there were banks, and a bank costs nothing until it is used.
package store
