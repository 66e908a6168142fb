// Package placement decides which peers keep each shard, and moves the shards there. It also drops
// deleted and expired keys for good, and lets the operator give up peers that will not come back.
//
// It owns the plans of this peer for its shards, the votes that it starts, the garbage collection of
// dead records, and the list of forgotten peers. The rules are package store's: store.Situation says
// what to do next, store.Proposer runs a vote, store.Raise moves a horizon on. Package repair copies
// the records.
//
//	sweep.go            finds the shards that are not in place
//	move.go, vote.go    take the next steps of one shard
//	waits.go            says what a long move waits for, and has it begin again
//	situation.go        gathers what package store plans by
//	absent.go           decides when an absent voter is replaced
//	seats.go            waits for the seats of a new peer
//	room.go, give.go    notice that this peer is short of room, and choose the shards that it gives away
//	fit.go              asks and answers whether a peer has room for a shard
//	gc.go               drops dead records
//	forget.go           gives up peers
//	quorum_recovery.go  lets a shard go on without its majority
//	handback.go         brings back what voters held who were away meanwhile
//	unavailable.go      says what is missing, for the status
//
// # How a shard moves
//
// The ring proposes voters, and a majority of the present voters decides (single-decree Paxos, one
// decision an epoch). The first live voter of a shard leads it: it plans and proposes. Others act
// only for a leader that does not.
//
//  1. The leader asks the new peers for an answer. One that it has never reached gets no seat: in a
//     ring of more than 33 peers the view also shows peers that others merely speak of, and they
//     may not exist.
//  2. The voters decide a joint configuration, {V, N}. From then on each operation needs its quorum
//     in the old set and in the new one (joint consensus, as in Raft).
//  3. The new voters synchronise, and tell the leader from whom they have everything.
//  4. The voters decide {N}. If the new peers do not get there, they decide {V} again instead.
//
// A set of voters is replaced as a whole, not one voter at a time. So a move takes two epochs
// however many voters change, no operation depends on whether it succeeds, and giving up is an
// epoch like any other.
//
// The leader proposes the next configuration only when all live members hold the present one. A
// peer that lost its seat keeps the shard's state, and goes on telling until a majority of the new
// voters knows. If it forgot earlier, nobody might be left who knows where the shard went.
//
// # Newcomers
//
// Seats follow seniority (package store, Elders), so that peers that come and go cannot take the
// majority of a shard along.
//
//   - Copies come before votes. In a ring of fewer peers than replicas a new peer gets copies at
//     once, in a joint configuration that stays open. All writes reach it, and the voters can go on
//     without it at any time. Learners as a third set of members would say the same in a new
//     format, which peers of earlier releases would refuse.
//   - Ready means seated. Join returns when the shards that have a seat free count on the new peer,
//     or after 5 seconds if there is much to copy. So what is written next has all its replicas. In
//     a ring whose seats are all taken a newcomer gets its share after some minutes, and Join does
//     not wait.
//   - A newcomer without room for its copies loses them for ten minutes. Otherwise all writes of
//     its shards would wait for a peer that refuses them.
//
// # Zones
//
// The seats of a shard go to different zones (package store, Zones), in closed rings only. A voter that is away is
// replaced after Config.ReplaceAfter, within its zone if that is the one that lacks a seat. While no peer of a zone of several is live,
// its voters keep their seats ten times as long. The zones of absent peers come from the list of names, which is on disk.
//
// # Room
//
// A peer can keep as much as its quota says, or what it keeps and what is free on its disk.
//
//   - At 90% of that, or when it refuses a record, it is short of room. It says so in its record and
//     on its disk, and gets no further seats. That ends after Config.SeatAfter below 70%.
//   - It gives away the fewest shards that bring it down to 80%, by their sizes at the other voters,
//     since it may have skipped writes. It also gives away those whose majority needs a peer that is
//     short of room. It proposes these moves itself (store.Situation.GiveAway), the leaders complete
//     them, and it drops the records as soon as the outcome is on its disk.
//   - Before any move the new voters are asked whether they stay below 70% with the shard, and they
//     reserve the room. So a shard cannot return to a peer that had to give it away, nor make its
//     receiver short of room. A peer that said no is asked again with each sweep.
//   - A voter whose disk takes nothing cannot confirm a configuration. It tells the other voters so,
//     and they complete the move as if it were down.
//
// # Leaving
//
// A peer that leaves publishes weight 0. The leaders of its shards give its seats to others. It
// stops when no shard counts on it any more, and when others keep the hints that it had.
//
// # Deletes
//
// A horizon decides what is deleted for good: a clock that is part of the shard's configuration, up
// to which all is settled. Below it all voters hold what counts, writes are refused, and tombstones
// may be dropped. It moves by the same vote as the voters do. So a peer that was away learns from
// its configuration what it has to drop, and cannot bring a deleted key back. A version vector
// would need an entry for each writer, and would take a write that nobody had seen for a new one.
//
// A voter that is down stops its shards' horizons until it is back, replaced or forgotten. The
// status names it.
//
// # Forgetting peers
//
// The operator may say that a peer will not come back. Its shards then go on without it, with
// another peer in its place if the ring has one. A crash alone never shrinks a shard.
//
// A shard that lost the majority of its voters goes on only by force, and only when every missing
// voter is given up. All survivors decide it, with the acceptors and ballots of any move, so that
// two peers that act at once get one outcome. One survivor, who has pulled what the others hold,
// becomes the only voter; the rest synchronise from it. The new epoch lies above any that the dead
// can have reached, so that nobody who returns forks the shard. Where no voter is left at all, the
// first peer to which the ring gives the shard begins it anew, without its keys.
//
// Whoever returns after that learns the new configuration from the peers that see it come, and hands back
// what the members lack of its records (package repair, Handing back).
//
// # Goroutines
//
// One goroutine looks at all shards when the ring changes, and at least every 10 seconds. Each
// shard that is out of place gets a goroutine of its own, 24 at a time. If its move gets nowhere,
// because peers do not answer, the shard waits for 1 to 16 seconds. Such shards have 8 places of
// their own, so however many there are, they hold up no others. Another goroutine collects garbage,
// and one looks at this peer's room every second.
package placement
